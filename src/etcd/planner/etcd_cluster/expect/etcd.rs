//! The effects of steps on the member list, and on what members report.
//!
//! A member that a step has started or blocked does not answer until a later step has waited for
//! it. Its fact keeps the last answer meanwhile, so a single member does not forget its list.

use formats::{etcd::alarm::Alarm, unit_state::UnitFileState};
use semver::Version;

use super::Expected;
use crate::{
    etcd_cluster::{
        names,
        state::{
            inputs::{
                membership::{Standing, standing},
                versions::running,
            },
            network::reachability::Port,
        },
        step::Step,
    },
    name::NodeKey,
    observation::facts::{CheckResult, Dial, EtcdFact, Fact, HostFacts, MemberFact, Transient},
    release::version,
};

/// etcd derives a member's ID from a hash, so a real one is almost never among these.
const ASSUMED_IDS: std::ops::Range<u64> = 1 << 63..(1 << 63) + (1 << 16);
/// It matches no member, because any may lead by then.
const ANY_LEADER: u64 = u64::MAX;

/// The step as a plan announces it. The grant for a member whose ID is unknown names its node.
pub(crate) fn without_assumed_id(mut step: Step) -> Step {
    if let Some(id) = member_id(&mut step) {
        id.take_if(|id| ASSUMED_IDS.contains(id));
    }
    step
}

pub(crate) fn without_member_id(mut step: Step) -> Step {
    member_id(&mut step).map(Option::take);
    if let Step::RetireMember { member_id, .. } = &mut step {
        *member_id = 0;
    }
    step
}

fn member_id(step: &mut Step) -> Option<&mut Option<u64>> {
    match step {
        Step::RemoveMember { member_id, .. }
        | Step::UpdateMember { member_id, .. }
        | Step::PromoteLearner { member_id, .. } => Some(member_id),
        _ => None,
    }
}

