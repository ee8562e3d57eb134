//! Takes a job's snapshots through the Talos API.

use formats::backup::{
    Job, Manifest, Secrets,
    talos::{Talos, credentials},
};
use store::{Destinations, Written};
use talos_etcd::{Api, Error, Source};

use crate::backup::destination::{directory, open, store_failure};
use crate::{
    clock,
    failure::Failed,
    files::{bounded, root::Root},
    progress::Tracker,
    proto::failure::Kind,
    secret::Secret,
};

pub(in crate::backup) async fn find(
    root: &Root,
    job: &Job,
    secrets: &Secrets,
    talos: &Talos,
) -> Result<Source, Failed> {
    let read = |path: &str| match bounded::read(&root.at(path)) {
        Ok(file) => Ok(Secret::new(file.bytes)),
        Err(error) => {
            Err(Failed::io("reading", &root.at(path), &error).hint("The next apply rewrites it."))
        }
    };
    let files = credentials(&job.name);
    let certificate = read(&files.certificate_file)?;
    let key = read(&files.key_file)?;
    let api =
        Api::new(talos.root_pem.as_bytes(), certificate.expose(), key.expose()).map_err(failure)?;
    let bucket = open(job, secrets.writing.as_ref()).await.map_err(store_failure)?;
    let folder = &job.folder();
    let directory = directory(root, job);
    let places = Destinations { bucket: bucket.as_ref(), folder, directory: directory.as_ref() };
    Source::find(api, &talos.endpoints, &job.cluster_id, places).await.map_err(failure)
}

pub(super) async fn take(
    job: &Job,
    secrets: &Secrets,
    places: Destinations<'_>,
    source: &Source,
) -> Result<Written, Failed> {
    let tracker = Tracker::new(job.cluster.as_str(), source.size_bytes());
    let draft = Manifest::draft(job.cluster.as_str(), "", "", clock::now_ms());
    let draft = Manifest { compression: job.compression, ..draft };
    let keys = (&job.encryption, secrets.encrypting(&job.encryption));
    let count = |n| tracker.add(n);
    source.back_up(places, job.name.as_str(), keys, draft, count).await.map_err(failure)
}

fn failure(error: Error) -> Failed {
    match error {
        Error::Store(error) => store_failure(error),
        other => Failed::new(Kind::NotYet, "backup", other.to_string()).hint(other.hint()),
    }
}
