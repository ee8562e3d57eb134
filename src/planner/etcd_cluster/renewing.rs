//! Certificates that are issued anew because the user wants it.

use super::{desired::Desired, observed::Observed};
use crate::{address::host_port, facts::Fact, name::NodeKey};

/// What an apply proves at its end.
pub(super) const PROOF: &str = "see that every member shows its new certificates";

/// The cluster without the certificates that it has now, if this change is to replace them.
pub fn renewing(desired: &Desired, observed: &Observed) -> Desired {
    let hosts = observed.hosts.values().filter_map(Fact::known);
    let certificates = hosts.flat_map(|host| host.certificates.values());
    let fingerprints = certificates
        .filter(|fact| desired.is_renewed && !fact.fingerprint.is_empty())
        .map(|fact| fact.fingerprint.clone());
    Desired {
        replaced: fingerprints.collect(),
        ..desired.clone()
    }
}

/// Ports at which the member of a node shows a certificate.
pub fn tls_ports(desired: &Desired, key: &NodeKey) -> [String; 2] {
    let address = desired.nodes[key].address.to_string();
    [desired.client_port, desired.peer_port].map(|port| host_port(&address, port))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_cluster::{
            View,
            fixture::{desired, host_mut, observed, planned},
        },
        on_hosts::OnHosts as _,
    };

    #[test]
    fn another_trigger_replaces_every_certificate_once_and_restarts_nobody() {
        let before = desired(1);
        let mut wanted = before.clone();
        wanted.renew_trigger = Some("a key was seen".to_owned());
        let wanted = wanted.succeeding(&before);
        let mut seen = observed(&before);
        let leaves = |seen: &mut Observed, end: &str| {
            let certificates = host_mut(seen, "1").certificates.values_mut();
            for fact in certificates.filter(|fact| !fact.common_name.is_empty()) {
                fact.fingerprint = format!("{}{end}", fact.common_name);
            }
        };
        leaves(&mut seen, "");
        let view = View {
            before: Some(before),
            ..View::of(wanted.clone(), seen.clone())
        };
        assert_eq!(
            Desired::outlook(&view).steps,
            [
                "issue the peer certificate of 1",
                "issue the server certificate of 1",
                "issue the client certificate of 1",
                PROOF
            ]
        );
        let renewed = renewing(&wanted, &seen);
        leaves(&mut seen, " anew");
        assert_eq!(planned(&renewed, &seen), "");
        // What the state has was done.
        let same = wanted.clone().succeeding(&wanted);
        assert_eq!(renewing(&same, &seen).replaced.len(), 0);
    }
}
