//! The model of etcd: starts, elections, replication and versions.

use std::collections::BTreeMap;

use formats::name::NodeKey;
use planner::host::rendered_file::sha256;
use semver::Version;

use super::{
    config::Takeover,
    names,
    pki::Tls,
    restore::FORCE_NEW_CLUSTER,
    world::{
        CallResult, Data, Member, Process, Recovery, WRONG_PEER_URL, World, quorum, violation,
    },
};

/// Parses a configuration file. A nested option is named `section.option`.
fn parse(text: &str) -> BTreeMap<String, String> {
    let mut block = String::new();
    let mut options = BTreeMap::new();
    for line in text.lines() {
        let Some((name, value)) = line.split_once(':') else {
            continue;
        };
        let (value, is_nested) = (value.trim(), name.starts_with(' '));
        if value.is_empty() {
            block = format!("{name}.");
        } else {
            let prefix = if is_nested { block.as_str() } else { "" };
            options.insert(format!("{prefix}{}", name.trim()), value.to_owned());
        }
    }
    options
}

/// The `data-dir` and the WAL directory.
fn data_paths(options: &BTreeMap<String, String>) -> [String; 2] {
    let path = |name| {
        options
            .get(name)
            .map(|path| path.trim_matches('"').to_owned())
    };
    let data = path("data-dir").unwrap_or_default();
    let wal = path("wal-dir").unwrap_or_else(|| format!("{data}/member/wal"));
    [data, wal]
}

/// Drops the options that only affect a member's first start.
fn without_bootstrap_options(mut options: BTreeMap<String, String>) -> BTreeMap<String, String> {
    options.retain(|name, _| !name.starts_with("initial-cluster") && name != FORCE_NEW_CLUSTER);
    options
}

impl World {
    /// Describes the members, for the report of a failed run.
    pub(crate) fn describe_members(&self) -> String {
        let member = |key: &NodeKey| {
            let process = self.process(key);
            let version = process.map(|process| process.version.to_string());
            let serves = if self.serves(key) { "serves" } else { "" };
            format!("{key} {} {serves}", version.unwrap_or_default())
        };
        let members: Vec<String> = self.hosts.keys().map(member).collect();
        let (listed, cluster_version) = (self.member_list.len(), self.cluster_minor);
        let downgrade_target = self.downgrade_target;
        format!(
            "{listed} listed, cluster version 3.{cluster_version}, downgrade target {downgrade_target:?}: {}",
            members.join("; ")
        )
    }

    /// Checks that the member of a node runs as configured.
    pub(crate) fn check_member(&self, key: &NodeKey) -> Result<(), String> {
        let (config, host) = (&self.desired, &self.hosts[key]);
        let process = self
            .process(key)
            .ok_or_else(|| format!("{key} does not run"))?;
        self.check_takeover(key)?;
        self.check_trust(key, process)?;
        // An adopted member keeps its options, and two members cannot be restarted for them.
        if config.takeover == Takeover::Adopt || config.nodes.len() == 2 {
            return Ok(());
        }
        let file = host.files.get(&names::configuration(key));
        if file.is_none_or(|file| {
            without_bootstrap_options(parse(&file.content))
                != without_bootstrap_options(process.options.clone())
        }) {
            return Err(format!(
                "{key} runs with other options than its configuration file has"
            ));
        }
        let node = &config.nodes[key];
        let option = |name: &str| {
            process
                .options
                .get(name)
                .map_or("", |value| value.trim_matches('"'))
                .to_owned()
        };
        let member = names::member(key);
        let data = format!("{}/{member}", config.disks.data);
        let wal = config
            .disks
            .wal
            .as_ref()
            .map(|wal| format!("{wal}/{member}.wal/wal"));
        for (what, actual, expected) in [
            (
                "version",
                process.version.to_string(),
                config.version.to_string(),
            ),
            ("user", process.user.clone(), config.user().to_owned()),
            (
                "snapshot count",
                option("snapshot-count"),
                config.snapshot_count.to_string(),
            ),
            (
                "heartbeat interval",
                option("heartbeat-interval"),
                "250".to_owned(),
            ),
            (
                "peer URL",
                option("listen-peer-urls"),
                config.peer_url(node),
            ),
            (
                "client URL",
                option("advertise-client-urls"),
                config.client_url(node),
            ),
            ("data directory", option("data-dir"), data),
            ("WAL directory", option("wal-dir"), wal.unwrap_or_default()),
        ] {
            if actual != expected {
                return Err(format!(
                    "{key} runs with the {what} {actual:?}, expected {expected:?}"
                ));
            }
        }
        Ok(())
    }

