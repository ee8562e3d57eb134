//! The bucket that the provider and the hosts share.

use std::{io::Read, thread};

use formats::backup::Listed;
use store::{DecryptingReader, in_process};

use super::snapshot::{Delta, Snapshot};
use crate::model::{
    etcd::database::Point,
    world::{Shared, World, locked},
};

/// The name is reserved, so a request that bypassed the model would reach no server.
pub(crate) const ENDPOINT: &str = "http://store.invalid";
pub(crate) const NAME: &str = "backups";
/// Decrypts all backups.
pub(crate) const IDENTITY: &str = include_str!("../../../fixtures/backup/0.3.0/identity.txt");

pub(crate) fn recipient() -> &'static str {
    IDENTITY
        .split_whitespace()
        .find(|word| word.starts_with("age1"))
        .expect("a comment with the public key")
}

/// Answers the S3 requests that this thread makes from now on.
pub(crate) fn serve(world: &Shared) {
    let world = world.clone();
    in_process::serve(move |sent| {
        let target = sent.uri.strip_prefix(ENDPOINT).expect("a request to the store");
        let headers =
            sent.headers.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        let request = cloud::Request {
            headers: headers.collect(),
            body: sent.body.to_vec(),
            ..cloud::Request::new(sent.method, target)
        };
        let mut world = locked(&world);
        world.bucket.now_s = Some(world.now_ms / 1000);
        let cloud::Reply { status, headers, body, .. } = world.bucket.answer(request);
        in_process::Response { status, headers, body }
    });
}

pub(crate) fn decrypt(object: &[u8]) -> Vec<u8> {
    let (sender, pieces) = tokio::sync::mpsc::channel(1);
    sender.try_send(Ok(object.to_vec())).expect("room for one piece");
    drop(sender);
    // The reader blocks, which Tokio forbids on its own threads.
    let reading = thread::spawn(|| {
        let mut content = Vec::new();
        DecryptingReader::new(pieces, IDENTITY)
            .expect("the identity")
            .read_to_end(&mut content)
            .map(|_| content)
    });
    reading.join().expect("decrypting does not panic").expect("an intact object")
}

impl World {
    pub(crate) fn put(&mut self, path: String, content: Vec<u8>) {
        self.bucket.now_s = Some(self.now_ms / 1000);
        self.bucket.put(path, content);
    }

    pub(crate) fn list(&self, folder: &str) -> Vec<Listed> {
        let objects = self.bucket.whole.iter();
        objects
            .filter_map(|(key, bytes)| {
                Some(Listed {
                    path: key.strip_prefix(folder)?.to_owned(),
                    size: bytes.len() as u64,
                    written_s: 0,
                })
            })
            .collect()
    }

    /// The plaintext of the object at a presigned URL.
    pub(crate) fn download(&mut self, url: &str) -> Option<Vec<u8>> {
        let reply = self.bucket.answer(cloud::Request::new("GET", url.strip_prefix(ENDPOINT)?));
        (reply.status == 200).then(|| decrypt(&reply.body))
    }

    /// The first and the last point that each complete snapshot of a member leads to. This reads
    /// the contents of snapshots and deltas, whereas the provider decides by their names.
    pub(crate) fn recoverable(&self) -> Vec<(Point, Point)> {
        let objects = &self.bucket.whole;
        let ending = |end| {
            objects
                .iter()
                .filter(|(key, _)| !self.foreign_objects.contains(*key))
                .filter_map(move |(key, bytes)| Some((key.strip_suffix(end)?, decrypt(bytes))))
        };
        let mut deltas: Vec<Delta> = ending(".delta.age")
            .map(|(_, bytes)| serde_json::from_slice(&bytes).expect("a delta"))
            .collect();
        deltas.sort_by_key(|delta| delta.after);
        let complete =
            ending(".db.age").filter(|(stem, _)| objects.contains_key(&format!("{stem}.json")));
        let window = |(stem, bytes): (&str, Vec<u8>)| {
            let first = Snapshot::parse(&bytes).expect("a snapshot").point;
            let mut last = first;
            // Only its marker tells which timeline a snapshot belongs to.
            let name = stem.rsplit('/').next().unwrap_or_default();
            let (taken, series) = name.split_once('-').expect("a time and an owner");
            let marker = format!("/{series}/{taken}-");
            let is_marker =
                |key: &String| key.contains(&marker) && key.rsplit('.').next() == Some("base");
            let has_marker = objects.keys().any(is_marker);
            for delta in deltas.iter().filter(|_| has_marker) {
                if delta.continues(last) {
                    last.revision = last.revision.max(delta.to);
                }
            }
            (first, last)
        };
        complete.map(window).collect()
    }
}
