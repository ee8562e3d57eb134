//! Observes all hosts of a resource.

use std::time::Duration;

use futures::future::join_all;
use host::proto::ObserveRequest;
use planner::{name::NodeKey, observation::facts::Fact};
use runtime::diagnostics::HostError;

use super::facts::{self, Facts};
use crate::context::Context;

pub(crate) type Hosts = runtime::hosts::Hosts<Context>;

/// Observes all hosts concurrently. Each failure is both an unknown fact and an entry in the
/// returned errors.
pub(crate) async fn observe_hosts(
    hosts: &Hosts,
    owner: &str,
    limit: Duration,
    request: impl Fn(&NodeKey) -> ObserveRequest,
) -> (Facts, Vec<HostError>) {
    let queries = hosts.keys().map(|key| {
        let request = facts::with_records(request(key));
        async move {
            let result = tokio::time::timeout(limit, hosts.observe(key, request)).await;
            (key.clone(), result)
        }
    });
    let mut facts = Facts::new();
    let mut errors = Vec::new();
    for (key, result) in join_all(queries).await {
        let fact = match result {
            Ok(Ok(response)) => Fact::Known(facts::from_response(response, owner)),
            Ok(Err(error)) => {
                let fact = Fact::Unknown(error.line());
                errors.push(error);
                fact
            }
            Err(_) => {
                let banner = hosts.context().pool.pending_banner(hosts.target(&key));
                Fact::Unknown(format!("it did not answer within {} s{banner}", limit.as_secs()))
            }
        };
        facts.insert(key, fact);
    }
    (facts, errors)
}

/// Reads only the ledgers, the journals and the generations.
pub(crate) async fn observe_records(
    hosts: &Hosts,
    owner: &str,
    limit: Duration,
) -> (Facts, Vec<HostError>) {
    let request = ObserveRequest { owners: vec![owner.to_owned()], ..ObserveRequest::default() };
    observe_hosts(hosts, owner, limit, |_| request.clone()).await
}
