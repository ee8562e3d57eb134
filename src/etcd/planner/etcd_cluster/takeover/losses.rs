//! What the previous tool's members lose when they converge.
//!
//! A member that keeps other services of its CA out with `client-cert-allowed-hostname` admits them
//! once that option is dropped. No list of such options can be complete, so every option that is
//! set and would be dropped is a loss, unless it is known to be harmless.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
};

use formats::endpoint::Endpoint;
use model::Diagnostics;

use crate::{
    config::address,
    etcd_cluster::{
        change::Desired,
        render::files::effective,
        spec::{config::Config, request_limits::RequestLimits},
        takeover::options::{is_enabled, options_of, urls},
    },
    name::NodeKey,
    observation::facts::{HostFacts, Process},
    options::found::{canonical, is_chosen, is_harmless_to_drop},
};

/// Descriptions of losses, keyed by the `accept_losses` entry that acknowledges each.
pub(super) type Losses = BTreeMap<String, String>;

/// Options with listeners for clients, each with the option that has to cover them afterwards.
const LISTENERS: [(&str, &str); 3] = [
    ("listen-client-urls", "listen-client-urls"),
    ("listen-client-http-urls", "listen-client-urls"),
    ("listen-metrics-urls", "listen-metrics-urls"),
];

/// Limits on requests, with etcd's defaults.
const LIMITS: [(&str, u64); 2] = [
    ("max-request-bytes", RequestLimits::DEFAULT.bytes),
    ("max-txn-ops", RequestLimits::DEFAULT.operations),
];

/// The losses of one member.
pub(super) fn find(
    desired: &Desired,
    key: &NodeKey,
    host: &HostFacts,
    process: &Process,
) -> Losses {
    let before = options_of(process);
    let mut after = effective(desired, key, &desired.nodes[key]);
    for value in after.values_mut() {
        value.retain(|character| character != '"');
    }
    let mut losses = Losses::new();
    if is_enabled(&before, "enable-v2") {
        losses.insert(
            "enable-v2".to_owned(),
            "the v2 API. Its keys become unreadable, are in no backup, and block an upgrade to \
             3.6: migrate or delete them first"
                .to_owned(),
        );
    }
    if before.get("client-cert-file").is_some_and(|path| Some(path) != before.get("cert-file")) {
        losses.insert(
            "client-cert-file".to_owned(),
            "the gRPC gateway, unless the server certificate is also valid for clients: it \
             replaces the gateway's own (client-cert-file)"
                .to_owned(),
        );
    }
    for (option, successor) in LISTENERS {
        let kept: Vec<&str> = urls(&after, successor).collect();
        for url in urls(&before, option).filter(|url| !url.is_empty()) {
            let mut served = served_urls(url, host).into_iter();
            if let Some(lost) = served.find(|url| !kept.iter().any(|kept| covers(kept, url))) {
                let everywhere = address::https("0.0.0.0", desired.client_port);
                let remedy = if covers(&everywhere, &lost) {
                    ". To keep it, set client_address = \"all\""
                } else {
                    ""
                };
                losses.insert(url.to_owned(), format!("the listener at {lost} ({option}){remedy}"));
            }
        }
    }
    for (option, default) in LIMITS {
        let limit = |options: &BTreeMap<String, String>| {
            let value = options.get(option).and_then(|value| value.parse::<u64>().ok());
            value.unwrap_or(default)
        };
        let old = limit(&before);
        let new = limit(&after);
        if new < old {
            let description = format!(
                "requests above {option} = {new}. To keep them, set it to {old} in extra_options"
            );
            losses.insert(option.to_owned(), description);
        }
    }
    for (name, value) in &before {
        let is_kept = target(&after, name).is_some_and(|target| is_same(&target, value));
        if !is_kept && !is_harmless_to_drop(name, value) && !is_chosen(&desired.options, name) {
            losses.insert(name.clone(), format!("{name} = {value}{}", consequence(name)));
        }
    }
    losses
}

