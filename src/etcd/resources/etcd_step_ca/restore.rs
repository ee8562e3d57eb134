//! The `restore` block of a CA: finds the backup of its keys, and encrypts it to a helper.

use model::{Diagnostic, Diagnostics};
use planner::{
    backup::{CaRestore, Lineage},
    etcd_backup_schedule::ca_subject,
    etcd_step_ca::{Config, Desired, View, backup_to_restore},
    pki::issuer::Issuer,
    timestamp::rfc3339,
};
use runtime::diagnostics::HostError;
use tokio::io::AsyncReadExt as _;
use zeroize::Zeroizing;

use crate::restore::{self, Backup, Error, Subject};

/// Larger than all of a CA's files together, so that no reallocation leaves a copy in memory.
const MAX_BYTES: usize = 1 << 20;

async fn find(desired: &Desired, config: &Config) -> Result<Backup, Error> {
    let fingerprint = desired.expected_root().cloned();
    if config.restore.or_default().root_fingerprint.known().is_some() {
        let configured = desired.pinned_root.as_ref().ok_or_else(|| {
            Error::Config(
                "restore.root_fingerprint must be a SHA-256 fingerprint of 64 hexadecimal digits"
                    .to_owned(),
            )
        })?;
        if let Some(own) = fingerprint.as_ref().filter(|own| *own != configured) {
            return Err(Error::OtherRoot(format!(
                "restore.root_fingerprint differs from the root in the state, {own}"
            )));
        }
    }
    let (name, id) = ca_subject(&Issuer { fingerprint, ..desired.issuer() }).ok_or_else(|| {
        Error::Config("the name of this CA is too long for it to have backups".to_owned())
    })?;
    let from = desired.restore.as_deref().unwrap_or_default();
    let subject =
        Subject { name: &name, lineage: Lineage::latest_of(id.as_deref().unwrap_or_default()) };
    let backup = restore::find(&config.restore.or_default().into(), subject, from).await?;
    match backup.manifest.as_ref().zip(id) {
        Some((manifest, id)) if manifest.cluster_id != id => Err(Error::OtherRoot(format!(
            "{} is not a backup of the root in the state or in restore.root_fingerprint",
            backup.name
        ))),
        _ => Ok(backup),
    }
}

/// Reports the backup that an apply would restore, or why it cannot.
pub(super) async fn announce(view: &View, config: &Config) -> Diagnostics {
    let desired = &view.desired;
    if backup_to_restore(desired, &view.observed).is_none() {
        return Diagnostics::new();
    }
    if desired.expected_root().is_none() {
        let cause = "Without a state, nothing verifies the root in the backup, so any writer of \
                     the bucket could have chosen it. Nothing was changed.";
        return Diagnostic::error(format!("Restoring CA {} needs its root", desired.name), cause)
            .with_hint(
                "Set restore.root_fingerprint to what `step certificate fingerprint` prints for a \
                 member's or a client's copy of the root.",
            )
            .at(Config::RESTORE)
            .into();
    }
    match find(desired, config).await {
        Ok(backup) => {
            let taken = backup.manifest.map(|manifest| {
                format!(" The backup was taken at {}.", rfc3339(manifest.taken_ms))
            });
            let detail = format!(
                "No reachable node has its keys.{} Certificates under its root remain valid.",
                taken.unwrap_or_default()
            );
            let summary = format!("CA {} will be restored from {}", desired.name, backup.name);
            Diagnostic::warning(summary, detail).at(Config::RESTORE.member(CaRestore::FROM)).into()
        }
        Err(error) => error.diagnostic(false).into(),
    }
}

/// Decrypts the backup, and encrypts it to the recipient that a helper has offered. The helper
/// verifies the content.
pub(super) async fn seal(
    desired: &Desired,
    config: &Config,
    recipient: String,
) -> Result<Vec<u8>, HostError> {
    let backup = find(desired, config)
        .await
        .map_err(|error| HostError::refused(error.to_string(), error.hint()))?;
    let (content, feeding) = backup.read().await?;
    let mut archive = Vec::with_capacity(MAX_BYTES);
    let read = content.take(MAX_BYTES as u64).read_to_end(&mut archive).await;
    let archive = Zeroizing::new(archive);
    if let Some(why) = feeding
        .await
        .ok()
        .and_then(Result::err)
        .or_else(|| read.err().map(|error| error.to_string()))
    {
        return Err(HostError::refused(
            format!("backup {} cannot be read: {why}", backup.name),
            "Set restore.from to another backup.",
        ));
    }
    Ok(store::seal(&archive, &[recipient])?)
}
