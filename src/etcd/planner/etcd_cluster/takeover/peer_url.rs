//! The peer URL of a member that another tool runs.
//!
//! etcd reads `initial-advertise-peer-urls` only at its first start, so operators remove the option
//! or leave it outdated. Peers use the URL in the member list. That can be outdated too: a single
//! member that was bootstrapped with `http://localhost:2380` works until another one joins.

use std::net::IpAddr;

use formats::endpoint::{Endpoint, has_scheme};

use crate::{
    config::address,
    etcd_cluster::takeover::options::{Values, urls},
    observation::facts::EtcdFact,
};

pub(super) const BOOTSTRAP_URLS: &str = "initial-advertise-peer-urls";
const LISTEN_URLS: &str = "listen-peer-urls";

/// The URLs on which the member serves its peers, as far as its options show them.
pub(crate) fn listeners(options: &Values) -> Vec<&str> {
    let option = if options.contains_key(LISTEN_URLS) { LISTEN_URLS } else { BOOTSTRAP_URLS };
    urls(options, option).collect()
}

pub(super) fn uses_tls(options: &Values) -> bool {
    listeners(options).iter().any(|url| has_scheme(url, "https"))
}

/// The URL in the member list at which peers can reach the member over TLS.
pub(crate) fn working<'a>(options: &Values, etcd: &'a EtcdFact) -> Option<&'a str> {
    let mut listed = etcd.own_peer_urls().iter().map(String::as_str);
    listed.find(|url| can_work(options, etcd, url))
}

/// Why no URL in the member list can work, as a clause, and the command that corrects it.
pub(crate) fn correction(options: &Values, etcd: &EtcdFact, right: &str) -> (String, String) {
    let why = format!(
        "the member list has the peer URL {}, but the member listens on {}",
        etcd.own_peer_urls().join(", "),
        listeners(options).join(", ")
    );
    let id = etcd.member_id;
    let hint = format!(
        "Run `etcdctl member update {id:x} --peer-urls={right}` against that cluster, and try \
         again."
    );
    (why, hint)
}

/// A URL on which the member listens for peers. A wildcard gets the host that clients use.
pub(crate) fn suggestion(options: &Values) -> Option<String> {
    let is_remote = |url: &Endpoint<'_>| {
        let is_local = |address: IpAddr| address.is_loopback() || address.is_unspecified();
        url.host != "localhost" && !url.host.parse().is_ok_and(is_local)
    };
    let listeners: Vec<_> = tls_listeners(options).collect();
    if let Some(listener) = listeners.iter().find(|listener| is_remote(listener)) {
        return Some(address::https(listener.host, listener.port?));
    }
    let mut clients = urls(options, "advertise-client-urls").filter_map(Endpoint::split);
    let host = clients.find(is_remote).map_or("ADDRESS", |client| client.host);
    Some(address::https(host, listeners.first()?.port?))
}

/// Whether peers could reach the member at `url` over TLS. Only a member without peers can use the
/// name `localhost`.
fn can_work(options: &Values, etcd: &EtcdFact, url: &str) -> bool {
    let Some(listed) = Endpoint::split(url).filter(|listed| listed.scheme == "https") else {
        return false;
    };
    let has_peers = etcd.members.len() > 1;
    let is_loopback = listed.host.parse().is_ok_and(|address: IpAddr| address.is_loopback());
    if is_loopback || (listed.host == "localhost" && has_peers) {
        return false;
    }
    // The operator chose it, for example for a port mapping.
    if urls(options, BOOTSTRAP_URLS).any(|own| own == url) {
        return true;
    }
    // Behind NAT, a member is listed at an address that it does not listen on. Replacing that
    // would cut it off at its next restart, so a member that follows its peers keeps it.
    let mut advertised = urls(options, "advertise-client-urls").filter_map(Endpoint::split);
    let may_be_nat =
        (has_peers && etcd.linearizable) || advertised.any(|one| one.host == listed.host);
    let has_port = tls_listeners(options).any(|listener| listener.port == listed.port);
    listens_at(options, url) || (may_be_nat && has_port)
}

/// Whether a listener has the port of `url`, and no other address than it.
pub(super) fn listens_at(options: &Values, url: &str) -> bool {
    let Some(url) = Endpoint::split(url) else { return false };
    tls_listeners(options).any(|listener| {
        let bound = listener.socket().map(|socket| socket.ip()).filter(|ip| !ip.is_unspecified());
        let addresses = bound.zip(url.host.parse::<IpAddr>().ok());
        listener.port == url.port && addresses.is_none_or(|(bound, other)| bound == other)
    })
}

fn tls_listeners(options: &Values) -> impl Iterator<Item = Endpoint<'_>> {
    let listeners = listeners(options).into_iter().filter_map(Endpoint::split);
    listeners.filter(|listener| listener.scheme == "https")
}