/// The value of an option among the configured ones, in its canonical spelling.
pub(super) fn target(configured: &BTreeMap<String, String>, name: &str) -> Option<String> {
    let bare = |name: &str| name.trim_prefix("experimental-").to_owned();
    let (_, value) = configured.iter().find(|(other, _)| bare(other) == bare(name))?;
    Some(canonical(name, value.trim_matches('"')))
}

/// Compares two values, which may be lists in any order.
pub(super) fn is_same(one: &str, other: &str) -> bool {
    let items = |list: &str| {
        let items = list.split(',').map(|item| item.trim_matches(['[', ']', '"', ' ']));
        items.map(str::to_lowercase).collect::<BTreeSet<_>>()
    };
    items(one) == items(other)
}

/// Who gains access without an option.
fn consequence(option: &str) -> &'static str {
    match option {
        "client-crl-file" | "ClientTLSInfo.CRLFile" => {
            ". The clients whose certificates it revokes gain access"
        }
        "peer-crl-file" | "PeerTLSInfo.CRLFile" => {
            ". The certificates that it revokes gain access to the peer port, which bypasses RBAC"
        }
        _ if option.starts_with("client-cert-allowed-") => {
            ". Every holder of a certificate from the same CA gains access as a client"
        }
        _ if option.starts_with("peer-cert-allowed-") => {
            ". Every holder of a certificate from the same CA gains access to the peer port, which \
             bypasses RBAC"
        }
        _ => "",
    }
}

/// The URLs under which a listener is reached: a wildcard stands for each address of the host.
fn served_urls(url: &str, host: &HostFacts) -> Vec<String> {
    match parse(url) {
        Some((scheme, socket)) if socket.ip().is_unspecified() => {
            let addresses = host.addresses.iter().filter_map(|address| address.parse().ok());
            addresses
                .map(|address| format!("{scheme}://{}", SocketAddr::new(address, socket.port())))
                .collect()
        }
        Some((scheme, socket)) => vec![format!("{scheme}://{socket}")],
        None => vec![url.to_owned()],
    }
}

/// Whether a listener serves a URL: it is the same, or a wildcard with the same scheme and port.
fn covers(listener: &str, url: &str) -> bool {
    let is_wildcard_for =
        |((scheme, wildcard), (other_scheme, other)): ((&str, SocketAddr), (&str, SocketAddr))| {
            wildcard.ip().is_unspecified()
                && (scheme, wildcard.port()) == (other_scheme, other.port())
        };
    listener == url || parse(listener).zip(parse(url)).is_some_and(is_wildcard_for)
}

fn parse(url: &str) -> Option<(&str, SocketAddr)> {
    Endpoint::split(url).and_then(|url| Some((url.scheme, url.socket()?)))
}

/// Refuses losses that the configuration does not acknowledge.
pub(super) fn refuse(desired: &Desired, losses: &Losses, diagnostics: &mut Diagnostics) {
    let open = losses.iter().filter(|(entry, _)| !desired.adoption.accepted_losses.contains(entry));
    let lines: Vec<String> = open.map(|(_, description)| format!("  - {description}")).collect();
    if lines.is_empty() {
        return;
    }
    diagnostics
        .error(
            Config::ACCEPT_LOSSES,
            format!("Converging cluster {} would drop settings of its members", desired.name),
            format!("The members would lose:\n{}\nNothing was changed.", lines.join("\n")),
        )
        .hint(format!(
            "Keep the options that extra_options accepts. When nothing depends on the others any \
             more, set\n  accept_losses = {:?}",
            losses.keys().collect::<Vec<_>>()
        ));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wildcard_covers_every_address_on_its_port() {
        assert!(covers("http://0.0.0.0:2381", "http://127.0.0.1:2381"));
        assert!(!covers("http://0.0.0.0:2381", "https://127.0.0.1:2381"));
        assert!(!covers("http://0.0.0.0:2381", "http://127.0.0.1:4001"));
        assert!(!covers("http://10.0.1.11:2381", "http://127.0.0.1:2381"));
    }
}
