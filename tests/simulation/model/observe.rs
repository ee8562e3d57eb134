//! The responses to `Observe`.

use formats::name::NodeKey;
use node::proto::{
    EtcdAlarm, EtcdFact, EtcdMember, EtcdQuery, FileFact, FileQuery, Host as Machine, IssuerFact,
    ObserveRequest, ObserveResponse, OwnerFact, PeerPortState, PortFact, SpaceFact, UnitFact,
    UserFact, file_fact,
};
use planner::host::rendered_file::sha256;

use super::{
    names,
    pki::{Authority, Ca},
    world::{Host, Kind, Member, World},
};

/// The owner that is reported for the files of a deleted user.
const ORPHANED_UID: &str = "998";

impl World {
    /// Shifts the times in an answer by the host's clock skew, which is at most an hour.
    pub(crate) fn with_clock_skew(
        &self,
        key: &NodeKey,
        mut answer: ObserveResponse,
    ) -> ObserveResponse {
        if !self.scenario.setup.clock_skew {
            return answer;
        }
        let number: usize = self.nodes[key].host.bytes().map(usize::from).sum();
        let ahead_ms = [0, 3_600_000, 30_000][number % 3];
        let times = (answer.host.iter_mut().map(|host| &mut host.now_ms))
            .chain(answer.files.iter_mut().map(|file| &mut file.modified_ms))
            .chain(answer.units.iter_mut().map(|unit| &mut unit.active_since_ms))
            .chain(answer.journal.iter_mut().map(|entry| &mut entry.started_ms));
        for time in times.filter(|time| **time != 0) {
            *time += ahead_ms;
        }
        answer
    }

    /// Observes the host of a member.
    pub(crate) fn observe(&mut self, key: &NodeKey, request: &ObserveRequest) -> ObserveResponse {
        if !request.files.is_empty() {
            self.host(key).has_unobserved_fault = false;
        }
        let until_ms = self.now_ms + i64::from(request.listen_ms);
        self.host(key).held_ports.insert(request.listen_on.clone(), until_ms);
        let host = &self.hosts[key];
        let node = &self.nodes[key];
        let address = node.host.clone();
        let is_requested =
            |of: &str| request.whole_ledger || request.owners.iter().any(|owner| owner == of);
        let owners = host.ledger.iter().filter(|(owner, _)| is_requested(owner));
        let journal = host.journal.values();
        let mut response = ObserveResponse {
            cas: request.cas.iter().map(|query| host.ca_fact(query)).collect(),
            host: Some(Machine {
                machine_id: node.machine_id.clone(),
                architecture: "x86_64".to_owned(),
                init: "systemd".to_owned(),
                systemd_version: 252,
                now_ms: self.now_ms,
                addresses: node.addresses().to_vec(),
                ..Machine::default()
            }),
            files: request
                .files
                .iter()
                .map(|query| self.file(key, query, &request.owners))
                .collect(),
            units: request.units.iter().map(|name| unit(host, name, self.now_ms)).collect(),
            certificates: request
                .certificates
                .iter()
                .map(|query| host.certificate_fact(query))
                .collect(),
            etcd: request.etcd.iter().map(|query| self.query_etcd(key, query)).collect(),
            peer_ports: vec![self.peer_port_state(key).into(); request.peer_ports.len()],
            ports: request.ports.iter().map(|port| self.port(key, *port)).collect(),
            users: request
                .users
                .iter()
                .map(|name| UserFact {
                    name: name.clone(),
                    present: name == "root" || host.users.contains(name),
                    uid: 990,
                    ..UserFact::default()
                })
                .collect(),
            owners: owners
                .map(|(owner, entry)| OwnerFact {
                    owner: owner.clone(),
                    id: entry.id.clone(),
                    manifest: entry.manifest.clone(),
                    changed_ms: entry.changed_ms,
                    ..OwnerFact::default()
                })
                .collect(),
            journal: journal.filter(|entry| is_requested(&entry.owner)).cloned().collect(),
            space: request
                .space
                .iter()
                .map(|path| SpaceFact {
                    path: path.clone(),
                    free_bytes: 1 << 40,
                    device: 1,
                    mount_point: "/".to_owned(),
                    ..SpaceFact::default()
                })
                .collect(),
            timer_helper_version: if host.has_timer_helper { "1" } else { "" }.to_owned(),
            sources: if request.peers.is_empty() { vec![] } else { vec![address] },
            issuers: request
                .issuers
                .iter()
                .map(|path| IssuerFact { path: path.clone(), error: self.issuer_error(host, path) })
                .collect(),
            shown: request
                .shown
                .iter()
                .filter_map(|address| {
                    Some((address.clone(), self.presented_fingerprint(key, address)?))
                })
                .collect(),
            processes: request
                .all_processes
                .then(|| self.etcd_process(key))
                .flatten()
                .into_iter()
                .collect(),
            has_all_processes: request.all_processes,
            jobs: host.jobs.iter().filter(|_| request.all_processes).cloned().collect(),
            ..ObserveResponse::default()
        };
        self.probe_firewalls(key, &request.dials, &mut response);
        self.look_up_names(key, request, &mut response);
        response
    }

