//! The root certificate on a host. Its file is named after the CA, and two CAs can have the same
//! name.

use model::{Diagnostic, Diagnostics};

use crate::{
    config::node::Node,
    etcd_cluster::{change::Desired, names, spec::config::Config, state::cluster::ClusterState},
    host::firewall,
    name::NodeKey,
    observation::facts::HostFacts,
    pki::issuer::ROOT_FILE_END,
};

/// The number of fingerprint digits shown in messages.
const DIGITS: usize = 16;

/// The shortened fingerprints of the installed and the configured root, if they differ.
pub(crate) fn other_root<'a>(
    desired: &'a Desired,
    host: &'a HostFacts,
) -> Option<(&'a str, &'a str)> {
    let configured = desired.issuer.fingerprint.as_deref()?;
    let found = &host.certificates.get(&desired.issuer.root_path())?.fingerprint;
    (!found.is_empty() && found != configured).then(|| (short(found), short(configured)))
}

fn short(fingerprint: &str) -> &str {
    fingerprint.get(..DIGITS).unwrap_or(fingerprint)
}

/// Refuses to create a cluster on a host where another resource trusts a different CA with the same
/// name. Overwriting the root would invalidate that resource's certificates.
pub(crate) fn check_root(
    desired: &Desired,
    key: &NodeKey,
    node: &Node,
    host: &HostFacts,
    diagnostics: &mut Diagnostics,
) {
    let path = desired.issuer.root_path();
    let owner = host.files.get(&path).map_or("", |file| file.owner.as_str());
    if owner.is_empty() || owner == names::owner(&desired.name) {
        return;
    }
    let name = &desired.issuer.name;
    let roots = match (&desired.issuer.fingerprint, other_root(desired, host)) {
        (Some(_), None) => return,
        (Some(_), Some((found, configured))) => {
            format!(
                "{path} on that host has fingerprint {found}, but the root of this issuer is \
                 {configured}"
            )
        }
        // The same apply may restore the CA. It checks again once the root is known.
        (None, _) if desired.restore.is_some() => return,
        // A CA that does not exist yet cannot have its root on a host.
        (None, _) => format!(
            "{path} already exists on that host, but the issuer of this cluster has not been \
             created yet"
        ),
    };
    diagnostics
        .error(
            Config::ISSUER,
            format!("{owner} on {} trusts another CA named {name}", node.host),
            format!(
                "{roots}. Two CAs with the same name cannot serve clusters on one host (node \
                 \"{key}\"). Nothing was changed."
            ),
        )
        .hint(format!("Rename this CA, or use the same issuer as {owner}."));
}

/// Nodes whose hosts cannot reach the CA to renew certificates, with the reason.
pub(crate) fn without_ca<'a>(state: &'a ClusterState<'_>) -> Vec<(&'a NodeKey, &'a str)> {
    state.nodes().filter_map(|key| Some((key, state.host(key)?.ca_connection_error()?))).collect()
}

/// How to open the CA's port to the host of `key`; `None` if no firewall was detected on the CA's
/// hosts.
pub(crate) fn ca_firewall_advice(state: &ClusterState<'_>, key: &NodeKey) -> Option<String> {
    let firewalls = state.host(key)?.ca_firewalls.observed()?;
    let hosts = firewalls.iter().map(|(host, found)| (host.as_str(), Some(found)));
    (!firewalls.is_empty()).then(|| firewall::advice(hosts, &[state.desired.issuer.port]))
}

/// The diagnostic to report if the CA has, or would be recreated with, a root that the members do
/// not trust. This blocks changes but must not fail the plan, so that the cluster can still be
/// destroyed.
pub(crate) fn reissued(before: &Desired, configured: &Desired) -> Option<Diagnostic> {
    let trusted = before.issuer.fingerprint.as_deref()?;
    let name = &configured.issuer.name;
    if before.issuer.name != *name || configured.issuer.fingerprint.as_deref() == Some(trusted) {
        return None;
    }
    let (summary, now) = match &configured.issuer.fingerprint {
        Some(root) => (
            format!("CA {name} has a different root certificate"),
            format!("the root of the CA is now {}", short(root)),
        ),
        None => (
            format!("CA {name} would be recreated with a different root certificate"),
            "the CA would get a new one".to_owned(),
        ),
    };
    let directory = &before.issuer.directory;
    let detail = format!(
        "The members of {} trust the root {}, but {now}. They would reject every certificate \
         issued under that root, so this cluster cannot be changed.",
        before.name,
        short(trusted)
    );
    let hint = format!(
        "Restore {directory} and /etc/etcd-node on the CA's host from a backup. If you have no \
         backup, create a CA with a different name and set it as the `issuer` of the clusters. \
         They then rotate to the new CA while they keep serving."
    );
    Some(Diagnostic::error(summary, detail).at(Config::ISSUER).with_hint(hint))
}

/// The path of the roots that an apply has configured a member to trust for its peers.
pub(crate) fn peer_roots(state: &ClusterState<'_>, key: &NodeKey) -> Option<String> {
    let file = state.desired.configuration_path(key);
    let file = state.host(key)?.files.get(&file)?;
    if file.is_edited() {
        return None;
    }
    state.roots(key).map(str::to_owned)
}

/// Whether a member trusts only another CA, because a completed rotation has skipped it.
pub(crate) fn has_missed_rotation(state: &ClusterState<'_>, key: &NodeKey) -> bool {
    let desired = state.desired;
    let is_rotating = desired.change.former_issuer.is_some() || desired.change.exceptions.is_some();
    !is_rotating
        && peer_roots(state, key)
            .is_some_and(|path| path.ends_with(ROOT_FILE_END) && path != desired.issuer.root_path())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::desired;

    #[test]
    fn a_changed_root_is_reported_and_does_not_block_destroy() {
        let before = desired(3);
        let reported = |fingerprint: Option<&str>| {
            let mut configured = before.clone();
            configured.issuer.fingerprint = fingerprint.map(str::to_owned);
            reissued(&before, &configured).map(|diagnostic| diagnostic.summary)
        };
        assert_eq!(reported(before.issuer.fingerprint.as_deref()), None);
        assert_eq!(
            reported(Some("f00d")).as_deref(),
            Some("CA main has a different root certificate")
        );
        assert_eq!(
            reported(None).as_deref(),
            Some("CA main would be recreated with a different root certificate")
        );
        let mut diagnostics = Diagnostics::default();
        let mut configured = before.clone();
        configured.issuer.fingerprint = Some("f00d".to_owned());
        crate::etcd_cluster::preflight::changes::combinations::refuse(
            &before,
            &configured,
            &mut diagnostics,
        );
        assert_eq!(diagnostics.0, [], "a destroy plans first");
    }
}
