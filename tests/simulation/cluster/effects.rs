//! What the calls of a helper do to a host and to the cluster.

use formats::name::NodeKey;
use node::proto::{EtcdQuery, Outcome, control_unit_request::Verb, failure::Kind, item::Item};

use super::{
    names,
    world::{self, Data, Done, File, Host, Member, World, broken, failed, quorum},
};

pub(super) fn outcome(is_changed: bool) -> i32 {
    if is_changed {
        Outcome::Updated
    } else {
        Outcome::NotNeeded
    }
    .into()
}

/// The cluster's own entry in the ledger; one of another uid is in the way.
pub(super) fn owner<'a>(host: &'a mut Host, id: &str) -> Done<&'a mut String> {
    let (known, manifest) = host
        .owner
        .get_or_insert_with(|| (id.to_owned(), String::new()));
    if known == id {
        Ok(manifest)
    } else {
        failed(Kind::Conflict, format!("it was made under the id {known}"))
    }
}

pub(super) fn ensure_item(world: &mut World, key: &NodeKey, item: Item) -> Done<bool> {
    let now_ms = world.now_ms;
    let host = world.host(key);
    let needs = |host: &Host, user: &str| {
        if user == "root" || host.users.contains(user) {
            Ok(())
        } else {
            failed(Kind::NotFound, format!("there is no user {user}"))
        }
    };
    Ok(match item {
        Item::User(user) => host.users.insert(user.name),
        Item::Directory(directory) if directory.data => {
            needs(host, &directory.user)?;
            let before = host.directories.insert(directory.path, directory.mode);
            let is_right = before == Some(directory.mode) && host.data_user == directory.user;
            host.data_user = directory.user;
            !is_right
        }
        Item::Directory(directory) => {
            let file = File {
                kind: world::Kind::Directory,
                mode: directory.mode,
                user: directory.user,
                group: directory.group,
                ..File::default()
            };
            host.write(&directory.path, file)
        }
        Item::File(file) => {
            needs(host, &file.user)?;
            let content = String::from_utf8(file.content).expect("text");
            let written = File {
                content,
                mode: file.mode,
                user: file.user,
                group: file.group,
                modified_ms: now_ms,
                ..File::default()
            };
            host.write(&file.path, written)
        }
        // systemd takes a link for its word that the unit starts at boot.
        Item::Link(link) if link.path.contains(".wants/") => {
            let unit = link.path.rsplit('/').next().unwrap_or_default();
            world.must_be_only_unit(key, unit)?;
            let unit = world.host(key).units.entry(unit.to_owned()).or_default();
            !std::mem::replace(&mut unit.is_enabled, true)
        }
        Item::Link(link) => host.write(&link.path, leading(link.target)),
        Item::TimerHelper(_) => !std::mem::replace(&mut host.has_timer_helper, true),
        Item::Reload(_) => false,
        Item::Absent(absent) => {
            // A certificate and its key are one entry here, and the provider removes both.
            host.files.remove(&absent.path).is_some()
                || host.certificates.remove(&absent.path).is_some()
        }
        Item::Owned(owned) => {
            needs(host, &owned.user)?;
            let (stem, end) = owned.path.rsplit_once('.').unwrap_or_default();
            let Some(certificate) = host.certificates.get_mut(&format!("{stem}.crt")) else {
                return Ok(false);
            };
            let fact = &mut certificate.fact;
            if end == "key" {
                fact.key_user.clone_from(&owned.user);
                fact.key_mode = owned.mode;
            } else {
                fact.user.clone_from(&owned.user);
                fact.mode = owned.mode;
            }
            true
        }
    })
}

pub(super) fn leading(target: String) -> File {
    File {
        kind: world::Kind::Link,
        content: target,
        mode: 0o777,
        user: "root".to_owned(),
        group: "root".to_owned(),
        ..File::default()
    }
}

impl World {
    /// Whether some host has changed since the provider looked there: it could not know better.
    pub(super) fn is_excused(&self) -> bool {
        self.hosts.values().any(|host| host.is_news)
    }

    /// A voter may be disrupted only while the others are a quorum, and one at a time.
    fn must_spare(&mut self, key: &NodeKey, what: &str) -> Done {
        let id = self.hosts[key].data.map(|data| data.member_id);
        let votes = id.is_some_and(|id| self.votes(id));
        if !votes || self.is_excused() || self.gets_other_data() {
            return Ok(());
        }
        if self.is_rotating_ca() && !self.serves(key) {
            // Without quorum, a rotation restarts all members at once. That interrupts nothing.
            return Ok(());
        }
        // Two members cannot rotate their CA without an outage, and the plan warns of it.
        let accepts_outage = self.voters() == 1 || (self.is_rotating_ca() && self.voters() == 2);
        if !accepts_outage && !self.can_spare(key) {
            return broken(format!("{what} {key}: the others are no quorum"));
        }
        self.must_be_alone(key, what)
    }

