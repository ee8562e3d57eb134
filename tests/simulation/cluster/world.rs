//! A model of hosts and of the cluster on them: as much as the helper's calls and faults touch.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use formats::name::NodeKey;
use node::proto::JournalEntry;
use planner::rendered::sha256;
use semver::Version;
use tokio::{sync::watch, time::Instant};

use super::{
    config::{Config, Node},
    event::{Action, Event, Scenario, Setup},
    names,
    pki::{Authority, Ca, Certificate, Tls},
};
use crate::random::Random;

/// Why a call did not do what it was asked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    /// A rule is broken: the simulation fails.
    Broken(String),
    /// The helper says no, as it may.
    Failed(node::proto::failure::Kind, String),
    /// Nobody answers any more.
    Gone,
}

pub(crate) type Done<T = ()> = Result<T, Stop>;

pub(crate) fn broken<T>(why: impl Into<String>) -> Done<T> {
    Err(Stop::Broken(why.into()))
}

pub(crate) fn failed<T>(kind: node::proto::failure::Kind, why: impl Into<String>) -> Done<T> {
    Err(Stop::Failed(kind, why.into()))
}

/// What a path is; the content of a link is where it leads.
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

/// What a member has on its disk.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Data {
    /// Members of different clusters do not talk to each other.
    pub(crate) cluster_id: u64,
    pub(crate) member_id: u64,
    /// The last entry of its log.
    pub(crate) index: u64,
    /// The minor version that wrote the oldest entry that is still in its log.
    pub(crate) log_minor: u64,
}

#[derive(Clone, Debug)]
pub(crate) struct Process {
    pub(crate) member_id: u64,
    /// The configuration that it read.
    pub(crate) options: BTreeMap<String, String>,
    pub(crate) configuration_path: String,
    pub(crate) peer_tls: Tls,
    pub(crate) client_tls: Tls,
    pub(crate) program: String,
    pub(crate) version: Version,
    /// Seconds until it has begun: it reads its data first.
    pub(crate) delay: usize,
    /// Whom it runs as.
    pub(crate) user: String,
    /// When it told systemd that it serves; 0 before.
    pub(crate) since_ms: i64,
    /// The others had connections to it when the list got another URL for it, and keep them.
    pub(crate) is_held: bool,
}

impl Process {
    /// Where it listens for the others.
    pub(crate) fn peer_url(&self) -> &str {
        self.options["listen-peer-urls"].trim_matches('"')
    }
}

/// Where nobody finds a member whose file somebody has edited.
pub(crate) const NOWHERE: &str = "https://10.9.9.9:2380";

/// The member's unit, or a timer.
#[derive(Clone, Debug, Default)]
pub(crate) struct Unit {
    pub(crate) is_enabled: bool,
    /// systemd keeps it up.
    pub(crate) is_up: bool,
    /// Starts that ended at once, since it is up.
    pub(crate) restarts: u32,
    pub(crate) process: Option<Process>,
}

/// A lock of the helper, and who has it.
#[derive(Clone, Debug)]
pub(crate) struct Lock {
    pub(crate) token: String,
    pub(crate) connection: u64,
}

#[derive(Debug)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is a fact of its own about a host"
)]
pub(crate) struct Host {
    /// SSH answers.
    pub(crate) is_reachable: bool,
    /// The machine runs.
    pub(crate) is_powered: bool,
    /// The member tells neither its list nor alarms.
    pub(crate) is_mute: bool,
    /// Something happened here that no provider has seen yet.
    pub(crate) is_news: bool,
    /// False ends all connections.
    pub(crate) line: watch::Sender<bool>,
    /// Calls so far: how long each takes hangs on it.
    pub(crate) calls: u64,
    pub(crate) files: BTreeMap<String, File>,
    /// Hashes of our last writes, as the ledger has them.
    pub(crate) recorded: BTreeMap<String, String>,
    pub(crate) certificates: BTreeMap<String, Certificate>,
    pub(crate) users: BTreeSet<String>,
    /// Directories for data, with their modes.
    pub(crate) directories: BTreeMap<String, u32>,
    /// `data-dir` and log of the data, if there is any.
    pub(crate) data_place: [String; 2],
    /// Whose it is, with everything in it.
    pub(crate) data_user: String,
    pub(crate) data: Option<Data>,
    pub(crate) units: BTreeMap<String, Unit>,
    /// The unit that runs the member: the provider's, or the previous tool's until the member is taken over.
    pub(crate) member_unit: String,
    /// The previous tool's scheduled jobs.
    pub(crate) jobs: BTreeSet<String>,
    /// Uid and manifest of the cluster in the ledger.
    pub(crate) owner: Option<(String, String)>,
    pub(crate) ports: Vec<u32>,
    pub(crate) has_timer_helper: bool,
    pub(crate) journal: Option<JournalEntry>,
    pub(crate) lock: Option<Lock>,
}

