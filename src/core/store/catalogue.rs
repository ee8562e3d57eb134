//! Lists what a bucket has of a cluster.

use formats::{
    backup::{Catalogue, delta, folder},
    name::Name,
};

use crate::{Bucket, Error, Kind};

impl Bucket {
    /// The snapshots and deltas of all clusters with this name.
    pub async fn catalogue(&self, prefix: &str, cluster: &Name) -> Result<Catalogue, Error> {
        // In this order, the snapshot of every listed delta is complete.
        let deltas = match self.list(&delta::folder(prefix, cluster)).await {
            // A policy that was written for snapshots may cover only their folder.
            Err(error) if error.kind == Kind::Denied => None,
            files => Some(files?),
        };
        Ok(Catalogue::new(self.list(&folder(prefix, cluster)).await?, deltas))
    }
}
