//! Facts that were observed on hosts. A fact may be out of date as soon as it is observed.
//!
//! A host that did not respond is [`Fact::Unknown`]. On one that did, a value that was not
//! requested is `None`, a check that was not made is [`CheckResult::NotRun`], and a value that is
//! not stored is [`Transient`]. Timestamps are Unix time in milliseconds. The JSON of these types
//! is a stored format.

mod check_result;
mod copies;
mod etcd;
mod file;
mod ledger;
mod network;
mod pki;
mod service;
mod transient;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

pub use check_result::CheckResult;
pub use copies::{CopiesFact, DatabaseFact};
pub use etcd::{Authentication, EtcdFact, MemberFact, TlsFault};
pub use file::{FileFact, FileKind, Mount, SpaceFact};
use formats::etcd::configuration::Configuration;
pub use formats::etcd::health::MemberHealth;
pub use ledger::{Installation, JournalFact, LoginFiles, OwnerFact};
pub use network::{Dial, Firewall, PortConflict, PortFact};
pub use pki::{CaFact, CertificateFact, PreviousCa};
pub use planning::fact::Fact;
use serde::{Deserialize, Serialize};
pub use service::{AccountFact, Override, Process, UnitFact};
pub use transient::Transient;

/// One host, as reported by its helper.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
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
    /// The source addresses of its connections to the other members. Empty in facts from before
    /// 0.1.0.
    #[serde(default)]
    pub sources: Vec<String>,
    /// Names that the host's `/etc/hosts` maps only to a loopback address, with that address.
    #[serde(skip)]
    pub loopback_names: Transient<BTreeMap<String, String>>,
    /// Files and directories by path; absent ones are not listed.
    pub files: BTreeMap<String, FileFact>,
    /// The paths that the ledger lists but that do not exist.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub deleted: BTreeSet<String>,
    /// The drop-ins that change the resource's units.
    #[serde(skip)]
    pub overrides: Transient<Vec<Override>>,
    /// Whether the schedule's latest backup was a local file that no longer exists.
    #[serde(skip)]
    pub lacks_latest_backup: Transient<bool>,
    /// `None` if the stored facts lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub installation: Option<Installation>,
    #[serde(default, skip_serializing_if = "LoginFiles::is_current")]
    pub read_only_login: LoginFiles,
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
    /// election. They are serving, although their votes cannot be relied on.
    #[serde(skip)]
    pub leaderless_remote_voters: Transient<BTreeSet<u64>>,
    /// The responses of the members of a cluster that is being migrated, by the endpoint that this
    /// host queried.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub old_members: BTreeMap<String, EtcdFact>,
    /// Ports by number.
    pub ports: BTreeMap<u16, PortFact>,
    /// The resource's entry in this host's ledger.
    pub owner: Option<OwnerFact>,
    /// When an apply last wrote to that entry, by the controller's clock; 0 if it is unknown.
    #[serde(default)]
    pub changed_ms: i64,
    /// The copies of the cluster's data; `None` if they were not read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copies: Option<CopiesFact>,
    /// An unfinished creation of the resource on this host.
    pub journal: Option<JournalFact>,
    /// The record of the last completed update.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub generation: Option<super::generation::Generation>,
    /// The queried users that exist.
    pub users: Vec<String>,
    /// Details of those users. Not stored, because they matter only when a user is chosen.
    #[serde(skip)]
    pub accounts: Transient<BTreeMap<String, AccountFact>>,
    /// Whether the helper that timers run exists and starts. `None` if the stored facts lack it.
    #[serde(default)]
    pub timer_helper: Option<bool>,
    /// The version of the timers' helper, if it is a different build from this provider's helper.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub other_timer_helper: String,
    /// The result for each `address:port` that this host has dialled.
    #[serde(skip)]
    pub dials: Transient<BTreeMap<String, Dial>>,
    /// The host firewall, if it was requested and detected.
    #[serde(skip)]
    pub firewall: Transient<Option<Firewall>>,
    /// Advertised names of other members that do not resolve on this host.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unresolved: Vec<String>,
    /// The addresses to which the other advertised names resolve on this host.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub resolved: BTreeMap<String, BTreeSet<IpAddr>>,
    /// By URL, whether this host reaches a member that has a certificate for it.
    #[serde(skip)]
    pub handshakes: Transient<BTreeMap<String, bool>>,
    /// File systems, by a path on them. Not stored, because free space changes constantly.
    #[serde(skip)]
    pub space: Transient<BTreeMap<String, SpaceFact>>,
    /// The mount of each path of `space`. A directory can be renamed only within one.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub mounts: BTreeMap<String, Mount>,
    /// Whether the download source has the releases that an upgrade would install here, by their
    /// directories. The refresh checks that, because the plan that Core repeats during the apply
    /// must decide alike.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub archives: BTreeMap<String, bool>,
    /// Whether a renewal could reach the CA from this host.
    #[serde(skip)]
    pub ca_connection: Transient<Result<(), String>>,
    /// The firewalls on the CA's hosts, by host. Only observed if `ca_connection` has failed.
    #[serde(skip)]
    pub ca_firewalls: Transient<BTreeMap<String, Firewall>>,
    /// Every running etcd, managed or not. Requested only for a takeover.
    #[serde(skip)]
    pub processes: Transient<Vec<Process>>,
    /// The cron jobs, timers and renewers that other tools run for etcd.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub jobs: Vec<String>,
    /// The `jobs` that appear to take backups.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub backup_jobs: Vec<String>,
    /// The clusters and CAs that this host's schedules back up. Not stored, because a schedule is
    /// created after them, and would make their next refresh differ.
    #[serde(skip)]
    pub scheduled_owners: Transient<Vec<String>>,
    /// Whether an `etcd_backup_schedule` backs the resource up from this host. Only set during a
    /// takeover.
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
    /// Whether this host has dialled an `address:port`, and was connected.
    pub(crate) fn connects_to(&self, port: &str) -> bool {
        self.dial(port) == Some(&Dial::Accepted)
    }

    /// The result for an `address:port`, if this host has dialled it.
    pub(crate) fn dial(&self, port: &str) -> Option<&Dial> {
        self.dials.observed()?.get(port)
    }

    /// Whether this host has tried a member's URL, and has not reached that member.
    pub(crate) fn misses(&self, url: &str) -> bool {
        self.handshakes.observed().and_then(|results| results.get(url)) == Some(&false)
    }

    /// The file system of a path, if it was observed.
    pub(crate) fn space(&self, path: &str) -> Option<&SpaceFact> {
        self.space.observed()?.get(path)
    }

    /// Why a renewal could not reach the CA from this host, if that was observed.
    pub fn ca_connection_error(&self) -> Option<&str> {
        self.ca_connection.observed()?.as_ref().err().map(String::as_str)
    }

    /// The remote voters that were observed to serve without a leader. A plan knows of none, and an
    /// apply observes them again before it relies on their absence.
    pub(crate) fn electing_voters(&self) -> impl Iterator<Item = u64> {
        self.leaderless_remote_voters.observed().into_iter().flatten().copied()
    }

    /// The etcd process of a unit, if it was observed.
    pub(crate) fn process(&self, unit: &str) -> Option<&Process> {
        self.processes.observed()?.iter().find(|process| process.unit == unit)
    }

    /// The options in a member's configuration file, if its content was observed.
    pub(crate) fn configuration(&self, path: &str) -> Option<Configuration<'_>> {
        self.files.get(path)?.content.as_deref().map(Configuration::parse)
    }
}
