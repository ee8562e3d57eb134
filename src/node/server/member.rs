//! The calls that change a cluster through the local member.

use std::sync::Arc;

use tonic::{Request, Response};

use super::{
    call::Call,
    service::{Answer, Service},
};
use crate::{
    client::Connection,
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

/// Each change is a task of its own, with its own line in the audit log. A cancelled call therefore
/// finishes the current change, and starts no other.
pub(super) async fn change_rbac(
    service: &Service,
    request: Request<wire::ChangeRbacRequest>,
) -> Answer<wire::MemberResponse> {
    let call = Call::new("ChangeRbac", &request);
    let request = request.into_inner();
    let query = Arc::new(request.etcd.unwrap_or_default());
    let connection = Box::pin(Connection::open(&service.root, &query)).await;
    let connection = connection.map(Arc::new);
    let updated = wire::MemberResponse { outcome: wire::Outcome::Updated.into() };
    for (completed, change) in (0..).zip(request.changes) {
        let subject = [&query.endpoint, change.action().as_str_name(), &change.user, &change.role];
        let subject: Vec<&str> = subject.into_iter().filter(|part| !part.is_empty()).collect();
        let call = call.clone().of("", &subject.join(" "));
        let (connection, query) = (connection.clone(), Arc::clone(&query));
        let work = move |root, _| async move {
            let result = Box::pin(rbac::change(&root, &*connection?, &query, &change)).await;
            result.map(|()| updated).map_err(|failed| failed.after(completed))
        };
        service.change_async(call, work).await?;
    }
    Ok(Response::new(updated))
}
