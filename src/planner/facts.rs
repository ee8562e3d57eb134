//! What was seen on hosts. Facts are old the moment they are taken.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// Something that was seen, or the reason why it was not.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Fact<T> {
    /// It was seen.
    Known(T),
    /// It was not; never to be read as absent, and never as healthy.
    Unknown(String),
}

impl<T> Fact<T> {
    /// The value, if it was seen.
    pub fn known(&self) -> Option<&T> {
        match self {
            Self::Known(value) => Some(value),
            Self::Unknown(_) => None,
        }
    }
}

/// One host, as the helper on it answers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct HostFacts {
    /// As `uname -m` says.
    pub architecture: String,
    /// Name of process 1.
    pub init: String,
    /// Major version of systemd; 0 if unknown.
    pub systemd_version: u32,
    /// ID and `VERSION_ID` of os-release.
    pub os: String,
    /// `/etc/machine-id`.
    pub machine_id: String,
    /// The host's clock, milliseconds since 1970.
    pub now_ms: i64,
    /// IP addresses of its interfaces.
    pub addresses: Vec<String>,
    /// Those from which it calls the other members; empty if an older build saw it.
    #[serde(default)]
    pub sources: Vec<String>,
    /// Names that its own /etc/hosts maps to a loopback address alone, with that address. Never kept: no plan
    /// needs them.
    #[serde(skip)]
    pub loopback_names: BTreeMap<String, String>,
    /// Files and directories by path; absent ones are not listed.
    pub files: BTreeMap<String, FileFact>,
    /// Units by name.
    pub units: BTreeMap<String, UnitFact>,
    /// Certificates by path.
    pub certificates: BTreeMap<String, CertificateFact>,
    /// The local member, if it was asked.
    pub etcd: Option<EtcdFact>,
    /// The local CA, if it was asked.
    pub ca: Option<CaFact>,
    /// Members on other hosts that answered it and see a quorum, by id. A refresh asks only those of an unfinished change.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub heard: BTreeSet<u64>,
    /// Ports by number.
    pub ports: BTreeMap<u16, PortFact>,
    /// What the ledger says of the resource on this host.
    pub owner: Option<OwnerFact>,
    /// An unfinished creation of the resource on this host.
    pub journal: Option<JournalFact>,
    /// Users that exist.
    pub users: Vec<String>,
    /// What is known of them. Never kept: it matters only before one is chosen.
    #[serde(skip)]
    pub accounts: BTreeMap<String, AccountFact>,
    /// The program that timers run is there and starts; not known of hosts that older builds saw.
    #[serde(default)]
    pub timer_helper: Option<bool>,
    /// Ports of other hosts, as `address:port`, that it cannot reach, each with the reason. Never kept.
    #[serde(skip)]
    pub cut_off: BTreeMap<String, String>,
    /// Dialled ports that accepted the connection. Never stored.
    #[serde(skip)]
    pub accepted: Vec<String>,
    /// Dialled ports that refused it. Never stored.
    #[serde(skip)]
    pub refused: Vec<String>,
    /// Advertised names of other members that do not resolve on this host.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unresolved: Vec<String>,
    /// File systems by a path on them. Never kept: it changes by itself.
    #[serde(skip)]
    pub space: BTreeMap<String, SpaceFact>,
    /// Why a renewal could not reach the CA from here; empty if it could, or if untried. Never kept
    /// either.
    #[serde(skip)]
    pub ca_error: String,
    /// Every etcd that runs there, ours or not. Never kept: it matters only before a member is taken over.
    #[serde(skip)]
    pub processes: Vec<Process>,
    /// What other tools run for etcd: lines and scripts of cron, timers, renewers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub jobs: Vec<String>,
    /// Other services that use the addresses of the member, or will at boot.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub port_conflicts: Vec<PortConflict>,
}

/// Another service that uses the addresses of a member, or will at boot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PortConflict {
    /// Its unit, or the name of its process if it has no unit.
    pub service: String,
    /// The address on which it listens now; `None` if it is only enabled.
    pub held_address: Option<String>,
}

/// An etcd that runs, as the kernel knows it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Process {
    /// Its unit; empty if it has none.
    pub unit: String,
    /// Path of its program.
    pub executable: String,
    /// With the program first.
    pub arguments: Vec<String>,
    /// Those variables that are options of etcd.
    pub environment: BTreeMap<String, String>,
    /// Text of its configuration file; empty if it has none.
    pub configuration: String,
    /// It runs in a container.
    pub is_contained: bool,
    /// Files with variables that its service reads.
    pub environment_files: Vec<String>,
    /// Its service starts at boot.
    pub is_enabled: bool,
    /// Units that systemd stops together with its service, each with the directive that says so.
    pub dependents: BTreeMap<String, String>,
}

