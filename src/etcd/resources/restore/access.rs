//! The saved users, roles and revocations that a restore brings back (ADR 35).

use planner::backup::{
    Catalogue, ClusterIdentity, Lineage, MANIFEST_FORMAT, Manifest, Relation,
    access::{Record, RecordName, Rules},
};
use store::Bucket;

use super::{
    Error, Keys,
    backup::{Key, Saved},
};

const MAX_RECORD_BYTES: u64 = 16 << 20;

/// Where a cluster's records are.
pub(super) struct Records<'a> {
    pub(super) bucket: &'a Bucket,
    pub(super) keys: &'a Keys<'a>,
    pub(super) folder: &'a str,
}

impl Records<'_> {
    /// Takes the users and roles from the restored cluster's own history, or else from the cluster
    /// of the `backup`, and the revocations from every history.
    pub(super) async fn find(
        &self,
        catalogue: &Catalogue,
        lineage: &Lineage,
        backup: &Manifest,
    ) -> Result<Saved, Error> {
        let all = RecordName::all(&catalogue.files, &backup.client_name);
        let source = ClusterIdentity::parse(&backup.cluster_id);
        let mut saved = Saved::default();
        let mut usable = all.clone();
        usable.retain(|name| {
            name.cluster_identity() == source
                || !catalogue.is_abandoned(name.cluster_identity(), lineage)
        });
        let mut current = RecordName::with_rules(&usable, lineage);
        // An operator who names a later incarnation has an outdated state.
        if current.is_empty() || source.relative_to(lineage.identity()) == Relation::Later {
            current = RecordName::with_rules(&usable, &Lineage::latest_of(source.id));
        }
        let own_id = current.first().map(|name| name.cluster_identity().id);
        let newest_id = all.first().map(|name| name.cluster_identity().id);
        saved.newer_id = newest_id.filter(|id| Some(*id) != own_id).map(str::to_owned);
        let mut others = RecordName::with_revocations(&all);
        others.retain(|name| !current.contains(name));
        for name in current.iter().chain(&others) {
            let path = name.path();
            let record = match self.read(&path).await? {
                Ok(record) => record,
                Err(why) => {
                    saved.error = Some(format!("{path} {why}"));
                    continue;
                }
            };
            saved.revoked.get_or_insert_default().extend(record.manifest.revoked.iter().flatten());
            if saved.rules.is_none() && current.contains(name) {
                match Box::pin(self.open(&record, &path)).await {
                    Ok(rules) => saved.rules = Some((rules, record.manifest.taken_ms)),
                    Err(error) => {
                        saved.error = Some(format!("{path} cannot be decrypted: {error}"));
                    }
                }
            }
        }
        Ok(saved)
    }

    /// Reads a record. The inner error says why the record is unusable. The outer error is a
    /// failure of the bucket that may be temporary.
    async fn read(&self, path: &str) -> Result<Result<Record, String>, Error> {
        let text = match self.bucket.read(&format!("{}{path}", self.folder), MAX_RECORD_BYTES).await
        {
            Err(error)
                if !matches!(
                    error.kind,
                    store::ErrorKind::Unreachable | store::ErrorKind::Busy
                ) =>
            {
                return Ok(Err(format!("cannot be read: {error}")));
            }
            read => read?,
        };
        let record = serde_json::from_slice::<Record>(&text).ok();
        let record = record.filter(|record| record.manifest.format <= MANIFEST_FORMAT);
        Ok(record.ok_or_else(|| "cannot be parsed".to_owned()))
    }

    async fn open(&self, record: &Record, path: &str) -> Result<Rules, Error> {
        match self.keys.key(path, Some(&record.manifest.sealed)).await? {
            Key::Identity(identity) => Ok(store::open_rules(record, identity).await?),
            _ => Err(Error::NoIdentity(path.to_owned())),
        }
    }
}
