//! The `backup` command.

use std::time::Duration;

use futures::{StreamExt as _, stream};
use host::{proto::RunBackupScheduleRequest, rpc};
use planner::{etcd_status::BackupRun, lifecycle::on_hosts::OnHostsExt as _};
use runtime::progress::Progress;

use super::schedules::{CONCURRENCY, Schedule, call_any, select};
use crate::{
    command::{
        CommandResult, Output, arguments::BackupArguments, login::host_access, states::scope,
    },
    etcd_status::HostAccess,
};

/// The helper has its own time limit, which depends on the size of the database.
const CALL: (&str, Duration) = ("RunBackupSchedule", Duration::from_hours(24));

pub(in crate::command) fn run(arguments: &BackupArguments) -> CommandResult {
    let scope = scope(&arguments.sources)?;
    let access = host_access(&arguments.login, &scope)?;
    tokio::runtime::Runtime::new()?.block_on(async {
        let selection = Box::pin(select(&access, &scope, &arguments.clusters)).await?;
        let taken = stream::iter(&selection.schedules).map(|schedule| take(&access, schedule));
        let mut runs: Vec<BackupRun> = taken.buffered(CONCURRENCY).collect().await;
        access.pool.close().await;
        runs.extend(selection.unscheduled.into_iter().map(|cluster| {
            BackupRun {
                cluster,
                error: Some(
                    "it has no backup schedule. Add an etcd_backup_schedule, or use etcd_snapshot"
                        .to_owned(),
                ),
                ..BackupRun::default()
            }
        }));
        let text = if arguments.json {
            serde_json::to_string_pretty(&runs)? + "\n"
        } else {
            presentation::backups::runs(&runs)
        };
        let exit_code = u8::from(runs.iter().any(|run| run.error.is_some()));
        Ok(Output { text, exit_code })
    })
}

async fn take(access: &HostAccess, schedule: &Schedule) -> BackupRun {
    let request = &RunBackupScheduleRequest {
        owner: schedule.desired.owner(),
        schedule: schedule.desired.name.to_string(),
    };
    let cluster = schedule.cluster();
    let progress = Progress::bytes(format!("backing up {cluster}"));
    let followed = Some((&progress, cluster.as_str()));
    let taken = call_any(
        access,
        &schedule.hosts,
        CALL,
        followed,
        rpc!(run_backup_schedule, request.clone()),
    );
    let mut run = BackupRun {
        cluster: schedule.cluster(),
        schedule: Some(request.schedule.clone()),
        ..BackupRun::default()
    };
    match taken.await {
        Ok((host, response)) => {
            run.host = Some(host.node.host.clone());
            run.location = Some(response.location);
            run.warnings = response.warnings;
        }
        Err(error) => run.error = Some(error),
    }
    run
}
