//! Connection errors, each with the resulting state of the host and a hint.

mod host_key;

use std::{io, sync::Arc};

pub use self::host_key::HostKeyError;
use crate::{helper::Architecture, known_hosts::ReadError, refusal::Refusal};

/// The activity of a timeout during authentication, which has a hint of its own.
pub(crate) const LOGGING_IN: &str = "logging in";

/// The activities of an [`Error::Timeout`] before and after the TCP connection is open.
pub(crate) const CONNECTING: &str = "connecting";
pub(crate) const EXCHANGING_KEYS: &str = "exchanging keys";

/// Why the helper on a host cannot be reached. Cheap to clone, because every waiting caller
/// receives it.
///
/// `Display` is a fragment without its source; [`Error::hint`] is the next step.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Error {
    /// The provider was asked to stop.
    #[error("connecting to {host} was cancelled")]
    Stopped { host: String },
    /// No address for the name.
    #[error("resolving the name {host} failed")]
    Resolve {
        host: String,
        #[source]
        source: Arc<io::Error>,
    },
    /// Nothing listens on the port.
    #[error("{host} refused the connection to port {port}")]
    Refused { host: String, port: u16 },
    /// No answer in time.
    #[error(
        "{host} port {port} did not answer within {seconds} s while {doing}{}",
        quoted_banner(.banner)
    )]
    Timeout {
        host: String,
        port: u16,
        seconds: u64,
        /// The activity, "connecting".
        doing: &'static str,
        /// The server's banner, which may ask for an approval.
        banner: String,
    },
    /// The TCP connection failed.
    #[error("connecting to {host} port {port} failed")]
    Connect {
        host: String,
        port: u16,
        #[source]
        source: Arc<io::Error>,
    },
    /// The server is not a compatible SSH server, or it disconnected.
    #[error("the SSH handshake with {host} port {port} failed")]
    Handshake {
        host: String,
        port: u16,
        #[source]
        source: Arc<russh::Error>,
    },
    /// A source of known host keys cannot be read.
    #[error(transparent)]
    KnownHosts(#[from] ReadError),
    /// The key of the host cannot be trusted.
    #[error(transparent)]
    HostKey(#[from] Arc<HostKeyError>),
    /// Authentication failed.
    #[error(
        "authentication as {user} on {host} failed; tried: {}{}",
        if .tried.is_empty() { "nothing".to_owned() } else { .tried.join("; ") },
        quoted_banner(.banner)
    )]
    Login {
        host: String,
        user: String,
        /// Each identity with its result.
        tried: Vec<String>,
        /// The methods that the server offers.
        accepted: Vec<&'static str>,
        /// The server disconnected, so some identities may not have been tried.
        was_disconnected: bool,
        /// The server rejected a usable credential, so the cause may be on the host.
        was_rejected: bool,
        sent_password: bool,
        /// The server's banner, which may give the reason.
        banner: Box<str>,
    },
    /// The proxy command did not lead to an SSH server.
    #[error("the proxy command for {host} failed: {reason}{}", quoted(.output))]
    Proxy {
        host: String,
        /// How it failed.
        reason: String,
        /// The end of its standard error, printable and redacted.
        output: String,
        /// The command cannot run at all, whatever the state of the host.
        is_misconfigured: bool,
        has_timed_out: bool,
    },
    /// A jump host failed.
    #[error("connecting to {host} through the jump host {bastion} failed")]
    Bastion {
        /// The hop that failed.
        bastion: String,
        /// The host behind it.
        host: String,
        #[source]
        source: Box<Self>,
    },
    /// The bastion did not open the connection.
    #[error("the jump host {bastion} could not connect to {host} port {port}: {why}")]
    Forward {
        bastion: String,
        /// The host behind it.
        host: String,
        port: u16,
        /// The bastion's answer.
        why: String,
    },
    /// The connection broke after the login and before the helper was ready.
    #[error("the connection to {host} was lost while {doing}")]
    ConnectionLost {
        host: String,
        /// The activity.
        doing: &'static str,
    },
    /// The host did not start the helper.
    #[error("the helper did not start on {host}: {refusal}{}", quoted(.output))]
    Start {
        host: String,
        /// The login user.
        user: String,
        /// The recognized cause.
        refusal: Refusal,
        /// The end of the host's output; printable, redacted, may be empty.
        output: String,
    },
    /// The provider has no helper for the host's architecture.
    #[error("this build of the provider has no helper for {host}, which is {machine}")]
    NoHelper {
        host: String,
        /// The output of `uname -m`.
        machine: String,
        /// The architectures that have a helper.
        available: Vec<Architecture>,
    },
}

pub(crate) fn quoted_banner(banner: &str) -> String {
    if banner.is_empty() { String::new() } else { format!("; its login banner is \"{banner}\"") }
}

