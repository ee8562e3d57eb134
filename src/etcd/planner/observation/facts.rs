//! Facts that were observed on hosts. A fact may be out of date as soon as it is observed.
//! Timestamps are Unix time in milliseconds.

use std::collections::{BTreeMap, BTreeSet};

pub use formats::health::MemberHealth;
use formats::{
    alarm::Alarm,
    configuration::Configuration,
    health::Probe,
    unit_state::{ActiveState, LoadState, UnitFileState},
};
pub use planning::fact::Fact;
use serde::{Deserialize, Serialize};

use super::previous_ca::PreviousCa;

/// One host, as reported by its helper.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "some names need no explanation")]
pub struct HostFacts {
    /// The output of `uname -m`.
    pub architecture: String,
    /// Name of process 1.
    pub init: String,
    /// Major version of systemd; 0 if unknown.
    pub systemd_version: u32,
    /// ID and `VERSION_ID` of os-release.
    pub os: String,
    /// `/etc/machine-id`.
    pub machine_id: String,
    /// The host's clock.
    pub now_ms: i64,
    /// IP addresses of its interfaces.
    pub addresses: Vec<String>,
    /// The source addresses of its connections to the other members. Empty in facts from older
    /// versions.
    #[serde(default)]
    pub sources: Vec<String>,
    /// Names that the host's `/etc/hosts` maps only to a loopback address, with that address. Not
    /// stored.
    #[serde(skip)]
    pub loopback_names: BTreeMap<String, String>,
    /// Files and directories by path; absent ones are not listed.
    pub files: BTreeMap<String, FileFact>,
    /// Units by name.
    pub units: BTreeMap<String, UnitFact>,
    /// Certificates by path.
    pub certificates: BTreeMap<String, CertificateFact>,
    /// The local member, if it was queried.
    pub etcd: Option<EtcdFact>,
    /// The local member as a client of another CA finds it, if an unfinished rotation or takeover
    /// has made it reject the first query.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub etcd_in_rotation: Option<EtcdFact>,
    /// The local CA, if it was queried.
    pub ca: Option<CaFact>,
    /// IDs of members on other hosts that responded to this host and have quorum. A refresh queries
    /// only the members of an unfinished change.
    #[serde(default, rename = "heard", skip_serializing_if = "BTreeSet::is_empty")]
    pub healthy_remote_voters: BTreeSet<u64>,
    /// IDs of voters on other hosts that completed a read but reported no leader, as during an
    /// election. They are serving, although their votes cannot be relied on. Not stored.
    #[serde(skip)]
    pub leaderless_remote_voters: BTreeSet<u64>,
    /// The responses of the members of a cluster that is being migrated, by the endpoint that this
    /// host queried.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub old_members: BTreeMap<String, EtcdFact>,
    /// Ports by number.
    pub ports: BTreeMap<u16, PortFact>,
    /// The resource's entry in this host's ledger.
    pub owner: Option<OwnerFact>,
    /// An unfinished creation of the resource on this host.
    pub journal: Option<JournalFact>,
    /// The record of the last completed update.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub generation: Option<super::generation::Generation>,
    /// The queried users that exist.
    pub users: Vec<String>,
    /// Details of those users. Not stored, because they matter only when a user is chosen.
    #[serde(skip)]
    pub accounts: BTreeMap<String, AccountFact>,
    /// Whether the helper that timers run exists and starts. `None` in facts from older versions.
    #[serde(default)]
    pub timer_helper: Option<bool>,
    /// Its version, if it is another build than this provider's helper.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub other_timer_helper: String,
    /// Ports on other hosts, as `address:port`, that this host cannot reach, with the reason. Not
    /// stored.
    #[serde(skip)]
    pub cut_off: BTreeMap<String, String>,
    /// Dialled ports that accepted the connection. Never stored.
    #[serde(skip)]
    pub accepted: Vec<String>,
    /// Dialled ports that refused it. Never stored.
    #[serde(skip)]
    pub refused: Vec<String>,
    /// The host firewall, if it was requested and detected. Not stored.
    #[serde(skip)]
    pub firewall: Option<Firewall>,
    /// Advertised names of other members that do not resolve on this host.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unresolved: Vec<String>,
    /// File systems, by a path on them. Not stored, because free space changes constantly.
    #[serde(skip)]
    pub space: BTreeMap<String, SpaceFact>,
    /// Why a renewal could not reach the CA from this host. Empty on success or if not tested. Not
    /// stored.
    #[serde(skip)]
    pub ca_error: String,
    /// The firewalls on the CA's hosts, by host. Only observed after a `ca_error`. Not stored.
    #[serde(skip)]
    pub ca_firewalls: BTreeMap<String, Firewall>,
    /// Every running etcd, managed or not. Not stored, because it matters only before a takeover.
    #[serde(skip)]
    pub processes: Vec<Process>,
    /// The cron jobs, timers and renewers that other tools run for etcd.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub jobs: Vec<String>,
    /// The `jobs` that appear to take backups.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub backup_jobs: Vec<String>,
    /// Whether an `etcd_backup_schedule` backs the cluster up from this host. Only observed during
    /// a takeover.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_backup_schedule: bool,
    /// The `jobs` that back a CA up.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ca_backup_jobs: Vec<String>,
    /// Whether an `etcd_backup_schedule` backs a CA up from this host. Only observed during a
    /// takeover.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_ca_schedule: bool,
    /// Other services that use the addresses of the member, or will at boot.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub port_conflicts: Vec<PortConflict>,
}

