//! A file that an import ID names.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::{
    file::{ContentKind, is_node, is_storage},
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
