//! Errors about the key of a host, each with a hint.

use crate::known_hosts::Place;

/// Why the key of a host cannot be trusted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HostKeyError {
    /// No source of known hosts lists the key.
    #[error("the host key of {host} is unknown: it presents {kind} {fingerprint}")]
    Unknown {
        /// As in known hosts, with the port if it is not 22.
        host: String,
        /// Type of the key.
        kind: String,
        /// `SHA256:…`
        fingerprint: String,
        /// The line that would make it known.
        line: String,
        /// The sources that were searched.
        sources: Vec<String>,
        /// Lines with keys of other types.
        others: Vec<Place>,
    },
    /// The entry of the host is in a line that has the two characters `\n` between its entries.
    #[error(
        "the host key of {host} is unknown, because {place} has the characters \\n in place of \
         line breaks"
    )]
    EscapedLineBreaks { host: String, place: Place },
    /// Known hosts list another key of the same type.
    #[error(
        "the host key of {host} has changed: it presents {kind} {fingerprint}, but {known} is \
         expected ({place})"
    )]
    Changed {
        /// As in known hosts.
        host: String,
        /// Type of the key.
        kind: String,
        /// Fingerprint of the presented key.
        fingerprint: String,
        /// Fingerprint of the known key.
        known: String,
        /// The location of the known key.
        place: Place,
        /// The line for the new key.
        line: String,
    },
    /// The presented key differs from the configured `host_key`.
    #[error(
        "the host key of {host} does not match host_key: it presents {kind} {fingerprint}, but \
         {pinned} is configured"
    )]
    NotPinned {
        /// As in known hosts.
        host: String,
        /// Type of the key.
        kind: String,
        /// Fingerprint of the presented key.
        fingerprint: String,
        /// As configured.
        pinned: String,
        /// The public key that it presents.
        key: String,
    },
    /// The presented key differs from the one that was pinned on first use.
    #[error(
        "the host key of {host} has changed since it was pinned: it presents {kind} \
         {fingerprint}, but the state has {pinned}"
    )]
    ChangedSinceFirstUse {
        /// As in known hosts.
        host: String,
        /// Type of the key.
        kind: String,
        /// Fingerprint of the presented key.
        fingerprint: String,
        /// Fingerprint of the pinned key.
        pinned: String,
    },
    /// The key is marked as revoked.
    #[error("the host key of {host} is revoked: {kind} {fingerprint} ({place})")]
    Revoked {
        /// As in known hosts.
        host: String,
        /// Type of the key.
        kind: String,
        /// Fingerprint of the presented key.
        fingerprint: String,
        /// The location of the revocation.
        place: Place,
    },
    /// The file of `RevokedHostKeys` cannot be used, so any key may be revoked.
    #[error("the host key of {host} cannot be checked against the revoked keys in {path}: {why}")]
    RevocationsUnreadable {
        /// As in known hosts.
        host: String,
        path: String,
        why: String,
    },
    /// A certificate of a trusted authority that is invalid for this host.
    #[error("the host certificate of {host} was rejected: {why}")]
    Certificate {
        /// As in known hosts.
        host: String,
        why: String,
    },
}

impl HostKeyError {
    /// Whether another key is expected, as opposed to none. A host presents a key of a known type
    /// if it has one, so a key of a new type also counts as a change.
    pub fn is_change(&self) -> bool {
        match self {
            Self::Unknown { others, .. } => !others.is_empty(),
            // A refresh cannot see whether `machine` changes, so the plan reports this one.
            Self::ChangedSinceFirstUse { .. } | Self::EscapedLineBreaks { .. } => false,
            Self::Changed { .. }
            | Self::NotPinned { .. }
            | Self::Revoked { .. }
            | Self::RevocationsUnreadable { .. }
            | Self::Certificate { .. } => true,
        }
    }

    /// How to verify an unknown key and make it known. `None` for any other error.
    pub(super) fn trust_hint(&self) -> Option<String> {
        let Self::Unknown { host, line, sources, others, .. } = self else {
            return None;
        };
        let place = match sources.first() {
            Some(source) => format!("{source} (searched: {})", sources.join(", ")),
            None => "a known hosts file, and set known_hosts_file to it".to_owned(),
        };
        let others = if others.is_empty() {
            String::new()
        } else {
            let others: Vec<_> = others.iter().map(ToString::to_string).collect();
            format!(" Keys of other types are known ({}).", others.join("; "))
        };
        Some(format!(
            "compare the fingerprint with what `ssh-keygen -lf /etc/ssh/ssh_host_{}_key.pub` \
             prints on the console of {host} (`ssh-keyscan` uses the same network, so it does not \
             verify the key). If they match, add this line to {place}: {line}{others}",
            key_file(line),
        ))
    }

    /// The next step.
    pub fn hint(&self) -> String {
        match self {
            Self::Unknown { .. } => format!(
                "{}\nFor machines that this configuration creates, set host_key on the node, or \
                 trust_on_first_use = true in the ssh block. That setting applies only to the \
                 nodes of a resource that stores their keys, so the hosts of a CA are pinned by \
                 its etcd_step_ca",
                self.trust_hint().unwrap_or_default(),
            ),
            Self::EscapedLineBreaks { place, .. } => {
                format!("put each entry of {} on a line of its own, without quotes", place.source)
            }
            Self::Changed { place, line, .. } => format!(
                "run `ssh-keygen -lf /etc/ssh/ssh_host_{}_key.pub` on the console of the host. If \
                 it prints this fingerprint, the host was reinstalled: replace {place} with: \
                 {line}\nIf it prints a different one, another machine answers at this address: \
                 do not change known hosts or apply until you know why",
                key_file(line),
            ),
            Self::NotPinned { key, .. } => format!(
                "verify the fingerprint on the host's console. If it matches, set host_key = \
                 \"{key}\""
            ),
            Self::ChangedSinceFirstUse { .. } => {
                "if the machine was replaced, set `machine` on its node to a new value, which pins \
                 the new key. If only its key was rotated, verify the fingerprint on the console \
                 and set `host_key`. Otherwise another machine answers at this address: do not \
                 apply until you know why"
                    .to_owned()
            }
            Self::Revoked { place, .. } => {
                format!("generate a new host key; {place} revokes this one")
            }
            Self::RevocationsUnreadable { path, .. } => {
                format!("repair {path}, or remove RevokedHostKeys from the SSH configuration")
            }
            Self::Certificate { host, .. } => {
                format!("issue a valid host certificate for {host}, or pin its key with host_key")
            }
        }
    }
}

/// The part of `/etc/ssh/ssh_host_*_key` that belongs to a key's line.
fn key_file(line: &str) -> &'static str {
    match line.split(' ').find(|word| word.starts_with("ssh-") || word.starts_with("ecdsa-")) {
        Some("ssh-rsa") => "rsa",
        Some(kind) if kind.starts_with("ecdsa-") => "ecdsa",
        _ => "ed25519",
    }
}