impl Expected<'_> {
    /// A member that has just started does not answer.
    pub(super) fn interrupt(&mut self, key: &NodeKey) {
        let is_learner = matches!(standing(self.desired, &self.facts, key), Standing::Learner(_));
        if is_learner {
            // No step waits for a learner, except for its promotion.
            let name = names::member(&self.desired.name, key);
            self.change_entry(key, |entry| (entry.name, entry.has_served) = (name.clone(), true));
        }
        self.on_host(key, |host| {
            if let Some(etcd) = &mut host.etcd {
                // Without quorum, its list may be outdated.
                etcd.members.retain(|_| etcd.linearizable || !etcd.reachable);
                etcd.permission = CheckResult::NotRun;
                (etcd.reachable, etcd.linearizable) = (false, false);
            }
        });
    }

    /// The members of `nodes` are healthy. So there is a quorum, which all that answer are part of.
    pub(super) fn serve(&mut self, nodes: &[NodeKey]) {
        let members = self.member_list();
        let model = self.best_answer();
        let state = self.state();
        let is_listed = |key: &NodeKey, id: u64| {
            let answers = state.member(key).is_some_and(|etcd| etcd.member_id == id);
            nodes.contains(key) || answers && !state.is_outdated(key)
        };
        // With the list in place, every node can be matched to its entry.
        let listing = EtcdFact { members: members.clone(), ..model.clone() };
        let mut listed = self.facts.clone();
        if let Some(Fact::Known(host)) = nodes.first().and_then(|key| listed.hosts.get_mut(key)) {
            host.etcd = Some(EtcdFact { member_id: 0, ..listing });
        }
        for key in state.nodes() {
            let Standing::Voter(entry) = standing(self.desired, &listed, key) else { continue };
            if !is_listed(key, entry.id) {
                continue;
            }
            let version = running(self.desired, &self.facts, key);
            let own = state.response(key).filter(|etcd| etcd.member_id == entry.id);
            let mut answer = own.cloned().unwrap_or_else(|| self.first_answer(key, &model));
            if version.is_some() || answer.version.is_empty() {
                answer.version = version.as_ref().unwrap_or(&self.desired.version).to_string();
            }
            let answer = EtcdFact {
                reachable: true,
                linearizable: true,
                error: String::new(),
                is_learner: false,
                cluster_id: model.cluster_id,
                leader_id: model.leader_id,
                alarms: model.alarms.clone(),
                permission: model.permission.clone(),
                member_id: entry.id,
                members: members.clone(),
                ..answer
            };
            self.on_host(key, |host| host.etcd = Some(answer));
        }
        let former = self.desired.change.former.iter();
        let leaving: Vec<u64> = former.filter_map(|one| self.leaving_member(&one.key)).collect();
        let is_listed = |id: &&u64| members.iter().any(|one| one.id == **id && !one.is_learner);
        for key in nodes {
            self.on_host(key, |host| {
                host.healthy_remote_voters.extend(leaving.iter().filter(is_listed));
            });
            self.change_entry(key, |entry| entry.has_served = true);
            self.forget_refusals(key);
        }
        self.settle_version();
    }

    /// The ports of a member may have been probed before it listened.
    fn forget_refusals(&mut self, key: &NodeKey) {
        let node = &self.desired.nodes[key];
        let ports = Port::ALL.map(|port| port.advertised(self.desired, node));
        for fact in self.facts.hosts.values_mut() {
            if let Fact::Known(HostFacts { dials: Transient::Observed(dials), .. }) = fact {
                dials.retain(|port, dial| *dial != Dial::Refused || !ports.contains(port));
            }
        }
    }

    /// The answer of a healthy member, as far as any member suggests one.
    fn best_answer(&self) -> EtcdFact {
        let answers = self.answers().filter(|etcd| etcd.member_id != 0);
        let best = answers.max_by_key(|etcd| (etcd.linearizable, etcd.database_size_bytes));
        let best = best.cloned().unwrap_or_default();
        EtcdFact {
            reachable: true,
            linearizable: true,
            leader_id: if best.leader_id == 0 { ANY_LEADER } else { best.leader_id },
            position: None,
            data_hash: None,
            ..best
        }
    }

    /// The answer of a member that has not answered before. It has the same keys as the others, and
    /// its own file unless it has just received theirs.
    fn first_answer(&self, key: &NodeKey, model: &EtcdFact) -> EtcdFact {
        let data = self.facts.located(self.desired, key).paths(key).data;
        let own = self.facts.host(key).and_then(|host| host.files.get(&data)?.database_bytes);
        EtcdFact {
            database_size_bytes: own.unwrap_or(model.database_size_bytes),
            // If no member reports how much is in use, a defragmentation may be worthwhile.
            database_used_bytes: model.database_used_bytes.max(1),
            ..model.clone()
        }
    }

    fn answers(&self) -> impl Iterator<Item = &EtcdFact> {
        let hosts = self.facts.hosts.values().filter_map(Fact::known);
        hosts.flat_map(|host| host.etcd.iter().chain(host.old_members.values()))
    }

    /// The list that is observed, or remembered, or else that the previous nodes suggest.
    fn member_list(&self) -> Vec<MemberFact> {
        let remembered = || {
            let mut interrupted = self.answers().filter(|etcd| !etcd.reachable);
            interrupted.find(|etcd| !etcd.members.is_empty()).map(|etcd| &etcd.members[..])
        };
        if let Some(members) = self.facts.members().or_else(remembered) {
            return members.to_vec();
        }
        let (desired, change) = (self.desired, &self.desired.change);
        let mut members = Vec::new();
        for (key, node) in &desired.nodes {
            let is_moved = change.former.iter().any(|former| former.key == *key);
            let has_joined = self.facts.has_data(desired, key);
            if has_joined || !(is_moved || change.new_nodes.contains(key)) {
                let former = change.former_places.get(key);
                let url = former.map_or_else(|| desired.peer_url(node), |was| was.peer_url.clone());
                let own = self.facts.member(key);
                let id = own.map_or_else(|| unused_id(&members), |etcd| etcd.member_id);
                let is_learner = own.is_some_and(|etcd| etcd.is_learner);
                members.push(MemberFact { is_learner, ..self.voter(key, url, id) });
            }
        }
        for former in &change.former {
            if members.iter().all(|member| !member.peer_urls.contains(&former.peer_url)) {
                let id = self.leaving_member(&former.key).unwrap_or_else(|| unused_id(&members));
                members.push(self.voter(&former.key, former.peer_url.clone(), id));
            }
        }
        members
    }

    /// The ID of a removed node's member, if the refresh has found it running.
    fn leaving_member(&self, key: &NodeKey) -> Option<u64> {
        let answer = self.facts.member(key).filter(|_| !self.desired.nodes.contains_key(key));
        answer.map(|etcd| etcd.member_id)
    }

    fn voter(&self, key: &NodeKey, peer_url: String, id: u64) -> MemberFact {
        let name = names::member(&self.desired.name, key);
        MemberFact {
            id,
            name,
            peer_urls: vec![peer_url],
            has_served: true,
            ..MemberFact::default()
        }
    }

    /// Changes the list in every answer that has one.
    fn change_list(&mut self, change: impl Fn(&mut Vec<MemberFact>)) {
        for etcd in self.facts.responses_mut().filter(|etcd| !etcd.members.is_empty()) {
            change(&mut etcd.members);
        }
    }

    fn change_entry(&mut self, key: &NodeKey, change: impl Fn(&mut MemberFact)) {
        if let Standing::Voter(entry) | Standing::Learner(entry) =
            standing(self.desired, &self.facts, key)
        {
            let id = entry.id;
            self.change_list(|list| list.iter_mut().filter(|one| one.id == id).for_each(&change));
        }
    }

    pub(super) fn add_learner(&mut self, key: &NodeKey) {
        let learner = MemberFact {
            id: unused_id(&self.member_list()),
            peer_urls: vec![self.desired.peer_url(&self.desired.nodes[key])],
            is_learner: true,
            ..MemberFact::default()
        };
        self.change_list(|list| list.push(learner.clone()));
    }

    pub(super) fn promote(&mut self, key: &NodeKey) {
        self.change_entry(key, |entry| entry.is_learner = false);
        self.serve(std::slice::from_ref(key));
    }

    pub(super) fn update_member(&mut self, key: &NodeKey, peer_url: &str) {
        self.change_entry(key, |entry| entry.peer_urls = vec![peer_url.to_owned()]);
    }

    pub(super) fn remove_member(&mut self, id: Option<u64>) {
        self.change_list(|list| list.retain(|member| Some(member.id) != id));
        for (_, host) in self.facts.hosts_mut() {
            host.etcd.take_if(|etcd| Some(etcd.member_id) == id);
            host.old_members.retain(|_, etcd| Some(etcd.member_id) != id);
            host.healthy_remote_voters.retain(|voter| Some(*voter) != id);
        }
    }

    pub(super) fn elect(&mut self, key: &NodeKey) {
        let leader_id = self.facts.member(key).map_or(ANY_LEADER, |etcd| etcd.member_id);
        for etcd in self.facts.responses_mut().filter(|etcd| etcd.leader_id != 0) {
            etcd.leader_id = leader_id;
        }
    }

    /// All nodes are the members of a new cluster, which has yet to start.
    pub(super) fn restore(&mut self, nodes: &[NodeKey], is_in_place: bool) {
        // Those that an interrupted attempt has restored are shut down as well.
        for key in self.desired.nodes.keys().filter(|key| is_in_place && !nodes.contains(key)) {
            self.stop(key);
            self.set_enabled(key, UnitFileState::Disabled);
        }
        for key in nodes {
            self.install_restored_data(key);
        }
        self.found_cluster(self.desired.nodes.keys());
    }

    pub(super) fn force_new_cluster(&mut self, key: &NodeKey) {
        let before = self.facts.member(key).cloned().unwrap_or_default();
        self.install_restored_data(key);
        self.found_cluster([key]);
        self.start(key);
        self.found_cluster([key]);
        self.serve(std::slice::from_ref(key));
        // The member keeps its database, in which the alarms are stored.
        for etcd in self.facts.responses_mut() {
            etcd.alarms.clone_from(&before.alarms);
            etcd.has_history = before.has_history;
            etcd.database_size_bytes = before.database_size_bytes;
            etcd.database_used_bytes = before.database_used_bytes;
        }
    }

    fn found_cluster<'k>(&mut self, nodes: impl IntoIterator<Item = &'k NodeKey> + Clone) {
        let mut members = Vec::new();
        for key in nodes.clone() {
            let url = self.desired.peer_url(&self.desired.nodes[key]);
            members.push(self.voter(key, url, unused_id(&members)));
        }
        for (_, host) in self.facts.hosts_mut() {
            host.etcd = None;
            host.healthy_remote_voters.clear();
        }
        for key in nodes {
            let members = members.clone();
            self.on_host(key, |host| host.etcd = Some(EtcdFact { members, ..EtcdFact::default() }));
        }
    }

    pub(super) fn change_format(&mut self, line: &str, is_older: bool) {
        for etcd in self.facts.responses_mut() {
            etcd.downgrade_target = if is_older { format!("{line}.0") } else { String::new() };
        }
        self.settle_version();
    }

    /// The cluster version follows the oldest member, or the target of a downgrade. That downgrade
    /// ends once all members run its version.
    fn settle_version(&mut self) {
        let minor = |text: &str| version::plain(text).map(|version| version.minor);
        let running: Vec<u64> = self.answers().filter_map(|etcd| minor(&etcd.version)).collect();
        let target = self.answers().find_map(|etcd| minor(&etcd.downgrade_target));
        let Some(lowest) = running.iter().copied().chain(target).min() else { return };
        let line = Version::new(3, lowest, 0).to_string();
        for etcd in self.facts.responses_mut() {
            etcd.cluster_version = line.clone().into();
            etcd.storage_version = line.clone().into();
            if running.iter().all(|minor| *minor == lowest) {
                etcd.downgrade_target.clear();
            }
        }
    }

    /// How much space a compaction frees is unknown. Assuming that it is enough makes the plan
    /// announce the defragmentations.
    pub(super) fn compact(&mut self) {
        for etcd in self.facts.responses_mut() {
            (etcd.has_history, etcd.database_used_bytes) = (false, 1);
        }
    }

    pub(super) fn defragment(&mut self, key: &NodeKey) {
        let used = self.answers().map(|etcd| etcd.database_used_bytes).filter(|bytes| *bytes > 0);
        let used = used.min().unwrap_or(1);
        self.on_host(key, |host| {
            if let Some(etcd) = &mut host.etcd {
                (etcd.database_size_bytes, etcd.database_used_bytes) = (used, used);
            }
        });
        self.interrupt(key);
    }

    pub(super) fn disarm(&mut self, alarm: &Alarm) {
        for etcd in self.facts.responses_mut() {
            etcd.alarms.retain(|(_, kind)| kind != alarm);
        }
    }
}

fn unused_id(members: &[MemberFact]) -> u64 {
    let assumed = members.iter().map(|member| member.id).filter(|id| ASSUMED_IDS.contains(id));
    assumed.max().map_or(ASSUMED_IDS.start, |highest| highest + 1)
}
