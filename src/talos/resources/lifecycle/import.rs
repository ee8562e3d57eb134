//! Import of image files on Proxmox storages. The state has no arguments until the first apply.

use model::{Attr, Diagnostic, Diagnostics};
use planning::fact::Fact;
use runtime::{diagnostics::sentence, session, setup::ready};
use talos_planner::{ImportedFile, Observed, Recorded};
use tf_plugin::provider::{Import, Outcome};

use super::outcome;
use crate::{context::Setup, observe, resource_type::ResourceType};

pub(crate) async fn import<K: ResourceType>(setup: &Setup, target: &Import) -> Outcome<K> {
    match find(setup, target).await {
        Ok(observed) => {
            let mut state = K::default();
            state.common_mut().id = session::new_id().into();
            state.common_mut().proxmox = Attr::Known(Vec::new());
            outcome(state, &observed, Diagnostics::new())
        }
        Err(diagnostics) => Outcome::absent(diagnostics),
    }
}

/// Observes the files of an import ID, and fails unless all of them exist.
async fn find(setup: &Setup, target: &Import) -> Result<Observed, Diagnostics> {
    let context = ready(setup)?;
    let files = match target {
        Import::Id(id) => ImportedFile::parse_id(id),
        Import::Identity(_) => None,
    };
    let imported = files.ok_or_else(|| {
        Diagnostic::error(
            "Invalid import ID",
            "The ID has the form NODE/VOLUME_ID[,NODE/VOLUME_ID…], such as \
             pve01/local:iso/talos.iso,pve02/local:iso/talos.iso. For a shared storage, one node \
             is enough.",
        )
    })?;
    let recorded = Recorded { imported, ..Recorded::default() };
    let observed = observe::imported(&context.services, recorded).await;
    for file in &observed.recorded.imported {
        let (cause, hint) = match observed.storage(&file.storage, &file.node) {
            Some(Fact::Known(storage)) if storage.files.contains_key(&file.volume) => continue,
            Some(Fact::Unknown(reason)) => {
                (sentence(reason), "Import again when the storage can be read.".to_owned())
            }
            _ => (
                "The Proxmox cluster has no such file.".to_owned(),
                format!(
                    "Run `pvesm list {}` on {} to list the volume IDs.",
                    file.storage, file.node
                ),
            ),
        };
        return Err(Diagnostic::error(format!("Cannot import {file}"), cause)
            .with_hint(hint)
            .into());
    }
    Ok(observed)
}