    /// Whether the running member has loaded an edited configuration.
    pub(crate) fn has_loaded_edit(&self, key: &NodeKey) -> bool {
        self.process(key).is_some_and(|process| {
            process.options["heartbeat-interval"] != "250" || process.peer_url() == WRONG_PEER_URL
        })
    }

    pub(crate) fn voters(&self) -> usize {
        self.member_list
            .iter()
            .filter(|member| !member.is_learner)
            .count()
    }

    pub(crate) fn votes(&self, id: u64) -> bool {
        self.member_list
            .iter()
            .any(|member| member.id == id && !member.is_learner)
    }

    /// Whether the member's data belongs to the current cluster, not to a replaced one.
    fn is_in_current_cluster(&self, key: &NodeKey) -> bool {
        let data = self.hosts[key].data;
        data.is_some_and(|data| data.cluster_id == self.cluster_id)
    }

    fn is_listed(&self, id: u64) -> bool {
        self.member_list.iter().any(|member| member.id == id)
    }

    /// The nodes whose members run and can reach their peers.
    fn connected(&self) -> Vec<NodeKey> {
        let is_connected = |key: &&NodeKey| {
            self.process(key).is_some_and(|process| {
                let mut members = self.member_list.iter();
                let member = members.find(|member| member.id == process.member_id);
                let is_found = member.is_some_and(|member| {
                    process.keeps_connections || member.peer_url == process.peer_url()
                });
                // A single member needs no peer connection.
                let is_alone = member.is_some() && self.member_list.len() == 1;
                process.delay == 0
                    && (is_alone || is_found && self.has_matching_peer_certificate(key, process))
            })
        };
        self.largest_trusting_group(self.hosts.keys().filter(is_connected).cloned().collect())
    }

    /// Whether the member's peer certificate is valid for the address on which it listens.
    fn has_matching_peer_certificate(&self, key: &NodeKey, process: &Process) -> bool {
        let authority = process.peer_url().trim_start_matches("https://");
        let (host, _) = authority.rsplit_once(':').unwrap_or_default();
        let certificate = self.hosts[key]
            .certificates
            .get(&process.peer_tls.certificate_path);
        certificate.is_some_and(|certificate| {
            certificate
                .fact
                .ip_addresses
                .iter()
                .any(|address| address == host)
        })
    }

    fn member_id(&self, key: &NodeKey) -> u64 {
        self.process(key).map_or(0, |process| process.member_id)
    }

    /// The connected nodes whose members are voters.
    pub(crate) fn voting(&self) -> Vec<NodeKey> {
        let mut keys = self.connected();
        keys.retain(|key| self.votes(self.member_id(key)));
        keys
    }

    pub(crate) fn has_quorum(&self) -> bool {
        !self.member_list.is_empty() && self.voting().len() >= quorum(self.voters())
    }

    /// Whether the other voters have quorum without this node.
    pub(crate) fn has_quorum_without(&self, key: &NodeKey) -> bool {
        let others = self.voting().iter().filter(|other| *other != key).count();
        others >= quorum(self.voters())
    }

    /// The number of voters that have their data, running or not.
    pub(crate) fn voters_with_data(&self) -> usize {
        let has_data =
            |host: &super::world::Host| host.data.is_some_and(|data| self.votes(data.member_id));
        self.hosts.values().filter(|host| has_data(host)).count()
    }

    pub(crate) fn has_quorum_of_data(&self) -> bool {
        self.member_list.is_empty() || self.voters_with_data() >= quorum(self.voters())
    }

    /// Whether the member is connected to a quorum.
    pub(crate) fn serves(&self, key: &NodeKey) -> bool {
        self.serving().contains(key)
    }

    fn serving(&self) -> Vec<NodeKey> {
        let connected = self.connected();
        let voters = connected
            .iter()
            .filter(|key| self.votes(self.member_id(key)));
        if voters.count() >= quorum(self.voters()) {
            connected
        } else {
            Vec::new()
        }
    }

