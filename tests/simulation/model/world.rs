//! The state of the hosts and of the cluster, as far as helper calls and faults affect it.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use formats::name::NodeKey;
use node::proto::JournalEntry;
use semver::Version;
use tokio::{
    sync::{Notify, watch},
    time::Instant,
};

use super::{
    backup::snapshot::Snapshot,
    ca::CaCopy,
    config::{Config, Node},
    copies::{Damage, OldDirectory},
    etcd::database::{Database, Point},
    event::{Action, Event, Scenario, Setup},
    firewall::Firewall,
    latency::Latency,
    leave::Leave,
    ledger::Entry,
    names,
    pki::{Authority, Ca, Certificate, Tls},
    staging::Staged,
    topology::Topology,
};
use crate::random::Random;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum CallError {
    /// An invariant is violated, which fails the run.
    Violation(String),
    /// An error that the real helper would also return.
    Failed(node::proto::failure::Kind, String),
    /// The host stopped answering.
    Unreachable,
}

pub(crate) type CallResult<T = ()> = Result<T, CallError>;

pub(crate) fn violation<T>(reason: impl Into<String>) -> CallResult<T> {
    Err(CallError::Violation(reason.into()))
}

pub(crate) fn failed<T>(
    kind: node::proto::failure::Kind,
    reason: impl Into<String>,
) -> CallResult<T> {
    Err(CallError::Failed(kind, reason.into()))
}

/// The content of a link is its target.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Kind {
    #[default]
    File,
    Directory,
    Link,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct File {
    pub(crate) kind: Kind,
    pub(crate) content: String,
    pub(crate) mode: u32,
    pub(crate) user: String,
    pub(crate) group: String,
    pub(crate) modified_ms: i64,
}

impl File {
    /// A file of root that all users can read.
    pub(crate) fn public(content: impl Into<String>) -> Self {
        Self {
            content: content.into(),
            mode: 0o644,
            user: "root".to_owned(),
            group: "root".to_owned(),
            ..Self::default()
        }
    }
}

/// A member's data directory.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Data {
    /// Members of different clusters reject each other.
    pub(crate) cluster_id: u64,
    pub(crate) member_id: u64,
    /// The index of the last entry in its log.
    pub(crate) index: u64,
    /// The minor version that wrote the oldest entry still in its log.
    pub(crate) log_minor: u64,
}

#[derive(Clone, Debug)]
pub(crate) struct Process {
    pub(crate) member_id: u64,
    /// The configuration that it read when it started.
    pub(crate) options: BTreeMap<String, String>,
    pub(crate) configuration_path: String,
    pub(crate) peer_tls: Tls,
    pub(crate) client_tls: Tls,
    /// The key with which it verifies tokens, if it admits clients without a certificate.
    pub(crate) token_key: Option<String>,
    pub(crate) binary: String,
    pub(crate) version: Version,
    /// Seconds until it has loaded its data and connects to its peers.
    pub(crate) delay: usize,
    pub(crate) user: String,
    /// When it notified systemd that it is ready; 0 until then.
    pub(crate) since_ms: i64,
    /// Its peers were connected when its peer URL changed in the member list, and they keep those
    /// connections.
    pub(crate) keeps_connections: bool,
    /// It was started with `HTTPS_PROXY`.
    pub(crate) uses_proxy: bool,
}

impl Process {
    /// The URL on which it listens for peers.
    pub(crate) fn peer_url(&self) -> &str {
        self.options["listen-peer-urls"].trim_matches('"')
    }
}

/// The peer URL that a harmful edit sets. No peer looks for the member there.
pub(crate) const WRONG_PEER_URL: &str = "https://10.9.9.9:2380";

/// A member's service, or a timer.
#[derive(Clone, Debug, Default)]
pub(crate) struct Unit {
    pub(crate) is_enabled: bool,
    /// It was started, so systemd restarts it when it exits.
    pub(crate) is_up: bool,
    /// Failed starts since it was started.
    pub(crate) restarts: u32,
    pub(crate) process: Option<Process>,
    /// Its last process is still shutting down until this time.
    pub(crate) stops_at_ms: i64,
}