fn quoted(output: &str) -> String {
    if output.is_empty() {
        String::new()
    } else if crate::lines(output).len() > 1 {
        format!("; it printed:{}", crate::indented(output))
    } else {
        format!("; it printed: {output}")
    }
}

impl Error {
    /// Whether a retry may succeed without intervention.
    pub fn is_transient(&self) -> bool {
        match self {
            Self::Refused { .. }
            | Self::Connect { .. }
            | Self::ConnectionLost { .. }
            | Self::Forward { .. }
            | Self::Timeout { .. } => true,
            // sshd drops connections silently when too many are unauthenticated (MaxStartups).
            Self::Handshake { source, .. } => matches!(
                **source,
                russh::Error::Disconnect
                    | russh::Error::HUP
                    | russh::Error::IO(_)
                    | russh::Error::ConnectionTimeout
                    | russh::Error::KeepaliveTimeout
            ),
            Self::Proxy { is_misconfigured, .. } => !is_misconfigured,
            Self::Bastion { source, .. } => source.is_transient(),
            Self::Start { refusal, .. } => refusal.is_transient(),
            Self::Stopped { .. }
            | Self::Resolve { .. }
            | Self::KnownHosts(_)
            | Self::HostKey(_)
            | Self::Login { .. }
            | Self::NoHelper { .. } => false,
        }
    }

    /// Whether the host was unreachable, which is an observation about the host. A rejected login
    /// is a configuration error instead.
    pub fn is_unreachable(&self) -> bool {
        match self {
            Self::Resolve { .. }
            | Self::Refused { .. }
            | Self::Timeout { .. }
            | Self::Connect { .. }
            | Self::Handshake { .. }
            | Self::Forward { .. }
            | Self::ConnectionLost { .. } => true,
            Self::Proxy { is_misconfigured, .. } => !is_misconfigured,
            Self::Bastion { source, .. } => source.is_unreachable(),
            _ => false,
        }
    }

    /// Whether nothing at all came back from the host, as opposed to a refusal or a slow response.
    pub(crate) fn is_unanswered(&self) -> bool {
        match self {
            Self::Timeout { doing, .. } => *doing == CONNECTING,
            Self::Connect { source, .. } => {
                matches!(source.kind(), io::ErrorKind::HostUnreachable | io::ErrorKind::TimedOut)
            }
            Self::Proxy { has_timed_out, .. } => *has_timed_out,
            Self::Bastion { source, .. } => source.is_unanswered(),
            _ => false,
        }
    }

    /// Whether a machine that is still booting fails like this: it is unreachable, or its users,
    /// their keys and their sudo rules are not in place yet.
    pub fn may_be_booting(&self) -> bool {
        match self {
            Self::Login { was_rejected, was_disconnected, .. } => {
                *was_rejected || *was_disconnected
            }
            Self::Start { refusal, .. } => matches!(
                refusal,
                Refusal::Booting
                    | Refusal::SudoNotAllowed
                    | Refusal::Killed
                    | Refusal::NotReadyInTime
            ),
            Self::Bastion { source, .. } => source.may_be_booting() && !source.is_wrong_password(),
            _ => self.is_unreachable(),
        }
    }

    /// Whether sshd or sudo rejected a password, so that more attempts could lock the account.
    pub fn is_wrong_password(&self) -> bool {
        match self {
            Self::Login { sent_password, .. } => *sent_password,
            Self::Start { refusal, .. } => *refusal == Refusal::SudoPasswordWrong,
            Self::Bastion { source, .. } => source.is_wrong_password(),
            _ => false,
        }
    }

    /// Whether a firewall that limits the rate of connections fails like this.
    pub(crate) fn may_be_rate_limit(&self) -> bool {
        match self {
            Self::Refused { .. } | Self::Forward { .. } => true,
            Self::Bastion { source, .. } => source.may_be_rate_limit(),
            _ => false,
        }
    }

    /// Whether the server may be an impostor: it presents another key than the expected one.
    pub fn is_wrong_key(&self) -> bool {
        match self {
            Self::HostKey(error) => error.is_change(),
            Self::Bastion { source, .. } => source.is_wrong_key(),
            _ => false,
        }
    }

    /// The hint for an unknown host key in one line, without the settings of resources.
    pub fn unknown_key_hint(&self) -> Option<String> {
        match self {
            Self::HostKey(error) => error.trust_hint(),
            Self::Bastion { source, .. } => source.unknown_key_hint(),
            _ => None,
        }
    }

    /// The state of the host after this error, as a sentence.
    pub fn current_state(&self) -> String {
        match self {
            Self::Start { host, refusal, .. } => refusal.current_state(host),
            Self::ConnectionLost { host, .. } => {
                format!("Nothing outside /opt/etcd-node/cache was changed on {host}.")
            }
            _ => "Nothing was changed on the host.".to_owned(),
        }
    }

