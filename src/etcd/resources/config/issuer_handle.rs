//! Builds and parses the `issuer` object.

use std::collections::BTreeMap;

use model::{Attr, AttributeName, Diagnostics, field::Field as _};
use planner::{
    config::{
        endpoint::check_base,
        issuer_handle::{IssuerHandle, IssuerNode},
        node::NodeConfig,
        nodes::Nodes,
    },
    digest::fingerprint,
    name::{Name, NodeKey},
    pki::issuer::Issuer,
};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Handle {
    pub(crate) issuer: Issuer,
    /// The SSH settings of the CA's nodes.
    pub(crate) nodes: BTreeMap<String, NodeConfig>,
}

/// Builds the `issuer` object of a CA.
pub(crate) fn value(
    issuer: &Issuer,
    provisioner: &str,
    nodes: &BTreeMap<String, NodeConfig>,
) -> IssuerHandle {
    let nodes = nodes.clone().into_iter().map(|(key, node)| IssuerNode {
        key: key.into(),
        host: node.host.into(),
        port: node.port.into(),
        user: node.user.into(),
        ssh_profile: node.ssh_profile.into(),
        host_key: node.host_key.into(),
    });
    IssuerHandle {
        name: issuer.name.as_str().into(),
        urls: issuer.urls.iter().cloned().collect(),
        root_fingerprint: issuer.fingerprint.clone().map_or_else(Attr::unknown, Attr::Known),
        provisioner: provisioner.into(),
        directory: issuer.directory.as_str().into(),
        port: i64::from(issuer.port).into(),
        stable_serial_numbers: issuer.keeps_serials.then_some(true).into(),
        nodes: nodes.collect(),
    }
}

/// The CA's hosts. Unknown until all of them are known.
pub(crate) fn nodes(issuer: &Attr<IssuerHandle>) -> Nodes {
    let nodes = issuer.member(|issuer| &issuer.nodes);
    if nodes.is_null() || !nodes.is_wholly_known() {
        return Nodes::unknown();
    }
    nodes.elements().filter_map(node).collect()
}

fn node(node: &IssuerNode) -> Option<(String, NodeConfig)> {
    let config = NodeConfig {
        host: node.host.cloned()?,
        port: node.port.cloned(),
        user: node.user.cloned(),
        ssh_profile: node.ssh_profile.cloned(),
        host_key: node.host_key.cloned(),
        ..NodeConfig::default()
    };
    Some((node.key.cloned()?, config))
}

/// A placeholder that lets the rest of a configuration be validated while its issuer is unknown.
pub(crate) fn anonymous() -> Issuer {
    Issuer {
        name: Name::parse("unknown").expect("a plain word is a name"),
        urls: Vec::new(),
        fingerprint: None,
        directory: String::new(),
        port: 0,
        keeps_serials: false,
    }
}

/// Parses an `issuer` object. Returns `None` if it is invalid, or if anything other than the
/// fingerprint is unknown.
pub(crate) fn read(issuer: &Attr<IssuerHandle>, diagnostics: &mut Diagnostics) -> Option<Handle> {
    let mut rest = issuer.clone();
    if let Some(rest) = rest.known_mut() {
        rest.root_fingerprint = Attr::Null;
    }
    // An external CA is identified by its fingerprint alone.
    let is_unidentified = |handle: &IssuerHandle| {
        handle.root_fingerprint.is_unknown() && handle.nodes.known().is_some_and(Vec::is_empty)
    };
    if !rest.is_wholly_known() || issuer.known().is_some_and(is_unidentified) {
        return None;
    }
    let handle = issuer.known().and_then(parse);
    if handle.is_none() {
        let detail = "Set issuer to the issuer attribute of an etcd_step_ca, such as \
                      etcd_step_ca.main.issuer. For a step-ca that this provider does not manage, \
                      set name, urls, root_fingerprint and provisioner, and leave nodes empty.";
        diagnostics.error(IssuerHandle::ATTRIBUTE, "Invalid issuer", detail);
    }
    handle
}

/// Warns about the values of an external CA. They may be a placeholder, such as `mock_outputs`.
pub(crate) fn warn(handle: &IssuerHandle) -> Diagnostics {
    let mut diagnostics = Diagnostics::new();
    let urls = handle.urls.to_vec();
    if handle.nodes.known().is_some_and(Vec::is_empty) && !urls.is_empty() {
        for url in urls {
            check_base(IssuerHandle::ATTRIBUTE, &url, &mut diagnostics);
        }
        check_fingerprint(IssuerHandle::ATTRIBUTE, &handle.root_fingerprint, &mut diagnostics);
    }
    diagnostics
}

pub(crate) fn check_fingerprint(
    place: AttributeName,
    text: &Attr<String>,
    found: &mut Diagnostics,
) {
    if text.as_deref().is_some_and(|text| fingerprint(text).is_none()) {
        let detail = "Use the SHA-256 that `step certificate fingerprint` prints for the root.";
        found.warning(place, "Invalid root_fingerprint", detail);
    }
}

fn parse(handle: &IssuerHandle) -> Option<Handle> {
    let valid = |entry: &Attr<IssuerNode>| {
        node(entry.known()?).filter(|(key, _)| NodeKey::parse(key).is_ok())
    };
    let nodes: BTreeMap<_, _> = handle.nodes.known()?.iter().map(valid).collect::<Option<_>>()?;
    let urls: Vec<_> = handle.urls.known()?.iter().map(Attr::cloned).collect::<Option<_>>()?;
    // The user described an external CA, whose hosts the provider never connects to.
    let is_external = nodes.is_empty() && !urls.is_empty();
    let (directory, port) = if is_external {
        handle.root_fingerprint.known()?;
        (String::new(), 0)
    } else {
        (handle.directory.cloned()?, u16::try_from(handle.port.cloned()?).ok()?)
    };
    let issuer = Issuer {
        name: Name::parse(handle.name.as_deref()?).ok()?,
        urls,
        fingerprint: handle
            .root_fingerprint
            .cloned()
            .map(|text| fingerprint(&text).unwrap_or(text)),
        directory,
        port,
        keeps_serials: !is_external && handle.stable_serial_numbers.is_true(),
    };
    Some(Handle { issuer, nodes })
}
