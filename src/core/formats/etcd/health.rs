//! The health of one etcd member, for the planner and the helper.

/// The part of a member's response that decides its health.
#[derive(Clone, Copy, Debug)]
pub struct Probe {
    /// Whether it returned its status.
    pub is_reachable: bool,
    pub is_learner: bool,
    /// 0 if it knows of no leader.
    pub leader_id: u64,
    /// Whether a linearizable read succeeded.
    pub is_linearizable: bool,
}

/// Whether a member's vote can be relied on in a [`Quorum`](crate::etcd::quorum::Quorum), or else
/// the first reason why not.
///
/// A healthy member meets all of these conditions:
///
/// - **It is reachable.** The other fields of a failed probe prove nothing.
/// - **It is a voter.**
/// - **It knows its leader.** The status and the read are concurrent requests, so an election
///   between them yields a successful read without a leader. Such a response cannot show that the
///   members agree on one leader, and the next probe settles it.
/// - **It has completed a linearizable read.** A partitioned member names its former leader until
///   an election timeout.
///
/// These facts concern the whole cluster and are not part of a member's health, because that would
/// block repairs:
///
/// - **The member list.** It is unknown during an outage. Code that counts votes intersects healthy
///   members with the list.
/// - **An error after the status**, in the request for the member list or the alarms. The member
///   still votes, and any other member can return both. Code that needs them requires one response
///   without an error.
/// - **A CORRUPT alarm.** Every member reports it, and its repair needs a quorum of healthy members
///   to compare hashes and remove the corrupt one. Code that disrupts a member refuses to do so
///   during the alarm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberHealth {
    Unreachable,
    Learner,
    NoLeader,
    NoQuorum,
    Healthy,
}

impl MemberHealth {
    pub fn of(probe: Probe) -> Self {
        if !probe.is_reachable {
            Self::Unreachable
        } else if probe.is_learner {
            Self::Learner
        } else if probe.leader_id == 0 {
            Self::NoLeader
        } else if probe.is_linearizable {
            Self::Healthy
        } else {
            Self::NoQuorum
        }
    }

    pub fn is_healthy(self) -> bool {
        self == Self::Healthy
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_reachable_voter_with_a_leader_and_a_linearizable_read_is_healthy() {
        for (is_reachable, is_learner, leader_id, is_linearizable, expected) in [
            (true, false, 1, true, MemberHealth::Healthy),
            (false, false, 1, true, MemberHealth::Unreachable),
            (true, true, 1, true, MemberHealth::Learner),
            (true, true, 0, false, MemberHealth::Learner),
            (true, false, 0, true, MemberHealth::NoLeader),
            (true, false, 0, false, MemberHealth::NoLeader),
            (true, false, 1, false, MemberHealth::NoQuorum),
        ] {
            let probe = Probe { is_reachable, is_learner, leader_id, is_linearizable };
            assert_eq!(MemberHealth::of(probe), expected, "{probe:?}");
        }
    }
}
