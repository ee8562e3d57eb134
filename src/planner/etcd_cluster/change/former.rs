//! Former members: those that have no place in the current configuration, and those that have another one.

use crate::name::NodeKey;

/// A member as it was configured.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Former {
    /// Its node.
    pub key: NodeKey,
    /// The host that it was on.
    pub host: String,
    /// Its peer URL: what the member list knows it by.
    pub peer_url: String,
    /// Its client URL.
    pub client_url: String,
    /// It was healthy when the plan was made.
    pub is_live: bool,
    /// An apply that was cut off has added it: no state has its node.
    pub is_unfinished: bool,
}

/// Where a member was before a change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FormerPlace {
    /// How the helper on its host reached it.
    pub endpoint: String,
    /// What the member list knew it by.
    pub(crate) peer_url: String,
    /// What others called it: its certificates keep that until it is restarted.
    pub(crate) names: [String; 2],
}
