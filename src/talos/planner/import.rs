//! Files that an operator has assigned to a resource by importing it.
//!
//! A storage does not record what an image was built from, so an import only names the files. The
//! first apply compares them with the configured image, and records them as owned.

use std::fmt;

use formats::problem::Problems;
use serde::{Deserialize, Serialize};

use super::{
    desired::Desired,
    file::{ContentKind, is_node, is_storage},
    observed::Observed,
    step::FilePlace,
};

/// A file that was imported and has not been compared with the image yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportedFile {
    pub node: String,
    pub storage: String,
    /// `iso/NAME`.
    pub volume: String,
}

impl ImportedFile {
    /// Parses an import ID, a comma-separated list of `NODE/STORAGE:iso/NAME`.
    pub fn parse_id(id: &str) -> Option<Vec<Self>> {
        id.split(',').map(|one| Self::parse(one.trim())).collect()
    }

    fn parse(text: &str) -> Option<Self> {
        let (node, rest) = text.split_once('/')?;
        let (storage, volume) = rest.split_once(':')?;
        let (kind, name) = volume.split_once('/')?;
        let is_valid = is_node(node)
            && is_storage(storage)
            && !name.is_empty()
            && kind == ContentKind::of(name).as_str();
        is_valid.then(|| Self {
            node: node.to_owned(),
            storage: storage.to_owned(),
            volume: volume.to_owned(),
        })
    }

    /// Whether this is the file that `node` has at `place`.
    pub(super) fn is_at(&self, place: &FilePlace, node: &str) -> bool {
        self.storage == place.storage
            && self.volume == place.volume
            && (place.is_shared || self.node == node)
    }
}

impl fmt::Display for ImportedFile {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}/{}:{}", self.node, self.storage, self.volume)
    }
}

/// Rejects a configuration that does not describe the imported files. Its apply would write another
/// image beside them, and leave them unmanaged.
pub fn check_imported(desired: &Desired, observed: &Observed, problems: &mut Problems) {
    let ids = desired.file_ids();
    for file in &observed.recorded.imported {
        let configured = ids.get(&file.node);
        if configured == Some(&format!("{}:{}", file.storage, file.volume)) {
            continue;
        }
        problems.error(
            &["file_name"],
            "The configuration does not match the imported file",
            format!(
                "{file} was imported, but the configuration puts {} on {}. Restore the arguments \
                 that the image was built with, including file_name and the proxmox blocks. To \
                 undo the import, remove the resource from the state.",
                configured.map_or("no image", String::as_str),
                file.node
            ),
        );
    }
}
