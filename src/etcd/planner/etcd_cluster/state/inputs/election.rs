//! Observations that may have been made during an election.

use std::time::Duration;

use formats::etcd::quorum::Quorum;

use crate::{etcd_cluster::change::Desired, observation::observed::Observed};

/// How long to keep observing before the members count as having no quorum. Zero unless a quorum
/// responds without serving, and neither an alarm nor a denial explains that. A follower campaigns
/// after one to two election timeouts.
pub fn election_wait(desired: &Desired, observed: &Observed) -> Duration {
    let keys = || desired.nodes.keys();
    let quorum = Quorum::of(desired.nodes.len());
    let responses = keys().filter_map(|key| observed.member(key));
    let voters = responses
        .filter(|etcd| !etcd.is_learner && etcd.alarms.is_empty() && !etcd.permission.has_failed());
    if !quorum.is_met_by(voters.count())
        || quorum.is_met_by(keys().filter(|key| observed.is_healthy(key)).count())
    {
        return Duration::ZERO;
    }
    3 * Duration::from_millis(desired.options.number("election-timeout"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::{desired, lose, observed, without_quorum};

    #[test]
    fn waits_only_while_a_quorum_responds_without_serving() {
        let desired = desired(3);
        let mut facts = observed(&desired);
        lose(&mut facts, "1");
        assert_eq!(election_wait(&desired, &facts), Duration::ZERO);
        without_quorum(&mut facts);
        assert_eq!(election_wait(&desired, &facts), Duration::from_secs(15));
        lose(&mut facts, "2");
        assert_eq!(election_wait(&desired, &facts), Duration::ZERO);
    }
}
