//! Calls that change the member list, the leader or the storage version.

use node::proto::{self as wire, failure::Kind, maintain_request::Work};

use super::{Answer, Helper};
use crate::model::{
    effects::outcome,
    names,
    world::{failed, violation},
};

pub(super) async fn add_learner(
    helper: &Helper,
    request: wire::AddLearnerRequest,
) -> Answer<wire::AddLearnerResponse> {
    let wire::AddLearnerRequest {
        peer_urls: urls,
        etcd,
    } = request;
    helper
        .on_member(move |world, via| {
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
    let wire::MemberRequest {
        member_id: id,
        etcd,
        ..
    } = request;
    helper
        .on_member(move |world, via| {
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
            Ok(wire::MemberResponse {
                outcome: outcome(world.promote(via, id)?),
            })
        })
        .await
}

pub(super) async fn remove_member(
    helper: &Helper,
    request: wire::MemberRequest,
) -> Answer<wire::MemberResponse> {
    let wire::MemberRequest {
        member_id: id,
        etcd,
        ..
    } = request;
    helper
        .on_member(move |world, via| {
            let via = &world.receiver(via, etcd.as_ref())?;
            let kept = world.has_quorum_of_data();
            let is_changed = world.remove_member(via, id)?;
            if kept && !world.has_quorum_of_data() && !world.is_excused() {
                return violation("the voters with data are no longer a quorum");
            }
            Ok(wire::MemberResponse {
                outcome: outcome(is_changed),
            })
        })
        .await
}

pub(super) async fn move_leader(
    helper: &Helper,
    request: wire::MemberRequest,
) -> Answer<wire::MemberResponse> {
    let wire::MemberRequest {
        member_id: id,
        etcd,
        ..
    } = request;
    helper
        .on_member(move |world, from| {
            let from = &world.receiver(from, etcd.as_ref())?;
            Ok(wire::MemberResponse {
                outcome: outcome(world.move_leader(from, id)?),
            })
        })
        .await
}

pub(super) async fn update_member(
    helper: &Helper,
    request: wire::MemberRequest,
) -> Answer<wire::MemberResponse> {
    helper
        .on_member(move |world, via| {
            world.require_connection(via, request.etcd.as_ref())?;
            let is_changed = world.update_member(via, request.member_id, &request.peer_urls[0])?;
            Ok(wire::MemberResponse {
                outcome: outcome(is_changed),
            })
        })
        .await
}

pub(super) async fn maintain(
    helper: &Helper,
    request: wire::MaintainRequest,
) -> Answer<wire::MemberResponse> {
    helper
        .on_member(move |world, via| {
            let minor = match request.work() {
                Work::Downgrade => request.version.split('.').nth(1),
                Work::CancelDowngrade => None,
                Work::Defragment | Work::Disarm | Work::DisarmCorrupt => {
                    return failed(Kind::Etcd, "no database is full");
                }
            };
            let minor = minor.and_then(|minor| minor.parse().ok());
            Ok(wire::MemberResponse {
                outcome: outcome(world.set_downgrade(via, minor)?),
            })
        })
        .await
}