/// A resource's lock on a host.
#[derive(Clone, Debug)]
pub(crate) struct Lock {
    pub(crate) token: String,
    pub(crate) connection: u64,
}

#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts about a host")]
pub(crate) struct Host {
    /// The host accepts SSH connections.
    pub(crate) is_reachable: bool,
    pub(crate) is_powered: bool,
    /// The member returns neither the member list nor alarms.
    pub(crate) denies_member_list: bool,
    /// The member's unit fails to start.
    pub(crate) cannot_start: bool,
    /// A fault has occurred since the provider last observed this host.
    pub(crate) has_unobserved_fault: bool,
    /// Sending false closes all connections to the host.
    pub(crate) online: watch::Sender<bool>,
    pub(crate) latency: Latency,
    pub(crate) files: BTreeMap<String, File>,
    /// The ledger's hashes of the files that the provider wrote.
    pub(crate) recorded: BTreeMap<String, String>,
    pub(crate) certificates: BTreeMap<String, Certificate>,
    pub(crate) users: BTreeSet<String>,
    /// Data directories, with their modes.
    pub(crate) directories: BTreeMap<String, u32>,
    /// The `data-dir` and the WAL directory in which `data` is stored.
    pub(crate) data_paths: [String; 2],
    /// The owner of the data directories and their contents.
    pub(crate) data_user: String,
    pub(crate) data: Option<Data>,
    /// Those that were moved aside last come first.
    pub(crate) old_directories: Vec<OldDirectory>,
    /// The content of `data`, once a restore has replaced its cluster.
    pub(crate) superseded: Option<OldDirectory>,
    /// Of the database in `data`.
    pub(crate) damage: Damage,
    pub(crate) staged: Option<Staged>,
    pub(crate) units: BTreeMap<String, Unit>,
    /// The unit that runs the member: the provider's, or the previous tool's until the member is
    /// taken over.
    pub(crate) member_unit: String,
    /// The previous tool's scheduled jobs.
    pub(crate) jobs: BTreeSet<String>,
    /// By owner, like the journal and the locks.
    pub(crate) ledger: BTreeMap<String, Entry>,
    /// The owners of each path.
    pub(crate) claims: BTreeMap<String, BTreeSet<String>>,
    pub(crate) has_timer_helper: bool,
    /// The owners that were removed with `delete_data`.
    pub(crate) deleted_data: BTreeSet<String>,
    pub(crate) journal: BTreeMap<String, JournalEntry>,
    pub(crate) locks: BTreeMap<String, Lock>,
    pub(crate) ca: Option<CaCopy>,
    pub(crate) firewall: Option<Firewall>,
    /// The helper's temporary listeners, with the time at which each closes.
    pub(crate) held_ports: BTreeMap<String, i64>,
    /// Addresses that the machine had before it was readdressed.
    pub(crate) former_addresses: Vec<String>,
    /// The member whose data here was reverted to an earlier state.
    pub(crate) reverted_member: Option<u64>,
    /// Space in the member's database file that a defragmentation frees.
    pub(crate) fragmented_bytes: i64,
}

impl Host {
    pub(crate) fn empty(key: &NodeKey) -> Self {
        Self {
            is_reachable: true,
            is_powered: true,
            denies_member_list: false,
            cannot_start: false,
            has_unobserved_fault: false,
            online: watch::Sender::new(true),
            latency: Latency::default(),
            files: BTreeMap::new(),
            recorded: BTreeMap::new(),
            certificates: BTreeMap::new(),
            users: BTreeSet::new(),
            directories: BTreeMap::new(),
            data_paths: Default::default(),
            data_user: String::new(),
            data: None,
            old_directories: Vec::new(),
            superseded: None,
            damage: Damage::None,
            staged: None,
            units: BTreeMap::new(),
            member_unit: names::unit(key),
            jobs: BTreeSet::new(),
            ledger: BTreeMap::new(),
            claims: BTreeMap::new(),
            has_timer_helper: false,
            deleted_data: BTreeSet::new(),
            journal: BTreeMap::new(),
            locks: BTreeMap::new(),
            ca: None,
            firewall: None,
            held_ports: BTreeMap::new(),
            former_addresses: Vec::new(),
            reverted_member: None,
            fragmented_bytes: 0,
        }
    }

