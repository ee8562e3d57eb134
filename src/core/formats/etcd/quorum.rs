//! Raft's quorum arithmetic, for the planner and the helper.

/// The quorum of a cluster with a given number of voting members. Learners do not count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quorum {
    voters: usize,
}

impl Quorum {
    /// The quorum of a cluster with this many voters.
    pub fn of(voters: usize) -> Self {
        Self { voters }
    }

    /// The number of voting members.
    pub fn voters(self) -> usize {
        self.voters
    }

    /// The votes that commit an entry: more than half of all.
    pub fn size(self) -> usize {
        self.voters / 2 + 1
    }

    /// Whether this many voters can commit an entry.
    pub fn is_met_by(self, healthy: usize) -> bool {
        healthy >= self.size()
    }

    /// The further failures tolerated with this many healthy voters; `None` if they are not a
    /// quorum.
    pub fn spare(self, healthy: usize) -> Option<usize> {
        healthy.checked_sub(self.size())
    }

    /// The failures tolerated while all voters are healthy.
    pub fn fault_tolerance(self) -> usize {
        self.spare(self.voters).unwrap_or(0)
    }

    /// Whether one voter may stop serving while this many others are healthy. A single member
    /// always may: it could otherwise never be maintained.
    pub fn allows_disruption(self, healthy_others: usize) -> bool {
        self.voters == 1 || self.is_met_by(healthy_others)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matches_the_fault_tolerance_table_of_etcd() {
        let rows = (1..=7).map(Quorum::of).map(|quorum| (quorum.size(), quorum.fault_tolerance()));
        assert_eq!(
            rows.collect::<Vec<_>>(),
            [(1, 0), (2, 0), (2, 1), (3, 1), (3, 2), (4, 2), (4, 3)]
        );
    }

    #[test]
    fn a_voter_may_be_disrupted_only_while_the_others_are_a_quorum() {
        for (voters, others, is_allowed) in
            [(1, 0, true), (2, 1, false), (3, 2, true), (3, 1, false), (5, 3, true), (5, 2, false)]
        {
            assert_eq!(
                Quorum::of(voters).allows_disruption(others),
                is_allowed,
                "{others} of {voters}"
            );
        }
    }
}
