//! The images that the controller has sent for the next build.

use std::io::Read;

use super::workspace::{self, Workspace};
use crate::{failure::Failed, files::root::Root};

/// A directory of OCI layouts. It is deleted when this is dropped, or by a later build if the
/// helper is killed.
pub(crate) struct Staged(Workspace);

impl Staged {
    pub(crate) fn unpack(root: &Root, operator: &str, archive: impl Read) -> Result<Self, Failed> {
        workspace::check_space(root)?;
        let staged = Self(Workspace::new(root, operator)?);
        let directory = &staged.0.directory;
        let unpacked = tar::Archive::new(archive).unpack(directory);
        unpacked.map_err(|error| Failed::io("unpacking the images to", directory, &error))?;
        Ok(staged)
    }

    /// Its path, as a request names it.
    pub(crate) fn directory(&self) -> String {
        self.0.path()
    }
}

impl Drop for Staged {
    fn drop(&mut self) {
        // A failed cleanup only wastes space.
        let _ = self.0.remove();
    }
}
