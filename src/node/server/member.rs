//! The calls that change a cluster through the local member.

use tonic::Request;

use super::{
    call::Call,
    service::{Answer, Service},
};
use crate::{
    etcd::{maintenance, membership, rbac},
    proto as wire,
};

pub(super) async fn add_learner(
    service: &Service,
    request: Request<wire::AddLearnerRequest>,
) -> Answer<wire::AddLearnerResponse> {
    let call = Call::new("AddLearner", &request);
    let request = request.into_inner();
    let call = call.of("", &request.peer_urls.join(","));
    service
        .change_async(call, |root, _| async move { membership::add_learner(&root, &request).await })
        .await
}

pub(super) async fn promote_learner(
    service: &Service,
    request: Request<wire::MemberRequest>,
) -> Answer<wire::MemberResponse> {
    let call = Call::new("PromoteLearner", &request);
    let request = request.into_inner();
    let call = call.of("", &format!("{:x}", request.member_id));
    service
        .change_async(call, |root, _| async move {
            let outcome = membership::promote(&root, &request).await?.into();
            Ok(wire::MemberResponse { outcome })
        })
        .await
}

pub(super) async fn remove_member(
    service: &Service,
    request: Request<wire::MemberRequest>,
) -> Answer<wire::MemberResponse> {
    let call = Call::new("RemoveMember", &request);
    let request = request.into_inner();
    let call = call.of("", &format!("{:x}", request.member_id));
    service
        .change_async(call, |root, _| async move {
            let outcome = membership::remove_member(&root, &request).await?.into();
            Ok(wire::MemberResponse { outcome })
        })
        .await
}

pub(super) async fn move_leader(
    service: &Service,
    request: Request<wire::MemberRequest>,
) -> Answer<wire::MemberResponse> {
    let call = Call::new("MoveLeader", &request);
    let request = request.into_inner();
    let call = call.of("", &format!("{:x}", request.member_id));
    service
        .change_async(call, |root, _| async move {
            let outcome = membership::move_leader(&root, &request).await?.into();
            Ok(wire::MemberResponse { outcome })
        })
        .await
}

pub(super) async fn update_member(
    service: &Service,
    request: Request<wire::MemberRequest>,
) -> Answer<wire::MemberResponse> {
    let call = Call::new("UpdateMember", &request);
    let request = request.into_inner();
    let call = call.of("", &format!("{:x}", request.member_id));
    service
        .change_async(call, |root, _| async move {
            let outcome = membership::update_member(&root, &request).await?.into();
            Ok(wire::MemberResponse { outcome })
        })
        .await
}

pub(super) async fn maintain(
    service: &Service,
    request: Request<wire::MaintainRequest>,
) -> Answer<wire::MemberResponse> {
    let call = Call::new("Maintain", &request);
    let request = request.into_inner();
    let call = call.of("", request.work().as_str_name());
    service
        .change_async(call, |root, _| async move {
            let outcome = maintenance::maintain(&root, &request).await?.into();
            Ok(wire::MemberResponse { outcome })
        })
        .await
}

pub(super) async fn compact(
    service: &Service,
    request: Request<wire::CompactRequest>,
) -> Answer<wire::CompactResponse> {
    let call = Call::new("Compact", &request);
    let request = request.into_inner();
    service
        .change_async(call, |root, _| async move { maintenance::compact(&root, &request).await })
        .await
}

pub(super) async fn change_rbac(
    service: &Service,
    request: Request<wire::ChangeRbacRequest>,
) -> Answer<wire::MemberResponse> {
    let call = Call::new("ChangeRbac", &request);
    let request = request.into_inner();
    let endpoint = request.etcd.as_ref().map_or("", |etcd| etcd.endpoint.as_str());
    let subject =
        [endpoint, request.action().as_str_name(), request.user.as_str(), request.role.as_str()];
    let subject: Vec<&str> = subject.into_iter().filter(|part| !part.is_empty()).collect();
    let call = call.of("", &subject.join(" "));
    service
        .change_async(call, |root, _| async move {
            Box::pin(rbac::change(&root, &request)).await?;
            let outcome = wire::Outcome::Updated.into();
            Ok(wire::MemberResponse { outcome })
        })
        .await
}
