//! Restore tests (rehearsals): restores the newest backup into a temporary member.

mod deltas;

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
        BackupName, Catalogue, Encryption, Job, Manifest, REVISION_BUMP, Sealed, Secrets,
        exceeds_quota, revision_flags,
    },
    name::Name,
    timestamp::rfc3339,
};
use store::{Bucket, Checked, DecryptingReader, KmsCiphertext, KmsClients, MAX_MANIFEST_BYTES};
use tokio::{process::Command, task::spawn_blocking, time::Instant};

use super::{
    destination::{open, store_failure},
    limits,
    origin::source,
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

/// The working directory. The next run cleans up after an interrupted one.
const WORK_DIRECTORY: &str = "/var/lib/etcd-node/rehearsal";

const CHUNK_BYTES: usize = 256 << 10;

/// Disk space that the temporary member needs: two copies of the data (snapshot and database) and
/// one WAL segment.
const DATA_COPIES: u64 = 2;
const WAL_BYTES: u64 = 64 << 20;

/// The time limit for starting on the restored data before the allowance for its size, and the
/// lowest expected throughput of the disk. Downloads end only if they stall.
const BASE_TIMEOUT: Duration = Duration::from_mins(5);
const MIN_BYTES_PER_SECOND: u64 = 2 << 20;

const POLL_INTERVAL: Duration = Duration::from_millis(300);

/// Caps the heap of etcd and etcdutl, to leave memory for the production member.
const MEMORY_LIMIT: (&str, &str) = ("GOMEMLIMIT", "512MiB");

/// Prefixes of the options that identify a member or set its addresses and paths.
const IDENTITY_OPTIONS: [&str; 8] = [
    "name:",
    "data-dir:",
    "wal-dir:",
    "listen-",
    "advertise-",
    "initial-",
    "log-outputs:",
    "log-rotation",
];

pub(super) enum Outcome {
    Restored(String),
    /// The cluster is degraded and should not get extra load. The next run tries again.
    Postponed(String),
}

/// Tests the newest backup of a job. Fails if the restore fails or cannot be attempted.
pub(super) async fn rehearse(root: &Root, job: &Job, secrets: &Secrets) -> Result<Outcome, Failed> {
    let binaries = match &job.ca_directory {
        Some(_) => None,
        None => match source::find_if_all_healthy(root, &source::request(job)).await {
            Ok(source) => Some(format!("/opt/etcd/{}", source.fact.version)),
            Err(why) => {
                return Ok(Outcome::Postponed(format!("the restore test was postponed: {why}")));
            }
        },
    };
    let credentials = secrets.reading.as_ref().or(secrets.writing.as_ref());
    let bucket = open(job, credentials).await.map_err(store_failure)?;
    let bucket =
        bucket.ok_or_else(|| Failed::invalid("rehearsal", "a restore test requires a bucket"))?;
    let folder = job.folder();
    let catalogue = Catalogue::new(bucket.list(&folder).await.map_err(store_failure)?, None);
    let name = match catalogue.newest(&job.cluster_id, job.name.as_str()) {
        Some(name) => name.clone(),
        None if job.cluster_identity().incarnation > 1 => {
            let text = "the restore test was postponed until the first backup after the recovery";
            return Ok(Outcome::Postponed(text.to_owned()));
        }
        None => return Err(Failed::new(Kind::NotFound, "rehearsal", "there is no backup to test")),
    };
    let found =
        Box::pin(restore(root, job, secrets, (&bucket, &folder, &name), binaries.as_deref(), None))
            .await;
    // The credentials for reading may lack write access.
    if let Ok(Some(bucket)) = open(job, secrets.writing.as_ref()).await {
        write_marker(&bucket, &folder, &name, job, &found).await;
    }
    let mut text = format!("restore test of {} passed: {}", name.snapshot(), found?);
    if job.deltas.is_some()
        && let Some(replay) = Box::pin(deltas::choose(root, &bucket, job, &folder)).await?
    {
        let backup = (&bucket, folder.as_str(), &replay.recovery.snapshot);
        let replayed = restore(root, job, secrets, backup, binaries.as_deref(), Some(&replay));
        text = format!("{text}; {}", Box::pin(replayed).await?);
    }
    Ok(Outcome::Restored(text))
}

/// Restores one backup with the etcd binaries in `binaries`, or a CA backup if that is `None`.
/// With a `replay`, its deltas are applied first. Returns a summary.
async fn restore(
    root: &Root,
    job: &Job,
    secrets: &Secrets,
    (bucket, folder, name): (&Bucket, &str, &BackupName),
    binaries: Option<&str>,
    replay: Option<&deltas::Replay>,
) -> Result<String, Failed> {
    let path = format!("{folder}{}", name.manifest());
    let manifest = bucket.read(&path, MAX_MANIFEST_BYTES).await.map_err(store_failure)?;
    let manifest: Manifest = serde_json::from_slice(&manifest)
        .map_err(|error| damaged(&path, &format!("the manifest cannot be parsed: {error}")))?;
    if manifest.cluster_id != job.cluster_id {
        return Err(damaged(&path, "the backup belongs to a different cluster"));
    }
    let place = root.at(WORK_DIRECTORY).join(job.name.as_str());
    let prepared = prepare(&place, manifest.size);
    let test = RestoreTest { root, job, place: &place, manifest: &manifest };
    let result = async {
        prepared?;
        let identity = identity(job, secrets, &KmsClients::default(), &manifest).await?;
        let path = format!("{folder}{}", name.snapshot());
        test.fetch(bucket, &path, identity).await?;
        match (binaries, replay) {
            (Some(binaries), Some(replay)) => {
                Box::pin(test.replay(bucket, secrets, binaries, replay)).await
            }
            (Some(binaries), None) => test.run(binaries).await,
            (None, _) => test.sign().await,
        }
    };
    let result = Box::pin(result).await;
    let _ = fs::remove_dir_all(&place);
    result
}

/// Removes what an interrupted run left behind, which includes unencrypted data.
pub(super) fn clean_up(root: &Root, schedule: &Name) {
    let _ = fs::remove_dir_all(root.at(WORK_DIRECTORY).join(schedule.as_str()));
}

fn damaged(what: &str, why: &str) -> Failed {
    Failed::new(Kind::ChecksumMismatch, what, format!("{what}: {why}"))
}

/// Creates an empty working directory and checks the free space.
fn prepare(place: &Path, size: u64) -> Result<(), Failed> {
    let _ = fs::remove_dir_all(place);
    let created = fs::DirBuilder::new().recursive(true).mode(0o700).create(place);
    created.map_err(|error| Failed::io("creating", place, &error))?;
    let needed = size * DATA_COPIES + WAL_BYTES;
    let free = disk_space::free_bytes(place);
    if free / 2 < needed {
        let needed = needed >> 20;
        let free = free >> 20;
        let message = format!(
            "the restore test needs {needed} MiB, but may use at most half of the {free} MiB that \
             are free"
        );
        let place = place.display().to_string();
        return Err(Failed::new(Kind::DiskFull, place, message));
    }
    Ok(())
}

/// The age private key that decrypts the backup.
async fn identity(
    job: &Job,
    secrets: &Secrets,
    clients: &KmsClients,
    manifest: &Manifest,
) -> Result<Secret, Failed> {
    let identity = match (&manifest.sealed, &job.encryption) {
        (Sealed::Kms { key_id, identity, context }, Encryption::Kms(kms)) => {
            let credentials = secrets.decrypting(kms);
            let guarded = KmsCiphertext { key_id: key_id.clone(), secret: identity.clone() };
            let kms = clients.get(kms, credentials).await.map_err(store_failure)?;
            Some(kms.reveal(&guarded, context).await.map_err(store_failure)?)
        }
        (Sealed::Passphrase { identity }, Encryption::Passphrase(_)) => {
            let passphrase = secrets.passphrase.clone().unwrap_or_default();
            let unlocked = store::unlock_key(identity.clone(), passphrase).await;
            Some(unlocked.map_err(store_failure)?)
        }
        _ => secrets.identity.clone(),
    };
    let identity = identity.ok_or_else(|| {
        Failed::new(
            Kind::NotFound,
            "rehearsal",
            "no age identity is configured to decrypt the backup",
        )
        .hint("Set `rehearsal.identity` and change `secrets_version`.")
    })?;
    Ok(Secret::new(identity.into_bytes()))
}

/// Stores the result beside the backup. A failure to do so is ignored.
async fn write_marker(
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
    let marker = serde_json::json!({
        "format": 1,
        "node": job.node,
        "at": rfc3339(clock::now_ms()),
        "found": found,
    });
    let _ = bucket.replace(&format!("{folder}{path}"), marker.to_string().into_bytes()).await;
}

struct RestoreTest<'a> {
    root: &'a Root,
    job: &'a Job,
    place: &'a Path,
    manifest: &'a Manifest,
}

