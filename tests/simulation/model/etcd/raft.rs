//! Elections and replication.

use std::cmp::Reverse;

use formats::name::NodeKey;

use crate::model::world::{CallResult, Data, Host, Recovery, World, quorum, violation};

impl World {
    /// Elects a leader whose log is as recent as those of a quorum. Entries that it lacks are lost.
    pub(crate) fn elect(&mut self) -> CallResult {
        let voting = self.voting();
        if voting.len() < quorum(self.voters()) {
            self.leader = None;
            return Ok(());
        }
        let current = self.leader;
        if voting.iter().any(|key| Some(self.member_id(key)) == current) {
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

    /// Commits an entry on the leader and on the smallest possible quorum. Returns false if there
    /// is none.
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
        self.served_revision = self.point().revision;
        self.compact_logs();
        if self.recovery == Recovery::Restored {
            self.recovery = Recovery::None;
        }
        true
    }

    /// Replicates the acknowledged entries to a quorum of the current members, which precedes any
    /// change of the member list.
    pub(crate) fn replicate_to_quorum(&mut self) {
        let mut voting = self.voting();
        voting.sort_by_key(|key| Reverse(self.hosts[key].data.map(|data| data.index)));
        voting.truncate(quorum(self.voters()));
        let acknowledged = self.acknowledged;
        for key in voting {
            if let Some(data) = &mut self.host(&key).data {
                data.index = data.index.max(acknowledged);
            }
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
        let of_leader =
            |host: &Host| host.data.filter(|data| data.member_id == leader).map(|data| data.index);
        self.hosts.values().find_map(of_leader)
    }

    /// Whether a learner has the leader's whole log.
    pub(crate) fn has_caught_up(&self, id: u64) -> bool {
        let mut data = self.hosts.values().filter_map(|host| host.data);
        let index = data.find(|data| data.member_id == id).map(|data| data.index);
        index.is_some() && index == self.leader_index() && self.now_ms >= self.transfer_ends_ms
    }
}
