//! Finds members whose data has diverged, before etcd raises its alarm.
//!
//! After a crash, a member may skip raft entries and still count them as applied. It answers
//! without those writes, and etcd notices only at a compaction, which may be hours away. The
//! member's revision shows the divergence at once: 52, 52 and 32 at the same index.
//!
//! Under load, members are never observed at the same index, and etcd does not read index and
//! revision atomically. So each member is queried twice. The first response gives the applied
//! index, and the second the revision and then the committed index, which enclose that revision. An
//! entry raises the revision by at most one, so a member that is further behind another than the
//! entries between them explain has other data. A member that merely lags is never that far behind.

use serde::{Deserialize, Serialize};

use crate::etcd::quorum::Quorum;

/// A revision, and the range of the raft log in which the member had it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    pub revision: i64,
    pub first_index: u64,
    pub last_index: u64,
    /// The followers of different leaders may have different logs, as after a restore.
    pub leader_id: u64,
}

impl Position {
    fn lacks_writes_of(&self, other: &Self) -> bool {
        let entries = other.last_index.saturating_sub(self.first_index);
        self.leader_id == other.leader_id
            && self.revision.saturating_add_unsigned(entries) < other.revision
    }

    fn contradicts(&self, other: &Self) -> bool {
        self.lacks_writes_of(other) || other.lacks_writes_of(self)
    }

    /// Compares this member with `all` observed ones, in a cluster of this many `voters`.
    pub fn verdict(&self, all: &[Self], voters: usize) -> Verdict {
        let is_outvoted = |one: &Self| {
            let others: Vec<&Self> = all.iter().filter(|other| one.contradicts(other)).collect();
            others.iter().any(|first| {
                let agreeing = others.iter().filter(|other| !first.contradicts(other));
                Quorum::of(voters).is_met_by(agreeing.count())
            })
        };
        if is_outvoted(self) {
            Verdict::Outvoted
        } else if all.iter().any(|other| self.lacks_writes_of(other) && !is_outvoted(other)) {
            Verdict::Behind
        } else {
            Verdict::Consistent
        }
    }
}

/// Ordered from the best source of a backup to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    Consistent,
    /// The member lacks writes of another member, and no majority shows which of them is right.
    Behind,
    /// A majority has other data.
    Outvoted,
}

#[cfg(test)]
mod tests {
    use super::{Verdict::*, *};

    fn verdicts(members: &[(i64, u64, u64)]) -> Vec<Verdict> {
        let position = |&(revision, first_index, last_index): &(i64, u64, u64)| Position {
            revision,
            first_index,
            last_index,
            leader_id: 1,
        };
        let all: Vec<Position> = members.iter().map(position).collect();
        all.iter().map(|one| one.verdict(&all, 3)).collect()
    }

    #[test]
    fn the_majority_is_right_even_with_the_lower_revision() {
        for odd in [(51, 70, 70), (53, 70, 70), (40, 75, 79)] {
            assert_eq!(
                verdicts(&[(52, 70, 70), odd, (52, 70, 70)]),
                [Consistent, Outvoted, Consistent]
            );
        }
    }

    #[test]
    fn without_a_majority_no_member_is_outvoted() {
        assert_eq!(verdicts(&[(52, 70, 70), (32, 70, 70)]), [Consistent, Behind]);
        assert_eq!(
            verdicts(&[(52, 70, 70), (32, 70, 70), (9, 70, 70)]),
            [Consistent, Behind, Behind]
        );
    }

    #[test]
    fn lag_and_writes_between_the_queries_are_no_divergence() {
        assert_eq!(verdicts(&[(52, 70, 70), (32, 50, 70), (55, 70, 73)]), [Consistent; 3]);
    }
}
