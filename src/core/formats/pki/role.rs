//! Certificate roles, and the DNS names that encode them.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{
    name::Name,
    pki::{domain, issuer::is_reserved_ca_name},
};

/// The purpose of a member's certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// Between members.
    Peer,
    /// For serving clients.
    Server,
    /// For local clients: the helper, an operator, or kube-apiserver on the same host.
    Client,
}

impl Role {
    pub const ALL: [Self; 3] = [Self::Peer, Self::Server, Self::Client];

    /// The form used in paths and names.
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

/// The suffix of role names: `<scope>.<cluster>.<role>.etcd.internal`. Clusters that older versions
/// created have no scope.
const ROLE_SUFFIX: &str = ".etcd.internal";

/// etcd's administrator. While authentication is enabled, etcd guarantees that this user exists and
/// has the role of the same name. Only the client certificates of members may have it as their
/// common name.
pub const ROOT_USER: &str = "root";

/// Whether a name is below `etcd.internal`, where names grant access.
pub fn is_reserved(name: &str) -> bool {
    format!(".{}", domain::strip(name.to_ascii_lowercase().trim_end_matches('.')))
        .ends_with(ROLE_SUFFIX)
}

/// Whether `cluster` may have `name` in its certificates. Role names grant access, so a cluster may
/// have only its own, and never a CA's name.
pub fn may_have(cluster: &str, name: &str) -> bool {
    // DNS names and certificate checks are case-insensitive.
    let name = name.to_ascii_lowercase();
    let name = domain::strip(name.trim_end_matches('.'));
    // This also applies to a cluster with the same name as a CA.
    if is_reserved_ca_name(name) {
        return false;
    }
    let Some(stem) = name.strip_suffix(ROLE_SUFFIX) else {
        return name != ROLE_SUFFIX.trim_start_matches('.');
    };
    let Some((owner, role)) = stem.rsplit_once('.') else {
        return false;
    };
    let is_role = !role.is_empty()
        && role.chars().all(|character| character.is_ascii_lowercase() || character == '-');
    let owner = match owner.split_once('.') {
        Some((scope, owner)) if is_scope(scope) => owner,
        _ => owner,
    };
    is_role && owner == cluster
}

/// Whether `text` is a scope: 16 hexadecimal digits that are unique to one cluster creation, such
/// as its UID.
pub fn is_scope(text: &str) -> bool {
    let digit = |byte: u8| byte.is_ascii_digit() || (b'a'..=b'f').contains(&byte);
    text.len() == 16 && text.bytes().all(digit)
}

/// The server certificate name of the cluster whose members require `client_name` in client
/// certificates.
pub fn server_name(client_name: &str) -> String {
    let [client, server] = [Role::Client, Role::Server].map(|role| format!(".{role}{ROLE_SUFFIX}"));
    client_name.replace(&client, &server)
}

/// The common name for `role`. If etcd's authentication is enabled, it is the user name
/// (`AuthInfoFromTLS`).
pub fn common_name(cluster: &Name, role: Role) -> String {
    format!("{cluster}.{role}{ROLE_SUFFIX}")
}
