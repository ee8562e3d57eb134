//! Endpoints, credentials and TLS trust.

use std::{collections::BTreeMap, time::Duration};

use crate::{Fingerprint, Pace, Secret};

/// The settings of a [`Client`](crate::Client).
#[derive(Clone, Debug)]
pub struct Settings {
    /// `https://HOST:8006`. A path, as in a URL copied from the browser, is ignored.
    pub endpoint: String,
    /// Endpoints of nodes that are reached directly, by node name. An upload through another node
    /// is stored there first and then copied, so it needs space on both.
    pub node_endpoints: BTreeMap<String, String>,
    pub credentials: Credentials,
    pub trust: Trust,
    /// Sent as `User-Agent`.
    pub user_agent: String,
    /// The timeout of the TCP and TLS handshakes.
    pub connect_timeout: Duration,
    /// The timeout of a request without a streamed body. Proxmox itself times out after 30 s on
    /// another node, and after a few seconds on an unresponsive storage.
    pub answer_timeout: Duration,
    /// An upload fails if the server accepts no data for this long.
    pub stall_timeout: Duration,
    pub pace: Pace,
}

impl Settings {
    /// Settings with the defaults for everything else.
    pub fn new(endpoint: impl Into<String>, credentials: Credentials, trust: Trust) -> Self {
        Self {
            endpoint: endpoint.into(),
            node_endpoints: BTreeMap::new(),
            credentials,
            trust,
            user_agent: concat!("proxmox-client/", env!("CARGO_PKG_VERSION")).to_owned(),
            connect_timeout: Duration::from_secs(10),
            answer_timeout: Duration::from_secs(40),
            stall_timeout: Duration::from_mins(1),
            pace: Pace::default(),
        }
    }
}

#[derive(Clone, Debug)]
pub enum Credentials {
    /// An API token: `USER@REALM!TOKENID=UUID`.
    Token(Secret),
    /// A user with a password, for obtaining and renewing tickets.
    UserPassword {
        /// `USER@REALM`.
        user: String,
        password: Secret,
    },
}

/// Which server certificates are trusted.
#[derive(Clone, Debug)]
pub enum Trust {
    /// The system's roots, or Mozilla's if the system has none.
    SystemRoots,
    /// Only these CA certificates, in PEM. A cluster's own CA is `/etc/pve/pve-root-ca.pem`.
    CaPem(String),
    /// Only these certificates. Each node has its own, so each endpoint needs a fingerprint.
    Fingerprints(Vec<Fingerprint>),
    /// Any certificate. This allows man-in-the-middle attacks.
    Insecure,
}
