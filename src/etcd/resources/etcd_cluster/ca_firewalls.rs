//! Finds the firewalls on the hosts of a CA that members cannot reach.

use std::{collections::BTreeMap, time::Duration};

use host::proto::ObserveRequest;
use planner::{name::NodeKey, observation::facts::Fact};

use crate::remote::{
    facts::Facts,
    hosts::{Hosts, observe_hosts},
};

/// The result only improves a hint, and the CA's hosts may be down.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Adds the firewalls to the facts of each host that cannot reach the CA. Contacts the CA only if
/// there is such a host.
pub(super) async fn add(ca: &Hosts, facts: &mut Facts) {
    let mut known = facts.values().filter_map(Fact::known);
    if known.all(|host| host.ca_connection_error().is_none()) {
        return;
    }
    let request = |key: &NodeKey| ObserveRequest {
        firewall_address: ca.target(key).host.clone(),
        ..ObserveRequest::default()
    };
    let (answers, _) = observe_hosts(ca, "", TIMEOUT, request).await;
    let firewalls: BTreeMap<_, _> = answers
        .iter()
        .filter_map(|(key, fact)| {
            Some((ca.target(key).host.clone(), fact.known()?.firewall.observed()?.clone()?))
        })
        .collect();
    for fact in facts.values_mut() {
        if let Fact::Known(host) = fact
            && host.ca_connection_error().is_some()
        {
            host.ca_firewalls = firewalls.clone().into();
        }
    }
}