impl Host {
    pub(crate) fn bare(key: &NodeKey) -> Self {
        Self {
            is_reachable: true,
            is_powered: true,
            is_mute: false,
            is_news: false,
            line: watch::Sender::new(true),
            calls: 0,
            files: BTreeMap::new(),
            recorded: BTreeMap::new(),
            certificates: BTreeMap::new(),
            users: BTreeSet::new(),
            directories: BTreeMap::new(),
            data_place: Default::default(),
            data_user: String::new(),
            data: None,
            units: BTreeMap::new(),
            member_unit: names::unit(key),
            jobs: BTreeSet::new(),
            owner: None,
            ports: Vec::new(),
            has_timer_helper: false,
            journal: None,
            lock: None,
        }
    }

    pub(crate) fn answers(&self) -> bool {
        self.is_reachable && self.is_powered
    }

    /// Ends its connections, or lets new ones in.
    pub(crate) fn rewire(&mut self) {
        let answers = self.answers();
        if !answers || !*self.line.borrow() {
            self.line.send_replace(false);
            self.line = watch::Sender::new(answers);
        }
    }

    /// Writes a file as the helper does: entered in the ledger, then put in place. Whether it was otherwise.
    pub(crate) fn write(&mut self, path: &str, file: File) -> bool {
        self.recorded
            .insert(path.to_owned(), sha256(file.content.as_bytes()));
        let is_same = self.files.get(path).is_some_and(|there| {
            there.content == file.content
                && there.mode == file.mode
                && there.user == file.user
                && there.group == file.group
        });
        if !is_same {
            self.files.insert(path.to_owned(), file);
        }
        !is_same
    }
}

/// Everything.
#[derive(Debug)]
pub(crate) struct World {
    /// The setup and the events so far.
    pub(crate) scenario: Scenario,
    /// The choices that the current fault has made, and the recorded ones that it has yet to make.
    pub(crate) choices: Vec<String>,
    pub(crate) replayed_choices: VecDeque<String>,
    pub(crate) random: Random,
    pub(crate) now_ms: i64,
    /// What the clock said when this was last looked at.
    looked: Instant,
    /// Time that has passed and in which nothing has happened yet.
    due: Duration,
    pub(crate) desired: Config,
    /// Nodes that have or had a host, as that is now.
    pub(crate) nodes: BTreeMap<NodeKey, Node>,
    /// Machines that were added.
    pub(crate) machines: u8,
    /// Nodes are changed again only when the last change was applied.
    pub(crate) has_applied_nodes: bool,
    /// The configuration that was planned last, and the one that was applied last.
    pub(crate) planned: Option<Config>,
    pub(crate) applied: Option<Config>,
    pub(crate) hosts: BTreeMap<NodeKey, Host>,
    pub(crate) cas: BTreeMap<Authority, Ca>,
    pub(crate) issued_certificates: u64,
    /// Connections that are over: what they have begun gets no lock any more.
    pub(crate) ended: BTreeSet<u64>,
    /// The member list that a quorum agrees on; empty before the first start.
    pub(crate) list: Vec<Member>,
    /// The cluster of that list.
    pub(crate) cluster_id: u64,
    /// Those that a backup has taken the place of.
    pub(crate) former: Vec<Former>,
    pub(crate) other_data: OtherData,
    pub(crate) leader: Option<u64>,
    /// The minor version that all members have agreed on.
    pub(crate) settled_minor: u64,
    /// The minor version that they are on the way down to.
    pub(crate) downgrades_to: Option<u64>,
    /// The last entry that a client was told to be safe.
    pub(crate) acknowledged: u64,
    /// Members that have confirmed an entry, ever.
    pub(crate) promised: BTreeSet<u64>,
    pub(crate) next_id: u64,
    /// Until then no learner has all the data.
    pub(crate) transfer_ends_ms: i64,
    /// The voter that our calls have stopped or restarted, until it serves again or something else happens to it.
    pub(crate) disrupted: Option<NodeKey>,
    /// The first rule that was broken.
    pub(crate) broken: Option<String>,
    /// What happened, for who reads a failure.
    pub(crate) trail: Vec<String>,
}

#[derive(Clone, Debug)]
pub(crate) struct Member {
    pub(crate) id: u64,
    pub(crate) name: String,
    pub(crate) peer_url: String,
    pub(crate) is_learner: bool,
}