impl HostFacts {
    /// The options in a member's configuration file, if its content was observed.
    pub(crate) fn configuration(&self, path: &str) -> Option<Configuration<'_>> {
        self.files.get(path)?.content.as_deref().map(Configuration::parse)
    }
}

/// Another service that uses the addresses of a member, or will at boot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PortConflict {
    /// Its unit, or the name of its process if it has no unit.
    pub service: String,
    /// The address on which it listens now; `None` if it is only enabled.
    pub held_address: Option<String>,
}

/// The firewall that filters a host's incoming connections.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "some names need no explanation")]
pub enum Firewall {
    /// `zone` is that of the node's interface; empty for the default zone.
    Firewalld {
        zone: String,
    },
    Ufw,
    /// The base chains that discard packets, each as family, table and name. A packet must pass all
    /// of them.
    Nftables {
        chains: Vec<String>,
    },
    Iptables,
    Ip6tables,
}

/// A running etcd process.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[allow(missing_docs, reason = "some names need no explanation")]
pub struct Process {
    /// Its unit; empty if it has none.
    pub unit: String,
    /// Path of the binary.
    pub executable: String,
    /// The command line, starting with the binary.
    pub arguments: Vec<String>,
    /// The environment variables that are etcd options.
    pub environment: BTreeMap<String, String>,
    /// Text of its configuration file; empty if it has none.
    pub configuration: String,
    /// Whether it runs in a container.
    pub is_contained: bool,
    /// The environment files of its service.
    pub environment_files: Vec<String>,
    /// Whether its service starts at boot.
    pub is_enabled: bool,
    /// Units that systemd stops together with its service, each with the directive that says so.
    pub dependents: BTreeMap<String, String>,
    /// Whether its data has keys of the v2 API.
    pub has_v2_keys: bool,
}

/// A user of the host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AccountFact {
    /// The user ID.
    pub uid: u32,
    /// The ledger owners that use this account.
    pub owners: Vec<String>,
}

/// The file system that a path is on, or will be on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[allow(missing_docs, reason = "some names need no explanation")]
pub struct SpaceFact {
    /// Bytes available to an unprivileged service.
    pub free_bytes: u64,
    pub noexec: bool,
    pub read_only: bool,
    /// Its device number; 0 if unknown.
    pub device: u64,
    /// Empty if unknown.
    pub mount_point: String,
}

impl SpaceFact {
    /// Whether a directory can be renamed from here to `other`, if that is known.
    pub(crate) fn is_same_mount(&self, other: &Self) -> Option<bool> {
        (self.device != 0 && other.device != 0)
            .then(|| self.device == other.device && self.mount_point == other.mount_point)
    }
}

