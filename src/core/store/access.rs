//! Writes and decrypts the records of who has access to a cluster.

use std::io::Read as _;

use formats::backup::{
    Credentials, Job, Manifest,
    access::{FOLDER, Record, RecordName, Rules},
};
use tokio::{sync::mpsc, task::spawn_blocking};

use crate::{Bucket, DecryptingReader, Error, ErrorKind, backup::recipients, seal};

const MAX_RULES_BYTES: u64 = 64 << 20;

impl Bucket {
    /// Adds a record, unless the newest one is current.
    pub async fn save_access(
        &self,
        job: &Job,
        credentials: Option<&Credentials>,
        draft: Manifest,
        rules: &Rules,
    ) -> Result<(), Error> {
        let folder = job.folder();
        let files = self.list(&format!("{folder}{FOLDER}")).await?;
        let Some(name) =
            RecordName::next(&files, &draft, rules, job.name.as_str(), &job.chain_settings())
        else {
            return Ok(());
        };
        let (recipients, sealed) =
            recipients(&job.encryption, credentials, &draft, &name.path()).await?;
        let record = Record {
            manifest: Manifest { sealed, ..draft },
            rules: hex::encode(seal(rules.to_json().as_bytes(), &recipients)?),
        };
        let text = serde_json::to_vec(&record).expect("plain data serializes to JSON");
        self.create(&(folder + &name.path()), text).await.map(drop)
    }
}

/// Decrypts the rules of a record.
pub async fn open_rules(record: &Record, identity: String) -> Result<Rules, Error> {
    let damaged =
        || Error::new(ErrorKind::Damaged, "reading the saved users and roles", "they are corrupt");
    let (sender, pieces) = mpsc::channel(1);
    let _ = sender.try_send(Ok(hex::decode(&record.rules).map_err(|_| damaged())?));
    drop(sender);
    let reading = spawn_blocking(move || {
        let mut text = String::new();
        DecryptingReader::new(pieces, &identity)?
            .take(MAX_RULES_BYTES)
            .read_to_string(&mut text)
            .map_err(|_| damaged())?;
        Rules::parse(&text).ok_or_else(damaged)
    });
    Ok(Rules { is_saved: true, ..reading.await.map_err(|_| damaged())?? })
}
