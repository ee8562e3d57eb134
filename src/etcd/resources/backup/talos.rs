//! The `talos` block of a schedule or a snapshot: its CA, and snapshots through the controller.

use std::sync::atomic::{AtomicU64, Ordering};

use model::{Attr, Diagnostic, Diagnostics};
use planner::{
    backup::{Destination, Manifest, SNAPSHOT_NAME, Storage, TalosConfig},
    etcd_backup_schedule::{Cluster, Config},
};
use runtime::{diagnostics::sentence, progress::Progress};
use store::Bucket;
use talos_etcd::{Authority, Error, Source};

use super::{
    kms,
    snapshot::{Store, Taken},
};
use crate::clock::now_ms;

pub(crate) fn diagnostic(summary: &str, error: &Error) -> Diagnostic {
    Diagnostic::error(summary, sentence(&error.to_string())).with_hint(error.hint())
}

pub(crate) fn authority(config: &TalosConfig) -> Result<Authority, Diagnostic> {
    config.missing_secrets().require()?;
    Authority::new(&config.ca_certificate.or_default(), &config.ca_key.or_default())
        .map_err(|error| diagnostic("Invalid Talos CA", &error).at(Config::TALOS))
}

/// Validates what is known of the block.
pub(crate) fn check(block: &Attr<TalosConfig>) -> Diagnostics {
    let mut inside = Diagnostics::new();
    let mut diagnostics = Diagnostics::new();
    let Some(config) = block.known() else { return diagnostics };
    let has_key = !config.ca_key.is_unknown() && config.missing_secrets().cause().is_none();
    if config.read(&mut inside).is_some() && has_key {
        diagnostics.0.extend(authority(config).err());
    }
    diagnostics.extend_in(Config::TALOS, inside);
    diagnostics
}

/// Warns if `ca_key` is not set, for a plan whose apply would sign a certificate.
pub(crate) fn warn_without_key(block: &Attr<TalosConfig>) -> Diagnostics {
    block.known().map_or_default(|config| config.missing_secrets().warning())
}

/// Takes a snapshot, and returns it with its warnings.
pub(crate) async fn take(
    config: &TalosConfig,
    to: &Destination,
    storage: &Storage,
) -> Result<(Taken, Diagnostics), Diagnostics> {
    let authority = authority(config)?;
    let mut diagnostics = Diagnostics::new();
    let Some((name, talos)) = config.read(&mut diagnostics) else { return Err(diagnostics) };
    let cluster = Cluster::of_talos((name, talos.clone()), std::iter::empty());
    let taking = async {
        let store = Store::open(to, storage.bucket_key().as_ref(), &cluster).await?;
        let places = store.places();
        let source =
            Source::find(authority.client()?, &talos.endpoints, &cluster.id, places).await?;
        let progress = Progress::bytes(format!("saving a snapshot of {}", cluster.label()));
        let done = AtomicU64::new(0);
        let for_kms = kms::credentials(storage);
        let count = |bytes: usize| {
            progress.at(done.fetch_add(bytes as u64, Ordering::Relaxed), Some(source.size_bytes()));
        };
        let written = Bucket::with_md5_fallback(places.bucket, || {
            let draft = Manifest::draft(cluster.name.as_str(), "", "", now_ms());
            let draft = Manifest { compression: to.compression, ..draft };
            source.back_up(places, SNAPSHOT_NAME, (&to.encryption, for_kms.as_ref()), draft, count)
        })
        .await?;
        if let Some(error) = written.lost {
            return Err(error.into());
        }
        Ok((Taken { location: places.path(&written.name), written }, source.selection.warnings()))
    };
    let (taken, warnings) =
        Box::pin(taking).await.map_err(|error| diagnostic("Cannot take the snapshot", &error))?;
    if !warnings.is_empty() {
        let summary = format!("The snapshot of {} needs attention", cluster.label());
        diagnostics.push(Diagnostic::warning(summary, warnings.join(" ")));
    }
    Ok((taken, diagnostics))
}
