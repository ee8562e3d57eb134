//! The three certificates of a member and the names in them.

use std::net::IpAddr;

use formats::pki::{
    domain,
    role::{Role, common_name},
};

use crate::{
    etcd_cluster::{change::Desired, names},
    name::NodeKey,
};

/// The mode of a certificate, which is public.
pub const CERTIFICATE_MODE: u32 = 0o644;
/// The mode of a private key, which only the service user can read.
pub const KEY_MODE: u32 = 0o400;

/// The names that a certificate must contain. Renewal preserves them, so they must be correct when
/// it is issued.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Subject {
    /// Common name: the role in the cluster, or an etcd user.
    pub common_name: String,
    /// DNS names, sorted.
    pub dns_names: Vec<String>,
    /// Addresses, sorted.
    pub ip_addresses: Vec<String>,
}

/// The `allowed-hostname` for `role`. No other cluster under the same CA has this name, including
/// an earlier cluster with the same `name`. etcd checks only the SANs (`VerifyHostname`), so the
/// common name, which is the etcd user, can stay the same.
pub fn admitted(desired: &Desired, role: Role) -> String {
    let name = common_name(&desired.name, role);
    let name = match &desired.certificate_scope {
        Some(scope) => format!("{scope}.{name}"),
        None => name,
    };
    domain::below(name, desired.certificate_domain.as_deref())
}

/// The names for `role` of node `key`. `sources` are the source addresses of its host's peer
/// connections.
pub fn subject(desired: &Desired, key: &NodeKey, role: Role, sources: &[String]) -> Subject {
    let node = &desired.nodes[key];
    let admin_user = if role == Role::Client { desired.admin_user.clone() } else { None };
    let common_name = admin_user.unwrap_or_else(|| common_name(&desired.name, role));
    let mut sans = vec![admitted(desired, role)];
    // Name constraints rarely permit the aliases.
    let mut aliases = Vec::new();
    match role {
        // etcd compares a peer's remote address with its IP SANs (`listener_tls.go`). The host's
        // routes choose that address, so it can differ from the listen address.
        Role::Peer => {
            sans.extend(sources.iter().cloned());
            sans.extend([node.address.to_string(), node.advertise.clone()]);
            aliases.push(names::member(&desired.name, key));
        }
        Role::Server => {
            sans.extend([node.address.to_string(), node.advertise.clone()]);
            aliases.extend([
                node.host.clone(),
                names::member(&desired.name, key),
                "localhost".to_owned(),
                "127.0.0.1".to_owned(),
                "::1".to_owned(),
            ]);
            sans.extend(node.client_sans());
            let former = desired.change.former_places.get(key);
            sans.extend(former.into_iter().flat_map(|former| former.client_sans.clone()));
            sans.extend(desired.server_sans.iter().cloned());
            sans.extend(node.server_sans.iter().cloned());
        }
        Role::Client => {}
    }
    if desired.certificate_domain.is_none() {
        sans.extend(aliases);
    }
    if role != Role::Client
        && let Some(former) = desired.change.former_places.get(key)
    {
        sans.extend(former.names.iter().cloned());
    }
    let (dns_names, ip_addresses) = split_sans(sans);
    Subject { common_name, dns_names, ip_addresses }
}

/// Splits SANs into sorted DNS names and IP addresses.
pub(crate) fn split_sans(sans: impl IntoIterator<Item = String>) -> (Vec<String>, Vec<String>) {
    let mut names = Vec::new();
    let mut addresses = Vec::new();
    for san in sans {
        match san.parse::<IpAddr>() {
            Ok(address) => addresses.push(address.to_string()),
            Err(_) => names.push(san),
        }
    }
    for list in [&mut names, &mut addresses] {
        list.sort();
        list.dedup();
    }
    (names, addresses)
}

#[cfg(test)]
mod tests {
    use expect_test::{Expect, expect};
    use formats::pki::role::may_have;

