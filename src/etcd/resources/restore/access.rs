//! The newest saved users, roles and revocations of the cluster that a backup is from (ADR 35).

use std::collections::BTreeSet;

use planner::backup::{
    Listed, MANIFEST_FORMAT,
    access::{Record, RecordName, Rules},
};
use store::Bucket;

use super::{
    Error, Keys,
    backup::{Key, Saved},
};

const MAX_RECORD_BYTES: u64 = 16 << 20;

/// Reads the newest record of each schedule. `files` is the listing of `folder`.
pub(super) async fn find(
    bucket: &Bucket,
    keys: &Keys<'_>,
    folder: &str,
    files: &[Listed],
    client_name: &str,
) -> Result<Saved, Error> {
    let (mut saved, mut schedules) = (Saved::default(), BTreeSet::new());
    for name in RecordName::all(files, client_name) {
        if !schedules.insert(name.schedule.clone()) {
            continue;
        }
        let path = name.path();
        let text = match bucket.read(&format!("{folder}{path}"), MAX_RECORD_BYTES).await {
            Err(error) if !matches!(error.kind, store::Kind::Unreachable | store::Kind::Busy) => {
                saved.error = Some(format!("{path} cannot be read: {error}"));
                continue;
            }
            read => read?,
        };
        let record = serde_json::from_slice::<Record>(&text)
            .ok()
            .filter(|record| record.manifest.format <= MANIFEST_FORMAT);
        let Some(record) = record else {
            saved.error = Some(format!("{path} cannot be parsed"));
            continue;
        };
        saved.revoked.get_or_insert_default().extend(record.manifest.revoked.iter().flatten());
        if saved.rules.is_none() {
            match Box::pin(open(keys, &record, &path)).await {
                Ok(rules) => saved.rules = Some((rules, record.manifest.taken_ms)),
                Err(error) => saved.error = Some(format!("{path} cannot be decrypted: {error}")),
            }
        }
    }
    Ok(saved)
}

async fn open(keys: &Keys<'_>, record: &Record, path: &str) -> Result<Rules, Error> {
    match keys.key(path, Some(&record.manifest.sealed)).await? {
        Key::Identity(identity) => Ok(store::open_rules(record, identity).await?),
        _ => Err(Error::NoIdentity(path.to_owned())),
    }
}