    pub(crate) fn answers(&self) -> bool {
        self.is_reachable && self.is_powered
    }

    /// Closes the connections of a host that no longer answers, and accepts new ones if it answers
    /// again.
    pub(crate) fn update_connections(&mut self) {
        let answers = self.answers();
        if !answers || !*self.online.borrow() {
            self.online.send_replace(false);
            self.online = watch::Sender::new(answers);
        }
    }
}

#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct World {
    /// The setup and the events so far.
    pub(crate) scenario: Scenario,
    /// The choices that the current fault has made, and the recorded ones that it has yet to make.
    pub(crate) choices: Vec<String>,
    pub(crate) replayed_choices: VecDeque<String>,
    pub(crate) random: Random,
    pub(crate) now_ms: i64,
    /// When `advance` last ran.
    pub(super) advanced_at: Instant,
    /// Elapsed time that has not been simulated yet.
    pub(super) pending_time: Duration,
    pub(crate) desired: Config,
    /// Every node that was ever configured, with its latest host.
    pub(crate) nodes: BTreeMap<NodeKey, Node>,
    pub(crate) added_hosts: u8,
    /// The nodes change again only after their last change was applied.
    pub(crate) has_applied_nodes: bool,
    /// The configurations of the last plan and of the last successful apply.
    pub(crate) planned: Option<Config>,
    pub(crate) applied: Option<Config>,
    pub(crate) hosts: BTreeMap<NodeKey, Host>,
    pub(crate) cas: BTreeMap<Authority, Ca>,
    pub(crate) issued_certificates: u64,
    /// A call that is still in flight on one of these connections gets no lock.
    pub(crate) closed_connections: BTreeSet<u64>,
    /// The committed member list; empty before the first member starts.
    pub(crate) member_list: Vec<Member>,
    pub(crate) cluster_id: u64,
    /// Clusters that a restore has replaced.
    pub(crate) replaced_clusters: Vec<ReplacedCluster>,
    pub(crate) recovery: Recovery,
    pub(crate) leader: Option<u64>,
    /// The leader that the last request to transfer leadership failed to reach.
    pub(crate) unreachable_leader: Option<u64>,
    /// The cluster version that all members have agreed on.
    pub(crate) cluster_minor: u64,
    /// The target of a downgrade in progress.
    pub(crate) downgrade_target: Option<u64>,
    /// The index of the last write that was acknowledged to a client.
    pub(crate) acknowledged: u64,
    /// The highest revision that a client of this lineage has seen.
    pub(crate) served_revision: i64,
    /// Members that have ever confirmed an entry.
    pub(crate) confirmed_members: BTreeSet<u64>,
    pub(crate) next_id: u64,
    /// No learner catches up before this time.
    pub(crate) transfer_ends_ms: i64,
    /// The voter that the provider stopped or restarted, until it serves again or a fault hits it.
    pub(crate) disrupted: Option<NodeKey>,
    /// Whether a plan of the current CA rotation has found fewer than a quorum with usable
    /// certificates.
    pub(crate) lacked_certificates: bool,
    /// Whether the current plan restarts all members at once, and has that reason for it.
    pub(crate) is_outage_announced: bool,
    /// What all members of the current cluster store.
    pub(crate) database: Database,
    pub(crate) bucket: cloud::Objects,
    pub(crate) lost_hosts: Vec<super::backup::others::LostHost>,
    /// The world at the last loss of all members.
    pub(crate) lost_site: Option<Arc<Self>>,
    /// That world while its hosts answer again.
    pub(crate) returned_site: Option<Shared>,
    pub(crate) topology: Topology,
    /// Every snapshot is damaged on its way to a host.
    pub(crate) damages_transfers: bool,
    /// Whether the hosts' access key may read manifests.
    pub(crate) hosts_read_bucket: bool,
    /// The last write that the latest restore or forced new cluster has kept.
    pub(crate) recovered: Option<Point>,
    /// The `leave` commands that applies and refusals have printed.
    pub(crate) printed: Vec<Leave>,
    /// Whether one of two voters has lost its host during a restore, so that no apply can help.
    pub(crate) has_lost_half_of_pair: bool,
    /// Installations of the step CLI fail after this time.
    pub(crate) step_cli_fails_after: Option<Duration>,
    /// What clients had been acknowledged before the last restore, and what it returned.
    pub(crate) last_restore: Option<(Snapshot, Snapshot)>,
    /// The objects that a lost host or a copy has written.
    pub(crate) foreign_objects: BTreeSet<String>,
    /// Whether clients write as time passes.
    pub(crate) has_clients: bool,
    /// How long a member takes to shut down.
    pub(crate) stop_ms: i64,
    /// The resource types that the current apply destroys at the user's request.
    pub(crate) destroying: BTreeSet<String>,
    /// What the provider has done that clients notice.
    pub(crate) effects: Vec<Effect>,
    /// The provider has started to record the end of an apply on the hosts.
    pub(crate) is_apply_ending: bool,
    /// No fault occurs during the current apply, so each wave must be the expected one.
    pub(crate) is_undisturbed: bool,
    /// The last plan had no quorum, and its assumptions about the cluster were wrong.
    pub(crate) may_reveal_work: bool,
    /// The apply is killed when it has made this many more calls to hosts.
    pub(crate) calls_until_kill: Option<usize>,
    /// Instead of that kill, the connection drops before the response.
    pub(crate) only_disconnects: bool,
    pub(crate) kill: Arc<Notify>,
    /// The first violated invariant.
    pub(crate) violation: Option<String>,
    /// Printed when the run fails.
    pub(crate) log: Vec<String>,
}