    use super::*;
    use crate::{
        etcd_cluster::fixture::{desired, key},
        name::Name,
    };

    fn check(desired: &Desired, role: Role, expected: &Expect) {
        let key = key("1");
        let subject = subject(desired, &key, role, &[]);
        let mut names = vec![subject.common_name];
        names.extend(subject.dns_names);
        names.extend(subject.ip_addresses);
        expected.assert_eq(&names.join(" "));
    }

    #[test]
    fn names_identify_the_role_and_the_cluster() {
        let desired = desired(3);
        check(
            &desired,
            Role::Peer,
            &expect!["k8s.peer.etcd.internal etcd-k8s-1 k8s.peer.etcd.internal 10.0.1.11"],
        );
        check(
            &desired,
            Role::Server,
            &expect![
                "k8s.server.etcd.internal etcd-k8s-1 k8s.server.etcd.internal localhost 10.0.1.11 \
                 127.0.0.1 ::1"
            ],
        );
        check(
            &desired,
            Role::Client,
            &expect!["k8s.client.etcd.internal k8s.client.etcd.internal"],
        );
    }

    #[test]
    fn server_certificates_list_every_name_and_address() {
        let mut desired = desired(3);
        desired.server_sans = vec!["etcd.kube-system.svc".to_owned(), "10.96.0.9".to_owned()];
        let node = desired.nodes.get_mut(&key("1")).expect("a node");
        node.host = "db1.example".to_owned();
        node.advertise = "etcd1.example".to_owned();
        node.address = "fd00::1".parse().expect("an address");
        node.server_sans = vec!["FD00:0::2".to_owned(), "db1.example".to_owned()];
        check(
            &desired,
            Role::Peer,
            &expect![
                "k8s.peer.etcd.internal etcd-k8s-1 etcd1.example k8s.peer.etcd.internal fd00::1"
            ],
        );
        check(
            &desired,
            Role::Server,
            &expect![
                "k8s.server.etcd.internal db1.example etcd-k8s-1 etcd.kube-system.svc \
                 etcd1.example k8s.server.etcd.internal localhost 10.96.0.9 127.0.0.1 ::1 fd00::1 \
                 fd00::2"
            ],
        );
    }

    #[test]
    fn allowed_hostnames_are_unique_to_a_cluster_instance() {
        let former = desired(3);
        let named = |name: &str| former.with(|next| next.name = Name::parse(name).expect("a name"));
        let scoped =
            |scope: &str| former.with(|next| next.certificate_scope = Some(scope.to_owned()));
        let all = [
            former.clone(),
            named("events"),
            scoped("0123456789abcdef"),
            scoped("fedcba9876543210"),
        ];
        for role in [Role::Peer, Role::Client] {
            for one in &all {
                let lets_in = admitted(one, role);
                let holds = |other: &&Desired| {
                    let held = subject(other, &key("1"), role, &[]).dns_names;
                    held.contains(&lets_in)
                };
                assert_eq!(all.iter().filter(holds).collect::<Vec<_>>(), [one]);
                assert!(may_have(one.name.as_str(), &lets_in), "{lets_in}");
                assert!(!may_have("other", &lets_in), "{lets_in}");
            }
        }
        check(
            &all[2],
            Role::Client,
            &expect!["k8s.client.etcd.internal 0123456789abcdef.k8s.client.etcd.internal"],
        );
    }

    #[test]
    fn rejects_unrelated_or_malformed_scoped_names() {
        for name in [
            "0123456789abcdef.b.client.etcd.internal",
            "*.k8s.client.etcd.internal",
            "0123456789abcdeg.k8s.client.etcd.internal",
            "0123456789abcdef.0123456789abcdef.k8s.client.etcd.internal",
            "0123456789abcdef.client.etcd.internal",
        ] {
            assert!(!may_have("k8s", name), "{name}");
        }
    }
}
