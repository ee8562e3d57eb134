//! Performs a backup schedule's steps through the helper on each host.

use std::time::Duration;

use host::{
    proto::{
        Absent, CreateCertificateRequestRequest, EnsureRequest, File, InstallCertificateRequest,
        Item, control_unit_request::Verb, item,
    },
    rpc,
};
use planner::{
    backup::{Encryption, secrets_file, talos::credentials},
    etcd_backup_schedule::{CREDENTIALS_MODE, Manifest, installed, timers},
    lifecycle::on_hosts::OnHosts as _,
    name::NodeKey,
};
use runtime::{diagnostics::HostError, executor::Ensure};

use super::config;
use crate::{
    backup::talos,
    etcd_backup_schedule::EtcdBackupSchedule,
    on_hosts::Job,
    remote::requests::{self, control, control_within, ensure, writing},
};

/// How long to wait for a backup. A longer backup keeps running, and the next refresh reports its
/// result.
const BACKUP_TIMEOUT: Duration = Duration::from_mins(14);

/// Writes the job, the secrets and the timers.
pub(super) async fn install(
    job: &Job<'_, EtcdBackupSchedule>,
    key: &NodeKey,
) -> Result<Ensure, HostError> {
    let (hosts, desired) = (&job.target.hosts, job.desired);
    let manifest = Manifest {
        format: 1,
        id: desired.id.clone(),
        node: key.clone(),
        secrets_version: desired.secrets_version,
        record: desired.record.clone(),
    };
    let owner = desired.owner();
    let mut items = vec![secrets(job, key).await?];
    items.splice(0..0, requests::items(installed(desired, key)));
    let request = EnsureRequest { items, ..writing(desired, Vec::new(), Some(manifest.to_json())) };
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

/// The secrets file. Only the configuration of the current apply has its content.
async fn secrets(job: &Job<'_, EtcdBackupSchedule>, key: &NodeKey) -> Result<Item, HostError> {
    let config = job.config;
    // A host may have changed since the start of the apply.
    config::require_secrets(config, &job.view)?;
    let path = secrets_file(&job.desired.name);
    if job.desired.secrets_version.is_none() {
        let item = Some(item::Item::Absent(Absent { path }));
        return Ok(Item { item });
    }
    let mut secrets = config::secrets(config);
    if matches!(job.desired.encryption, Encryption::Passphrase(_)) {
        let passphrase = secrets.passphrase.clone().unwrap_or_default();
        let mut protected = store::protect_key(passphrase.clone()).await?;
        protected.passphrase_id =
            Some(store::passphrase_id(passphrase, job.desired.id.clone()).await?);
        secrets.protected_key = Some(protected);
    }
    // Only one host gets the key that can delete, which limits what an attacker on another host can
    // do.
    secrets.deleting = secrets.deleting.filter(|_| job.desired.cleaner.as_ref() == Some(key));
    // The same applies to the keys that can read and decrypt.
    let rehearses = job.desired.rehearsal.as_ref();
    if rehearses.is_none_or(|(node, _)| node != key) {
        (secrets.reading, secrets.kms_reading, secrets.identity) = (None, None, None);
        secrets.passphrase = None;
    }
    let file = File {
        path,
        user: "root".to_owned(),
        group: "root".to_owned(),
        mode: 0o400,
        content: serde_json::to_vec(&secrets).expect("secrets serialize to JSON"),
        ..File::default()
    };
    Ok(Item { item: Some(item::Item::File(file)) })
}

/// Signs a certificate for the Talos API. Its key stays on the host.
pub(super) async fn certify(
    job: &Job<'_, EtcdBackupSchedule>,
    key: &NodeKey,
) -> Result<Ensure, HostError> {
    let (hosts, files) = (&job.target.hosts, credentials(&job.desired.name));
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
        signed.map_err(|error| talos::problem("Cannot sign the certificate", &error))?;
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
