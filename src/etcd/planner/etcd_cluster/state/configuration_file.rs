//! Reads options from a member's configuration file as it is on the host.

use formats::member::parse;

use crate::{
    etcd_cluster::{change::Desired, spec::trust::Trust},
    name::NodeKey,
    observation::{facts::MemberFact, observed::Observed},
    pki::issuer::ROOT_FILE_END,
};

/// Whether `member` has the peer URL in the node's configuration file, which an earlier change may have written.
pub(crate) fn is_written(
    desired: &Desired,
    observed: &Observed,
    key: &NodeKey,
    member: &MemberFact,
) -> bool {
    let url = written(desired, observed, key, "initial-advertise-peer-urls");
    url.is_some_and(|url| member.peer_urls.iter().any(|listed| listed == url))
}

/// The roots that an unresponsive member is configured to trust, if an apply has written others than `desired` has. That
/// is the state in an unfinished CA rotation.
pub fn other_trusted_roots<'a>(
    desired: &Desired,
    observed: &'a Observed,
    key: &NodeKey,
) -> Option<&'a str> {
    let path = desired.configuration_path(key);
    let is_intact = !observed.host(key)?.files.get(&path)?.is_edited();
    let roots = written(desired, observed, key, "  trusted-ca-file")?;
    let is_hidden = desired.trust == Trust::Issuer && observed.member(key).is_none();
    (is_intact && is_hidden && roots != desired.verification_path()).then_some(roots)
}

/// The path of the roots that an apply has configured a member to trust for its peers.
pub(crate) fn peer_roots(desired: &Desired, observed: &Observed, key: &NodeKey) -> Option<String> {
    let file = desired.configuration_path(key);
    let file = observed.host(key)?.files.get(&file)?;
    let options = parse(file.content.as_deref().filter(|_| !file.is_edited())?);
    let path = options.get("peer-transport-security.trusted-ca-file")?;
    Some(path.trim_matches('"').to_owned())
}

/// Whether a member trusts only another CA, because a completed rotation has skipped it.
pub(crate) fn has_missed_rotation(desired: &Desired, observed: &Observed, key: &NodeKey) -> bool {
    let is_rotating = desired.change.former_issuer.is_some() || desired.change.exceptions.is_some();
    !is_rotating
        && peer_roots(desired, observed, key)
            .is_some_and(|path| path.ends_with(ROOT_FILE_END) && path != desired.issuer.root_path())
}

/// An option in the configuration file of a node, without its quotes.
pub(crate) fn written<'a>(
    desired: &Desired,
    observed: &'a Observed,
    key: &NodeKey,
    option: &str,
) -> Option<&'a str> {
    let text = observed.configuration(desired, key)?;
    let mut values = text.lines().filter_map(|line| {
        let (name, value) = line.split_once(": ")?;
        (name == option).then_some(value)
    });
    Some(values.next()?.trim_matches('"'))
}
