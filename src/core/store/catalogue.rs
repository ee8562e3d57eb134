//! Lists what a bucket has of a cluster.

use formats::{
    backup::{Catalogue, Lineage, delta, folder},
    name::Name,
};

use crate::{Bucket, Error, Kind};

/// Largest manifest, in bytes.
pub const MAX_MANIFEST_BYTES: u64 = 1 << 20;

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

    /// Adds the manifests in `folder` on which the choice of the latest backup depends.
    pub async fn read_manifests(
        &self,
        folder: &str,
        catalogue: &mut Catalogue,
        lineage: &Lineage,
    ) -> Result<(), Error> {
        loop {
            let unread = catalogue.unread_manifests(lineage);
            if unread.is_empty() {
                return Ok(());
            }
            for name in unread {
                let text = match self
                    .read(&format!("{folder}{}", name.manifest()), MAX_MANIFEST_BYTES)
                    .await
                {
                    Err(error) if matches!(error.kind, Kind::Unreachable | Kind::Busy) => {
                        return Err(error);
                    }
                    // It is reported if that backup is chosen.
                    read => read.unwrap_or_default(),
                };
                catalogue.add_manifest(name, serde_json::from_slice(&text).ok().as_ref());
            }
        }
    }
}