/// A user of the host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AccountFact {
    /// Its number; 0 is root's.
    pub uid: u32,
    /// Owners in the ledger that need it.
    pub owners: Vec<String>,
}

/// The file system that a path is on, or will be on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SpaceFact {
    /// What a service may still write.
    pub free_bytes: u64,
    /// Programs on it cannot be run.
    pub noexec: bool,
    /// Nothing can be written to it.
    pub read_only: bool,
}

/// A file, directory or link that exists.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct FileFact {
    /// `file`, `directory`, `link` or `other`.
    pub kind: FileKind,
    /// Hex, of regular files.
    pub sha256: String,
    /// Permission bits.
    pub mode: u32,
    /// Owner.
    pub user: String,
    /// Group; empty if an older build saw it.
    #[serde(default)]
    pub group: String,
    /// Milliseconds since 1970.
    pub modified_ms: i64,
    /// Text, if it was asked for.
    pub content: Option<String>,
    /// Hash that the ledger recorded at our last write; empty if it is not ours.
    pub recorded_sha256: String,
    /// Owner in the ledger.
    pub owner: String,
    /// A directory with entries.
    pub populated: bool,
    /// It was not there before us; an older build did not tell.
    #[serde(default)]
    pub made: bool,
    /// First path below a data directory that does not belong to the user of the directory; empty if none,
    /// or an older build saw it.
    #[serde(default)]
    pub stranger: String,
    /// Target of a link.
    pub link_target: String,
}

impl FileFact {
    /// It has other bytes than those of our last write.
    pub fn is_edited(&self) -> bool {
        self.sha256 != self.recorded_sha256
    }
}

/// What a path is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum FileKind {
    /// A regular file.
    #[default]
    File,
    /// A directory.
    Directory,
    /// A symbolic link.
    Link,
    /// A device, socket or pipe.
    Other,
}

/// A unit in systemd's own words.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct UnitFact {
    /// `loaded`, `not-found`, `masked`.
    pub load_state: String,
    /// `active`, `activating`, `inactive`, `failed`.
    pub active_state: String,
    /// `enabled`, `disabled`, `masked`.
    pub unit_file_state: String,
    /// When it became active, milliseconds since 1970; 0 if it is not.
    pub active_since_ms: i64,
    /// SHA-256 of the main process's executable; empty if it does not run.
    pub executable_sha256: String,
    /// Drop-ins that systemd applies.
    pub drop_ins: Vec<String>,
    /// What a service starts with all drop-ins, a command each; empty if an older build saw it.
    #[serde(default)]
    pub exec_start: Vec<String>,
    /// The user that it runs as, with all drop-ins; empty for root.
    #[serde(default)]
    pub user: String,
    /// The user of its main process; empty if it does not run, or an older build saw it.
    #[serde(default)]
    pub runs_as: String,
    /// What its log says last of why it is not up. Never kept: it changes by itself.
    #[serde(skip)]
    pub reason: String,
    /// Why systemd could not set up its process. Only observed together with `reason`, and never stored.
    #[serde(skip)]
    pub setup_error: String,
    /// It is an active timer that will never fire again. A timer whose service is running does not count, although systemd
    /// shows no next run for it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_elapsed: bool,
}

impl UnitFact {
    /// Whether it runs or is on its way up.
    pub fn is_up(&self) -> bool {
        matches!(
            self.active_state.as_str(),
            "active" | "activating" | "reloading"
        )
    }

    /// Why a timer will not fire even if it is started, as the predicate of a sentence.
    pub(crate) fn timer_fault(&self) -> Option<String> {
        if self.load_state != "loaded" {
            return Some(format!("is not loaded ({})", self.load_state));
        }
        self.is_elapsed.then(|| "has no next run".to_owned())
    }

    /// Whether it will be started at boot.
    pub fn is_enabled(&self) -> bool {
        self.unit_file_state == "enabled"
    }
}

/// A certificate and its key.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct CertificateFact {
    /// The file is there.
    pub present: bool,
    /// Why it cannot be read.
    pub error: String,
    /// SHA-256 in DER, hex; of a chain, the leaf's.
    #[serde(default)]
    pub fingerprint: String,
    /// Subject's common name.
    pub common_name: String,
    /// DNS names in the SANs.
    pub dns_names: Vec<String>,
    /// Addresses in the SANs.
    pub ip_addresses: Vec<String>,
    /// Milliseconds since 1970.
    pub not_before_ms: i64,
    /// Milliseconds since 1970.
    pub not_after_ms: i64,
    /// The key is there and belongs to it.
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
    /// Owner of the certificate; empty if an older build saw it.
    #[serde(default)]
    pub user: String,
    /// Why its timer, which tries each day, could not have renewed it; empty if it could.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub renewal_error: String,
    /// Since when that is so, milliseconds since 1970.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub renewal_fails_since_ms: i64,
    /// When the first certificate ends that it was signed through, milliseconds since 1970; 0 if an older build saw it.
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

    /// When it stops being valid: it ends with the first certificate that it was signed through.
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