impl RestoreTest<'_> {
    fn snapshot(&self) -> PathBuf {
        self.place.join("snapshot.db")
    }

    /// Decrypts the backup into a file and verifies it against its manifest.
    async fn fetch(&self, bucket: &Bucket, path: &str, identity: Secret) -> Result<(), Failed> {
        let chunks = bucket.pieces(path).await.map_err(store_failure)?;
        let place = self.snapshot();
        // A small object can decompress to more than the disk holds. The margin is for the
        // checksum.
        let limit = self.manifest.size.saturating_add(CHUNK_BYTES as u64);
        let written = spawn_blocking(move || {
            let identity = String::from_utf8_lossy(identity.expose());
            let content =
                DecryptingReader::new(chunks, &identity).map_err(|error| error.to_string())?;
            write(&mut content.take(limit), &place).map_err(|error| error.to_string())
        });
        let written = written.await;
        let written = written.map_err(|error| Failed::internal("rehearsal", error))?;
        let content = written.and_then(Checked::finish).map_err(|why| damaged(path, &why))?;
        if content.sha256 != self.manifest.sha256 || content.size != self.manifest.size {
            let why = "the content does not match the manifest's checksum or size";
            return Err(damaged(path, why));
        }
        Ok(())
    }

    fn check_quota(&self, size: u64) -> Result<(), Failed> {
        let limits = limits::read(&self.root.at(&self.job.configuration_file));
        match exceeds_quota(size, limits.get("quota-backend-bytes").copied().unwrap_or_default()) {
            Some([why, hint]) => Err(Failed::new(Kind::DiskFull, "rehearsal", why).hint(hint)),
            None => Ok(()),
        }
    }

    /// Tests a CA backup by signing with its keys.
    async fn sign(&self) -> Result<String, Failed> {
        let snapshot = self.snapshot();
        let result = spawn_blocking(move || {
            let packed = fs::read(&snapshot).map(Secret::new);
            ca::test_archive(&packed.map_err(|error| Failed::io("reading", &snapshot, &error))?)
        });
        result.await.map_err(|error| Failed::internal("rehearsal", error))??;
        Ok("its keys can sign and chain to the root".to_owned())
    }

    /// Restores twice. The flags of a real restore compact the revision that the manifest
    /// describes, so the comparison needs a restore without them.
    async fn run(&self, binaries: &str) -> Result<String, Failed> {
        self.check_quota(self.manifest.size)?;
        let (fact, keys) = self.serve(binaries, &[]).await?;
        let found = compare(&fact, keys, self.manifest)?;
        let flags = revision_flags(REVISION_BUMP);
        let (fact, _) = self.serve(binaries, &flags).await.map_err(|mut failed| {
            failed.0.message = format!(
                "the backup is intact, but restoring it with {} (etcd 3.5.10 or later) failed: \
                 {failed}",
                flags.join(" ")
            );
            failed
        })?;
        if fact.revision < REVISION_BUMP {
            let message =
                format!("the restore did not raise the revision: it is {}", fact.revision);
            return Err(Failed::new(Kind::CommandFailed, "rehearsal", message));
        }
        Ok(found)
    }

    /// Restores with the extra `flags` and starts a member on loopback, with the local member's
    /// options and certificates. Returns its status and its key count at the manifest's revision.
    async fn serve(
        &self,
        binaries: &str,
        flags: &[String],
    ) -> Result<(EtcdFact, Option<i64>), Failed> {
        let ([client, peer], reserved) =
            reserve_ports().map_err(|error| Failed::io("listening on", self.place, &error))?;
        let peer = format!("https://127.0.0.1:{peer}");
        let data = self.place.join("data");
        let path = |path: &Path| path.display().to_string();
        let etcdutl = format!("{binaries}/etcdutl");
        let words = [
            "snapshot".to_owned(),
            "restore".to_owned(),
            path(&self.snapshot()),
            format!("--data-dir={}", path(&data)),
            "--name=rehearsal".to_owned(),
            format!("--initial-cluster=rehearsal={peer}"),
            format!("--initial-advertise-peer-urls={peer}"),
        ];
        let words = [words.as_slice(), flags].concat();
        let restored = spawn_blocking(move || {
            let words: Vec<&str> = words.iter().map(String::as_str).collect();
            command::run_with(&etcdutl, &words, &[MEMORY_LIMIT], BASE_TIMEOUT * 10)
        });
        restored.await.map_err(|error| Failed::internal("rehearsal", error))??;
        let configuration = self.root.at(&self.job.configuration_file);
        let text = fs::read_to_string(&configuration)
            .map_err(|error| Failed::io("reading", &configuration, &error))?;
        let client = format!("https://127.0.0.1:{client}");
        let text = standalone_configuration(&text, &path(&data), &client, &peer);
        let file = self.place.join("conf.yaml");
        fs::write(&file, text).map_err(|error| Failed::io("writing", &file, &error))?;
        drop(reserved);
        let mut member = Command::new(format!("{binaries}/etcd"));
        let mut member = member
            .arg(format!("--config-file={}", path(&file)))
            .env_clear()
            .env(MEMORY_LIMIT.0, MEMORY_LIMIT.1)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .kill_on_drop(true)
            .spawn()
            .map_err(|error| Failed::io("starting", Path::new(binaries), &error))?;
        let query = EtcdQuery {
            endpoint: client,
            ca_path: self.job.tls.ca_file.clone(),
            certificate_path: self.job.tls.certificate_file.clone(),
            key_path: self.job.tls.key_file.clone(),
            server_name: self.job.server_name.clone(),
            timeout_ms: 10_000,
            ..EtcdQuery::default()
        };
        let limit = BASE_TIMEOUT + Duration::from_secs(self.manifest.size / MIN_BYTES_PER_SECOND);
        let started = Instant::now();
        let fact = loop {
            if started.elapsed() > limit {
                let message =
                    format!("etcd did not serve the restored data in {} s", limit.as_secs());
                return Err(Failed::new(Kind::Deadline, "rehearsal", message));
            }
            if let Ok(Some(status)) = member.try_wait() {
                let message = format!("etcd exited on the restored data: {status}");
                return Err(Failed::new(Kind::CommandFailed, "rehearsal", message));
            }
            let fact = observe::member(self.root, &query).await;
            if fact.linearizable {
                break fact;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        };
        let keys = source::count_keys(self.root, &query, self.manifest.revision_at_least).await;
        let _ = member.kill().await;
        fs::remove_dir_all(&data).map_err(|error| Failed::io("removing", &data, &error))?;
        Ok((fact, keys))
    }
}