/// A file, directory or link that exists.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "some names need no explanation")]
pub struct FileFact {
    /// `file`, `directory`, `link` or `other`.
    pub kind: FileKind,
    /// Hex digest of a regular file.
    pub sha256: String,
    /// Permission bits.
    pub mode: u32,
    pub user: String,
    /// Empty in facts from older versions.
    #[serde(default)]
    pub group: String,
    pub modified_ms: i64,
    /// The content, if it was requested.
    pub content: Option<String>,
    /// The hash that the ledger recorded at the provider's last write. Empty for an unmanaged file.
    pub recorded_sha256: String,
    /// Owner in the ledger.
    pub owner: String,
    /// Whether it is a directory with entries.
    pub populated: bool,
    /// Whether the provider created it. `false` in facts from older versions.
    #[serde(default, rename = "made")]
    pub is_created: bool,
    /// The first path in a data directory that has a different owner than the directory. Empty if
    /// there is none, and in facts from older versions.
    #[serde(default, rename = "stranger")]
    pub misowned_path: String,
    /// Target of a link.
    pub link_target: String,
}

impl FileFact {
    /// Whether the file was changed since the provider last wrote it.
    pub fn is_edited(&self) -> bool {
        self.sha256 != self.recorded_sha256
    }
}

/// The type of a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "some names need no explanation")]
pub enum FileKind {
    #[default]
    File,
    Directory,
    Link,
    /// A device, socket or pipe.
    Other,
}

/// A unit's state, in systemd's terms.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "some names need no explanation")]
pub struct UnitFact {
    pub load_state: LoadState,
    pub active_state: ActiveState,
    pub unit_file_state: UnitFileState,
    /// When it became active; 0 if it is inactive.
    pub active_since_ms: i64,
    /// SHA-256 of the main process's executable; empty if it does not run.
    pub executable_sha256: String,
    /// Drop-ins that systemd applies.
    pub drop_ins: Vec<String>,
    /// The service's effective commands, including drop-ins. Empty in facts from older versions.
    #[serde(default)]
    pub exec_start: Vec<String>,
    /// The effective `User=`, including drop-ins; empty for root.
    #[serde(default)]
    pub user: String,
    /// The user of the main process. Empty if it is not running, and in facts from older versions.
    #[serde(default)]
    pub runs_as: String,
    /// The last journal message about why it is down. Not stored, because it changes constantly.
    #[serde(skip)]
    pub reason: String,
    /// Why systemd could not set up its process. Only observed together with `reason`, and never
    /// stored.
    #[serde(skip)]
    pub setup_error: String,
    /// It is an active timer that will never fire again. A timer whose service is running does not
    /// count, although systemd shows no next run for it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_elapsed: bool,
    /// It is a member that exits because its data is older than what its peers know of it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_stale_data: bool,
}

impl UnitFact {
    /// Whether it has finished starting.
    pub fn is_active(&self) -> bool {
        self.active_state == ActiveState::Active
    }

    /// Whether it is running or starting.
    pub fn is_up(&self) -> bool {
        self.active_state.is_up()
    }

    /// Whether it must be stopped before its data is replaced.
    pub(crate) fn needs_stop(&self) -> bool {
        !self.active_state.is_stopped()
    }

    /// Why a timer will not fire even if it is started, as the predicate of a sentence.
    pub(crate) fn timer_fault(&self) -> Option<String> {
        if self.load_state != LoadState::Loaded {
            return Some(format!("is not loaded ({})", self.load_state));
        }
        self.is_elapsed.then(|| "has no next run".to_owned())
    }

    /// Whether it will be started at boot.
    pub fn is_enabled(&self) -> bool {
        self.unit_file_state == UnitFileState::Enabled
    }
}

