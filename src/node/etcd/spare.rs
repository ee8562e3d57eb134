//! Whether a cluster can spare the member on this host, for work that no apply coordinates.

use formats::etcd::{alarm::Alarm, quorum::Quorum};
use futures::future::join_all;

use super::membership::move_leader;
use crate::{
    failure::Failed,
    files::root::Root,
    observe,
    proto::{EtcdFact, EtcdMember, EtcdQuery, MemberRequest},
};

/// Why the local member must keep serving.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum StopRefusal {
    #[error("the local member is not healthy")]
    LocalUnhealthy,
    #[error("{0}")]
    Unanswered(String),
    /// The member's name, and the error of its probe, if any, in parentheses.
    #[error("{0} is not healthy{1}")]
    Unhealthy(String, String),
    #[error("the other members would not have quorum without this one")]
    NoQuorum,
}

/// Whether the member is healthy and reports no CORRUPT alarm, during which no member may be
/// disrupted.
fn allows_maintenance(fact: &EtcdFact) -> bool {
    observe::health(fact).is_healthy() && !observe::has_alarm(fact, &Alarm::Corrupt)
}

/// Checks that the local member's member list and alarms can be relied on.
pub(super) fn check_local(local: &EtcdFact) -> Result<(), StopRefusal> {
    if !allows_maintenance(local) {
        Err(StopRefusal::LocalUnhealthy)
    } else if local.error.is_empty() {
        Ok(())
    } else {
        Err(StopRefusal::Unanswered(local.error.clone()))
    }
}

fn other_voters(local: &EtcdFact) -> impl Iterator<Item = &EtcdMember> {
    local.members.iter().filter(|member| !member.is_learner && member.id != local.member_id)
}

/// Checks that all other voters in the local member's list are healthy, follow one leader, and form
/// a quorum without it.
pub(super) async fn check_others(
    root: &Root,
    own: &EtcdQuery,
    local: &EtcdFact,
) -> Result<(), StopRefusal> {
    let probes = other_voters(local).map(|member| async move {
        let endpoint = member.client_urls.first().cloned().unwrap_or_default();
        observe::member(root, &EtcdQuery { endpoint, ..own.clone() }).await
    });
    check_probe_results(local, &join_all(probes).await)
}

fn check_probe_results(local: &EtcdFact, others: &[EtcdFact]) -> Result<(), StopRefusal> {
    for (member, fact) in other_voters(local).zip(others) {
        // The name in a client URL may now resolve to another host.
        let is_expected_member = fact.member_id == member.id;
        if !is_expected_member || !allows_maintenance(fact) || fact.leader_id != others[0].leader_id
        {
            let unstarted = || format!("member {:x}", member.id);
            let name = Some(member.name.clone()).filter(|name| !name.is_empty());
            // The layers of the HTTP client before the last cause mean nothing to an operator.
            let cause = match fact.error.rsplit(": ").next().unwrap_or_default() {
                "" => String::new(),
                error => format!(" ({}: {error})", fact.endpoint),
            };
            return Err(StopRefusal::Unhealthy(name.unwrap_or_else(unstarted), cause));
        }
    }
    let is_allowed = Quorum::of(others.len() + 1).allows_disruption(others.len());
    is_allowed.then_some(()).ok_or(StopRefusal::NoQuorum)
}

/// Transfers leadership to another voter, if the local member has it.
pub(super) async fn give_up_leadership(
    root: &Root,
    own: &EtcdQuery,
    local: &EtcdFact,
) -> Result<(), Failed> {
    if local.leader_id != local.member_id {
        return Ok(());
    }
    let Some(successor) = other_voters(local).next() else {
        return Ok(());
    };
    let request = MemberRequest {
        etcd: Some(own.clone()),
        member_id: successor.id,
        ..MemberRequest::default()
    };
    move_leader(root, &request).await.map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(id: u64, voters: u64) -> EtcdFact {
        let listed = |id| EtcdMember { id, name: format!("m{id}"), ..EtcdMember::default() };
        EtcdFact {
            reachable: true,
            linearizable: true,
            member_id: id,
            leader_id: 1,
            members: (1..=voters).map(listed).collect(),
            ..EtcdFact::default()
        }
    }

    #[test]
    fn one_of_three_and_a_single_member_can_be_spared_but_not_one_of_two() {
        assert_eq!(check_probe_results(&member(1, 3), &[member(2, 3), member(3, 3)]), Ok(()));
        assert_eq!(check_probe_results(&member(1, 1), &[]), Ok(()));
        assert_eq!(check_probe_results(&member(1, 2), &[member(2, 2)]), Err(StopRefusal::NoQuorum));
    }

    #[test]
    fn every_other_voter_must_be_healthy_and_follow_the_same_leader() {
        let third = member(3, 3);
        for faulty in [
            EtcdFact::default(),
            EtcdFact { linearizable: false, ..third.clone() },
            EtcdFact { leader_id: 3, ..third },
            member(2, 3),
        ] {
            let refusal = check_probe_results(&member(1, 3), &[member(2, 3), faulty]);
            assert_eq!(refusal, Err(StopRefusal::Unhealthy("m3".to_owned(), String::new())));
        }
    }
}