    /// One tick: members start, elect a leader and replicate.
    pub(crate) fn tick(&mut self) -> CallResult {
        for _ in 0..3 {
            for key in self.keys() {
                self.supervise(&key)?;
            }
            self.elect()?;
        }
        self.check_single_cluster()?;
        self.agree_on_version();
        let now_ms = self.now_ms;
        let mut serving = self.serving();
        for key in self.keys() {
            if let Some(process) = &mut self.unit(&key).process
                && process.delay > 0
            {
                process.delay -= 1;
                serving = self.serving();
            }
            let serves = serving.contains(&key);
            if serves && self.disrupted.as_ref() == Some(&key) {
                self.disrupted = None;
            }
            let id = self.member_id(&key);
            if let Some(process) = &mut self.unit(&key).process
                && serves
            {
                if process.since_ms == 0 {
                    process.since_ms = now_ms;
                }
                let name = process.options["name"].trim_matches('"').to_owned();
                if let Some(member) = self.member_list.iter_mut().find(|member| member.id == id) {
                    member.name = name;
                }
            }
            if serves && !self.random.once_in(4) {
                self.catch_up(&key);
            }
        }
        Ok(())
    }

    /// A member can read only data of its own minor version or of the one before.
    fn check_data_version(&mut self, key: &NodeKey, version: &Version) -> CallResult {
        let cluster_version = self.cluster_minor;
        if version.minor < cluster_version || version.minor > cluster_version + 1 {
            return violation(format!(
                "{key} runs etcd {version} in a cluster of 3.{cluster_version}"
            ));
        }
        let data = self.host(key).data.as_mut().expect("a member has data");
        if version.minor == 7 && data.log_minor < 6 {
            return violation(format!("{key} panics on entries of 3.5 in its log"));
        }
        data.log_minor = data.log_minor.min(version.minor);
        Ok(())
    }

    /// With `snapshot-count: 1`, a member's log keeps no entries of older versions.
    fn compact_logs(&mut self) {
        for key in self.connected() {
            let process = self.process(&key).expect("a connected member");
            let minor = process.version.minor;
            let snapshots_every_entry =
                process.options.get("snapshot-count").map(String::as_str) == Some("1");
            if snapshots_every_entry && let Some(data) = &mut self.host(&key).data {
                data.log_minor = minor;
            }
        }
    }

    /// The leader changes the cluster version once all members are connected.
    fn agree_on_version(&mut self) {
        let connected = self.connected();
        let versions = connected.iter().filter_map(|key| self.process(key));
        let mut versions: Vec<u64> = versions.map(|process| process.version.minor).collect();
        versions.sort_unstable();
        let (Some(lowest), Some(highest)) = (versions.first(), versions.last()) else {
            return;
        };
        if connected.len() != self.member_list.len() {
            return;
        }
        if self.downgrade_target == Some(*highest) {
            self.downgrade_target = None;
        }
        let target = self.downgrade_target.unwrap_or(*lowest);
        if target != self.cluster_minor && self.commit() {
            self.cluster_minor = target;
        }
    }

    /// Replicates the leader's log to a member.
    pub(crate) fn catch_up(&mut self, key: &NodeKey) {
        let Some(index) = self.leader_index() else {
            return;
        };
        let leads = |data: &Data| Some(data.member_id) == self.leader;
        let mut data = self.hosts.values().filter_map(|host| host.data);
        let log_minor = data.find(leads).map_or(u64::MAX, |data| data.log_minor);
        if let Some(data) = &mut self.host(key).data {
            if data.index == 0 {
                // An empty member receives even the oldest entries of the leader.
                data.log_minor = data.log_minor.min(log_minor);
            }
            data.index = index;
            let id = data.member_id;
            self.confirmed_members.insert(id);
        }
    }

    fn leader_index(&self) -> Option<u64> {
        let leader = self.leader?;
        let of_leader = |host: &super::world::Host| {
            host.data
                .filter(|data| data.member_id == leader)
                .map(|data| data.index)
        };
        self.hosts.values().find_map(of_leader)
    }

    /// Whether a learner has the leader's whole log.
    pub(crate) fn has_caught_up(&self, id: u64) -> bool {
        let mut data = self.hosts.values().filter_map(|host| host.data);
        let index = data
            .find(|data| data.member_id == id)
            .map(|data| data.index);
        index.is_some() && index == self.leader_index() && self.now_ms >= self.transfer_ends_ms
    }

