//! The effects of helper calls on hosts and on the cluster, and the invariants that they must keep.

use formats::{
    name::{Name, NodeKey},
    pki::revocation,
};
use node::proto::{EtcdQuery, Outcome, control_unit_request::Verb, failure::Kind, item::Item};

use super::{
    names,
    world::{self, CallResult, Data, Effect, File, Host, Member, World, failed, quorum, violation},
};

pub(crate) fn outcome(is_changed: bool) -> i32 {
    if is_changed { Outcome::Updated } else { Outcome::NotNeeded }.into()
}

pub(crate) fn ensure_item(
    world: &mut World,
    key: &NodeKey,
    owner: &str,
    item: Item,
) -> CallResult<bool> {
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
        Item::Directory(directory) if directory.data && owner == names::OWNER => {
            needs(host, &directory.user)?;
            if host.has_unmanaged(&directory.path) {
                return failed(Kind::Unmanaged, format!("{} is not managed", directory.path));
            }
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
            host.write(owner, &directory.path, file)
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
            host.write(owner, &file.path, written)
        }
        // A link in a `.wants` directory enables the unit.
        Item::Link(link) if link.path.contains(".wants/") => {
            let unit = link.path.rsplit('/').next().unwrap_or_default();
            world.check_single_unit(key, unit)?;
            let unit = world.host(key).units.entry(unit.to_owned()).or_default();
            !std::mem::replace(&mut unit.is_enabled, true)
        }
        Item::Link(link) => host.write(owner, &link.path, link_to(link.target)),
        Item::TimerHelper(_) => !std::mem::replace(&mut host.has_timer_helper, true),
        // Anchors admit the same CAs as the roots that they are derived from.
        Item::GatewayTrust(trust) => {
            needs(host, &trust.user)?;
            let Some(roots) = host.files.get(&trust.roots_path).cloned() else {
                return failed(Kind::NotFound, format!("{} is missing", trust.roots_path));
            };
            let identity =
                File { mode: 0o400, user: trust.user, group: trust.group, ..File::default() };
            host.write(owner, &trust.anchors_path, roots)
                | host.write(owner, &trust.identity_path, identity)
        }
        Item::Revocations(item) => {
            let cluster = Name::parse(&item.cluster).expect("a name");
            let paths = [revocation::list_path, revocation::copy_path, revocation::crl_path]
                .map(|path| path(&cluster));
            let known = paths.iter().filter_map(|path| host.files.get(path));
            let serials = known
                .flat_map(|file| revocation::parse(&file.content))
                .chain(revocation::from_wire(&item.serials))
                .collect();
            let crl = revocation::render(&serials);
            let listed = host.files.get(&paths[0]).map(|file| revocation::parse(&file.content));
            let list = if item.is_provisional {
                revocation::render(&listed.unwrap_or_default())
            } else {
                crl.clone()
            };
            let mut is_changed = false;
            for (path, content) in paths.iter().zip([list, crl.clone(), crl]) {
                is_changed |= host.write(owner, path, File::public(content));
            }
            is_changed
        }
        Item::TokenKey(item) => {
            needs(host, &item.user)?;
            let content = if item.sealed.is_empty() {
                format!("token key of {key} at {now_ms}\n")
            } else {
                String::from_utf8(item.sealed).expect("a key of this model")
            };
            host.write(
                owner,
                &item.path,
                File {
                    content,
                    mode: 0o400,
                    user: item.user,
                    group: item.group,
                    modified_ms: now_ms,
                    ..File::default()
                },
            )
        }
        Item::BackupSecrets(item) => host.write_secrets(owner, &item, now_ms)?,
        Item::Reload(_) => false,
        Item::Absent(absent) => {
            host.claims.remove(&absent.path);
            // A certificate and its key are one entry here, and the provider removes both.
            host.files.remove(&absent.path).is_some()
                || host.certificates.remove(&absent.path).is_some()
        }
        Item::Owned(item) => {
            needs(host, &item.user)?;
            let (stem, end) = item.path.rsplit_once('.').unwrap_or_default();
            let Some(certificate) = host.certificates.get_mut(&format!("{stem}.crt")) else {
                return Ok(false);
            };
            let fact = &mut certificate.fact;
            if end == "key" {
                fact.key_user.clone_from(&item.user);
                fact.key_mode = item.mode;
            } else {
                fact.user.clone_from(&item.user);
                fact.mode = item.mode;
            }
            true
        }
    })
}