    /// Checks that the member may be stopped now, and remembers that the provider has stopped it.
    pub(super) fn disrupt(&mut self, key: &NodeKey, what: &str) -> Done {
        self.must_spare(key, what)?;
        let process = self.process(key).map(|process| process.member_id);
        if process.is_some_and(|id| self.votes(id)) {
            self.disrupted = Some(key.clone());
        }
        Ok(())
    }

    /// Nobody else may be away because of what was done a moment ago.
    fn must_be_alone(&self, key: &NodeKey, what: &str) -> Done {
        match &self.disrupted {
            Some(other) if other != key && !self.is_excused() => broken(format!(
                "{what} {key}: {other} was disrupted and does not serve again"
            )),
            _ => Ok(()),
        }
    }

    /// A running member whose data or keys were given to another user ends at once.
    pub(super) fn must_be_whole(&self) -> Done {
        match self.robbed() {
            Some(key) => broken(format!(
                "{key} runs, and its data or keys are another user's"
            )),
            None => Ok(()),
        }
    }

    pub(super) fn control(
        &mut self,
        key: &NodeKey,
        request: &node::proto::ControlUnitRequest,
    ) -> Done<bool> {
        let (name, verb) = (&request.unit, request.verb());
        let path = names::unit_file(name);
        let is_member = *name == self.unit_name(key);
        if !self.hosts[key].files.contains_key(&path) && verb != Verb::Stop {
            return failed(Kind::NotFound, format!("there is no unit {name}"));
        }
        match verb {
            Verb::Stop if is_member => self.disrupt(key, "stop")?,
            Verb::Restart if is_member => self.disrupt(key, "restart")?,
            Verb::Start | Verb::Restart | Verb::Enable => self.must_be_only_unit(key, name)?,
            _ => {}
        }
        let unit = self.host(key).units.entry(name.clone()).or_default();
        let before = (unit.is_up, unit.is_enabled);
        match verb {
            Verb::Enable => unit.is_enabled = true,
            Verb::Disable => unit.is_enabled = false,
            Verb::Stop => {
                unit.is_up = false;
                unit.process = None;
            }
            Verb::Restart => {
                unit.process = None;
                unit.is_up = true;
                unit.restarts = 0;
            }
            Verb::Start | Verb::Reload => {
                unit.restarts = 0;
                unit.is_up = true;
            }
        }
        Ok(verb == Verb::Restart || before != (unit.is_up, unit.is_enabled))
    }

    /// Whether a member has told systemd that it serves; a failure if it ended or may not start.
    pub(super) fn has_started(&self, key: &NodeKey) -> Done<bool> {
        let unit = &self.hosts[key].units[&self.unit_name(key)];
        match &unit.process {
            Some(process) => Ok(process.since_ms != 0),
            None if unit.is_up && unit.restarts == 0 => Ok(false),
            None => failed(Kind::UnitFailed, format!("{} ended", self.unit_name(key))),
        }
    }

    /// The member on a host must serve to change the list.
    pub(super) fn must_serve(&self, key: &NodeKey) -> Done {
        if self.serves(key) {
            Ok(())
        } else {
            failed(Kind::NotYet, "etcdserver: no leader")
        }
    }

    /// The helper must get through the TLS handshake with its local member.
    pub(super) fn must_connect(&self, key: &NodeKey, query: Option<&EtcdQuery>) -> Done {
        let (host, query) = (
            &self.hosts[key],
            query.expect("a query for the local member"),
        );
        match self.process(key) {
            Some(process) if host.can_handshake(query, host, process) => Ok(()),
            _ => failed(Kind::NotYet, "transport error"),
        }
    }

    /// A change of the list is an entry that a quorum of the new list confirms.
    fn change_list(&mut self) -> Done {
        if self.commit() || self.is_excused() {
            Ok(())
        } else {
            broken("a change of the member list cost the quorum")
        }
    }

    pub(super) fn remove_member(&mut self, via: &NodeKey, id: u64) -> Done<bool> {
        self.must_serve(via)?;
        let keys = self.keys();
        let whose = keys.iter().find(|key| {
            let url = self.peer_url(key);
            let mut list = self.list.iter();
            list.any(|member| member.id == id && member.peer_url == url)
        });
        if let Some(key) = whose
            && self.votes(id)
        {
            let left = self.voting().iter().filter(|other| *other != key).count();
            if left < quorum(self.voters() - 1) && !self.is_excused() {
                return broken(format!("remove {key}: those who stay are no quorum"));
            }
            self.must_be_alone(key, "remove")?;
        }
        let before = self.list.len();
        self.list.retain(|member| member.id != id);
        self.change_list()?;
        Ok(self.list.len() < before)
    }