/// A certificate and its key.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "some names need no explanation")]
pub struct CertificateFact {
    /// Whether the file exists.
    pub present: bool,
    /// Why it cannot be read.
    pub error: String,
    /// Hex SHA-256 of the DER encoding of the leaf certificate.
    #[serde(default)]
    pub fingerprint: String,
    /// Subject's common name.
    pub common_name: String,
    /// DNS names in the SANs.
    pub dns_names: Vec<String>,
    /// Addresses in the SANs.
    pub ip_addresses: Vec<String>,
    pub not_before_ms: i64,
    pub not_after_ms: i64,
    /// Whether the key exists and matches the certificate.
    pub key_matches: bool,
    /// Permission bits of the key.
    pub key_mode: u32,
    /// Owner of the key.
    pub key_user: String,
    /// Why its chain does not lead to the root of its CA; empty if it does, or if that is unknown.
    #[serde(default)]
    pub chain_error: String,
    /// Permission bits of the certificate.
    #[serde(default)]
    pub mode: u32,
    /// Owner of the certificate file. Empty in facts from older versions.
    #[serde(default)]
    pub user: String,
    /// Why the timer's daily renewal test failed; empty if it passed.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub renewal_error: String,
    /// When the renewal test began to fail.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub renewal_fails_since_ms: i64,
    /// The earliest expiry in the certificate's chain; 0 in facts from older versions.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub chain_not_after_ms: i64,
}

impl CertificateFact {
    /// Whether the file is a certificate that has expired or is not valid yet.
    pub(crate) fn is_outside_validity(&self, now_ms: i64) -> bool {
        self.present
            && self.error.is_empty()
            && !(self.not_before_ms..self.ends_ms()).contains(&now_ms)
    }

