//! Writes the secrets that the planner has selected for a host, after comparing them with those of
//! the other hosts.

use host::{
    proto::{Absent, BackupSecrets, CompareSecretsRequest, Item, item},
    rpc,
};
use planner::{
    backup::{SecretName, Secrets, secrets_file},
    etcd_backup_schedule::secrets::{SecretsUpdate, intact, may_have},
    lifecycle::on_hosts::OnHostsExt as _,
    name::NodeKey,
};
use runtime::diagnostics::HostError;

use super::{EtcdBackupSchedule, config};
use crate::{on_hosts::Job, remote::hosts::Hosts};

/// The secrets file of a host. Only the configuration of the current apply has new values.
pub(super) async fn item(
    job: &Job<'_, EtcdBackupSchedule>,
    key: &NodeKey,
    update: &SecretsUpdate,
) -> Result<Item, HostError> {
    // A host may have changed since the start of the apply.
    config::require_secrets(job.config, &job.view, std::slice::from_ref(update))?;
    let path = secrets_file(&job.desired.name);
    if job.desired.secrets_version.is_none() {
        return Ok(Item { item: Some(item::Item::Absent(Absent { path })) });
    }
    let mut given = config::secrets(job.config);
    if update.writes_passphrase() {
        let passphrase = given.passphrase.clone().unwrap_or_default();
        let mut protected = store::protect_key(passphrase.clone()).await?;
        protected.passphrase_id =
            Some(store::passphrase_id(passphrase, job.desired.id.clone()).await?);
        given.protected_key = Some(protected);
    }
    compare(job, key, update, &given).await?;

    let mut kept = update.kept.clone();
    // `no_proxy` is not a secret, so changing it needs no new version.
    if given.inventory().contains_key(&SecretName::NoProxy) {
        kept.remove(&SecretName::NoProxy);
    }
    // Under the same version, a ping URL that the host lacks has been withdrawn, so none is
    // written.
    if kept.iter().any(SecretName::is_ping_url) {
        given.success_url = None;
        given.failure_url = None;
        given.rehearsal_url = None;
    }
    let may_have = |name| may_have(job.desired, key, &name);
    if !may_have(SecretName::DeletingKey) {
        given.deleting = None;
    }
    if !may_have(SecretName::ReadingKey) {
        given.reading = None;
    }
    if !may_have(SecretName::KmsReadingKey) {
        given.kms_reading = None;
    }
    if !may_have(SecretName::Identity) {
        given.identity = None;
    }
    if !may_have(SecretName::Passphrase) {
        given.passphrase = None;
    }
    let secrets = BackupSecrets {
        path,
        given: serde_json::to_vec(&given).expect("secrets serialize to JSON"),
        kept: kept.iter().map(ToString::to_string).collect(),
    };
    Ok(Item { item: Some(item::Item::BackupSecrets(secrets)) })
}

/// Refuses a passphrase or a ping URL that is not the one of the other hosts.
async fn compare(
    job: &Job<'_, EtcdBackupSchedule>,
    key: &NodeKey,
    update: &SecretsUpdate,
    given: &Secrets,
) -> Result<(), HostError> {
    let mut digests = given.digests();
    digests.retain(|name, _| update.replaces_file || *name == SecretName::ProtectedKey);
    if digests.is_empty() {
        return Ok(());
    }
    let request = CompareSecretsRequest {
        schedule: job.desired.name.to_string(),
        digests: digests.into_iter().map(|(name, digest)| (name.to_string(), digest)).collect(),
    };
    let mut reference_nodes: Vec<(&Hosts, &NodeKey)> =
        update.reference_nodes.iter().map(|reference| (&job.target.hosts, reference)).collect();
    // When a single node moves, only its previous host has the secrets.
    if let Some(hosts) = job.leaving
        && reference_nodes.is_empty()
    {
        let has_secrets = |key: &&NodeKey| {
            job.view.known.host(key).is_some_and(|host| intact(job.desired, host).is_some())
        };
        reference_nodes
            .extend(hosts.keys().filter(has_secrets).map(|reference| (hosts, reference)));
    }
    let label = job.desired.label(key);
    if let Some(other) = update.unreachable.first()
        && reference_nodes.is_empty()
        && update.writes_passphrase()
    {
        let cause = format!(
            "the passphrase for {label} cannot be compared with that of {}, which is unreachable",
            job.desired.label(other)
        );
        let hint = "That host's secrets were not changed. Make the other host reachable, or \
                    replace it, and apply again.";
        return Err(HostError::refused(cause, hint));
    }
    for (hosts, reference) in reference_nodes {
        let request = request.clone();
        let compared = hosts.call(reference, "CompareSecrets", rpc!(compare_secrets, request));
        let mut different = compared.await?.different;
        if !different.is_empty() {
            different.sort();
            let cause = format!(
                "the value of {} in this run is not the one that {} has under the same \
                 secrets_version, so it was not written to {label}",
                host::sanitize(&different.join(" and ")),
                hosts.target(reference).host
            );
            let hint = "Apply again with the current secrets. If these are the right ones, \
                        increase secrets_version, which writes them to all hosts.";
            return Err(HostError::refused(cause, hint));
        }
    }
    Ok(())
}