    /// What to do next, as a sentence without "Hint:".
    pub fn hint(&self) -> String {
        match self {
            Self::Stopped { .. } => "run apply again; it continues where it stopped.".to_owned(),
            Self::Resolve { host, .. } => format!(
                "use an IP address, or check that /etc/hosts or a name server in /etc/resolv.conf \
                 resolves {host}. Releases for Linux query no other name service, such as mDNS."
            ),
            Self::Refused { port, .. } => {
                format!(
                    "check that sshd is running and listens on port {port}. If a firewall limits \
                     the rate of connections (`ufw limit`), wait for 30 s."
                )
            }
            Self::Timeout { banner, .. } if banner.contains("https://") => {
                "if the banner asks for \
                                                                            an approval, log in \
                                                                            once with ssh, approve \
                                                                            that, and try again."
                    .to_owned()
            }
            Self::Timeout { doing, .. } if *doing == LOGGING_IN => {
                "check whether the SSH agent is waiting for a confirmation, or the host is \
                 overloaded."
                    .to_owned()
            }
            Self::Timeout { doing, .. } if *doing == EXCHANGING_KEYS => {
                "the host accepts the connection, and then stalls. Check its load, and the MTU of \
                 the path with `tracepath`."
                    .to_owned()
            }
            Self::Timeout { .. } | Self::Connect { .. } => "check that the host is running, that \
                                                            the address and port are correct, and \
                                                            that no firewall drops the packets."
                .to_owned(),
            Self::Handshake { source, .. } => match **source {
                russh::Error::NoCommonAlgo { ref theirs, .. }
                    if theirs.iter().any(|name| name.contains("-cert-")) =>
                {
                    "the host presents only certificates; add a `@cert-authority` line for their \
                     authority to the known hosts, and remove host_key."
                        .to_owned()
                }
                russh::Error::NoCommonAlgo { .. } => {
                    "the SSH server offers no supported algorithm; update it, or enable \
                     curve25519-sha256 and aes256-gcm@openssh.com."
                        .to_owned()
                }
                _ => "check that an SSH server listens on this port, and read its log.".to_owned(),
            },
            Self::KnownHosts(error) => {
                format!(
                    "make sure that {} is a readable file, or set known_hosts_file to another \
                     file.",
                    error.path.display()
                )
            }
            Self::HostKey(error) => error.hint(),
            Self::Login { tried, .. } if tried.is_empty() => {
                "set private_key_file, or add a key to an SSH agent. No usable agent was found, \
                 and no id_ed25519, id_ecdsa or id_rsa in ~/.ssh."
                    .to_owned()
            }
            Self::Login { was_disconnected: false, was_rejected: false, .. } => {
                "no credential reached the server. Fix the problem with the key or agent named \
                 above, or set private_key_file to another key."
                    .to_owned()
            }
            Self::Login { host, user, accepted, was_disconnected, .. } => {
                let accepted = if accepted.is_empty() {
                    String::new()
                } else {
                    format!(" The server offers these methods: {}.", accepted.join(", "))
                };
                let cut = if *was_disconnected {
                    " The server disconnected early. If the agent holds more keys than \
                     MaxAuthTries allows, select one by setting private_key_file to its public key."
                } else {
                    ""
                };
                format!(
                    "add the public key to ~{user}/.ssh/authorized_keys on {host}, or configure a \
                     key that is authorized there.{accepted}{cut} If this configuration creates \
                     the machine, set `machine` on its node, so that the apply waits for the \
                     login."
                )
            }
            Self::Proxy { .. } => "run the proxy command by hand; it must connect its standard \
                                   input and output to the SSH server without prompting. If it is \
                                   slow to start, raise connect_timeout."
                .to_owned(),
            Self::Bastion { source, .. } => source.hint(),
            Self::Forward { bastion, host, port, .. } => format!(
                "check that {bastion} can reach {host} port {port} and that its sshd allows TCP \
                 forwarding (AllowTcpForwarding)."
            ),
            Self::ConnectionLost { .. } => {
                "try again. If it fails at the same point, check the sshd log on \
                                 the host."
                    .to_owned()
            }
            Self::Start { host, user, refusal, output } => refusal.hint(host, user, output),
            Self::NoHelper { available, .. } if available.is_empty() => {
                "build the provider with `cargo lab install`, or set ETCD_NODE_PATH to a static \
                 etcd-node binary."
                    .to_owned()
            }
            Self::NoHelper { available, .. } => {
                let available: Vec<_> = available.iter().map(ToString::to_string).collect();
                format!(
                    "this build has helpers for {}; rebuild it with \
                     ETCD_NODE_ARCHITECTURES=amd64,arm64.",
                    available.join(", ")
                )
            }
        }
    }
}

#[cfg(test)]
mod tests;