    /// The peer URL stands in for that of a member that is down. Only its host is read.
    fn advertised_client_url(&self, member: &Member) -> String {
        let mut processes = self.hosts.keys().filter_map(|key| self.process(key));
        let process = processes.find(|process| process.member_id == member.id);
        let urls = process.and_then(|process| process.options.get("advertise-client-urls"));
        urls.map_or(&*member.peer_url, |urls| urls.trim_matches('"')).to_owned()
    }

    /// A process of the model needs no time to load its database.
    fn peer_port_state(&self, key: &NodeKey) -> PeerPortState {
        if self.process(key).is_some() { PeerPortState::Serving } else { PeerPortState::Starting }
    }

    /// Why the CA of the issuer file `path` does not answer a renewal. Empty if it does.
    fn issuer_error(&self, host: &Host, path: &str) -> String {
        let is_lost = |(authority, ca): (&Authority, &Ca)| {
            ca.is_lost && path.ends_with(&format!("/{}.json", authority.name()))
        };
        if self.cas.iter().any(is_lost) && host.files.contains_key(path) {
            "no route to host".to_owned()
        } else {
            String::new()
        }
    }

    /// Observes the host of a CA.
    pub(crate) fn observe_ca(
        &self,
        authority: Authority,
        request: &ObserveRequest,
    ) -> ObserveResponse {
        let ca = |query| self.cas[&authority].copy.fact(query);
        ObserveResponse { cas: request.cas.iter().map(ca).collect(), ..ObserveResponse::default() }
    }

    fn file(&self, key: &NodeKey, query: &FileQuery, owners: &[String]) -> FileFact {
        let (host, owner) = (&self.hosts[key], names::OWNER.to_owned());
        let user = |user: &str| {
            let is_known = user == "root" || host.users.contains(user);
            if is_known { user } else { ORPHANED_UID }.to_owned()
        };
        let directory = |mode: u32, populated| FileFact {
            path: query.path.clone(),
            kind: file_fact::Kind::Directory.into(),
            mode,
            user: user(&host.data_user),
            group: names::GROUP.to_owned(),
            owner: owner.clone(),
            populated,
            is_created: true,
            ..FileFact::default()
        };
        if host.has_unmanaged(&query.path) {
            return FileFact { owner: String::new(), is_created: false, ..directory(0o700, true) };
        }
        let [data, wal] = &host.data_paths;
        if let Some(mode) = host.directories.get(&query.path) {
            let has_data = host.data.is_some() && query.path == *data;
            let database_bytes = if has_data { self.file_bytes(key).cast_unsigned() } else { 0 };
            return FileFact { database_bytes, ..directory(*mode, has_data) };
        }
        if host.data.is_some()
            && (query.path == *wal || query.path == format!("{data}/member/snap"))
        {
            return directory(0o700, true);
        }
        let owner = host.owner_of(&query.path, owners).cloned().unwrap_or_default();
        let Some(file) = host.files.get(&query.path) else {
            return FileFact { owner, ..absent(&query.path) };
        };
        let recorded = host.recorded.get(&query.path);
        let inventory = host.secrets(&query.path).unwrap_or_default().inventory();
        let content = query.content.then(|| file.content.clone());
        FileFact {
            path: query.path.clone(),
            kind: match file.kind {
                Kind::File => file_fact::Kind::File,
                Kind::Directory => file_fact::Kind::Directory,
                Kind::Link => file_fact::Kind::Link,
            }
            .into(),
            sha256: match file.kind {
                Kind::File => sha256(file.content.as_bytes()),
                _ => String::new(),
            },
            mode: file.mode,
            user: user(&file.user),
            group: file.group.clone(),
            link_target: match file.kind {
                Kind::Link => file.content.clone(),
                _ => String::new(),
            },
            modified_ms: file.modified_ms,
            secrets: inventory.into_iter().map(|(name, id)| (name.to_string(), id)).collect(),
            content,
            recorded_sha256: recorded.cloned().unwrap_or_default(),
            owner,
            is_created: recorded.is_some(),
            ..FileFact::default()
        }
    }