    /// The effective expiry, which is the earliest one in the chain.
    pub fn ends_ms(&self) -> i64 {
        match self.chain_not_after_ms {
            0 => self.not_after_ms,
            chain_ms => chain_ms.min(self.not_after_ms),
        }
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde gives a reference")]
fn is_zero(number: &i64) -> bool {
    *number == 0
}

/// The status of the local member.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "some names need no explanation")]
#[expect(clippy::struct_excessive_bools, reason = "independent observations")]
pub struct EtcdFact {
    /// Whether it responded.
    pub reachable: bool,
    /// Whether a request timed out even with the long timeout for slow hosts, as opposed to being
    /// refused. Not stored.
    #[serde(skip)]
    pub timed_out: bool,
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
    /// Size of its database file; 0 in facts from older versions.
    #[serde(default)]
    pub database_size_bytes: u64,
    /// How much of that is in use; the rest is free space in the file.
    #[serde(default)]
    pub database_used_bytes: u64,
    /// An upper bound on nearly all of its recent WAL fsync durations; 0 if not requested. Not
    /// stored.
    #[serde(skip)]
    pub disk_ms: u32,
    /// Revision of its key-value store. Not stored.
    #[serde(skip)]
    pub revision: i64,
    /// The cluster version, which follows the oldest member. Not stored, because it changes a few
    /// seconds after an upgrade.
    #[serde(skip)]
    pub cluster_version: String,
    /// The storage schema version; empty before 3.6. Not stored.
    #[serde(skip)]
    pub storage_version: String,
    /// The target version of a downgrade in progress; empty if there is none.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub downgrade_target: String,
    /// Hash of its key-value data; empty unless the CORRUPT alarm is raised.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub data_hash: String,
    /// Whether a compaction would discard earlier revisions; false unless the NOSPACE alarm is
    /// raised.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_history: bool,
    /// The cluster's alarms, each with the ID of the member that raised it.
    pub alarms: Vec<(u64, Alarm)>,
    /// Whether a linearizable read succeeded, which proves that it has quorum.
    pub linearizable: bool,
    /// Why etcd's RBAC denies membership changes to the helper's user; empty if it allows them.
    #[serde(default)]
    pub denied: String,
    /// The common name of the certificate that the helper presented. Only observed if access is
    /// denied.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub presented_name: String,
    #[serde(flatten)]
    pub authentication: Authentication,
    /// Not stored, because a rejected connection may also just close.
    #[serde(skip)]
    pub tls_fault: Option<TlsFault>,
    /// The response from its peer URL. Only asked of an old member, before the first join.
    #[serde(skip)]
    pub peer: Option<Box<Self>>,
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

    /// Whether it reports that any member has raised this alarm.
    pub(crate) fn has_alarm(&self, alarm: &Alarm) -> bool {
        self.alarms.iter().any(|(_, raised)| raised == alarm)
    }

    /// Whether etcd's authentication denies even the status request. Such a member may still be
    /// healthy.
    pub(crate) fn hides_status(&self) -> bool {
        !self.reachable && !self.denied.is_empty()
    }
}

/// Whether etcd requires authentication.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredAuthentication", into = "StoredAuthentication")]
#[allow(missing_docs, reason = "some names need no explanation")]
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
#[allow(missing_docs, reason = "some names need no explanation")]
pub struct MemberFact {
    pub id: u64,
    /// Empty until a member that joins has started once.
    pub name: String,
    pub peer_urls: Vec<String>,
    pub is_learner: bool,
    /// It has published its client URLs, which a member does when it first reaches a quorum.
    #[serde(default)]
    pub has_served: bool,
}

/// A CA on the host.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "the facts are independent, and all combinations occur"
)]
#[allow(missing_docs, reason = "some names need no explanation")]
pub struct CaFact {
    /// Whether its files exist.
    pub present: bool,
    /// SHA-256 of the root in DER, hex.
    pub root_fingerprint: String,
    pub root_pem: String,
    /// When the root expires.
    pub root_not_after_ms: i64,
    /// When the intermediate expires.
    pub intermediate_not_after_ms: i64,
    /// Whether step-ca responds.
    pub healthy: bool,
    pub error: String,
    /// Clusters and clients that have certificates from it.
    pub consumers: Vec<String>,
    /// Its paths that have the wrong owner or too permissive a mode.
    #[serde(default)]
    pub exposed: Vec<String>,
    /// Missing files that it needs for signing and that cannot be recreated.
    #[serde(default)]
    pub lost: Vec<String>,
    /// Whether the provisioner key is missing. It can be regenerated.
    #[serde(default)]
    pub lacks_provisioner_key: bool,
    /// Whether it lacks the DNS name that is reserved for CAs. `false` in facts from older
    /// versions.
    #[serde(default)]
    pub lacks_name: bool,
    /// Its paths that step-ca cannot read. Empty in facts from older versions.
    #[serde(default)]
    pub closed: Vec<String>,
    /// SHA-256 of each key and certificate, by its name in messages. Empty in facts from older
    /// versions.
    #[serde(default)]
    pub parts: BTreeMap<String, String>,
    /// Why a test signature with the intermediate failed; empty if it succeeded.
    #[serde(default)]
    pub trial_error: String,
    /// SHA-256 of the intermediate in DER, hex. Empty in facts from older versions.
    #[serde(default)]
    pub intermediate_fingerprint: String,
    /// The CSR for the intermediate; empty if the CA generated a root of its own.
    #[serde(default)]
    pub request_pem: String,
    /// The CA that another tool runs on the host, if a takeover names its unit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous: Option<PreviousCa>,
}

/// A TCP port.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct PortFact {
    /// Owner in the ledger that claims it.
    pub claimed_by: String,
    /// Whether a process listens on it.
    pub listening: bool,
    /// The listening process.
    pub process: String,
    /// The unit of that process.
    pub unit: String,
}

/// The ledger's entry of the resource.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "some names need no explanation")]
pub struct OwnerFact {
    pub id: String,
    /// The manifest that the provider wrote at its last change, as JSON.
    pub manifest: String,
}

/// An unfinished creation.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct JournalFact {
    /// The ID that it generated for the resource.
    pub id: String,
    /// SHA-256 of its configuration.
    #[serde(rename = "wish")]
    pub fingerprint: String,
    /// The user and machine that started it.
    pub by: String,
    /// Whether it has finished, although the resource is not yet known to be in a state.
    #[serde(default, rename = "is_made")]
    pub is_finished: bool,
    /// When the entry was written, by the host's clock; 0 if an older version wrote it.
    #[serde(default)]
    pub since_ms: i64,
    /// The `state_name` of the provider that wrote it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub state_name: String,
}