    /// systemd restarts a member that should be up. A removed member exits.
    fn supervise(&mut self, key: &NodeKey) -> CallResult {
        let is_powered = self.hosts[key].is_powered;
        let removed = self.process(key).is_some_and(|process| {
            let is_in_current_cluster = self.is_in_current_cluster(key);
            is_in_current_cluster && !self.is_listed(process.member_id) && self.has_quorum()
        });
        if !is_powered || removed {
            self.unit(key).process = None;
        }
        if is_powered && self.unit(key).is_up && self.process(key).is_none() {
            self.start(key)?;
            if self.process(key).is_none() {
                self.unit(key).restarts += 1;
            }
        }
        Ok(())
    }

    /// One attempt to start a member from the files on its host.
    fn start(&mut self, key: &NodeKey) -> CallResult {
        let host = &self.hosts[key];
        let unit_path = names::unit_file(&host.member_unit);
        let Some(unit) = host.files.get(&unit_path) else {
            return Ok(());
        };
        let asserts = unit.content.contains("AssertPathExists=");
        let joins = host.files.contains_key(&names::joining(key));
        if asserts && host.data.is_none() && !joins {
            // systemd does not retry a failed assertion.
            self.unit(key).is_up = false;
            return Ok(());
        }
        let value = |name| {
            let mut lines = unit.content.lines();
            lines.find_map(|line| line.strip_prefix(name))
        };
        let command = value("ExecStart=").unwrap_or_default();
        let link = command.split_whitespace().next().unwrap_or_default();
        let binary = host.files.get(link).map_or("", |link| &link.content);
        let version = link.rsplit_once("/etcd-").unwrap_or_default().1;
        let configuration_path = command
            .split_once("--config-file=")
            .unwrap_or_default()
            .1
            .to_owned();
        let version = Version::parse(version).expect("a version in the name of the binary");
        let user = value("User=");
        let user = user.unwrap_or_default().to_owned();
        let can_read_data = host.users.contains(&user) && host.data_user == user;
        let (Some(binary), Some(configuration), true) = (
            host.files.get(binary),
            host.files.get(&configuration_path),
            can_read_data,
        ) else {
            return Ok(());
        };
        let options = parse(&configuration.content);
        let [Some(peer_tls), Some(client_tls)] =
            ["peer", "client"].map(|side| host.load_tls(&options, side, &user))
        else {
            return Ok(());
        };
        let paths = data_paths(&options);
        if host.data.is_some() && host.data_paths != paths {
            return violation(format!(
                "{key} starts in {paths:?}, but its data is elsewhere"
            ));
        }
        if !host.directories.contains_key(&paths[0]) {
            return Ok(());
        }
        let binary = sha256(binary.content.as_bytes());
        let member_id = match host.data {
            Some(data)
                if self.is_listed(data.member_id)
                    || !self.has_quorum()
                    || !self.is_in_current_cluster(key) =>
            {
                data.member_id
            }
            // Its peers report that it was removed.
            Some(_) => return Ok(()),
            None => match self.bootstrap(key, &options)? {
                Some(id) => id,
                None => return Ok(()),
            },
        };
        if let Some(data) = self.hosts[key].data
            && options.contains_key(FORCE_NEW_CLUSTER)
        {
            self.force_new_cluster(key, data)?;
        }
        self.check_data_version(key, &version)?;
        let delay = self.random.pick(&[0, 0, 1, 3]);
        self.unit(key).process = Some(Process {
            delay,
            member_id,
            options,
            configuration_path,
            peer_tls,
            client_tls,
            binary,
            version,
            user,
            since_ms: 0,
            keeps_connections: false,
        });
        Ok(())
    }

