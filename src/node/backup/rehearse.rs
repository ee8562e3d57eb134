//! A backup that was restored once is one. The newest is restored into a member of its own, which is thrown away.

use std::{
    fs,
    io::{self, Read, Write as _},
    net::{Ipv4Addr, TcpListener},
    os::unix::fs::{DirBuilderExt, OpenOptionsExt},
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use formats::{
    backup::{
        BackupName, Encryption, Job, Manifest, REVISION_BUMP, Sealed, Secrets, complete, folder,
        revision_flags,
    },
    name::Name,
};
use store::{Bucket, Checked, Guarded, Kms, Opened};
use tokio::{process::Command, task::spawn_blocking, time::timeout};

use super::{
    destination::{of_store, open},
    source,
};
use crate::{
    clock, disk_space,
    failure::Failed,
    files::root::Root,
    observe,
    pki::ca,
    proto::{EtcdFact, EtcdQuery, failure::Kind},
    secret::Secret,
    system::command,
};

/// Where it happens. A run that was cut off leaves it to the next one.
const PLACE: &str = "/var/lib/etcd-node/rehearsal";

/// Largest manifest, in bytes.
const MANIFEST: u64 = 1 << 20;

/// Bytes that are read at once.
const PIECE: usize = 256 << 10;

/// For a member of its own: the file, the database, a log of 64 MiB.
const COPIES: u64 = 2;
const LOG: u64 = 64 << 20;

/// For the whole, beside what its size needs; and bytes in a second that every way has.
const BASE: Duration = Duration::from_mins(5);
const SLOWEST: u64 = 2 << 20;

/// Between two questions whether the member serves.
const PAUSE: Duration = Duration::from_millis(300);

/// Heap of etcd's programs, so that the member beside them has its memory.
const HEAP: (&str, &str) = ("GOMEMLIMIT", "512MiB");

/// Options that say which member it is and where it listens.
const OWN: [&str; 8] = [
    "name:",
    "data-dir:",
    "wal-dir:",
    "listen-",
    "advertise-",
    "initial-",
    "log-outputs:",
    "log-rotation",
];

/// What came of it.
pub(super) enum Outcome {
    /// It can be restored.
    Restored(String),
    /// The cluster needs all its hosts now. The next run tries again.
    Postponed(String),
}

/// Restores the newest backup of a job.
///
/// # Errors
/// It cannot be restored, or that cannot be found out.
pub(super) async fn rehearse(root: &Root, job: &Job, secrets: &Secrets) -> Result<Outcome, Failed> {
    let programs = match &job.ca_directory {
        Some(_) => None,
        None => match source::all(root, &source::request(job)).await {
            Ok(source) => Some(format!("/opt/etcd/{}", source.fact.version)),
            Err(why) => return Ok(Outcome::Postponed(format!("the rehearsal waits: {why}"))),
        },
    };
    let credentials = secrets.reading.as_ref().or(secrets.writing.as_ref());
    let bucket = open(job, credentials).await.map_err(of_store)?;
    let bucket = bucket.ok_or_else(|| Failed::invalid("rehearsal", "there is no bucket"))?;
    let folder = folder(job.s3.as_ref().map_or("", |s3| &s3.prefix), &job.cluster);
    let whole = complete(&bucket.list(&folder).await.map_err(of_store)?);
    let mut names = whole.into_iter().map(|(name, _)| name);
    let name = names
        .find(|name| name.cluster_id == job.cluster_id && name.schedule == job.name.as_str())
        .ok_or_else(|| Failed::new(Kind::NotFound, "rehearsal", "there is no backup"))?;
    let found = Box::pin(restore(
        root,
        job,
        secrets,
        (&bucket, &folder, &name),
        programs,
    ))
    .await;
    // The key for reading may not write.
    if let Ok(Some(bucket)) = open(job, secrets.writing.as_ref()).await {
        note(&bucket, &folder, &name, job, &found).await;
    }
    Ok(Outcome::Restored(format!(
        "restored {} to see that it can be: {}",
        name.snapshot(),
        found?
    )))
}

/// Restores one backup with the etcd in the directory `programs`, or a CA without one. Gives what it found.
async fn restore(
    root: &Root,
    job: &Job,
    secrets: &Secrets,
    (bucket, folder, name): (&Bucket, &str, &BackupName),
    programs: Option<String>,
) -> Result<String, Failed> {
    let path = format!("{folder}{}", name.manifest());
    let manifest = bucket.read(&path, MANIFEST).await.map_err(of_store)?;
    let manifest: Manifest = serde_json::from_slice(&manifest)
        .map_err(|error| damaged(&path, &format!("it cannot be read: {error}")))?;
    if manifest.cluster_id != job.cluster_id {
        return Err(damaged(&path, "it is of another cluster"));
    }
    let place = root.at(PLACE).join(job.name.as_str());
    let prepared = prepare(&place, manifest.size);
    // The backup is restored twice.
    let limit = 2 * (BASE + Duration::from_secs(manifest.size / SLOWEST));
    let trial = Trial {
        root,
        job,
        place: &place,
        manifest: &manifest,
    };
    let tried = async {
        prepared?;
        let identity = identity(job, secrets, &manifest).await?;
        let path = format!("{folder}{}", name.snapshot());
        trial.fetch(bucket, &path, identity).await?;
        match &programs {
            Some(programs) => trial.run(programs).await,
            None => trial.sign().await,
        }
    };
    let tried = timeout(limit, Box::pin(tried)).await.unwrap_or_else(|_| {
        let message = format!("it was not done within {} s", limit.as_secs());
        Err(Failed::new(Kind::Deadline, "rehearsal", message))
    });
    let _ = fs::remove_dir_all(&place);
    tried
}

/// Removes what a run that was cut off has left: it is the data, and not encrypted.
pub(super) fn forget(root: &Root, schedule: &Name) {
    let _ = fs::remove_dir_all(root.at(PLACE).join(schedule.as_str()));
}

fn damaged(what: &str, why: &str) -> Failed {
    Failed::new(Kind::ChecksumMismatch, what, format!("{what}: {why}"))
}

/// An empty place for it, if there is room.
fn prepare(place: &Path, size: u64) -> Result<(), Failed> {
    let _ = fs::remove_dir_all(place);
    let made = fs::DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(place);
    made.map_err(|error| Failed::io("making", place, &error))?;
    let (needed, free) = (size * COPIES + LOG, disk_space::free_bytes(place));
    if free / 2 < needed {
        let (needed, free) = (needed >> 20, free >> 20);
        let message = format!(
            "a rehearsal takes {needed} MiB, at most half of what is free, which is {free}"
        );
        let place = place.display().to_string();
        return Err(Failed::new(Kind::DiskFull, place, message));
    }
    Ok(())
}

/// What opens the backup.
async fn identity(job: &Job, secrets: &Secrets, manifest: &Manifest) -> Result<Secret, Failed> {
    let identity = match (&manifest.sealed, &job.encryption) {
        (
            Sealed::Kms {
                key_id,
                identity,
                context,
            },
            Encryption::Kms(kms),
        ) => {
            let credentials = secrets.reading.as_ref().or(secrets.writing.as_ref());
            let guarded = Guarded {
                key_id: key_id.clone(),
                secret: identity.clone(),
            };
            let kms = Kms::open(kms, credentials).await.map_err(of_store)?;
            Some(kms.reveal(&guarded, context).await.map_err(of_store)?)
        }
        _ => secrets.identity.clone(),
    };
    let identity = identity.ok_or_else(|| {
        Failed::new(
            Kind::NotFound,
            "rehearsal",
            "there is no identity that opens the backup",
        )
        .hint("Give it as rehearsal.identity, with another secrets_version.")
    })?;
    Ok(Secret::new(identity.into_bytes()))
}

/// Writes beside the backup what was found. The backup is good without it.
async fn note(
    bucket: &Bucket,
    folder: &str,
    name: &BackupName,
    job: &Job,
    found: &Result<String, Failed>,
) {
    let (path, found) = match found {
        Ok(found) => (name.rehearsed(), found.clone()),
        Err(failed) => (name.unrestored(), failed.to_string()),
    };
    let said = serde_json::json!({
        "format": 1,
        "node": job.node,
        "at": clock::text(clock::now_ms()),
        "found": found,
    });
    let _ = bucket
        .replace(&format!("{folder}{path}"), said.to_string().into_bytes())
        .await;
}

struct Trial<'a> {
    root: &'a Root,
    job: &'a Job,
    place: &'a Path,
    manifest: &'a Manifest,
}

