//! Takes and lists the backups of installed schedules for the controller.

use std::time::Duration;

use formats::{
    backup::{BucketCopy, Catalogue, ClusterIdentity, RestoreTestResult, talos::emptied_cluster},
    name::Name,
};
use tokio::runtime::Handle;

use super::{
    destination::{directory, open, store_failure},
    job,
    run::{Occasion, run},
};
use crate::{
    clock,
    failure::Failed,
    files::root::Root,
    proto::{
        BackUpClusterRequest, BackUpClusterResponse, ListBackupsRequest, ListBackupsResponse,
        RecoveryWindow, RunBackupScheduleResponse, ScheduleResult, StoredBackup, failure::Kind,
    },
    state::ledger::{Ledger, has_extension},
    system::unit,
};

fn parse(schedule: &str) -> Result<Name, Failed> {
    Name::parse(schedule).map_err(|error| Failed::invalid(schedule, error.to_string()))
}

/// Does what `etcd-node backup NAME --now` does. Blocks.
pub(crate) fn run_now(root: &Root, schedule: &str) -> Result<RunBackupScheduleResponse, Failed> {
    run_for(root, schedule, Occasion::OnDemand)
}

/// Backs up a restored cluster with each of its schedules whose timers are enabled. Blocks.
pub(crate) fn run_all(
    root: &Root,
    request: &BackUpClusterRequest,
) -> Result<BackUpClusterResponse, Failed> {
    let ledger = Ledger::current(root)?;
    let mut response = BackUpClusterResponse::default();
    for (job, _) in job::of_cluster(root, &request.cluster_id)? {
        let schedule = job.name.to_string();
        let units: Vec<String> = ledger.units(&job::owner(&job)).map(str::to_owned).collect();
        let is_enabled = unit::facts(&units)?.iter().any(|fact| {
            has_extension(&fact.name, "timer") && unit::file_state(fact).is_enabled_now()
        });
        if !is_enabled || request.skipped.contains(&schedule) {
            continue;
        }
        let (location, error) = match run_for(root, &schedule, Occasion::AfterRestore) {
            Ok(taken) => (taken.location, String::new()),
            Err(failed) => (String::new(), failed.to_string()),
        };
        response.results.push(ScheduleResult { schedule, location, error });
    }
    Ok(response)
}

fn run_for(
    root: &Root,
    schedule: &str,
    occasion: Occasion,
) -> Result<RunBackupScheduleResponse, Failed> {
    let name = parse(schedule)?;
    let started_ms = clock::now_ms();
    let result = Handle::current().block_on(Box::pin(run(schedule, occasion)));
    let mut record = job::load_record(root, &name);
    if record.failures > 0 || record.verified_ms < started_ms {
        let why = result.map_or_else(
            |why| why,
            |text| format!("the result could not be recorded: {}", text.trim()),
        );
        return Err(Failed::new(Kind::CommandFailed, "", why));
    }
    // The backup succeeded, but the run also returns an error if its restore test fails.
    record.warnings.extend(result.err());
    Ok(RunBackupScheduleResponse { location: record.object, warnings: record.warnings })
}

/// Lists the cluster's backups, including those of other schedules and one-off snapshots.
pub(crate) async fn list(
    root: &Root,
    request: &ListBackupsRequest,
) -> Result<ListBackupsResponse, Failed> {
    let (job, secrets) = job::load(root, &parse(&request.schedule)?)?;
    let catalogue = if request.in_bucket {
        let opened = open(&job, secrets.writing.as_ref()).await;
        let bucket = opened.map_err(store_failure)?;
        match bucket.as_ref().zip(job.s3.as_ref()) {
            Some((bucket, s3)) => {
                let period = request.windows_period_s.map(Duration::from_secs);
                Some(bucket.catalogue(&s3.prefix, &job.cluster, period).await)
            }
            None => None,
        }
    } else {
        directory(root, &job)
            .map(|directory| directory.list().map(|files| Catalogue::new(files, None)))
    };
    let catalogue = catalogue.ok_or_else(|| {
        let message = format!("backup schedule {} has another destination on this host", job.name);
        Failed::new(Kind::NotFound, "", message)
    })?;
    let catalogue = catalogue.map_err(store_failure)?;
    let mut backups = catalogue.backups().to_vec();
    let tests = catalogue.restore_tests();
    backups.retain(|(name, _)| {
        emptied_cluster(&name.cluster_id).unwrap_or_else(|| name.cluster_identity().id)
            == job.cluster_identity().id
    });
    let windows = catalogue.windows().into_iter().rev().take(request.limit as usize);
    let windows = windows.map(|window| RecoveryWindow {
        from_s: window.first.at_s,
        to_s: window.last.at_s,
        from_revision: window.first_revision,
        to_revision: window.last.to,
        cluster_id: ClusterIdentity::parse(&window.cluster_id).id.to_owned(),
    });
    let latest = backups.iter().take(request.limit as usize);
    let latest = latest.map(|(name, size)| StoredBackup {
        path: name.snapshot(),
        schedule: name.schedule.clone(),
        taken_s: name.taken_s,
        size_bytes: *size,
        passed_restore_test: tests.get(name).map(|test| *test != RestoreTestResult::Failed),
    });
    Ok(ListBackupsResponse {
        count: backups.len() as u64,
        total_bytes: backups.iter().map(|(_, size)| size).sum(),
        latest: latest.collect(),
        recovery_windows: windows.collect(),
        windows_since_s: catalogue.deltas_since_s,
    })
}

/// The newest recovery point in the bucket of each schedule of the cluster with this ID.
pub(crate) async fn newest_points(
    root: &Root,
    cluster_id: &str,
) -> Result<Vec<BucketCopy>, Failed> {
    let jobs = job::with_bucket(root, cluster_id)?;
    let searches = jobs.iter().filter_map(|(job, secrets)| {
        let s3 = job.s3.as_ref()?;
        let key = secrets.reading.as_ref().or(secrets.writing.as_ref());
        Some(async move {
            let point = store::newest_point(s3, key, &job.cluster, cluster_id).await;
            BucketCopy::new(s3, &job.encryption, point)
        })
    });
    Ok(futures::future::join_all(searches).await)
}