    fn port(&self, key: &NodeKey, port: u32) -> PortFact {
        let claim = self.hosts[key].ledger.iter().find(|(_, entry)| entry.ports.contains(&port));
        let listener = self.listener(key, &port.to_string());
        PortFact {
            port,
            claimed_by: claim.map_or_default(|(owner, _)| owner.clone()),
            listening: listener.is_some(),
            unit: listener.unwrap_or_default(),
            ..PortFact::default()
        }
    }

    /// Answers a query of the helper on `from`, for its local member or for one on another host.
    pub(crate) fn query_etcd(&self, from: &NodeKey, query: &EtcdQuery) -> EtcdFact {
        let endpoint = &self.resolve(&query.endpoint);
        if query.is_peer_url {
            let mut processes = self.nodes.keys().filter_map(|key| self.process(key));
            return EtcdFact {
                reachable: processes
                    .any(|process| process.options["listen-peer-urls"].contains(endpoint)),
                ..EtcdFact::default()
            };
        }
        let is_local = endpoint.contains("//127.0.0.1:");
        let is_there = |key: &&NodeKey| {
            let urls = self.process(key).map(|process| &process.options["listen-client-urls"]);
            urls.is_some_and(|urls| urls.contains(endpoint))
                && !self.is_blocked(key, endpoint)
                && self.is_linked(from, key)
                && !self.hosts[*key].has_lost_address(endpoint)
        };
        let other = self.nodes.keys().find(|key| !is_local && is_there(key));
        let key = other.unwrap_or(from);
        let process = self.process(key).filter(|process| {
            let listens = &process.options["listen-client-urls"];
            let file = self.hosts[key].files.get(&query.configuration_path);
            let is_written = file.is_some_and(|file| file.content.contains(listens));
            let is_former =
                !query.former_endpoint.is_empty() && listens.contains(&query.former_endpoint);
            process.since_ms != 0 && (listens.contains(endpoint) || is_written || is_former)
        });
        // With `slow_etcd`, every answer takes a second.
        let is_too_slow = self.scenario.setup.slow_etcd && (1..1000).contains(&query.timeout_ms);
        let Some(process) = process.filter(|process| {
            !is_too_slow && self.hosts[from].can_handshake(query, &self.hosts[key], process)
        }) else {
            return EtcdFact {
                endpoint: endpoint.to_owned(),
                error: "connection refused".to_owned(),
                ..EtcdFact::default()
            };
        };
        let serves = self.serves(key);
        let is_learner = !self.votes(process.member_id);
        let cluster_version = format!("3.{}.0", self.cluster_minor);
        let mut fact = EtcdFact {
            endpoint: endpoint.to_owned(),
            reachable: true,
            cluster_id: self.hosts[key].data.map_or(0, |data| data.cluster_id),
            member_id: process.member_id,
            leader_id: self.leader.filter(|_| serves).unwrap_or_default(),
            version: process.version.to_string(),
            storage_version: if process.version.minor < 6 {
                String::new()
            } else {
                cluster_version.clone()
            },
            cluster_version,
            downgrade_target: self
                .downgrade_target
                .map_or_else(String::new, |minor| format!("3.{minor}.0")),
            is_learner,
            linearizable: serves && !is_learner,
            revision: self
                .point_of(key)
                .filter(|_| !serves)
                .unwrap_or_else(|| self.point())
                .revision,
            database_size_bytes: self.file_bytes(key),
            database_size_in_use_bytes: self.used_bytes(),
            ..EtcdFact::default()
        };
        if let Some(revision) = query.hash_revision.filter(|_| fact.linearizable) {
            let revision = if revision == 0 { fact.revision } else { revision };
            fact.data_hash = Some(format!("{revision}/0/{}", fact.cluster_id));
        }
        if self.database.has_space_alarm && fact.linearizable {
            fact.alarms.push(EtcdAlarm { member_id: fact.leader_id, kind: "NOSPACE".to_owned() });
            fact.has_history = self.database.history_bytes > 0;
        }
        if self.authorise(from, key, query).is_err() {
            "etcdserver: permission denied".clone_into(&mut fact.denied);
            self.hosts[from]
                .common_name(&query.certificate_path)
                .clone_into(&mut fact.presented_name);
        } else if fact.linearizable && self.is_root(from, key, query) {
            fact.has_authentication = Some(self.database.rules.is_enabled);
        }
        if fact.linearizable && !self.hosts[key].denies_member_list {
            let member = |member: &Member| EtcdMember {
                id: member.id,
                name: member.name.clone(),
                peer_urls: vec![member.peer_url.clone()],
                client_urls: Vec::from_iter(
                    self.confirmed_members
                        .contains(&member.id)
                        .then(|| self.advertised_client_url(member)),
                ),
                is_learner: member.is_learner,
            };
            fact.members = self.member_list.iter().map(member).collect();
        } else {
            "member list: permission denied".clone_into(&mut fact.error);
        }
        fact
    }
}

