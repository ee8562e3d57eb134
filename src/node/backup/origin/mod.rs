//! Stores one snapshot, from a member or from a Talos cluster.

pub(super) mod send;
pub(super) mod snapshot;
pub(super) mod source;
pub(super) mod talos;

use formats::backup::{Job, Manifest, Secrets};
use store::{Destinations, Written};
use tokio::sync::mpsc;

use self::{snapshot::BUFFERED_CHUNKS, source::Source};
use super::{
    attempt::{Part, Warning},
    destination::store_failure,
};
use crate::{clock, failure::Failed, files::root::Root, progress::Tracker};

pub(super) enum Origin {
    Member(Box<Source>),
    Talos(talos_etcd::Source),
}

impl Origin {
    /// `is_forced` also accepts a member without quorum.
    pub(super) async fn member(root: &Root, job: &Job, is_forced: bool) -> Result<Self, Failed> {
        let found = if is_forced {
            source::find_even_without_quorum(root, &source::request(job)).await
        } else {
            source::find(root, &source::request(job)).await
        };
        Ok(Self::Member(Box::new(found?)))
    }

    pub(super) fn size_bytes(&self) -> u64 {
        match self {
            Self::Member(source) => source.fact.database_size_bytes.try_into().unwrap_or_default(),
            Self::Talos(source) => source.size_bytes(),
        }
    }

    pub(super) fn warnings(&self) -> Vec<Warning> {
        match self {
            Self::Member(source) => source.warnings(),
            Self::Talos(source) => source
                .selection
                .warnings()
                .into_iter()
                .map(|text| (Part::Divergence, text))
                .collect(),
        }
    }

    pub(super) async fn take(
        &self,
        root: &Root,
        job: &Job,
        secrets: &Secrets,
        places: Destinations<'_>,
    ) -> Result<Written, Failed> {
        match self {
            Self::Member(source) => {
                Box::pin(back_up_member(root, job, secrets, places, source)).await
            }
            Self::Talos(source) => Box::pin(talos::take(job, secrets, places, source)).await,
        }
    }
}

async fn back_up_member(
    root: &Root,
    job: &Job,
    secrets: &Secrets,
    places: Destinations<'_>,
    source: &Source,
) -> Result<Written, Failed> {
    let (sender, snapshot) = mpsc::channel(BUFFERED_CHUNKS);
    let keys = if source.fact.linearizable {
        source::count_keys(root, &source.query, source.fact.revision).await
    } else {
        None
    };
    let metadata = source.metadata(root, job.cluster.as_str(), &job.configuration_file);
    let draft = Manifest {
        client_name: job.client_name.clone(),
        etcd_version: metadata.version,
        revision_at_least: metadata.revision,
        has_quorum: Some(source.fact.linearizable),
        keys,
        size: metadata.size,
        compression: job.compression,
        limits: metadata.limits.into_iter().collect(),
        revoked: Some(formats::pki::revocation::from_wire(&metadata.revoked)),
        ..Manifest::draft(job.cluster.as_str(), &job.cluster_id, &metadata.node, clock::now_ms())
    };
    let tracker = Tracker::new(job.cluster.as_str(), draft.size);
    let track = |chunk: Vec<u8>| {
        tracker.add(chunk.len());
        chunk
    };
    let (read, written) = tokio::join!(
        snapshot::read(root, source, sender, track),
        store::back_up(
            places,
            job.name.as_str(),
            &job.encryption,
            secrets.encrypting(&job.encryption),
            draft,
            snapshot
        )
    );
    read?;
    written.map_err(store_failure)
}
