//! Steps for files on Proxmox storages.

use std::{collections::BTreeMap, sync::Arc};

use model::Diagnostic;
use parking_lot::Mutex;
use proxmox::{Distribution, NodeStorage, Transfer, Watch};
use runtime::progress::Progress;
use talos_planner::{Bytes, Common, ContentKind, FilePlace, RecordedFile, Source, StepOutcome};

use super::{ArtifactWork, fetch::is_zstd};
use crate::{
    cache::{self, JournalEntry},
    claims::Place,
    error::ArtifactError,
    observe::proxmox_content,
};

/// How often an interrupted transfer is restarted.
const RESTARTS: u32 = 2;

impl ArtifactWork<'_> {
    fn proxmox(&self) -> Result<&proxmox::Client, ArtifactError> {
        let client = self.context.services.proxmox().ok_or(ArtifactError::NoProxmox)?;
        Ok(client.map_err(Clone::clone)?)
    }

    /// Adopts an existing file if its size matches the image.
    pub(super) fn adopt(&self, place: &FilePlace) -> Result<StepOutcome, ArtifactError> {
        let expected = self.bytes()?;
        for node in &place.nodes {
            let actual = self.observed().storage(&place.storage, node).cloned();
            let size =
                actual.as_ref().and_then(|fact| fact.known()?.files.get(&place.volume).copied());
            if let Some(size) = size.filter(|size| *size != expected.size_bytes) {
                return Err(ArtifactError::Refused {
                    reason: format!(
                        "{} on {node} has {size} bytes, but the image has {}",
                        place.volid(),
                        expected.size_bytes
                    ),
                    hint: "a different file already has this name. Choose another file_name, or \
                           set overwrite = true."
                        .to_owned(),
                    place: Some(Common::FILE_NAME),
                });
            }
        }
        let is_unfinished = self.observed().unfinished_uploads.contains(&place.key());
        Ok(StepOutcome {
            is_changed: is_unfinished,
            bytes: Some(expected),
            ..StepOutcome::default()
        })
    }

    async fn distribute(
        &self,
        place: &FilePlace,
        transfer: Transfer,
        is_replacing: bool,
    ) -> Result<(), ArtifactError> {
        let client = self.proxmox()?;
        let targets = place
            .nodes
            .iter()
            .map(|node| NodeStorage { node: node.clone(), storage: place.storage.clone() });
        let distribution = Distribution {
            targets: targets.collect(),
            content: proxmox_content(self.desired.content_kind()),
            file_name: self.desired.file_name.clone(),
            transfer,
            is_replacing,
            restarts: RESTARTS,
            deadline: self.deadline,
        };
        let outcomes = proxmox::distribute(client, &distribution, Some(progress_logger())).await;
        // A shared storage has the file as soon as one transfer succeeded.
        let is_stored = place.is_shared && outcomes.iter().any(|outcome| outcome.result.is_ok());
        for outcome in outcomes {
            if !is_stored && let Err(error) = outcome.result {
                return Err(error.into());
            }
        }
        Ok(())
    }

    pub(super) async fn upload(
        &self,
        place: &FilePlace,
        replaces: bool,
    ) -> Result<StepOutcome, ArtifactError> {
        let expected = self.bytes()?;
        let path = self.image_path().await?;
        if let Some(entry) = self.image_entry.lock().await.as_ref() {
            let cluster = self.observed().cluster.clone();
            let file = place.key();
            entry.journal(&JournalEntry { cluster, file }).await?;
        }
        let source = proxmox::Source::file(&path, &expected.sha256)
            .await
            .map_err(|source| cache::Error::File { path, source })?;
        let is_changed = match self.distribute(place, Transfer::Upload(source), replaces).await {
            Ok(()) => true,
            // A concurrent apply has already uploaded the same image.
            Err(fault) if fault.exists_with_size(expected.size_bytes) => false,
            Err(fault) => return Err(fault),
        };
        Ok(StepOutcome { is_changed, bytes: Some(expected), ..StepOutcome::default() })
    }

    pub(super) async fn download(
        &self,
        place: &FilePlace,
        replaces: bool,
    ) -> Result<StepOutcome, ArtifactError> {
        let expected = self.bytes()?;
        let url = self.desired.image_url().unwrap_or_default();
        if is_zstd(&url) {
            return Err(ArtifactError::Refused {
                reason: "nodes cannot decompress a raw image that they download".to_owned(),
                hint: "set transfer = \"upload\", or image_format = \"qcow2\".".to_owned(),
                place: None,
            });
        }
        let existed = place.nodes.iter().all(|node| {
            let observed = self.observed();
            let fact =
                observed.storage(&place.storage, node).and_then(|fact| fact.known().cloned());
            fact.is_some_and(|actual| actual.files.contains_key(&place.volume))
        });
        let transfer = Transfer::Download {
            url: url.clone(),
            sha256: Some(expected.sha256.clone()),
            size_bytes: Some(expected.size_bytes),
        };
        if let Err(fault) = self.distribute(place, transfer, replaces).await {
            return Err(self.diagnose_mismatch(fault, &url, &expected).await);
        }
        Ok(StepOutcome {
            is_changed: replaces || !existed,
            bytes: Some(expected),
            ..StepOutcome::default()
        })
    }

    /// Diagnoses a checksum mismatch on a node: either the source has changed, or the data was
    /// corrupted in transit.
    async fn diagnose_mismatch(
        &self,
        fault: ArtifactError,
        url: &str,
        expected: &Bytes,
    ) -> ArtifactError {
        let Some(got) = fault.received_sha256() else {
            return fault;
        };
        if let Source::Copy(_) = &self.desired.source {
            return cache::Error::Checksum {
                place: url.to_owned(),
                found: got.to_owned(),
                expected: expected.sha256.clone(),
            }
            .into();
        }
        match self.hash_url(url).await {
            Ok(fetched) => self.check_build(&fetched, url).err().unwrap_or(fault),
            Err(_) => fault,
        }
    }

    /// Removes an obsolete file. A missing privilege causes only a warning, because nothing depends
    /// on the removal.
    pub(super) async fn remove_file(
        &self,
        storage: &str,
        node: &str,
        volume: &str,
    ) -> Result<StepOutcome, ArtifactError> {
        let place = self
            .observed()
            .recorded
            .file(storage, node, volume)
            .map(RecordedFile::key)
            .map(Place::Volume);
        let _removing = self.context.claims.lock_for_removal().await;
        if place.is_some_and(|place| self.context.claims.release(&self.id, &place)) {
            self.warn_handed_over(&format!("{storage}:{volume} on {node}"));
            return Ok(StepOutcome::default());
        }
        let name = volume.split_once('/').map_or(volume, |(_, name)| name);
        let kind = proxmox_content(ContentKind::of(name));
        let client = self.proxmox()?;
        let removed = client.delete(node, storage, kind, name, self.deadline).await;
        if let Err(error) = removed {
            if !matches!(error.kind(), proxmox::ErrorKind::Forbidden(_)) {
                return Err(error.into());
            }
            self.warn(Diagnostic::warning(
                format!("{storage}:{volume} was not removed from {node}"),
                format!(
                    "The Proxmox user is not allowed to delete it: {}. Delete the file manually \
                     once no VM boots from it, or grant the privilege.",
                    runtime::diagnostics::chain(&error)
                ),
            ));
            return Ok(StepOutcome::default());
        }
        Ok(StepOutcome { is_changed: true, ..StepOutcome::default() })
    }
}

/// Logs upload progress separately for each node.
fn progress_logger() -> Watch {
    let progress_by_target: Mutex<BTreeMap<String, Progress>> = Mutex::default();
    Arc::new(move |actual| {
        let what = format!("uploading to {} on {}", actual.storage, actual.node);
        let mut progress_by_target = progress_by_target.lock();
        progress_by_target
            .entry(what.clone())
            .or_insert_with(|| Progress::bytes(what))
            .at(actual.done_bytes, Some(actual.total_bytes));
    })
}