/// What the local member answers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct EtcdFact {
    /// It answered.
    pub reachable: bool,
    /// Why it did not.
    pub error: String,
    /// Cluster id.
    pub cluster_id: u64,
    /// Its own member id.
    pub member_id: u64,
    /// Member id of the leader that it knows; 0 for none.
    pub leader_id: u64,
    /// Version of the running server.
    pub version: String,
    /// It does not vote.
    pub is_learner: bool,
    /// The member list that it knows.
    pub members: Vec<MemberFact>,
    /// Size of its database file; 0 if an older build saw it.
    #[serde(default)]
    pub database_size_bytes: u64,
    /// How much of that is in use; the rest is free space in the file.
    #[serde(default)]
    pub database_used_bytes: u64,
    /// Time within which nearly all writes to its log were on the disk, in milliseconds; 0 if not asked. Never kept.
    #[serde(skip)]
    pub disk_ms: u32,
    /// Revision of its store. Never kept.
    #[serde(skip)]
    pub revision: i64,
    /// The version that the cluster works as, which follows that of its oldest member; empty in a state, because it changes
    /// some seconds after a change.
    #[serde(skip)]
    pub cluster_version: String,
    /// The version whose format its data has; empty below 3.6 and in a state.
    #[serde(skip)]
    pub storage_version: String,
    /// The version that the cluster is on the way down to; empty if it is on none.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub downgrade_target: String,
    /// What tells its keys from other keys; empty unless the alarm CORRUPT stands.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub data_hash: String,
    /// Alarms: member id and kind.
    pub alarms: Vec<(u64, String)>,
    /// A linearizable read succeeded: it sees a quorum.
    pub linearizable: bool,
    /// Why etcd's authentication does not let the helper's user change members; empty if it does.
    #[serde(default)]
    pub denied: String,
}

/// One entry of the member list.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct MemberFact {
    /// Member id.
    pub id: u64,
    /// Empty until it has started once.
    pub name: String,
    /// Its peer URLs.
    pub peer_urls: Vec<String>,
    /// It does not vote.
    pub is_learner: bool,
}

/// What is known of a CA on the host.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is a fact of its own, and all combinations occur"
)]
pub struct CaFact {
    /// Its files are there.
    pub present: bool,
    /// SHA-256 of the root in DER, hex.
    pub root_fingerprint: String,
    /// The root certificate.
    pub root_pem: String,
    /// When the root ends, milliseconds since 1970.
    pub root_not_after_ms: i64,
    /// When the intermediate ends, milliseconds since 1970.
    pub intermediate_not_after_ms: i64,
    /// It answers.
    pub healthy: bool,
    /// Why it does not.
    pub error: String,
    /// Clusters and clients that have certificates from it.
    pub consumers: Vec<String>,
    /// Paths of it that are not root's, or more open than they should be.
    #[serde(default)]
    pub exposed: Vec<String>,
    /// Files without which it cannot sign, and that cannot be made again.
    #[serde(default)]
    pub lost: Vec<String>,
    /// The key of its provisioner is missing; another can be made.
    #[serde(default)]
    pub lacks_provisioner_key: bool,
    /// It has no name that only CAs get; an older build did not tell.
    #[serde(default)]
    pub lacks_name: bool,
    /// Paths of it that its service cannot read; an older build did not tell.
    #[serde(default)]
    pub closed: Vec<String>,
    /// SHA-256 of each part of its keys, by what it is called in sentences; an older build did not tell.
    #[serde(default)]
    pub parts: BTreeMap<String, String>,
    /// Why its intermediate cannot sign, by a trial; empty if it can.
    #[serde(default)]
    pub trial_error: String,
}

/// A TCP port.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct PortFact {
    /// Owner in the ledger that claims it.
    pub claimed_by: String,
    /// It is in use.
    pub listening: bool,
    /// The listener.
    pub process: String,
    /// In which unit.
    pub unit: String,
}

/// The ledger's entry of the resource.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct OwnerFact {
    /// Uid of the resource.
    pub id: String,
    /// What we wrote down at our last change, as JSON.
    pub manifest: String,
}

/// An unfinished creation.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct JournalFact {
    /// Uid that it made.
    pub id: String,
    /// SHA-256 of its configuration.
    #[serde(rename = "wish")]
    pub fingerprint: String,
    /// Its user and place.
    pub by: String,
    /// It came to its end, and whether its object stands in a state is not known yet.
    #[serde(default)]
    pub is_made: bool,
    /// When this was written down, by the host's clock, milliseconds since 1970; 0 if an older build did.
    #[serde(default)]
    pub since_ms: i64,
}