impl Trial<'_> {
    fn snapshot(&self) -> PathBuf {
        self.place.join("snapshot.db")
    }

    /// Decrypts the backup into a file, and compares it with its manifest.
    async fn fetch(&self, bucket: &Bucket, path: &str, identity: Secret) -> Result<(), Failed> {
        let pieces = bucket.pieces(path).await.map_err(of_store)?;
        let place = self.snapshot();
        let written = spawn_blocking(move || {
            let identity = String::from_utf8_lossy(identity.expose());
            let mut content = Opened::new(pieces, &identity).map_err(|error| error.to_string())?;
            write(&mut content, &place).map_err(|error| error.to_string())
        });
        let written = written.await;
        let written = written.map_err(|error| Failed::internal("rehearsal", error))?;
        let content = written
            .and_then(Checked::finish)
            .map_err(|why| damaged(path, &why))?;
        if content.sha256 != self.manifest.sha256 || content.size != self.manifest.size {
            let why = "it holds something else than its manifest says";
            return Err(damaged(path, why));
        }
        Ok(())
    }

    /// Signs with the keys of a CA.
    async fn sign(&self) -> Result<String, Failed> {
        let snapshot = self.snapshot();
        let tried = spawn_blocking(move || {
            let packed = fs::read(&snapshot).map(Secret::new);
            ca::try_packed(&packed.map_err(|error| Failed::io("reading", &snapshot, &error))?)
        });
        tried
            .await
            .map_err(|error| Failed::internal("rehearsal", error))??;
        Ok("its keys sign, and lead to the root".to_owned())
    }

    /// Restores twice. The flags of a real restore compact the revision that the manifest describes, so the comparison
    /// needs a restore without them.
    async fn run(&self, programs: &str) -> Result<String, Failed> {
        let (fact, keys) = self.serve(programs, &[]).await?;
        let found = compare(&fact, keys, self.manifest)?;
        let flags = revision_flags(REVISION_BUMP);
        let (fact, _) = self.serve(programs, &flags).await.map_err(|mut failed| {
            failed.0.message = format!(
                "the backup is intact, but restoring it with {} (etcd 3.5.10 or later) failed: {failed}",
                flags.join(" ")
            );
            failed
        })?;
        if fact.revision < REVISION_BUMP {
            let message = format!(
                "the restore did not raise the revision: it is {}",
                fact.revision
            );
            return Err(Failed::new(Kind::ProgramFailed, "rehearsal", message));
        }
        Ok(found)
    }

    /// Restores with these extra flags and runs a member on the data, with the options and certificates of the one on this
    /// host, on the loopback address. Returns its status, and its number of keys at the revision of the manifest.
    async fn serve(
        &self,
        programs: &str,
        flags: &[String],
    ) -> Result<(EtcdFact, Option<i64>), Failed> {
        let [client, peer] =
            free_ports().map_err(|error| Failed::io("listening on", self.place, &error))?;
        let peer = format!("https://127.0.0.1:{peer}");
        let data = self.place.join("data");
        let path = |path: &Path| path.display().to_string();
        let (etcdutl, words) = (
            format!("{programs}/etcdutl"),
            [
                "snapshot".to_owned(),
                "restore".to_owned(),
                path(&self.snapshot()),
                format!("--data-dir={}", path(&data)),
                "--name=rehearsal".to_owned(),
                format!("--initial-cluster=rehearsal={peer}"),
                format!("--initial-advertise-peer-urls={peer}"),
            ],
        );
        let words = [words.as_slice(), flags].concat();
        let restored = spawn_blocking(move || {
            let words: Vec<&str> = words.iter().map(String::as_str).collect();
            command::run_with(&etcdutl, &words, &[HEAP], BASE * 10)
        });
        restored
            .await
            .map_err(|error| Failed::internal("rehearsal", error))??;
        let configuration = self.root.at(&self.job.configuration_file);
        let text = fs::read_to_string(&configuration)
            .map_err(|error| Failed::io("reading", &configuration, &error))?;
        let client = format!("https://127.0.0.1:{client}");
        let text = configured(&text, &path(&data), &client, &peer);
        let file = self.place.join("conf.yaml");
        fs::write(&file, text).map_err(|error| Failed::io("writing", &file, &error))?;
        let mut member = Command::new(format!("{programs}/etcd"));
        let mut member = member
            .arg(format!("--config-file={}", path(&file)))
            .env_clear()
            .env(HEAP.0, HEAP.1)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .kill_on_drop(true)
            .spawn()
            .map_err(|error| Failed::io("starting", Path::new(programs), &error))?;
        let query = EtcdQuery {
            endpoint: client,
            ca_path: self.job.tls.ca_file.clone(),
            certificate_path: self.job.tls.certificate_file.clone(),
            key_path: self.job.tls.key_file.clone(),
            server_name: self.job.server_name.clone(),
            timeout_ms: 3000,
            ..EtcdQuery::default()
        };
        let fact = loop {
            if let Ok(Some(status)) = member.try_wait() {
                let message = format!("a member with its data ends: {status}");
                return Err(Failed::new(Kind::ProgramFailed, "rehearsal", message));
            }
            let fact = observe::member(self.root, &query).await;
            if fact.linearizable {
                break fact;
            }
            tokio::time::sleep(PAUSE).await;
        };
        let keys = source::count_keys(self.root, &query, self.manifest.revision_at_least).await;
        let _ = member.kill().await;
        fs::remove_dir_all(&data).map_err(|error| Failed::io("removing", &data, &error))?;
        Ok((fact, keys))
    }
}

