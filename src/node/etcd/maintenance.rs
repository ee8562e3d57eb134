//! Maintenance operations, sent to the local member.

use etcd_client::{AlarmAction, AlarmOptions, AlarmType, CompactionOptions, DowngradeOptions};

use super::{connections, membership::connect};
use crate::{
    failure::Failed,
    files::root::Root,
    proto::{
        CompactRequest, CompactResponse, MaintainRequest, Outcome, failure::Kind,
        maintain_request::Work,
    },
};

/// Runs one operation. An operation that is already in effect returns `NotNeeded`.
pub(crate) async fn maintain(root: &Root, request: &MaintainRequest) -> Result<Outcome, Failed> {
    if request.work() == Work::CloseConnections {
        return connections::close(root, &request.configuration_path);
    }
    let (mut client, failed) = connect(root, request.etcd.as_ref()).await?;
    let mut maintenance = client.maintenance_client();
    if request.work() == Work::Downgrade {
        // etcd validates a repeated request against the downgrade's target version, and rejects it.
        let status = client.status().await.map_err(&failed)?;
        let in_progress = status.downgrade_info().filter(|info| info.enabled());
        if in_progress.is_some_and(|info| info.target_version() == request.version) {
            return Ok(Outcome::NotNeeded);
        }
    }
    // The messages are from `api/v3rpc/rpctypes/error.go`.
    let (downgrade, already_done_message) = match request.work() {
        Work::CloseConnections => unreachable!("it needs no client"),
        Work::Defragment => {
            client.defragment().await.map_err(&failed)?;
            return Ok(Outcome::Updated);
        }
        Work::Disarm => {
            return disarm(&mut client, AlarmType::Nospace).await.map_err(&failed);
        }
        Work::DisarmCorrupt => {
            return disarm(&mut client, AlarmType::Corrupt).await.map_err(&failed);
        }
        Work::Downgrade => {
            (DowngradeOptions::Enable(request.version.clone()), "downgrade job in progress")
        }
        Work::CancelDowngrade => (DowngradeOptions::Cancel, "no inflight downgrade"),
    };
    match maintenance.downgrade(downgrade).await.map_err(&failed) {
        Ok(_) => Ok(Outcome::Updated),
        Err(failed) if failed.0.message.contains(already_done_message) => Ok(Outcome::NotNeeded),
        Err(failed) => Err(failed),
    }
}

/// Compacts the key history up to the member's current revision.
pub(crate) async fn compact(
    root: &Root,
    request: &CompactRequest,
) -> Result<CompactResponse, Failed> {
    let (mut client, failed) = connect(root, request.etcd.as_ref()).await?;
    let status = client.status().await.map_err(&failed)?;
    let revision = status.header().map(etcd_client::ResponseHeader::revision).ok_or_else(|| {
        Failed::new(Kind::Etcd, "compaction", "etcd returned a status without a revision")
    })?;
    // A defragmentation frees only what has been physically removed before it starts.
    let options = CompactionOptions::new().with_physical();
    let outcome = match client.compact(revision, Some(options)).await {
        Ok(_) => Outcome::Updated,
        Err(error) if is_compacted(&error) => Outcome::NotNeeded,
        Err(error) => return Err(failed(error)),
    };
    Ok(CompactResponse { outcome: outcome.into(), revision })
}

/// `ErrGRPCCompacted` in `api/v3rpc/rpctypes/error.go`.
pub(super) fn is_compacted(error: &etcd_client::Error) -> bool {
    matches!(error, etcd_client::Error::GRpcStatus(status)
        if status.message().contains("required revision has been compacted"))
}

/// Clears all alarms of one kind.
pub(super) async fn disarm(
    client: &mut etcd_client::Client,
    kind: AlarmType,
) -> Result<Outcome, etcd_client::Error> {
    let raised = client.alarm(AlarmAction::Get, kind, None).await?;
    let mut outcome = Outcome::NotNeeded;
    for alarm in raised.alarms() {
        if alarm.alarm() != kind {
            continue;
        }
        let mut options = AlarmOptions::new();
        options.with_member(alarm.member_id());
        client.alarm(AlarmAction::Deactivate, kind, Some(options)).await?;
        outcome = Outcome::Updated;
    }
    Ok(outcome)
}