    pub(super) fn add_learner(&mut self, via: &NodeKey, url: &str) -> Done<u64> {
        self.must_serve(via)?;
        if let Some(member) = self.list.iter().find(|member| member.peer_url == url) {
            return Ok(member.id);
        }
        if self.list.iter().any(|member| member.is_learner) {
            return failed(Kind::Etcd, "too many learner members in cluster");
        }
        let id = self.next_id;
        self.next_id += 1;
        self.list.push(Member {
            id,
            name: String::new(),
            peer_url: url.to_owned(),
            is_learner: true,
        });
        self.change_list()?;
        Ok(id)
    }

    pub(super) fn promote(&mut self, via: &NodeKey, id: u64) -> Done<bool> {
        self.must_serve(via)?;
        if self.votes(id) {
            return Ok(false);
        }
        if !self.has_caught_up(id) {
            let why = "can only promote a learner member which is in sync with leader";
            return failed(Kind::NotYet, why);
        }
        for member in &mut self.list {
            member.is_learner &= member.id != id;
        }
        self.change_list()?;
        Ok(true)
    }

    /// Gives a member another peer URL. Whoever is connected to it stays so until it is restarted.
    pub(super) fn update_member(&mut self, via: &NodeKey, id: u64, url: &str) -> Done<bool> {
        self.must_serve(via)?;
        if self
            .list
            .iter()
            .any(|member| member.id != id && member.peer_url == url)
        {
            return failed(Kind::Etcd, "etcdserver: Peer URLs already exists");
        }
        let Some(member) = self.list.iter_mut().find(|member| member.id == id) else {
            return failed(Kind::NotFound, "no member has this id");
        };
        if member.is_learner {
            return broken("etcd forgets that a member is a learner");
        }
        if member.peer_url == url {
            return Ok(false);
        }
        let connected = self.voting();
        for key in connected {
            if let Some(process) = &mut self.unit(&key).process {
                process.is_held |= process.member_id == id;
            }
        }
        let mut members = self.list.iter_mut();
        let member = members.find(|member| member.id == id).expect("it is there");
        url.clone_into(&mut member.peer_url);
        self.change_list()?;
        Ok(true)
    }

    pub(super) fn move_leader(&mut self, from: &NodeKey, id: u64) -> Done<bool> {
        self.must_serve(from)?;
        let keys = self.keys();
        let to = keys.iter().find(|key| {
            let process = self.process(key);
            process.is_some_and(|process| process.member_id == id) && self.serves(key)
        });
        let Some(to) = to else {
            return failed(Kind::Etcd, "etcdserver: not leader");
        };
        self.catch_up(to);
        Ok(self.leader.replace(id) != Some(id))
    }

    /// Lets the members write their data as the minor version before theirs, or as their own again.
    pub(super) fn change_format(&mut self, via: &NodeKey, minor: Option<u64>) -> Done<bool> {
        self.must_serve(via)?;
        if minor.is_some_and(|minor| minor + 1 != self.settled_minor) && self.downgrades_to != minor
        {
            return failed(Kind::Etcd, "invalid downgrade target version");
        }
        Ok(std::mem::replace(&mut self.downgrades_to, minor) != minor)
    }

    pub(super) fn set_aside(&mut self, key: &NodeKey, path: &str) -> Done {
        if self.unit(key).is_up {
            return failed(Kind::Conflict, "the unit is not stopped");
        }
        if let Some(Data { member_id, .. }) = self.hosts[key].data
            && self.list.iter().any(|member| member.id == member_id)
            && !self.is_excused()
            && !self.gets_other_data()
        {
            return broken(format!("the data of member {member_id:x} is set aside"));
        }
        if self.hosts[key].data_place[0] == path {
            self.host(key).data = None;
        }
        Ok(())
    }

    /// Undoes what was made for the cluster.
    pub(super) fn remove(&mut self, key: &NodeKey, id: &str) -> Done<bool> {
        let host = self.host(key);
        if host.owner.as_ref().is_some_and(|(known, _)| known != id) {
            return failed(Kind::Conflict, "it was made under another id");
        }
        let was_there = host.owner.is_some();
        let member_id = host.data.map(|data| data.member_id);
        let (line, calls, lock) = (host.line.clone(), host.calls, host.lock.clone());
        *host = Host {
            line,
            calls,
            lock,
            ..Host::bare(key)
        };
        if member_id.is_some_and(|id| self.votes(id)) && self.acknowledged > 0 {
            return broken(format!(
                "{key} is taken off its host while its member votes"
            ));
        }
        Ok(was_there)
    }
}