#[derive(Clone, Debug)]
pub(crate) struct Member {
    pub(crate) id: u64,
    pub(crate) name: String,
    pub(crate) peer_url: String,
    pub(crate) is_learner: bool,
}

/// An operation that a plan has to announce.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    /// A running voter was stopped, restarted or blocked.
    Disruption(NodeKey),
    Compaction,
    /// The data was replaced with that of this point.
    Restore(Point),
}

/// The progress of a restore or of a recovery from quorum loss. Either may stop all members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Recovery {
    None,
    Requested,
    /// A member has the new data, and nothing has been committed since.
    Restored,
}

/// A cluster that a restore has replaced.
#[derive(Clone, Debug)]
pub(crate) struct ReplacedCluster {
    pub(crate) cluster_id: u64,
    pub(crate) voters: BTreeSet<u64>,
}

/// Shared by the helpers, Terraform Core and the fault generator.
pub(crate) type Shared = Arc<Mutex<World>>;

pub(crate) fn locked(world: &Shared) -> MutexGuard<'_, World> {
    world.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The number of votes needed to commit an entry.
pub(crate) fn quorum(voters: usize) -> usize {
    voters / 2 + 1
}

impl World {
    pub(crate) fn new(setup: Setup, random: Random) -> Self {
        let desired = Config::new(&setup);
        let is_unmanaged = setup.unmanaged;
        let hosts = desired.nodes.keys().map(|key| (key.clone(), Host::empty(key)));
        let mut world = Self {
            scenario: Scenario { setup, events: Vec::new() },
            choices: Vec::new(),
            replayed_choices: VecDeque::new(),
            random,
            now_ms: 1_790_000_000_000,
            advanced_at: Instant::now(),
            pending_time: Duration::ZERO,
            hosts: hosts.collect(),
            nodes: desired.nodes.clone(),
            added_hosts: 0,
            has_applied_nodes: true,
            cluster_minor: desired.version.minor,
            downgrade_target: None,
            desired,
            planned: None,
            applied: None,
            cas: Authority::ISSUERS.map(|ca| (ca, Ca::new(ca))).into(),
            issued_certificates: 0,
            closed_connections: BTreeSet::new(),
            member_list: Vec::new(),
            cluster_id: 7,
            replaced_clusters: Vec::new(),
            recovery: Recovery::None,
            leader: None,
            unreachable_leader: None,
            acknowledged: 0,
            served_revision: 0,
            confirmed_members: BTreeSet::new(),
            next_id: 0x1000,
            transfer_ends_ms: 0,
            disrupted: None,
            lacked_certificates: false,
            is_outage_announced: false,
            database: Database::default(),
            bucket: cloud::Objects::default(),
            lost_hosts: Vec::new(),
            lost_site: None,
            returned_site: None,
            topology: Topology::default(),
            damages_transfers: false,
            hosts_read_bucket: false,
            recovered: None,
            printed: Vec::new(),
            has_lost_half_of_pair: false,
            step_cli_fails_after: None,
            last_restore: None,
            foreign_objects: BTreeSet::new(),
            has_clients: true,
            stop_ms: 0,
            destroying: BTreeSet::new(),
            effects: Vec::new(),
            is_apply_ending: false,
            is_undisturbed: false,
            may_reveal_work: false,
            calls_until_kill: None,
            only_disconnects: false,
            kill: Arc::default(),
            violation: None,
            log: Vec::new(),
        };
        if is_unmanaged {
            world.create_unmanaged_cluster();
        }
        world
    }

