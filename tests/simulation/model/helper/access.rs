//! Calls about users, roles and token keys.

use node::proto::{self as wire, failure::Kind};

use super::{Answer, Helper};
use crate::model::{effects::outcome, world::failed};

pub(super) async fn read_rbac(
    helper: &Helper,
    request: wire::ReadRbacRequest,
) -> Answer<wire::ReadRbacResponse> {
    helper
        .on_host(move |world, key| {
            world.require_connection(key, request.etcd.as_ref())?;
            world.require_quorum(key)?;
            Ok(wire::ReadRbacResponse {
                cluster_version: format!("3.{}.0", world.cluster_minor),
                ..world.database.rules.clone().response()
            })
        })
        .await
}

pub(super) async fn change_rbac(
    helper: &Helper,
    request: wire::ChangeRbacRequest,
) -> Answer<wire::MemberResponse> {
    helper
        .on_host(move |world, key| {
            world.require_connection(key, request.etcd.as_ref())?;
            world.change_rules(key, request)?;
            Ok(wire::MemberResponse {
                outcome: outcome(true),
            })
        })
        .await
}

pub(super) async fn seal_token_key(
    helper: &Helper,
    request: wire::SealTokenKeyRequest,
) -> Answer<wire::SealTokenKeyResponse> {
    helper
        .on_host(
            move |world, key| match world.hosts[key].files.get(&request.path) {
                Some(file) => Ok(wire::SealTokenKeyResponse {
                    sealed: file.content.clone().into_bytes(),
                }),
                None => failed(Kind::InvalidRequest, "there is no token key"),
            },
        )
        .await
}
