//! What a member reports about itself and its cluster.

use formats::etcd::{
    alarm::Alarm,
    divergence::Position,
    health::{MemberHealth, Probe},
};
use serde::{Deserialize, Serialize};

use super::{check_result::CheckResult, transient::Transient};

/// The status of the local member.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "independent observations")]
pub struct EtcdFact {
    /// Whether it responded.
    pub reachable: bool,
    /// Whether a request timed out even with the long timeout for slow hosts, as opposed to being
    /// refused.
    #[serde(skip)]
    pub timed_out: Transient<bool>,
    pub error: String,
    pub cluster_id: u64,
    /// The member's own ID.
    pub member_id: u64,
    /// ID of the leader that it follows; 0 if there is none.
    pub leader_id: u64,
    /// Version of the running server.
    pub version: String,
    pub is_learner: bool,
    /// Its view of the member list.
    pub members: Vec<MemberFact>,
    /// Size of its database file; 0 if the stored facts lack it.
    #[serde(default)]
    pub database_size_bytes: u64,
    /// How much of that is in use; the rest is free space in the file.
    #[serde(default)]
    pub database_used_bytes: u64,
    /// An upper bound on nearly all of its recent WAL fsync durations, if measured.
    #[serde(skip)]
    pub disk_ms: Transient<u32>,
    /// Revision of its key-value store.
    #[serde(skip)]
    pub revision: Transient<i64>,
    /// Set for a voter with quorum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub position: Option<Position>,
    /// The cluster version, which follows the oldest member. Not stored, because it changes a few
    /// seconds after an upgrade.
    #[serde(skip)]
    pub cluster_version: Transient<String>,
    /// The storage schema version; empty before 3.6.
    #[serde(skip)]
    pub storage_version: Transient<String>,
    /// The target version of a downgrade in progress; empty if there is none.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub downgrade_target: String,
    /// Hash of its key-value data. Requested only while the CORRUPT alarm is raised.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data_hash: Option<String>,
    /// Whether a compaction would discard earlier revisions; false unless the NOSPACE alarm is
    /// raised.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_history: bool,
    /// The cluster's alarms, each with the ID of the member that raised it.
    pub alarms: Vec<(u64, Alarm)>,
    /// Whether a linearizable read succeeded, which proves that it has quorum.
    pub linearizable: bool,
    /// Whether etcd's RBAC allows membership changes to the helper's user.
    #[serde(default, rename = "denied")]
    pub permission: CheckResult,
    /// The common name of the certificate that the helper presented. Only observed if access is
    /// denied.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub presented_name: String,
    #[serde(flatten)]
    pub authentication: Authentication,
    /// Not stored, because a rejected connection may also just close.
    #[serde(skip)]
    pub tls_fault: Transient<Option<TlsFault>>,
    /// The response from its peer URL. Only asked of an old member, before the first join.
    #[serde(skip)]
    pub peer: Transient<Box<Self>>,
}

impl EtcdFact {
    /// The health that this response shows.
    pub fn health(&self) -> MemberHealth {
        MemberHealth::of(Probe {
            is_reachable: self.reachable,
            is_learner: self.is_learner,
            leader_id: self.leader_id,
            is_linearizable: self.linearizable,
        })
    }

    /// Why the TLS connection has failed, if that was observed.
    pub(crate) fn tls_fault(&self) -> Option<TlsFault> {
        *self.tls_fault.observed()?
    }

    /// The peer URLs that the member list has for the member that responded.
    pub(crate) fn own_peer_urls(&self) -> &[String] {
        let own = self.members.iter().find(|member| member.id == self.member_id);
        own.map_or(&[], |member| &member.peer_urls)
    }

    /// Whether it reports that any member has raised this alarm.
    pub(crate) fn has_alarm(&self, alarm: &Alarm) -> bool {
        self.alarms.iter().any(|(_, raised)| raised == alarm)
    }

    /// Whether etcd's authentication denies even the status request. Such a member may still be
    /// healthy.
    pub(crate) fn hides_status(&self) -> bool {
        !self.reachable && self.permission.has_failed()
    }
}

/// Whether etcd requires authentication.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredAuthentication", into = "StoredAuthentication")]
pub enum Authentication {
    Enabled,
    Disabled,
    /// The member did not answer, or was not asked. Only `admin_user` may ask, except in etcd 3.4.
    #[default]
    Unknown,
}

#[derive(Serialize, Deserialize)]
struct StoredAuthentication {
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_authentication_off: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_authentication_on: bool,
}

impl From<StoredAuthentication> for Authentication {
    fn from(stored: StoredAuthentication) -> Self {
        match (stored.is_authentication_on, stored.is_authentication_off) {
            (true, _) => Self::Enabled,
            (false, true) => Self::Disabled,
            (false, false) => Self::Unknown,
        }
    }
}

impl From<Authentication> for StoredAuthentication {
    fn from(state: Authentication) -> Self {
        Self {
            is_authentication_off: state == Authentication::Disabled,
            is_authentication_on: state == Authentication::Enabled,
        }
    }
}

/// Why a TLS connection to a member failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TlsFault {
    /// The member rejected the helper's certificate.
    ClientRejected,
    /// No trusted root has signed the member's certificate.
    UnknownIssuer,
    /// The member's certificate has another defect.
    InvalidServer,
    /// The helper cannot load its own certificate or key.
    UnusableFile,
}

/// One entry of the member list.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct MemberFact {
    pub id: u64,
    /// Empty until a member that joins has started once.
    pub name: String,
    pub peer_urls: Vec<String>,
    /// The host in its client URL, if that is in none of its peer URLs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_host: Option<String>,
    pub is_learner: bool,
    /// Whether it has published its client URLs, which a member does when it first reaches a
    /// quorum.
    #[serde(default)]
    pub has_served: bool,
}
