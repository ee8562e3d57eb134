//! Reloads the application that uses a client certificate.

use std::time::Duration;

use formats::unit_state::ActiveState;
use host::proto::{ObserveRequest, UnitFact, control_unit_request::Verb, failure::Kind};
use planner::{
    etcd_client_certificate::{path_unit, reload_stem},
    lifecycle::on_hosts::OnHostsExt as _,
    name::NodeKey,
};
use runtime::{
    diagnostics::HostError,
    executor::{Ensure, Retry},
};

use super::EtcdClientCertificate;
use crate::{on_hosts, remote::requests};

type Job<'a> = on_hosts::Job<'a, EtcdClientCertificate>;

/// A service of `Type=simple` counts as started before it has read its certificate.
const SETTLING_TIME: Duration = Duration::from_secs(2);

async fn control(job: &Job<'_>, key: &NodeKey, unit: &str, verb: Verb) -> Result<(), HostError> {
    requests::control(&job.target.hosts, key, &job.desired.owner(), unit, verb, true)
        .await
        .map(drop)
}

/// Keeps the path unit, if there is one yet, from reloading the application before [`run`] does.
pub(super) async fn defer(job: &Job<'_>, key: &NodeKey) -> Result<(), HostError> {
    match control(job, key, &path_unit(job.desired), Verb::Stop).await {
        Err(error) if error.failed_with(Kind::Unmanaged) => Ok(()),
        other => other,
    }
}

async fn observe(job: &Job<'_>, key: &NodeKey, unit: &str) -> Result<UnitFact, HostError> {
    let request = ObserveRequest { units: vec![unit.to_owned()], ..ObserveRequest::default() };
    loop {
        match job.target.hosts.observe(key, request.clone()).await {
            Err(error) if is_transient(job, &error) => tokio::time::sleep(SETTLING_TIME).await,
            response => return Ok(response?.units.pop().unwrap_or_default()),
        }
    }
}

/// A call that fails transiently is repeated within the step. A retry of the whole step would skip
/// a unit that its reload has broken.
fn is_transient(job: &Job<'_>, error: &HostError) -> bool {
    job.target.hosts.retry(error) == Retry::Transient
}

fn is_running(unit: &UnitFact) -> bool {
    unit.main_pid != 0 || ActiveState::parse(&unit.active_state) == ActiveState::Active
}

/// Whether the application still runs after the reload, without having crashed in between.
async fn reload_and_check(job: &Job<'_>, key: &NodeKey, unit: &str) -> Result<bool, HostError> {
    let service = format!("{}.service", reload_stem(job.desired));
    match control(job, key, &service, Verb::Start).await {
        Err(error) if error.failed_with(Kind::UnitFailed) => return Ok(false),
        Err(error) if is_transient(job, &error) && !is_running(&observe(job, key, unit).await?) => {
            return Ok(false);
        }
        other => other?,
    }
    let first = observe(job, key, unit).await?;
    tokio::time::sleep(SETTLING_TIME).await;
    let later = observe(job, key, unit).await?;
    Ok(is_running(&later) && later.invocation_id == first.invocation_id)
}

pub(super) async fn run(
    job: &Job<'_>,
    key: &NodeKey,
    unit: &str,
    is_resumed: bool,
) -> Result<Ensure, HostError> {
    let before = observe(job, key, unit).await?;
    let has_failed = if is_running(&before) {
        !reload_and_check(job, key, unit).await?
    } else {
        is_resumed && ActiveState::parse(&before.active_state) != ActiveState::Inactive
    };
    if has_failed {
        let host = &job.target.hosts.target(key).host;
        return Err(HostError::refused(
            format!("{unit} on {host} failed with the new files, so no later host was changed"),
            format!(
                "read `journalctl -u {unit}` on {host}, get the service running, and apply again. \
                 To skip it instead, run `systemctl stop {unit}; systemctl reset-failed {unit}`."
            ),
        ));
    }
    control(job, key, &path_unit(job.desired), Verb::Start).await?;
    Ok(Ensure::Updated)
}
