//! Settings for migrating a running cluster by joining it (ADR 27).

use std::collections::BTreeSet;

use formats::endpoint::{Endpoint, has_scheme};
use model::Diagnostics;
use planning::config::endpoint::check_base;

use super::config::Config;
use crate::config::address;

/// The cluster that the members join, and whether its clients have moved.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Migration {
    /// One client URL for each old member. Empty without `join_endpoints`.
    pub endpoints: Vec<String>,
    /// The user has confirmed that no client depends on the old members.
    pub are_clients_moved: bool,
    /// The port on which members also serve clients without TLS.
    pub plaintext_client_port: Option<u16>,
}

impl Migration {
    /// Whether `join_endpoints` is set.
    pub fn joins(&self) -> bool {
        !self.endpoints.is_empty()
    }

    /// Whether the old members have no TLS. They cannot send a snapshot to a peer URL with TLS, so
    /// the new members use none between peers either.
    pub fn is_plaintext(&self) -> bool {
        self.endpoints.iter().any(|url| has_scheme(url, "http"))
    }

    /// Whether members accept every certificate of their CA. Those of the old members and their
    /// clients lack the cluster's names. Members then also keep etcd's default, an enabled gateway.
    pub(crate) fn accepts_whole_ca(&self) -> bool {
        self.joins() && !self.is_plaintext()
    }
}

/// Validates `join_endpoints`.
pub(super) fn check_endpoints(endpoints: &[String], diagnostics: &mut Diagnostics) {
    for url in endpoints.iter().filter(|url| scheme(url).is_some()) {
        check_base(Config::JOIN_ENDPOINTS, url, diagnostics);
    }
    let mut invalid = |detail: String| {
        diagnostics.error(Config::JOIN_ENDPOINTS, "Invalid join_endpoints", detail);
    };
    if endpoints.is_empty() {
        invalid("The list is empty. Set it to one client URL for each old member.".to_owned());
    }
    let mut seen = BTreeSet::new();
    let mut schemes = BTreeSet::new();
    for url in endpoints {
        match scheme(url) {
            None => invalid(format!(
                "{url:?} is not a client URL. Use the form \"https://10.0.1.10:2379\", with an \
                 address or name that the hosts of all nodes can reach."
            )),
            Some(_) if !seen.insert(url) => invalid(format!("{url:?} is listed twice.")),
            Some(scheme) => drop(schemes.insert(scheme)),
        }
    }
    if schemes.len() > 1 {
        invalid("The list has both http and https URLs. Use the same scheme for all.".to_owned());
    }
}

/// The scheme of a URL that consists of a scheme, a usable host and a port.
fn scheme(url: &str) -> Option<&str> {
    let Endpoint { scheme, authority, host, port, rest } = Endpoint::split(url)?;
    let is_usable = match host.parse() {
        Ok(ip) => address::unusable(ip).is_none(),
        Err(_) => address::is_name(host) && host != "localhost",
    };
    let is_canonical = address::host_port(host, port.filter(|port| *port > 0)?) == authority;
    (rest.is_empty() && is_usable && is_canonical).then_some(scheme)
}