    /// Returns to a copy of this world from when no call was in flight.
    pub(crate) fn rewind(&mut self, copy: Self) {
        *self = copy;
        self.advanced_at = Instant::now();
        for host in self.hosts.values_mut() {
            host.online = watch::Sender::new(host.answers());
            host.locks.clear();
        }
    }

    /// Whether the last successful apply used the current configuration.
    pub(crate) fn is_applied(&self) -> bool {
        self.applied.as_ref() == Some(&self.desired)
    }

    /// The Unix time in milliseconds.
    pub(crate) fn time_at(&self, instant: Instant) -> i64 {
        self.now_ms + i64::try_from((instant - self.advanced_at).as_millis()).unwrap_or_default()
    }

    /// Simulates the time since the last call: members start, elect a leader and replicate, and
    /// clients write.
    pub(crate) fn advance(&mut self) -> CallResult {
        /// The cluster is stable after this many ticks.
        const MAX_TICKS: u64 = 5;
        let now = Instant::now();
        let passed = now - self.advanced_at;
        self.now_ms = self.time_at(now);
        self.advanced_at = now;
        self.pending_time += passed;
        for _ in 0..self.pending_time.as_secs().min(MAX_TICKS) {
            self.tick()?;
            if self.random.once_in(4) && self.has_clients {
                self.commit();
            }
        }
        self.pending_time = Duration::from_millis(u64::from(self.pending_time.subsec_millis()));
        Ok(())
    }

    pub(crate) fn keys(&self) -> Vec<NodeKey> {
        self.hosts.keys().cloned().collect()
    }

    pub(crate) fn host(&mut self, key: &NodeKey) -> &mut Host {
        self.hosts.get_mut(key).expect("every node has a host")
    }

    pub(crate) fn unit_name(&self, key: &NodeKey) -> String {
        self.hosts[key].member_unit.clone()
    }

    /// The member's unit, which is created on first use.
    pub(crate) fn unit(&mut self, key: &NodeKey) -> &mut Unit {
        let name = self.unit_name(key);
        self.host(key).units.entry(name).or_default()
    }

    pub(crate) fn process(&self, key: &NodeKey) -> Option<&Process> {
        let host = &self.hosts[key];
        let unit = host.units.get(&host.member_unit)?;
        unit.process.as_ref().filter(|_| host.is_powered)
    }

    /// The peer URL of a node: from the member list if it is listed, otherwise from the
    /// configuration.
    pub(crate) fn peer_url(&self, key: &NodeKey) -> String {
        let node = &self.nodes[key];
        let is_there = |member: &&Member| {
            let mut addresses = node.addresses().into_iter();
            addresses
                .any(|address| self.resolve(&member.peer_url).contains(&format!("//{address}:")))
        };
        let listed = self.member_list.iter().find(is_there);
        listed.map_or_else(|| self.desired.peer_url(node), |member| member.peer_url.clone())
    }

    pub(crate) fn record(&mut self, action: Action) {
        let random_state = Some(self.random.state());
        self.scenario.events.push(Event { action, random_state });
    }

    pub(crate) fn log(&mut self, text: impl Into<String>) {
        let text = text.into();
        self.log.push(format!("{} {text}", self.now_ms % 100_000_000));
    }

    /// Logs a violation, and keeps the first one.
    pub(crate) fn report_violation(&mut self, reason: String) {
        self.log(reason.clone());
        self.violation.get_or_insert(reason);
    }
}
