//! Roles in a cluster, and the names that say them.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{issuer::is_name_of_ca, name::Name};

/// What a certificate of a member is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// Between members.
    Peer,
    /// Towards clients.
    Server,
    /// For local clients: the helper, a person, kube-apiserver on the same host.
    Client,
}

impl Role {
    /// All three.
    pub const ALL: [Self; 3] = [Self::Peer, Self::Server, Self::Client];

    /// As it stands in paths and names.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Peer => "peer",
            Self::Server => "server",
            Self::Client => "client",
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.as_str())
    }
}

/// Names below it are roles in clusters: `<scope>.<cluster>.<role>.etcd.internal`, and without a scope in clusters
/// that an older build made.
const ROLES: &str = ".etcd.internal";

/// Whether a name is below `etcd.internal`, where names grant access.
pub fn is_reserved(name: &str) -> bool {
    format!(".{}", name.to_ascii_lowercase().trim_end_matches('.')).ends_with(ROLES)
}

/// Whether a cluster may have a name in its certificates: names of roles only below its own, and none of a CA. Others
/// let in by them.
pub fn may_have(cluster: &str, name: &str) -> bool {
    // DNS compares without regard to case, and so does a certificate check.
    let name = name.to_ascii_lowercase();
    let name = name.trim_end_matches('.');
    // Also not to a cluster that is named like a CA.
    if is_name_of_ca(name) {
        return false;
    }
    let Some(stem) = name.strip_suffix(ROLES) else {
        return name != ROLES.trim_start_matches('.');
    };
    let Some((owner, role)) = stem.rsplit_once('.') else {
        return false;
    };
    let is_role = !role.is_empty()
        && role
            .chars()
            .all(|character| character.is_ascii_lowercase() || character == '-');
    let owner = match owner.split_once('.') {
        Some((scope, owner)) if is_scope(scope) => owner,
        _ => owner,
    };
    is_role && owner == cluster
}

/// Whether a text is what only one creation has in its names: 16 hexadecimal digits, such as its uid.
pub fn is_scope(text: &str) -> bool {
    let digit = |byte: u8| byte.is_ascii_digit() || (b'a'..=b'f').contains(&byte);
    text.len() == 16 && text.bytes().all(digit)
}

/// The name in the server certificates of a cluster whose members look for `client_name` in those of clients.
pub fn server_name(client_name: &str) -> String {
    let [client, server] = [Role::Client, Role::Server].map(|role| format!(".{role}{ROLES}"));
    client_name.replace(&client, &server)
}

/// The common name for `role`: with etcd's own authentication, the name of a user (`AuthInfoFromTLS`).
pub fn common_name(cluster: &Name, role: Role) -> String {
    format!("{cluster}.{role}{ROLES}")
}
