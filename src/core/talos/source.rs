//! Finds the control planes to take a snapshot from, and stores it.

use formats::backup::{
    Credentials, Encryption, Manifest,
    talos::{Address, Histories, Selection},
};
use futures::future::join_all;
use store::{Destinations, ErrorKind, Written};
use tokio::sync::mpsc;

use crate::{Api, Error, api::Voter};

const BUFFERED_CHUNKS: usize = 32;

/// The control planes of one etcd cluster, with the history of its backups.
#[derive(Debug)]
pub struct Source {
    api: Api,
    /// In the order in which they are tried. There is at least one.
    voters: Vec<Voter>,
    /// The history, and what a backup has to report.
    pub selection: Selection,
}

impl Source {
    /// `id` is the cluster's [`id`](formats::backup::talos::id).
    pub async fn find(
        api: Api,
        addresses: &[Address],
        id: &str,
        places: Destinations<'_>,
    ) -> Result<Self, Error> {
        // The histories are read before the probes, so that no concurrent backup can have recorded
        // a later position than the probes.
        let mut histories = Histories::read(id, &[]);
        if let Some(bucket) = places.bucket {
            histories = Histories::read(id, &bucket.list(places.folder).await?);
        }
        if histories.is_empty()
            && let Some(directory) = places.directory
        {
            histories = Histories::read(id, &directory.list()?);
        }
        let mut voters = Vec::new();
        let mut faults = Vec::new();
        for probe in join_all(addresses.iter().map(|address| api.probe(address))).await {
            match probe {
                Ok(voter) => voters.push(voter),
                Err(why) => faults.push(why),
            }
        }
        let positions: Vec<_> = voters.iter().map(|one| (&one.address, &one.position)).collect();
        let selection = histories.select(&positions).ok_or(Error::Unavailable(faults))?;
        voters.retain(|voter| !selection.other_cluster_nodes.contains(&voter.address));
        // The leader is tried last, because it is busier.
        voters.sort_by_key(|voter| voter.status.leader == voter.status.member_id);
        Ok(Self { api, voters, selection })
    }

    /// The size of the database.
    pub fn size_bytes(&self) -> u64 {
        self.voters[0].status.size_bytes
    }

    /// Like [`store::back_up`], from the first control plane that sends a whole snapshot. `count`
    /// gets the size of each chunk.
    pub async fn back_up(
        &self,
        mut places: Destinations<'_>,
        schedule: &str,
        (encryption, credentials): (&Encryption, Option<&Credentials>),
        draft: Manifest,
        count: impl Fn(usize),
    ) -> Result<Written, Error> {
        let record = self.voters[0].position.path(&self.selection.history, draft.taken_ms);
        if let Some(directory) = places.directory {
            directory.file(&record)?.complete()?;
        }
        let mut lost = None;
        if let Some(bucket) = places.bucket {
            match bucket.create(&format!("{}{record}", places.folder), Vec::new()).await {
                Ok(_) => {}
                Err(error) if places.directory.is_none() => return Err(error.into()),
                Err(error) => {
                    places.bucket = None;
                    lost = Some(error);
                }
            }
        }
        let mut faults = Vec::new();
        for Voter { address, position, .. } in &self.voters {
            // A host may have waited for another one since the first probe.
            let voter = match self.api.probe(address).await {
                Ok(voter) if voter.position.continues(position) => voter,
                other => {
                    faults.push(
                        other.err().unwrap_or_else(|| format!("{address}: its etcd was replaced")),
                    );
                    continue;
                }
            };
            let draft = Manifest {
                cluster_id: self.selection.history.clone(),
                member: address.to_string(),
                etcd_version: voter.status.version.clone(),
                size: voter.status.size_bytes,
                has_quorum: Some(true),
                ..draft.clone()
            };
            let (sender, snapshot) = mpsc::channel(BUFFERED_CHUNKS);
            let writing =
                store::back_up(places, schedule, encryption, credentials, draft, snapshot);
            match tokio::join!(voter.read(sender, &count), Box::pin(writing)) {
                (read, Err(error)) if error.kind == ErrorKind::Damaged => {
                    faults.push(format!(
                        "{address}: {}",
                        read.err().unwrap_or_else(|| error.to_string())
                    ));
                }
                (_, written) => {
                    let written = written?;
                    return Ok(Written { lost: written.lost.or(lost), ..written });
                }
            }
        }
        Err(Error::Unavailable(faults))
    }
}