pub(crate) fn link_to(target: String) -> File {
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
    /// Whether a fault has occurred that the provider has not observed yet. It cannot be blamed for
    /// the consequences.
    pub(crate) fn is_excused(&self) -> bool {
        self.hosts.values().any(|host| host.has_unobserved_fault)
    }

    /// Only one voter may be disrupted at a time, and only while the others have quorum.
    fn check_can_disrupt(&mut self, key: &NodeKey, what: &str) -> CallResult {
        let id = self.hosts[key].data.map(|data| data.member_id);
        let votes = id.is_some_and(|id| self.votes(id));
        if !votes || self.is_excused() || self.is_recovering() {
            return Ok(());
        }
        if self.is_rotating_ca() && (self.is_outage_announced || !self.serves(key)) {
            // Without a quorum that could reconnect, a rotation restarts all members at once.
            return Ok(());
        }
        // A rotation needs an outage if only a bare quorum has certificates, and the plan warns of
        // it.
        let equipped = self.voters().saturating_sub(self.nodes_without_certificates());
        let is_bare_quorum = equipped == self.voters() / 2 + 1;
        let accepts_outage =
            self.voters() == 1 || (self.is_rotating_ca() && (self.voters() == 2 || is_bare_quorum));
        if !accepts_outage && !self.has_quorum_without(key) {
            return violation(format!("{what} {key}: the other voters have no quorum"));
        }
        self.check_no_other_disruption(key, what)
    }

    /// Checks that the member may be stopped now, and remembers that the provider has stopped it.
    pub(crate) fn disrupt(&mut self, key: &NodeKey, what: &str) -> CallResult {
        // A member that has lost its address serves no one.
        let host = &self.hosts[key];
        if !host.former_addresses.is_empty()
            && self.process(key).is_none_or(|process| host.has_lost_address(process.peer_url()))
        {
            return Ok(());
        }
        self.check_can_disrupt(key, what)?;
        let process = self.process(key).map(|process| process.member_id);
        if process.is_some_and(|id| self.votes(id)) {
            self.disrupted = Some(key.clone());
            self.effects.push(Effect::Disruption(key.clone()));
        }
        Ok(())
    }

    /// No other voter may still be down because of the provider.
    fn check_no_other_disruption(&self, key: &NodeKey, what: &str) -> CallResult {
        match &self.disrupted {
            Some(other) if other != key && !self.is_excused() => {
                violation(format!("{what} {key}: {other} was disrupted and has not recovered"))
            }
            _ => Ok(()),
        }
    }

    /// The data and keys of a running member must keep their owner.
    pub(crate) fn check_ownership(&self) -> CallResult {
        match self.member_without_access() {
            Some(key) => {
                violation(format!("{key} runs, but its data or keys belong to another user"))
            }
            None => Ok(()),
        }
    }

    pub(crate) fn control(
        &mut self,
        key: &NodeKey,
        request: &node::proto::ControlUnitRequest,
    ) -> CallResult<bool> {
        let (name, verb) = (&request.unit, request.verb());
        let path = names::unit_file(name);
        let is_member = *name == self.unit_name(key);
        if !self.hosts[key].files.contains_key(&path) && verb != Verb::Stop {
            return failed(Kind::NotFound, format!("there is no unit {name}"));
        }
        let unit_file = self.hosts[key].files.get(&path);
        if let Some(file) =
            unit_file.filter(|file| verb == Verb::Start && file.content.contains("Type=oneshot"))
        {
            return self.run_service(key, &file.content.clone()).map(|()| true);
        }
        if is_member && self.hosts[key].cannot_start && matches!(verb, Verb::Start | Verb::Restart)
        {
            return failed(Kind::UnitFailed, format!("{name} failed"));
        }
        match verb {
            Verb::Stop if is_member => self.disrupt(key, "stop")?,
            Verb::Restart if is_member => self.disrupt(key, "restart")?,
            Verb::Start | Verb::Restart | Verb::Enable => self.check_single_unit(key, name)?,
            _ => {}
        }
        let stops_at_ms = self.now_ms + self.stop_ms;
        let unit = self.host(key).units.entry(name.clone()).or_default();
        if unit.process.is_some() && matches!(verb, Verb::Stop | Verb::Restart) {
            unit.stops_at_ms = stops_at_ms;
        }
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

    /// Whether the member has notified systemd that it is ready. Fails if it has exited or cannot
    /// start.
    pub(crate) fn has_started(&self, key: &NodeKey) -> CallResult<bool> {
        // The unit is gone if the host was wiped during the wait.
        let unit = self.hosts[key].units.get(&self.unit_name(key));
        match unit.and_then(|unit| unit.process.as_ref()) {
            Some(process) => Ok(process.since_ms != 0),
            None if unit.is_some_and(|unit| unit.is_up && unit.restarts == 0) => Ok(false),
            None => failed(Kind::UnitFailed, format!("{} ended", self.unit_name(key))),
        }
    }

    /// Only a member that is connected to a quorum can change the member list.
    pub(crate) fn require_quorum(&self, key: &NodeKey) -> CallResult {
        if self.serves(key) { Ok(()) } else { failed(Kind::NotYet, "etcdserver: no leader") }
    }

    /// The helper must get through the TLS handshake with its local member.
    pub(crate) fn require_connection(
        &self,
        key: &NodeKey,
        query: Option<&EtcdQuery>,
    ) -> CallResult {
        let (host, query) = (&self.hosts[key], query.expect("a query for the local member"));
        match self.process(key) {
            Some(process) if host.can_handshake(query, host, process) => {
                self.authorise(key, key, query)
            }
            _ => failed(Kind::NotYet, "transport error"),
        }
    }

    /// The node whose member receives a request from the helper on `from`: its own, or one that is
    /// leaving.
    pub(crate) fn receiver(
        &self,
        from: &NodeKey,
        query: Option<&EtcdQuery>,
    ) -> CallResult<NodeKey> {
        let endpoint = self.resolve(query.map_or("", |query| &query.endpoint));
        let is_there = |key: &&NodeKey| {
            *key != from
                && self.nodes[*key]
                    .addresses()
                    .iter()
                    .any(|address| endpoint.contains(&format!("//{address}:")))
        };
        let Some((key, query)) = self.hosts.keys().find(is_there).zip(query) else {
            self.require_connection(from, query)?;
            return Ok(from.clone());
        };
        match self.process(key) {
            Some(process) if self.hosts[from].can_handshake(query, &self.hosts[key], process) => {
                self.authorise(from, key, query).map(|()| key.clone())
            }
            _ => failed(Kind::NotYet, "transport error"),
        }
    }

    /// A membership change is an entry that a quorum of the new member list must confirm.
    fn commit_membership_change(&mut self) -> CallResult {
        if self.commit() || self.is_excused() {
            Ok(())
        } else {
            violation("a membership change lost the quorum")
        }
    }

    pub(crate) fn remove_member(&mut self, via: &NodeKey, id: u64) -> CallResult<bool> {
        self.require_quorum(via)?;
        let keys = self.keys();
        let owner_key = keys.iter().find(|key| {
            let url = self.peer_url(key);
            let mut members = self.member_list.iter();
            members.any(|member| member.id == id && member.peer_url == url)
        });
        if let Some(key) = owner_key
            && self.votes(id)
        {
            let left = self.voting().iter().filter(|other| *other != key).count();
            if left < quorum(self.voters() - 1) && !self.is_excused() {
                return violation(format!("remove {key}: the remaining voters have no quorum"));
            }
            self.check_no_other_disruption(key, "remove")?;
        }
        let before = self.member_list.len();
        self.member_list.retain(|member| member.id != id);
        self.database.removed_members.insert(id);
        // Any other leader must have transferred leadership, which spares clients an election.
        if self.unreachable_leader == Some(id) {
            self.elect()?;
        }
        self.commit_membership_change()?;
        Ok(self.member_list.len() < before)
    }

    pub(crate) fn add_learner(&mut self, via: &NodeKey, url: &str) -> CallResult<u64> {
        self.require_quorum(via)?;
        if let Some(member) = self.member_list.iter().find(|member| member.peer_url == url) {
            return Ok(member.id);
        }
        if self.member_list.iter().any(|member| member.is_learner) {
            return failed(Kind::NotYet, "too many learner members in cluster");
        }
        let id = self.next_id;
        self.next_id += 1;
        self.member_list.push(Member {
            id,
            name: String::new(),
            peer_url: url.to_owned(),
            is_learner: true,
        });
        self.commit_membership_change()?;
        Ok(id)
    }

    pub(crate) fn promote(&mut self, via: &NodeKey, id: u64) -> CallResult<bool> {
        self.require_quorum(via)?;
        if self.votes(id) {
            return Ok(false);
        }
        if !self.has_caught_up(id) {
            let reason = "can only promote a learner member which is in sync with leader";
            return failed(Kind::NotYet, reason);
        }
        for member in &mut self.member_list {
            member.is_learner &= member.id != id;
        }
        self.commit_membership_change()?;
        Ok(true)
    }

    /// Changes a member's peer URL. Existing connections stay open until the member restarts.
    pub(crate) fn update_member(&mut self, via: &NodeKey, id: u64, url: &str) -> CallResult<bool> {
        self.require_quorum(via)?;
        if self.member_list.iter().any(|member| member.id != id && member.peer_url == url) {
            return failed(Kind::Etcd, "etcdserver: Peer URLs already exists");
        }
        let Some(member) = self.member_list.iter_mut().find(|member| member.id == id) else {
            return failed(Kind::NotFound, "no member has this id");
        };
        if member.is_learner {
            return violation("updating a learner makes etcd drop its learner flag");
        }
        if member.peer_url == url {
            return Ok(false);
        }
        let connected = self.voting();
        for key in connected {
            if let Some(process) = &mut self.unit(&key).process {
                process.keeps_connections |= process.member_id == id;
            }
        }
        let mut members = self.member_list.iter_mut();
        let member = members.find(|member| member.id == id).expect("a listed member");
        url.clone_into(&mut member.peer_url);
        self.commit_membership_change()?;
        Ok(true)
    }

    pub(crate) fn move_leader(&mut self, from: &NodeKey, id: u64) -> CallResult<bool> {
        self.require_quorum(from)?;
        let keys = self.keys();
        let to = keys.iter().find(|key| {
            let process = self.process(key);
            process.is_some_and(|process| process.member_id == id) && self.serves(key)
        });
        let leads = self.process(from).map(|process| process.member_id) == self.leader;
        let Some(to) = to.filter(|_| leads || self.leader == Some(id)) else {
            return failed(Kind::Etcd, "etcdserver: not leader");
        };
        self.catch_up(to);
        Ok(self.leader.replace(id) != Some(id))
    }

    /// Enables a downgrade to the minor version `minor`, or cancels it.
    pub(crate) fn set_downgrade(&mut self, via: &NodeKey, minor: Option<u64>) -> CallResult<bool> {
        self.require_quorum(via)?;
        if minor.is_some_and(|minor| minor + 1 != self.cluster_minor)
            && self.downgrade_target != minor
        {
            return failed(Kind::Etcd, "invalid downgrade target version");
        }
        Ok(std::mem::replace(&mut self.downgrade_target, minor) != minor)
    }

    pub(crate) fn rename_data(&mut self, key: &NodeKey, from: &str, to: &str) -> CallResult {
        self.require_stopped(key)?;
        let host = self.host(key);
        if let Some(mode) = host.directories.remove(from) {
            host.directories.insert(to.to_owned(), mode);
        }
        for path in host.data_paths.iter_mut().filter(|path| path.starts_with(from)) {
            *path = path.replacen(from, to, 1);
        }
        Ok(())
    }

    pub(crate) fn set_aside(&mut self, key: &NodeKey, path: &str) -> CallResult {
        self.require_stopped(key)?;
        if let Some(Data { member_id, .. }) = self.hosts[key].data
            && self.member_list.iter().any(|member| member.id == member_id)
            && !self.is_excused()
            && !self.is_recovering()
            && !self.repeats_recovery(key)
        {
            return violation(format!("the data of member {member_id:x} is set aside"));
        }
        if self.hosts[key].data_paths[0] == path {
            self.keep_own_directory(key);
            self.host(key).data = None;
        }
        Ok(())
    }
}