/// Verifies the restored member's revision and key count against the manifest.
fn compare(fact: &EtcdFact, keys: Option<i64>, manifest: &Manifest) -> Result<String, Failed> {
    let found = fact.revision;
    let expected = manifest.revision_at_least;
    if found < expected {
        let message =
            format!("the restored data has revision {found}, but the manifest records {expected}");
        return Err(Failed::new(Kind::ChecksumMismatch, "rehearsal", message));
    }
    let served = format!("a temporary member served the data at revision {found}");
    match keys.zip(manifest.keys) {
        Some((keys, expected)) if keys != expected => {
            let message =
                format!("the restored data has {keys} keys, but the manifest records {expected}");
            Err(Failed::new(Kind::ChecksumMismatch, "rehearsal", message))
        }
        Some((keys, _)) => Ok(format!("{served}, with all {keys} keys")),
        None => Ok(served),
    }
}

fn write(content: &mut impl Read, place: &Path) -> io::Result<Checked> {
    let mut options = fs::OpenOptions::new();
    let mut file = options.write(true).create_new(true).mode(0o600).open(place)?;
    let mut checked = Checked::default();
    let mut chunk = vec![0; CHUNK_BYTES];
    loop {
        let count = content.read(&mut chunk)?;
        if count == 0 {
            return Ok(checked);
        }
        checked.take(&chunk[..count]);
        file.write_all(&chunk[..count])?;
    }
}