/// Whether the cluster gets the data of a backup, or of one member: all may be stopped for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OtherData {
    Unwanted,
    Wanted,
    /// Some member has it, and nothing was written since.
    Given,
}

/// A cluster whose data was replaced.
#[derive(Clone, Debug)]
pub(crate) struct Former {
    pub(crate) cluster_id: u64,
    pub(crate) voters: BTreeSet<u64>,
}

/// The world as helpers, Core and misfortune share it.
pub(crate) type Shared = Arc<Mutex<World>>;

pub(crate) fn held(world: &Shared) -> MutexGuard<'_, World> {
    world.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Votes needed to commit an entry.
pub(crate) fn quorum(voters: usize) -> usize {
    voters / 2 + 1
}

impl World {
    pub(crate) fn new(setup: Setup, random: Random) -> Self {
        let desired = Config::new(&setup);
        let is_unmanaged = setup.unmanaged;
        let hosts = desired
            .nodes
            .keys()
            .map(|key| (key.clone(), Host::bare(key)));
        let mut world = Self {
            scenario: Scenario {
                setup,
                events: Vec::new(),
            },
            choices: Vec::new(),
            replayed_choices: VecDeque::new(),
            random,
            now_ms: 1_790_000_000_000,
            looked: Instant::now(),
            due: Duration::ZERO,
            hosts: hosts.collect(),
            nodes: desired.nodes.clone(),
            machines: 0,
            has_applied_nodes: true,
            settled_minor: desired.version.minor,
            downgrades_to: None,
            desired,
            planned: None,
            applied: None,
            cas: Authority::ISSUERS.map(|ca| (ca, Ca::new())).into(),
            issued_certificates: 0,
            ended: BTreeSet::new(),
            list: Vec::new(),
            cluster_id: 7,
            former: Vec::new(),
            other_data: OtherData::Unwanted,
            leader: None,
            acknowledged: 0,
            promised: BTreeSet::new(),
            next_id: 0x1000,
            transfer_ends_ms: 0,
            disrupted: None,
            broken: None,
            trail: Vec::new(),
        };
        if is_unmanaged {
            world.create_unmanaged_cluster();
        }
        world
    }

    /// Whether the last successful apply used the current configuration.
    pub(crate) fn is_applied(&self) -> bool {
        self.applied.as_ref() == Some(&self.desired)
    }

    /// Lets happen what happens by itself in the time since the last call: members start and elect, clients write.
    pub(crate) fn pass(&mut self) -> Done {
        /// After so long everything has come to rest.
        const MOST: u64 = 5;
        let now = Instant::now();
        let passed = now - self.looked;
        self.looked = now;
        self.now_ms += i64::try_from(passed.as_millis()).unwrap_or_default();
        self.due += passed;
        for _ in 0..self.due.as_secs().min(MOST) {
            self.settle()?;
            if self.random.once_in(4) {
                self.commit();
            }
        }
        self.due = Duration::from_millis(u64::from(self.due.subsec_millis()));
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

    /// The member's unit, made when it is first touched.
    pub(crate) fn unit(&mut self, key: &NodeKey) -> &mut Unit {
        let name = self.unit_name(key);
        self.host(key).units.entry(name).or_default()
    }

    pub(crate) fn process(&self, key: &NodeKey) -> Option<&Process> {
        let host = &self.hosts[key];
        let unit = host.units.get(&host.member_unit)?;
        unit.process.as_ref().filter(|_| host.is_powered)
    }

    /// The peer URL of a node, as the member list has it if it has one.
    pub(crate) fn peer_url(&self, key: &NodeKey) -> String {
        let node = &self.nodes[key];
        let is_there = |member: &&Member| {
            let mut addresses = node.addresses().into_iter();
            addresses.any(|address| member.peer_url.contains(&format!("//{address}:")))
        };
        let listed = self.list.iter().find(is_there);
        listed.map_or_else(
            || self.desired.peer_url(node),
            |member| member.peer_url.clone(),
        )
    }

    pub(crate) fn record(&mut self, action: Action) {
        let random_state = Some(self.random.state());
        self.scenario.events.push(Event {
            action,
            random_state,
        });
    }

    pub(crate) fn note(&mut self, text: impl Into<String>) {
        let text = text.into();
        self.trail
            .push(format!("{} {text}", self.now_ms % 100_000_000));
    }

    /// Remembers the first rule that was broken.
    pub(crate) fn accuse(&mut self, why: String) {
        self.note(why.clone());
        self.broken.get_or_insert(why);
    }
}
