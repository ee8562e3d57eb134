//! Connection and login settings as plain data. This module reads no files and no environment
//! variables.

use std::{path::PathBuf, sync::Arc, time::Duration};

use crate::{FirstUse, HostKey, Secret};

/// A host and how to reach it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SshTarget {
    /// Name or IP address, as the user wrote it.
    pub host: String,
    pub port: u16,
    /// Overrides the profile's user.
    pub user: Option<String>,
    /// The key that the host must present. If set, only the revocations in known hosts apply.
    pub host_key: Option<HostKey>,
    /// How to log in.
    pub profile: Arc<Profile>,
}

impl SshTarget {
    /// The user that logs in.
    pub fn user(&self) -> &str {
        self.user.as_deref().unwrap_or(&self.profile.user)
    }

    /// The same host with a connect timeout of at most `limit`. A proxy command keeps its timeout,
    /// because the tunnels of cloud providers take seconds to open.
    #[must_use]
    pub fn with_connect_timeout(&self, limit: Duration) -> Self {
        let mut profile = (*self.profile).clone();
        if profile.proxy_command.is_none() {
            profile.timing.connect = profile.timing.connect.min(limit);
        }
        Self { profile: Arc::new(profile), ..self.clone() }
    }

    /// The same host, which must accept the TCP connection within `limit`. A slow host does that at
    /// once, and keeps the whole connect timeout for the key exchange.
    #[must_use]
    pub fn with_accept_timeout(&self, limit: Duration) -> Self {
        let mut profile = (*self.profile).clone();
        profile.timing.accept = Some(limit);
        Self { profile: Arc::new(profile), ..self.clone() }
    }
}

/// How to log in to hosts.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Profile {
    /// The login user. Any user other than root needs sudo on the host.
    pub user: String,
    /// Certificates are tried first, then keys, agents and passwords, each in the order given.
    pub identities: Vec<Identity>,
    /// The sources of known host keys. All are read, and a revocation in any of them applies.
    pub known_hosts: Vec<KnownHosts>,
    /// Replaces host and port in lookups in `known_hosts`.
    pub host_key_alias: Option<String>,
    /// If set, a host that `known_hosts` does not list is trusted, and its key is pinned here.
    pub first_use: Option<FirstUse>,
    /// The last jump host before the target.
    pub bastion: Option<Bastion>,
    /// Shell command that connects to the first hop, with the tokens `%h`, `%p` and `%r`.
    pub proxy_command: Option<String>,
    /// Password for sudo; without it sudo must not ask for one.
    pub sudo_password: Option<Secret>,
    pub timing: Timing,
    /// Whether to run only `etcd-node report`, and upload nothing.
    pub is_read_only: bool,
}

impl Profile {
    /// A profile without identities or known hosts.
    pub fn new(user: impl Into<String>) -> Self {
        Self {
            user: user.into(),
            identities: Vec::new(),
            known_hosts: Vec::new(),
            host_key_alias: None,
            first_use: None,
            bastion: None,
            proxy_command: None,
            sudo_password: None,
            timing: Timing::default(),
            is_read_only: false,
        }
    }
}

/// One way to authenticate.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Identity {
    /// A private key in a file.
    KeyFile {
        /// The private key; without a leading `~`.
        path: PathBuf,
        passphrase: Option<Secret>,
        /// SSH certificates. Those for this key are offered, and then `<path>-cert.pub`.
        certificate_files: Vec<PathBuf>,
    },
    /// A private key by value.
    Key {
        /// The private key in PEM.
        pem: Secret,
        passphrase: Option<Secret>,
        /// Its SSH certificate, as one line like that of `id_ed25519-cert.pub`.
        certificate: Option<String>,
    },
    /// All keys and certificates of an agent.
    Agent {
        /// Socket of the agent, as in `SSH_AUTH_SOCK`.
        socket: PathBuf,
    },
    /// Only those keys of an agent that a key file selects: a public key, a private key whose
    /// passphrase is not configured, or a hardware key.
    AgentSelection {
        /// Socket of the agent, as in `SSH_AUTH_SOCK`.
        socket: PathBuf,
    },
    /// A password, by the method `password` or `keyboard-interactive`.
    Password(Secret),
}

/// A source of known host keys.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum KnownHosts {
    /// A file in OpenSSH's format. A missing file counts as empty.
    File(PathBuf),
    /// The text of such a file.
    Text {
        /// What error messages call it, for example the name of an attribute.
        name: String,
        /// Its lines.
        text: String,
    },
    /// Like `File`, but only its `@revoked` lines count.
    RevocationsIn(PathBuf),
    /// OpenSSH's `RevokedHostKeys`. Every host is refused if it cannot be read.
    RevokedKeys(PathBuf),
}

/// A host through which others are reached.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Bastion {
    /// Name or IP address.
    pub host: String,
    pub port: u16,
    /// The user that logs in there; needs no sudo.
    pub user: String,
    /// As in [`Profile::identities`].
    pub identities: Vec<Identity>,
    /// As in [`Profile::known_hosts`].
    pub known_hosts: Vec<KnownHosts>,
    /// As in [`Profile::host_key_alias`].
    pub host_key_alias: Option<String>,
    /// As in [`SshTarget::host_key`].
    pub host_key: Option<HostKey>,
    /// The bastion before this one.
    pub bastion: Option<Box<Self>>,
}

/// Deadlines of a connection.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Timing {
    /// For the TCP connection and the key exchange of one hop.
    pub connect: Duration,
    /// A shorter deadline for the TCP connection alone.
    pub accept: Option<Duration>,
    /// The value of `accept` for callers with a brief [`Patience`](crate::Patience). It allows for
    /// two lost packets. `None` if the user has chosen the connect timeout.
    pub brief: Option<Duration>,
    /// For the login: an agent may wait for a confirmation.
    pub login: Duration,
    /// For the first line of the helper, and for each 256 KiB of its upload.
    pub start: Duration,
    /// The interval of keepalive messages.
    pub keepalive_interval: Duration,
    /// A connection that answers no keepalive for this long is dead.
    pub keepalive_timeout: Duration,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            connect: Duration::from_secs(10),
            accept: None,
            brief: Some(Duration::from_secs(4)),
            login: Duration::from_secs(30),
            start: Duration::from_secs(30),
            keepalive_interval: Duration::from_secs(10),
            keepalive_timeout: Duration::from_secs(20),
        }
    }
}
