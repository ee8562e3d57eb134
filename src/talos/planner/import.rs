//! Files that an operator has assigned to a resource by importing it.
//!
//! A storage does not record what an image was built from, so an import only names the files. The
//! first apply compares them with the configured image, and records them as owned.

use model::Diagnostics;

use super::{config::Common, desired::Desired, observed::Observed};

/// Rejects a configuration that does not describe the imported files. Its apply would write another
/// image beside them, and leave them unmanaged.
pub fn check_imported(desired: &Desired, observed: &Observed, diagnostics: &mut Diagnostics) {
    let ids = desired.file_ids();
    for file in &observed.recorded.imported {
        let configured = ids.get(&file.node);
        if configured == Some(&format!("{}:{}", file.storage, file.volume)) {
            continue;
        }
        diagnostics.error(
            Common::FILE_NAME,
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
