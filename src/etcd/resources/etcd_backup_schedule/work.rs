//! Performs a backup schedule's steps through the helper on each host.

use std::time::Duration;

use host::{
    proto::{
        CreateCertificateRequestRequest, EnsureRequest, InstallCertificateRequest,
        control_unit_request::Verb,
    },
    rpc,
};
use planner::{
    backup::talos::credentials,
    etcd_backup_schedule::{CREDENTIALS_MODE, Manifest, installed, secrets::SecretsUpdate, timers},
    lifecycle::on_hosts::OnHostsExt as _,
    name::NodeKey,
};
use runtime::{diagnostics::HostError, executor::Ensure};

use super::secrets;
use crate::{
    backup::talos,
    etcd_backup_schedule::EtcdBackupSchedule,
    on_hosts::Job,
    remote::requests::{self, control, control_within, ensure, ensure_request},
};

/// A backup ends by itself if it stalls, and the `timeouts` of the resource limit the apply.
const BACKUP_TIMEOUT: Duration = Duration::from_hours(24);

/// Writes the job, the secrets and the timers.
pub(super) async fn install(
    job: &Job<'_, EtcdBackupSchedule>,
    key: &NodeKey,
    update: &SecretsUpdate,
) -> Result<Ensure, HostError> {
    let hosts = &job.target.hosts;
    let desired = job.desired;
    let manifest = Manifest { unverified: update.unverified.clone(), ..Manifest::of(desired, key) };
    let owner = desired.owner();
    let mut items = requests::items(installed(desired, key));
    items.push(secrets::item(job, key, update).await?);
    let request =
        EnsureRequest { items, ..ensure_request(desired, Vec::new(), Some(manifest.to_json())) };
    ensure(hosts, key, request).await?;

    // A running timer picks up a new calendar expression only when it is restarted.
    let verbs = if desired.is_enabled {
        [Verb::Enable, Verb::Restart]
    } else {
        [Verb::Disable, Verb::Stop]
    };
    for timer in timers(desired, key) {
        for verb in verbs {
            control(hosts, key, &owner, &timer, verb, true).await?;
        }
    }
    Ok(Ensure::Updated)
}

/// Records that a backup has succeeded with the secrets of this host.
pub(super) async fn record_verification(
    job: &Job<'_, EtcdBackupSchedule>,
    key: &NodeKey,
) -> Result<Ensure, HostError> {
    let manifest = Manifest::of(job.desired, key).to_json();
    ensure(&job.target.hosts, key, ensure_request(job.desired, Vec::new(), Some(manifest))).await
}

/// Signs a certificate for the Talos API. Its key stays on the host.
pub(super) async fn certify(
    job: &Job<'_, EtcdBackupSchedule>,
    key: &NodeKey,
) -> Result<Ensure, HostError> {
    let hosts = &job.target.hosts;
    let files = credentials(&job.desired.name);
    let authority = talos::authority(&job.config.talos.or_default())?;
    let request = CreateCertificateRequestRequest {
        owner: job.desired.owner(),
        id: job.desired.id.clone(),
        key_path: files.key_file,
        user: "root".to_owned(),
        group: "root".to_owned(),
        mode: CREDENTIALS_MODE,
        ..CreateCertificateRequestRequest::default()
    };
    let CreateCertificateRequestRequest { owner, id, key_path, user, group, mode, .. } =
        request.clone();
    let created = hosts
        .call(key, "CreateCertificateRequest", rpc!(create_certificate_request, request))
        .await?;
    let signed = authority.sign(&created.csr_pem);
    let chain_pem =
        signed.map_err(|error| talos::diagnostic("Cannot sign the certificate", &error))?;
    let path = files.certificate_file;
    let request =
        InstallCertificateRequest { owner, id, path, key_path, chain_pem, user, group, mode };
    hosts.call(key, "InstallCertificate", rpc!(install_certificate, request)).await?;
    Ok(Ensure::Updated)
}

/// Starts the service of a timer and waits for its result.
pub(super) async fn run(
    job: &Job<'_, EtcdBackupSchedule>,
    key: &NodeKey,
    service: &str,
) -> Result<Ensure, HostError> {
    let owner = job.desired.owner();
    control_within(&job.target.hosts, key, &owner, service, Verb::Start, Some(BACKUP_TIMEOUT))
        .await?;
    Ok(Ensure::Updated)
}