/// Whether a member has what the manifest promises.
fn compare(fact: &EtcdFact, keys: Option<i64>, manifest: &Manifest) -> Result<String, Failed> {
    let (found, promised) = (fact.revision, manifest.revision_at_least);
    if found < promised {
        let message = format!("it holds revision {found}, and its manifest promises {promised}");
        return Err(Failed::new(Kind::ChecksumMismatch, "rehearsal", message));
    }
    let served = format!("a member served its data, at revision {found}");
    match keys.zip(manifest.keys) {
        Some((keys, promised)) if keys != promised => {
            let message = format!("it holds {keys} keys, and its manifest promises {promised}");
            Err(Failed::new(Kind::ChecksumMismatch, "rehearsal", message))
        }
        Some((keys, _)) => Ok(format!("{served}, with all {keys} keys")),
        None => Ok(served),
    }
}

fn write(content: &mut impl Read, place: &Path) -> io::Result<Checked> {
    let mut options = fs::OpenOptions::new();
    let mut file = options
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(place)?;
    let (mut checked, mut piece) = (Checked::default(), vec![0; PIECE]);
    loop {
        let count = content.read(&mut piece)?;
        if count == 0 {
            return Ok(checked);
        }
        checked.take(&piece[..count]);
        file.write_all(&piece[..count])?;
    }
}

