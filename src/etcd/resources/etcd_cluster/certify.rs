//! A cluster's registration as a consumer of its CA, and its certificate requests.

use std::time::Duration;

use futures::future::join_all;
use host::{
    proto::{CaQuery, Consumer, EnterConsumerRequest, ForgetConsumerRequest, ObserveRequest},
    rpc,
};
use model::{Diagnostics, Path};
use planner::{
    etcd_cluster::{
        Desired, Role, names,
        render::{KEY_MODE, admitted, subject},
    },
    name::NodeKey,
};
use runtime::diagnostics::sentence;

use crate::{
    pki::issuance::{Order, STANDBY_GRACE, of_ca},
    remote::hosts::Hosts,
};

/// Timeout for reading a CA's consumer register.
const OBSERVE_TIMEOUT: Duration = Duration::from_secs(20);

/// The consumer that holds the cluster's name in its CA's register, and the host that has
/// reported it. If it is this cluster, each node reports it, because one may have missed a move.
///
/// # Errors
/// No host of the CA could answer.
pub(super) async fn registered(
    ca: &Hosts,
    desired: &Desired,
) -> Result<Vec<(Consumer, String)>, String> {
    // An unmanaged CA has no register. The certificate scope distinguishes clusters with the same
    // name.
    if desired.issuer.is_external() && !desired.issuer.urls.is_empty() {
        return Ok(Vec::new());
    }
    let name = &desired.issuer.name;
    let mut entries = Vec::new();
    let mut why = "the issuer has no hosts".to_owned();
    for key in ca.keys() {
        let host = &ca.target(key).host;
        let query = CaQuery {
            directory: desired.issuer.directory.clone(),
            port: desired.issuer.port.into(),
            ..CaQuery::default()
        };
        let request = ObserveRequest { cas: vec![query], ..ObserveRequest::default() };
        let fact = match tokio::time::timeout(OBSERVE_TIMEOUT, ca.observe(key, request)).await {
            Ok(Ok(response)) => response.cas.into_iter().next().unwrap_or_default(),
            Ok(Err(error)) => {
                why = of_ca(ca, key, name, error).line();
                continue;
            }
            Err(_) => {
                why = format!("{host} did not respond within {} s", OBSERVE_TIMEOUT.as_secs());
                continue;
            }
        };
        if fact.present {
            let mut consumers = fact.consumers.into_iter();
            let known = consumers.find(|known| known.name == desired.name.as_str());
            let is_own = known.as_ref().is_some_and(|known| known.id == desired.id);
            entries.extend(known.map(|known| (known, host.clone())));
            if !is_own {
                return Ok(entries);
            }
        }
        why = format!("there is no CA in {} on {host}", desired.issuer.directory);
    }
    if entries.is_empty() { Err(why) } else { Ok(entries) }
}

/// The certificate request of a member for `role`. `sources` are the source addresses of its
/// connections to its peers.
pub(super) fn order<'a>(
    desired: &'a Desired,
    key: &NodeKey,
    role: Role,
    sources: &[String],
) -> Order<'a> {
    let stem = desired.certificate_stem(key, role.as_str());
    Order {
        owner: (names::owner(&desired.name), &desired.id),
        path: format!("{stem}.crt"),
        key_path: format!("{stem}.key"),
        user: &desired.user,
        group: names::GROUP,
        key_mode: KEY_MODE,
        subject: subject(desired, key, role, sources),
        lifetime_s: desired.certificate_lifetime_s,
        issuer: &desired.issuer,
        consumer: consumer(desired),
        has_stable_serial: desired.issuer.keeps_serials,
        current: None,
        replaces_key: false,
        external_ca: None,
    }
}

pub(super) fn consumer(desired: &Desired) -> Consumer {
    Consumer {
        name: desired.name.to_string(),
        id: desired.id.clone(),
        record: desired.record.clone(),
        client_name: admitted(desired, Role::Client),
    }
}

/// Registers the cluster on all reachable CA nodes, and warns if none accepted it.
pub(super) async fn register_again(ca: &Hosts, desired: &Desired) -> Diagnostics {
    let answers = ca.call_all(STANDBY_GRACE, |key| {
        let request = EnterConsumerRequest {
            ca_directory: desired.issuer.directory.clone(),
            consumer: Some(consumer(desired)),
        };
        ca.call(key, "EnterConsumer", rpc!(enter_consumer, request))
    });
    let answers = answers.await;
    let mut diagnostics = Diagnostics::new();
    if let Some((_, Err(error))) = answers.iter().max_by_key(|(_, answer)| answer.is_ok()) {
        diagnostics
            .warning(
                Path::NONE,
                format!("The CA {} may not have registered {}", desired.issuer.name, desired.name),
                format!(
                    "{} The certificates are valid and will still renew. If the CA lacks this \
                     cluster, it could be destroyed while the cluster depends on it. If it lists \
                     the previous nodes, a recovery without the state checks the wrong hosts.",
                    sentence(&error.line())
                ),
            )
            .hint("When the CA is reachable, change the cluster's renew_trigger and apply.");
    }
    diagnostics
}

/// Removes the cluster from the CA's register. A failure is a warning.
pub(super) async fn forget(ca: &Hosts, desired: &Desired) -> Diagnostics {
    let requests = ca.keys().map(|key| {
        let request = ForgetConsumerRequest {
            ca_directory: desired.issuer.directory.clone(),
            consumer: Some(consumer(desired)),
        };
        ca.call(key, "ForgetConsumer", rpc!(forget_consumer, request))
    });
    let answers = join_all(requests).await;
    let mut diagnostics = Diagnostics::new();
    for error in answers.into_iter().filter_map(Result::err) {
        diagnostics.warning(
            Path::NONE,
            format!("The CA {} still lists {} as a consumer", desired.issuer.name, desired.name),
            format!(
                "{} Before you create another cluster with this name under this CA, remove the \
                 name from {}/consumers.json on the CA host.",
                sentence(&error.line()),
                desired.issuer.directory
            ),
        );
    }
    diagnostics
}

/// Node keys in the record of a cluster.
pub(super) fn node_keys(record: &str) -> Vec<String> {
    let record: serde_json::Value = serde_json::from_str(record).unwrap_or_default();
    // A dynamic value is stored next to its type.
    let nodes = record["nodes"]["value"].as_object().into_iter().flatten();
    nodes.map(|(key, _)| key.clone()).collect()
}