fn absent(path: &str) -> FileFact {
    FileFact { path: path.to_owned(), ..FileFact::default() }
}

fn unit(host: &Host, name: &str, now_ms: i64) -> UnitFact {
    let file = host.files.get(&names::unit_file(name));
    let known = host.units.get(name);
    let process = known.and_then(|unit| unit.process.as_ref());
    let is_transient = name == formats::etcd::member::DRAIN_UNIT;
    let known = known.filter(|_| file.is_some() || process.is_some() || is_transient);
    let Some(unit) = known else {
        return UnitFact {
            name: name.to_owned(),
            load_state: "not-found".to_owned(),
            active_state: "inactive".to_owned(),
            ..UnitFact::default()
        };
    };
    let since_ms = process.map_or(0, |process| process.since_ms);
    let is_ready = name != host.member_unit || since_ms != 0;
    let mut lines = file.map_or("", |file| file.content.as_str()).lines();
    let user = lines.find_map(|line| line.strip_prefix("User="));
    let mut lines = file.map_or("", |file| file.content.as_str()).lines();
    let command = lines.find_map(|line| line.strip_prefix("ExecStart="));
    UnitFact {
        name: name.to_owned(),
        load_state: "loaded".to_owned(),
        active_state: match (unit.is_up, is_ready) {
            _ if now_ms < unit.stops_at_ms => "deactivating",
            (false, _) => "inactive",
            (true, true) => "active",
            (true, false) => "activating",
        }
        .to_owned(),
        unit_file_state: match (file, unit.is_enabled) {
            (None, _) => "",
            (Some(_), true) => "enabled",
            (Some(_), false) => "disabled",
        }
        .to_owned(),
        active_since_ms: since_ms,
        executable_sha256: process.map_or_default(|process| process.binary.clone()),
        exec_start: command.map(str::to_owned).into_iter().collect(),
        user: user.unwrap_or_default().to_owned(),
        runs_as: process.map_or_default(|process| process.user.clone()),
        restarts: unit.restarts,
        has_stale_data: name == host.member_unit
            && unit.is_up
            && unit.restarts > 0
            && host.has_stale_data(),
        ..UnitFact::default()
    }
}
