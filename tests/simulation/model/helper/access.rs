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
    // A fault can strike between two changes.
    for change in request.changes {
        let query = request.etcd.clone();
        helper
            .on_host(move |world, key| {
                world.require_connection(key, query.as_ref())?;
                world.change_rules(key, change)?;
                world.database.rules.changes += 1;
                Ok(())
            })
            .await?;
    }
    Ok(tonic::Response::new(wire::MemberResponse { outcome: outcome(true) }))
}

pub(super) async fn seal_token_key(
    helper: &Helper,
    request: wire::SealTokenKeyRequest,
) -> Answer<wire::SealTokenKeyResponse> {
    helper
        .on_host(move |world, key| match world.hosts[key].files.get(&request.path) {
            Some(file) => {
                Ok(wire::SealTokenKeyResponse { sealed: file.content.clone().into_bytes() })
            }
            None => failed(Kind::InvalidRequest, "there is no token key"),
        })
        .await
}

pub(super) async fn read_rules(
    helper: &Helper,
    request: wire::ReadRulesRequest,
) -> Answer<wire::ReadRulesResponse> {
    helper
        .on_host(move |world, key| {
            let host = &world.hosts[key];
            let saved = host.files.get(&request.saved_path).map(|file| file.content.clone());
            let own = world.directory_of(key);
            let mut directories = own.iter().chain(&host.old_directories);
            let current = directories.find(|found| found.path == request.data_path);
            let current = current.map(|found| found.content.rules.stored().to_json());
            Ok(wire::ReadRulesResponse { rules: saved.into_iter().chain(current).collect() })
        })
        .await
}

pub(super) async fn save_access(
    helper: &Helper,
    request: wire::SaveAccessRequest,
) -> Answer<wire::SaveAccessResponse> {
    helper
        .on_host(move |world, key| {
            let job = ["k8s", "ca"]
                .into_iter()
                .flat_map(|name| world.job(key, name))
                .find(|job| job.cluster_identity().id == request.cluster_id);
            job.iter().try_for_each(|job| world.save_access(key, job))?;
            Ok(wire::SaveAccessResponse { schedules: job.is_some().into() })
        })
        .await
}