    /// The first start of a member without data. Returns its ID, or `None` if etcd refuses to start.
    fn bootstrap(
        &mut self,
        key: &NodeKey,
        options: &BTreeMap<String, String>,
    ) -> CallResult<Option<u64>> {
        let initial = options["initial-cluster"].trim_matches('"').to_owned();
        let initial: Vec<(&str, &str)> = initial
            .split(',')
            .filter_map(|entry| entry.split_once('='))
            .collect();
        let is_new = options["initial-cluster-state"] == "new";
        if is_new && self.member_list.is_empty() {
            for (name, url) in &initial {
                let id = self.next_id;
                self.next_id += 1;
                self.member_list.push(Member {
                    id,
                    name: (*name).to_owned(),
                    peer_url: (*url).to_owned(),
                    is_learner: false,
                });
            }
        }
        let is_known = |(_, url): &(&str, &str)| {
            self.member_list
                .iter()
                .any(|member| member.peer_url == *url)
        };
        let is_same = initial.len() == self.member_list.len() && initial.iter().all(is_known);
        if !is_new && (!self.has_quorum() || !is_same) {
            // "member count is unequal", "unmatched member", or no peer answers.
            return Ok(None);
        }
        let url = options["initial-advertise-peer-urls"].trim_matches('"');
        let Some(member) = self
            .member_list
            .iter()
            .find(|member| member.peer_url == url)
        else {
            return Ok(None);
        };
        let id = member.id;
        if self.confirmed_members.contains(&id) {
            if (is_new && self.has_quorum()) || !self.votes(id) {
                // "has already been bootstrapped". A learner has confirmed nothing that counts, and panics.
                return Ok(None);
            }
            return violation(format!(
                "member {id:x} of {key} starts without the entries that it has confirmed"
            ));
        }
        self.host(key).data_paths = data_paths(options);
        self.host(key).data = Some(Data {
            cluster_id: self.cluster_id,
            member_id: id,
            index: 0,
            log_minor: u64::MAX,
        });
        Ok(Some(id))
    }

    /// Finds a running member whose data or keys now belong to another user, which would crash it.
    pub(crate) fn member_without_access(&self) -> Option<&NodeKey> {
        self.hosts.keys().find(|key| {
            let lacks_access = |process: &Process| {
                let host = &self.hosts[*key];
                let has_key = |tls: &Tls| {
                    let certificate = host.certificates.get(&tls.certificate_path);
                    certificate.is_some_and(|certificate| certificate.fact.key_user == process.user)
                };
                host.data_user != process.user
                    || !has_key(&process.peer_tls)
                    || !has_key(&process.client_tls)
            };
            self.process(key).is_some_and(lacks_access)
        })
    }

    /// Elects a leader whose log is as recent as those of a quorum. Entries that it lacks are lost.
    fn elect(&mut self) -> CallResult {
        let voting = self.voting();
        if voting.len() < quorum(self.voters()) {
            self.leader = None;
            return Ok(());
        }
        let current = self.leader;
        if voting
            .iter()
            .any(|key| Some(self.member_id(key)) == current)
        {
            return Ok(());
        }
        let logs: Vec<(u64, u64)> = voting
            .iter()
            .filter_map(|key| self.hosts[key].data)
            .map(|data| (data.member_id, data.index))
            .collect();
        let needed = quorum(self.voters());
        let electable: Vec<(u64, u64)> = logs
            .iter()
            .filter(|(_, index)| logs.iter().filter(|(_, other)| other <= index).count() >= needed)
            .copied()
            .collect();
        if electable.is_empty() {
            return violation("a quorum runs, but no member can be elected");
        }
        let (leader, index) = self.random.pick(&electable);
        if index < self.acknowledged {
            return violation(format!(
                "acknowledged writes are lost: member {leader:x} leads with {index} of {}",
                self.acknowledged
            ));
        }
        self.leader = Some(leader);
        for host in self.hosts.values_mut() {
            if let Some(data) = &mut host.data {
                data.index = data.index.min(index);
            }
        }
        Ok(())
    }

    /// Commits an entry on the leader and on the smallest possible quorum. Returns false if there is none.
    pub(crate) fn commit(&mut self) -> bool {
        let mut voting = self.voting();
        let leads = |key: &NodeKey| Some(self.member_id(key)) == self.leader;
        let (Some(position), Some(index)) = (voting.iter().position(leads), self.leader_index())
        else {
            return false;
        };
        if !self.has_quorum() {
            return false;
        }
        let index = index + 1;
        let mut confirming = vec![voting.swap_remove(position)];
        while confirming.len() < quorum(self.voters()) {
            let next = self.random.below(voting.len());
            confirming.push(voting.swap_remove(next));
        }
        for key in confirming {
            if let Some(data) = &mut self.host(&key).data {
                data.index = index;
                let id = data.member_id;
                self.confirmed_members.insert(id);
            }
        }
        self.acknowledged = index;
        self.compact_logs();
        if self.recovery == Recovery::Restored {
            self.recovery = Recovery::None;
        }
        true
    }
}