/// Two free ports of the loopback address.
fn free_ports() -> io::Result<[u16; 2]> {
    let listen = || TcpListener::bind((Ipv4Addr::LOCALHOST, 0));
    let (one, other) = (listen()?, listen()?);
    Ok([one.local_addr()?.port(), other.local_addr()?.port()])
}

/// The configuration of a member, for one that is alone on the loopback address.
fn configured(text: &str, data: &str, client: &str, peer: &str) -> String {
    let is_own = |line: &&str| OWN.iter().any(|name| line.starts_with(name));
    let kept = text.lines().filter(|line| !is_own(line));
    let kept: String = kept.flat_map(|line| [line, "\n"]).collect();
    format!(
        "name: rehearsal\ndata-dir: {data}\nlisten-client-urls: {client}\nadvertise-client-urls: {client}\n\
         listen-peer-urls: {peer}\ninitial-advertise-peer-urls: {peer}\ninitial-cluster: rehearsal={peer}\n{kept}"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rehearsal_has_the_options_of_the_member_and_nothing_of_its_place() {
        let text = "name: \"etcd-k8s-1\"\ndata-dir: \"/var/lib/etcd/etcd-k8s-1\"\nlisten-metrics-urls: \"http://10.0.1.11:2381\"\n\
                    initial-cluster-state: existing\nquota-backend-bytes: 2147483648\nclient-transport-security:\n  \
                    client-cert-auth: true\n";
        let configured = configured(text, "/x", "https://127.0.0.1:1", "https://127.0.0.1:2");
        assert!(!configured.contains("k8s") && !configured.contains("10.0.1.11"));
        assert!(configured.ends_with("quota-backend-bytes: 2147483648\nclient-transport-security:\n  client-cert-auth: true\n"));
    }
}
