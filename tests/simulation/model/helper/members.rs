//! Calls that change the member list, the leader or the database.

use std::time::Duration;

use node::proto::{self as wire, maintain_request::Work};

use super::{Answer, Helper};
use crate::model::{effects::outcome, names, world::violation};

const DEFRAGMENTATION: Duration = Duration::from_secs(2);

pub(super) async fn add_learner(
    helper: &Helper,
    request: wire::AddLearnerRequest,
) -> Answer<wire::AddLearnerResponse> {
    let wire::AddLearnerRequest { peer_urls: urls, etcd } = request;
    helper
        .on_host(move |world, via| {
            let via = &world.receiver(via, etcd.as_ref())?;
            Ok(wire::AddLearnerResponse {
                member_id: world.add_learner(via, &urls[0])?,
                members: Vec::new(),
            })
        })
        .await
}

pub(super) async fn promote_learner(
    helper: &Helper,
    request: wire::MemberRequest,
) -> Answer<wire::MemberResponse> {
    let wire::MemberRequest { member_id: id, etcd, .. } = request;
    helper
        .on_host(move |world, via| {
            let via = &world.receiver(via, etcd.as_ref())?;
            let joining = world.keys().into_iter().find(|key| {
                let data = world.hosts[key].data;
                data.is_some_and(|data| data.member_id == id)
                    && world.hosts[key].files.contains_key(&names::joining(key))
            });
            if let Some(key) = joining {
                return violation(format!(
                    "{key} is promoted while it can still start without data"
                ));
            }
            Ok(wire::MemberResponse { outcome: outcome(world.promote(via, id)?) })
        })
        .await
}

pub(super) async fn remove_member(
    helper: &Helper,
    request: wire::MemberRequest,
) -> Answer<wire::MemberResponse> {
    let wire::MemberRequest { member_id: id, etcd, .. } = request;
    helper
        .on_host(move |world, via| {
            let via = &world.receiver(via, etcd.as_ref())?;
            let kept = world.has_quorum_of_data();
            let is_changed = world.remove_member(via, id)?;
            if kept && !world.has_quorum_of_data() && !world.is_excused() {
                return violation("the voters with data are no longer a quorum");
            }
            Ok(wire::MemberResponse { outcome: outcome(is_changed) })
        })
        .await
}

pub(super) async fn move_leader(
    helper: &Helper,
    request: wire::MemberRequest,
) -> Answer<wire::MemberResponse> {
    let wire::MemberRequest { member_id: id, etcd, .. } = request;
    helper
        .on_host(move |world, from| {
            let receiver = world.receiver(from, etcd.as_ref());
            world.unreachable_leader = world.leader.filter(|_| receiver.is_err());
            let from = &receiver?;
            Ok(wire::MemberResponse { outcome: outcome(world.move_leader(from, id)?) })
        })
        .await
}

pub(super) async fn update_member(
    helper: &Helper,
    request: wire::MemberRequest,
) -> Answer<wire::MemberResponse> {
    helper
        .on_host(move |world, via| {
            world.require_connection(via, request.etcd.as_ref())?;
            let is_changed = world.update_member(via, request.member_id, &request.peer_urls[0])?;
            Ok(wire::MemberResponse { outcome: outcome(is_changed) })
        })
        .await
}

pub(super) async fn maintain(
    helper: &Helper,
    request: wire::MaintainRequest,
) -> Answer<wire::MemberResponse> {
    let is_slow = request.work() == Work::Defragment;
    let answer = helper
        .on_host(move |world, via| {
            if request.work() != Work::CloseConnections {
                world.require_connection(via, request.etcd.as_ref())?;
            }
            let minor = request.version.split('.').nth(1).and_then(|minor| minor.parse().ok());
            let is_changed = match request.work() {
                // The model's clients keep no connection open.
                Work::CloseConnections => false,
                Work::Downgrade => world.set_downgrade(via, minor)?,
                Work::CancelDowngrade => world.set_downgrade(via, None)?,
                Work::Defragment => {
                    // The member blocks all requests meanwhile.
                    world.disrupt(via, "defragment")?;
                    world.host(via).fragmented_bytes = 0;
                    true
                }
                Work::Disarm => world.require_quorum(via).map(|()| world.disarm())?,
                Work::DisarmCorrupt => world.require_quorum(via).map(|()| false)?,
            };
            Ok(wire::MemberResponse { outcome: outcome(is_changed) })
        })
        .await;
    if is_slow {
        tokio::time::sleep(DEFRAGMENTATION).await;
    }
    answer
}

pub(super) async fn compact(
    helper: &Helper,
    request: wire::CompactRequest,
) -> Answer<wire::CompactResponse> {
    helper
        .on_host(move |world, via| {
            world.require_connection(via, request.etcd.as_ref())?;
            world.require_quorum(via)?;
            Ok(wire::CompactResponse {
                outcome: outcome(world.compact()),
                revision: world.database.compacted_revision,
            })
        })
        .await
}
