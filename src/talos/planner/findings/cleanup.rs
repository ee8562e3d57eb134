//! Removal of files that earlier applies wrote and that are no longer configured.

use planning::fact::Fact;

use super::{Finding, diagnostic};
use crate::{
    config::Common, desired::Desired, observed::Observed, recorded::RecordedFile, step::Step,
};

/// Removes obsolete owned files, but only if nothing blocks the desired ones.
pub(super) fn obsolete_files(desired: &Desired, observed: &Observed, found: &mut Vec<Finding>) {
    let is_blocked =
        found.iter().any(|finding| finding.waits.is_some() || finding.refusal.is_some());
    if is_blocked {
        return;
    }
    for file in &observed.recorded.files {
        let is_kept = desired.keep_previous && desired.is_superseded(file);
        if !desired.includes(file) && file.is_owned && !is_kept {
            found.extend(removal_step(observed, file).map(Finding::step));
            found.extend(modified_file(observed, file).map(|detail| Finding {
                warning: Some(diagnostic(false, Common::PROXMOX, MODIFIED_FILE, detail)),
                ..Finding::default()
            }));
        }
    }
    for local in observed.recorded.local.iter().filter(|local| local.is_owned) {
        let is_configured = desired.local_file.as_ref() == Some(&local.path);
        let actual = observed.local.get(&local.path);
        if !is_configured && matches!(actual, None | Some(Fact::Known(Some(_)))) {
            let path = local.path.clone();
            found.push(Finding::step(Step::RemoveLocal { path }));
        }
    }
}

/// Summary of the warning about an owned file that something else has overwritten.
pub const MODIFIED_FILE: &str = "Modified file was not removed";

/// Describes an owned file that something else has overwritten. Such a file is never removed.
pub(crate) fn modified_file(observed: &Observed, file: &RecordedFile) -> Option<String> {
    let actual = observed.storage(&file.storage, &file.node)?.known()?;
    let size = actual.files.get(&file.volume)?;
    let wrote = file.bytes.size_bytes;
    (*size != wrote).then(|| {
        format!(
            "{}:{} on {} has {size} bytes, but this resource wrote {wrote}. The file was replaced \
             outside this resource.",
            file.storage, file.volume, file.node
        )
    })
}

/// The step that removes an owned file. `None` if the file is missing or was overwritten, or if its
/// storage is unreachable.
pub(crate) fn removal_step(observed: &Observed, file: &RecordedFile) -> Option<Step> {
    let nodes = observed.storages.get(&file.storage);
    let actual = |node: &str| nodes.and_then(|nodes| nodes.get(node));
    let request_node = if file.is_shared {
        let answers = nodes.into_iter().flatten();
        answers
            .filter(|(_, fact)| fact.known().is_some_and(|actual| actual.is_shared))
            .map(|(node, _)| node.as_str())
            .next()
            .unwrap_or(&file.node)
    } else {
        &file.node
    };
    let exists = match actual(request_node) {
        Some(Fact::Known(storage)) => {
            storage.files.get(&file.volume) == Some(&file.bytes.size_bytes)
        }
        Some(Fact::Unknown(_)) => false,
        None => true,
    };
    exists.then(|| Step::RemoveFile {
        storage: file.storage.clone(),
        node: request_node.to_owned(),
        volume: file.volume.clone(),
        is_shared: file.is_shared,
    })
}

/// Drops obsolete files on unreachable storages from the record, and returns their locations.
pub fn forget_unreachable(desired: &Desired, observed: &mut Observed) -> Vec<String> {
    let mut forgotten = Vec::new();
    let mut recorded = std::mem::take(&mut observed.recorded.files);
    recorded.retain(|file| {
        let is_unreachable =
            matches!(observed.storage(&file.storage, &file.node), Some(Fact::Unknown(_)));
        if is_unreachable && !desired.includes(file) {
            forgotten.push(format!("{}:{} on {}", file.storage, file.volume, file.node));
            return false;
        }
        true
    });
    observed.recorded.files = recorded;
    forgotten
}

impl Desired {
    /// Whether a node that has this file is getting a newer image. Its guests may boot from the old
    /// file until they are updated.
    fn is_superseded(&self, file: &RecordedFile) -> bool {
        let has = |node: &String| *node == file.node || file.seen_from.contains(node);
        let mut nodes = self.targets.iter().flat_map(|target| &target.nodes);
        self.has_image() && nodes.any(has)
    }

    /// Whether a recorded file is still part of the configuration.
    pub(crate) fn includes(&self, file: &RecordedFile) -> bool {
        self.has_image()
            && file.volume == self.volume()
            && self.targets.iter().any(|target| {
                target.storage == file.storage
                    && (file.is_shared || target.nodes.contains(&file.node))
            })
    }
}