/// Two free ports, and listeners that keep other processes from taking them during the restore.
fn reserve_ports() -> io::Result<([u16; 2], [TcpListener; 2])> {
    let listen = || TcpListener::bind((Ipv4Addr::LOCALHOST, 0));
    let one = listen()?;
    let other = listen()?;
    Ok(([one.local_addr()?.port(), other.local_addr()?.port()], [one, other]))
}

/// Adapts a member's configuration for a single-member cluster on loopback.
fn standalone_configuration(text: &str, data: &str, client: &str, peer: &str) -> String {
    // The backup may have no authentication, and other users of the host can reach loopback.
    let text = formats::etcd::member::requiring_certificates(text);
    let is_own = |line: &&str| IDENTITY_OPTIONS.iter().any(|name| line.starts_with(name));
    let kept = text.lines().filter(|line| !is_own(line));
    let kept: String = kept.flat_map(|line| [line, "\n"]).collect();
    format!(
        "name: rehearsal\ndata-dir: {data}\nlisten-client-urls: {client}\nadvertise-client-urls: \
         {client}\nlisten-peer-urls: {peer}\ninitial-advertise-peer-urls: \
         {peer}\ninitial-cluster: rehearsal={peer}\n{kept}"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_temporary_member_keeps_the_options_but_not_the_identity() {
        let text = "name: \"etcd-k8s-1\"\ndata-dir: \"/var/lib/etcd/etcd-k8s-1\"\n\
                    listen-metrics-urls: \"http://10.0.1.11:2381\"\n\
                    initial-cluster-state: existing\nquota-backend-bytes: 2147483648\n\
                    client-transport-security:\n  client-cert-auth: true\n";
        let standalone_configuration =
            standalone_configuration(text, "/x", "https://127.0.0.1:1", "https://127.0.0.1:2");
        assert!(
            !standalone_configuration.contains("k8s")
                && !standalone_configuration.contains("10.0.1.11")
        );
        assert!(standalone_configuration.ends_with(
            "quota-backend-bytes: 2147483648\nclient-transport-security:\n  client-cert-auth: \
             true\n"
        ));
    }
}
