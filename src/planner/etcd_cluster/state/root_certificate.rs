//! The root certificate on a host: its file is named after the CA, and two CAs may have one name.

use crate::{
    config::node::Node,
    etcd_cluster::{change::Desired, names},
    name::NodeKey,
    observation::{facts::HostFacts, observed::Observed},
    problem::Problems,
};

/// Digits of a fingerprint that tell roots apart for a person.
const DIGITS: usize = 16;

/// The root on a host, if it is not the one of the cluster's CA: fingerprints of both, shortened.
pub(crate) fn other_root<'a>(
    desired: &'a Desired,
    host: &'a HostFacts,
) -> Option<(&'a str, &'a str)> {
    let wanted = desired.issuer.fingerprint.as_deref()?;
    let found = &host
        .certificates
        .get(&desired.issuer.root_path())?
        .fingerprint;
    (!found.is_empty() && found != wanted).then(|| (short(found), short(wanted)))
}

fn short(fingerprint: &str) -> &str {
    fingerprint.get(..DIGITS).unwrap_or(fingerprint)
}

/// Refuses to make a cluster where others trust another CA of the same name: with its root in that place
/// they would trust none of their own certificates any more.
pub(crate) fn check_root(
    desired: &Desired,
    key: &NodeKey,
    node: &Node,
    host: &HostFacts,
    problems: &mut Problems,
) {
    let path = desired.issuer.root_path();
    let owner = host.files.get(&path).map_or("", |file| file.owner.as_str());
    if owner.is_empty() || owner == names::owner(&desired.name) {
        return;
    }
    let name = &desired.issuer.name;
    let roots = match (&desired.issuer.fingerprint, other_root(desired, host)) {
        (Some(_), None) => return,
        (Some(_), Some((found, wanted))) => {
            format!(
                "{path} on that host has fingerprint {found}, but the root of this issuer is {wanted}"
            )
        }
        // A CA that is still to be made has no root that a host could have already.
        (None, _) => format!(
            "{path} already exists on that host, but the issuer of this cluster has not been created yet"
        ),
    };
    problems.error(
        &["issuer"],
        format!("{owner} on {} trusts another CA named {name}", node.host),
        format!(
            "{roots}. Two CAs with the same name cannot serve clusters on one host (node \"{key}\"). Nothing was \
             changed.\nHint: Rename this CA, or use the same issuer as {owner}."
        ),
    );
}

/// Nodes whose hosts cannot reach the CA, and why: no certificate there can renew itself.
pub(crate) fn without_ca<'a>(
    desired: &'a Desired,
    observed: &'a Observed,
) -> Vec<(&'a NodeKey, &'a str)> {
    let why = |key| Some((key, observed.host(key)?.ca_error.as_str()));
    let tried = desired.nodes.keys().filter_map(why);
    tried.filter(|(_, why)| !why.is_empty()).collect()
}

/// Says that the CA has another root than the members trust, or will have once it is made anew: summary and
/// detail. No change can be made under it, but the cluster can be destroyed, so a plan must go on.
pub(crate) fn reissued(before: &Desired, wanted: &Desired) -> Option<(String, String)> {
    let trusted = before.issuer.fingerprint.as_deref()?;
    let name = &wanted.issuer.name;
    if before.issuer.name != *name || wanted.issuer.fingerprint.as_deref() == Some(trusted) {
        return None;
    }
    let (summary, now) = match &wanted.issuer.fingerprint {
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
        "The members of {} trust the root {}, but {now}. They would reject every certificate issued under that root, \
         so this cluster cannot be changed.\nHint: Restore {directory} and /etc/etcd-node on the CA's host from a \
         backup. If you have no backup, create a CA with a different name and set it as the `issuer` of the clusters. \
         They then rotate to the new CA while they keep serving.",
        before.name,
        short(trusted)
    );
    Some((summary, detail))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::desired;

    #[test]
    fn a_ca_with_another_root_is_told_and_stops_no_destroy() {
        let before = desired(3);
        let told = |fingerprint: Option<&str>| {
            let mut wanted = before.clone();
            wanted.issuer.fingerprint = fingerprint.map(str::to_owned);
            reissued(&before, &wanted).map(|(summary, _)| summary)
        };
        assert_eq!(told(before.issuer.fingerprint.as_deref()), None);
        assert_eq!(
            told(Some("f00d")).as_deref(),
            Some("CA main has a different root certificate")
        );
        assert_eq!(
            told(None).as_deref(),
            Some("CA main would be recreated with a different root certificate")
        );
        let mut problems = Problems::default();
        let mut wanted = before.clone();
        wanted.issuer.fingerprint = Some("f00d".to_owned());
        crate::etcd_cluster::preflight::combinations::refuse(&before, &wanted, &mut problems);
        assert_eq!(problems.0, [], "a destroy plans first");
    }
}
