//! The jobs and records on a host, and the markers and manifests in its bucket.

use std::{assert_matches, fs, path::Path};

use formats::{
    backup::{CaMarker, Fence, Job, Listed, Manifest, Record, talos::Histories},
    generation::Generation,
    report,
};
use lab::{Host, bucket::Bucket};
use serde_json::{Value as Json, from_value, to_value};

use crate::Outcome;

const FILES: &str = "cd /; find etc/etcd-node var/lib/etcd-node/backups -maxdepth 1 -name '*.json' \
                     ! -name ledger.json";

/// The keys of all objects in the bucket, one on each line.
const OBJECTS: &str = "objects.txt";

/// Checks the records of this build and of every release, and freezes them if `FREEZE` is set.
pub fn keep_and_check_all(kind: &str, host: &Host, bucket: &Bucket) -> Outcome {
    let (fresh, keys) = (tempfile::tempdir()?, bucket.client().keys()?);
    fs::write(fresh.path().join(OBJECTS), keys.join("\n") + "\n")?;
    let mut names = vec![OBJECTS.to_owned(), "manifest.json".to_owned()];
    let manifest = keys.iter().rfind(|key| key.contains("Z-") && key.contains(".json"));
    fs::copy(bucket.path(manifest.ok_or("a manifest")?), fresh.path().join(&names[1]))?;
    for path in host.root_text(&["sh", "-ec", FILES])?.lines() {
        let name = path.split_once("etcd-node/").ok_or("a record")?.1.replace("backups/", "run-");
        let mut record: Json =
            serde_json::from_slice(&fs::read(host.root_directory().join(path))?)?;
        // It names the machine and the directory of the test.
        if let Some(by) = record.get_mut("by") {
            *by = "ops@controller in /srv/infrastructure".into();
        }
        fs::write(fresh.path().join(&name), format!("{record:#}\n"))?;
        names.push(name);
    }
    check(fresh.path())?;
    super::keep_files(kind, fresh.path(), &names)?;
    fs::read_dir(super::fixtures().join(kind))?.try_for_each(|release| check(&release?.path()))
}

fn check(directory: &Path) -> Outcome {
    let (objects, mut jobs) = (fs::read_to_string(directory.join(OBJECTS))?, 0);
    for entry in fs::read_dir(directory)? {
        let name = entry?.file_name().display().to_string();
        if name == OBJECTS {
            continue;
        }
        let stored: Json = serde_json::from_slice(&fs::read(directory.join(&name))?)?;
        let read = match name.split(['-', '.']).next() {
            Some("manifest") => to_value(from_value::<Manifest>(stored.clone())?),
            Some("run") => to_value(from_value::<Record>(stored.clone())?),
            Some("generation") => to_value(from_value::<Generation>(stored.clone())?),
            Some("report") => to_value(from_value::<report::Record>(stored.clone())?),
            Some("backup") => {
                let job: Job = from_value(stored.clone())?;
                check_markers(&job, &objects);
                jobs += 1;
                to_value(job)
            }
            _ => return Err(format!("no type reads {name}").into()),
        }?;
        assert!(contains(&read, &stored), "{name} was {stored}, and is read as {read}");
    }
    assert!(jobs > 0, "{} has no job", directory.display());
    Ok(())
}

/// A later release may add keys.
fn contains(read: &Json, stored: &Json) -> bool {
    match stored {
        Json::Object(entries) => entries.iter().all(|(key, value)| contains(&read[key], value)),
        _ => read == stored,
    }
}

fn check_markers(job: &Job, objects: &str) {
    let listed = |path: &str| Listed { path: path.to_owned(), size: 0, written_s: 0 };
    let paths = objects.lines().filter_map(|key| Some(key.split_once('/')?.1));
    if job.talos.is_some() {
        let records: Vec<_> =
            paths.filter(|path| path.starts_with("positions/")).map(listed).collect();
        assert!(!Histories::read(&job.cluster_id, &records).is_empty(), "{objects}");
    } else if job.ca_directory.is_some() {
        let prefix = CaMarker::prefix(job);
        let markers: Vec<_> =
            paths.filter_map(|path| path.strip_prefix(&prefix)).map(listed).collect();
        let former = CaMarker { id: "former".to_owned(), generation: 1, installed_s: 0 };
        assert_matches!(former.fence(&markers, false), Fence::Superseded(_), "{objects}");
    }
}
