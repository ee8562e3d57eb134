//! Facts about the resources in the ledger, and about the helper's own files.

use formats::{
    backup::{Job, RECORD_FORMAT, Record, job_file, record_file, source_owner},
    metrics::{CERTIFICATES_FILE, HELPER_FILE},
};

use crate::{
    ensure::CURRENT,
    files::{bounded, record, root::Root},
    proto::{FileQuery, InstallationFact, LoadedEdit, OwnerFact, UnitFact},
    state::{
        ledger::{ItemKind, Ledger, SharedKind, schedule_of},
        loaded, own_files,
    },
    system::unit,
};

/// The clusters and CAs that the backup schedules on this host cover.
pub(super) fn scheduled(root: &Root, ledger: &Ledger) -> Vec<String> {
    let source = |owner: &String| {
        let text = bounded::text(&root.at(&job_file(&schedule_of(owner)?)))?;
        let job = serde_json::from_str::<Job>(&text).ok().filter(|job| job.talos.is_none())?;
        Some(source_owner(&job.cluster, job.ca_directory.is_some()))
    };
    ledger.owners.keys().filter_map(source).collect()
}

/// `is_named` is whether the request asks for this owner in particular.
pub(super) fn fact(root: &Root, ledger: &Ledger, name: &str, is_named: bool) -> OwnerFact {
    let entry = &ledger.owners[name];
    let shared = ledger.shared.iter().filter(|(_, shared)| {
        shared.owners.contains(name)
            && matches!(shared.kind, SharedKind::File | SharedKind::Unit | SharedKind::Link)
    });
    let own = entry.items.iter().filter(|(_, item)| item.kind != ItemKind::Unit);
    let overrides = if is_named {
        ledger.units(name).flat_map(|name| unit::overrides(root, name)).collect()
    } else {
        Vec::new()
    };
    OwnerFact {
        owner: name.to_owned(),
        id: entry.id.clone(),
        ports: entry.ports.iter().map(|port| u32::from(*port)).collect(),
        manifest: entry.manifest.clone(),
        changed_ms: entry.changed_ms,
        paths: own.map(|(path, _)| path).chain(shared.map(|(path, _)| path)).cloned().collect(),
        units: ledger.units(name).map(str::to_owned).collect(),
        overrides,
        lacks_latest_backup: is_named && has_latest_backup(root, name) == Some(false),
    }
}

/// `None` unless the owner is a schedule whose latest backup is a local file.
fn has_latest_backup(root: &Root, owner: &str) -> Option<bool> {
    let name = schedule_of(owner)?;
    let record: Record = record::read(&root.at(&record_file(&name)), RECORD_FORMAT).ok()??;
    let snapshot = root.checked_path(&record.object).ok()?;
    let manifest = snapshot.with_extension("").with_extension("json");
    Some(snapshot.try_exists().ok()? && manifest.try_exists().ok()?)
}

pub(super) fn installation(root: &Root) -> InstallationFact {
    let metrics = [HELPER_FILE, CERTIFICATES_FILE].into_iter();
    let missing = metrics.filter(|path| root.at(CURRENT).exists() && !root.at(path).exists());
    InstallationFact {
        missing: missing.chain(Ledger::lost_file(root)).map(str::to_owned).collect(),
        exposed: own_files::exposed(root).into_iter().map(|(path, _)| path).collect(),
    }
}

pub(super) fn add_loaded_edits(
    root: &Root,
    ledger: &Ledger,
    unit: &mut UnitFact,
    files: &[FileQuery],
) {
    for (path, file) in loaded::edits(root, ledger, unit) {
        let is_requested = files.iter().any(|query| query.content && query.path == path);
        let content = if is_requested { file.content } else { None };
        unit.loaded_edits.push(LoadedEdit { path, content });
    }
}
