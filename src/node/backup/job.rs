//! Reads and writes a backup schedule's files on this host.

use formats::{
    backup::{
        Encryption, JOB_FORMAT, Job, Secrets, UnverifiedSecrets,
        delta::{PROGRESS_FORMAT, Progress, progress_file},
        record_file, secrets_file,
    },
    etcd::member,
    name::Name,
};

use crate::{
    failure::Failed,
    files::{
        record::{self, root_ids},
        root::Root,
    },
    proto::{CompareSecretsRequest, CompareSecretsResponse, failure::Kind},
    state::ledger::{Ledger, schedule_of},
};

/// Loads a schedule's job and secrets.
pub(super) fn load(root: &Root, name: &Name) -> Result<(Job, Secrets), Failed> {
    let path = formats::backup::job_file(name);
    let job: Option<Job> = record::read(&root.at(&path), JOB_FORMAT)?;
    let mut job = job.ok_or_else(|| {
        Failed::new(
            Kind::NotFound,
            &path,
            format!("backup schedule {name} does not exist on this host"),
        )
        .hint("Run `etcd-node status` to list the schedules.")
    })?;
    if job.has_member() {
        job.use_incarnation(incarnation(root, &job.cluster));
    }
    let Some(path) = &job.secrets_file else {
        return Ok((job, Secrets::default()));
    };
    let secrets = load_secrets(root, path)?;
    job.use_proxy(&secrets);
    if let Encryption::Passphrase(key) = &mut job.encryption {
        key.clone_from(&secrets.protected_key);
    }
    Ok((job, secrets))
}

/// The schedules that back up the cluster with this ID.
pub(super) fn of_cluster(root: &Root, cluster_id: &str) -> Result<Vec<(Job, Secrets)>, Failed> {
    let ledger = Ledger::current(root)?;
    let names = ledger.owners.keys().filter_map(|owner| schedule_of(owner));
    let jobs = names.flat_map(|name| load(root, &name));
    Ok(jobs.filter(|(job, _)| job.cluster_identity().id == cluster_id).collect())
}

/// The last revision that all of this host's schedules with deltas are known to have saved.
pub(crate) fn saved_revision(root: &Root, cluster: &Name) -> Option<i64> {
    let ledger = Ledger::current(root).ok()?;
    let names = ledger.owners.keys().filter_map(|owner| schedule_of(owner));
    let jobs = names.flat_map(|name| load(root, &name)).map(|(job, _)| job);
    let with_deltas = jobs.filter(|job| job.cluster == *cluster && job.deltas.is_some());
    with_deltas.map(|job| load_progress(root, &job.name).revision).min()
}

/// Like [`of_cluster`], but only those with a bucket.
pub(super) fn with_bucket(root: &Root, cluster_id: &str) -> Result<Vec<(Job, Secrets)>, Failed> {
    let mut jobs = of_cluster(root, cluster_id)?;
    jobs.retain(|(job, _)| job.s3.is_some());
    Ok(jobs)
}

fn load_secrets(root: &Root, path: &str) -> Result<Secrets, Failed> {
    let place = root.at(path);
    let text = input::read(&place, input::TEXT_FILE_BYTES)
        .map_err(|error| Failed::io("reading", &place, &error))?;
    // The parser's error could quote a secret.
    serde_json::from_slice(&text).map_err(|_| {
        Failed::new(Kind::BrokenFile, path, format!("{path} cannot be parsed"))
            .hint("The next apply rewrites it.")
    })
}

/// The incarnation of the cluster that this host's member belongs to.
pub(super) fn incarnation(root: &Root, cluster: &Name) -> u32 {
    let ledger = Ledger::current(root).ok();
    let owner = ledger.as_ref().and_then(|ledger| ledger.owners.get(&member::owner(cluster)));
    member::incarnation(owner.map_or("", |owner| &owner.manifest))
}

/// Loads the status record that the provider reads.
pub(super) fn load_record(root: &Root, name: &Name) -> formats::backup::Record {
    let read = record::read(&root.at(&record_file(name)), formats::backup::RECORD_FORMAT);
    read.ok().flatten().unwrap_or_default()
}

/// Loads the newest recovery point that this host knows.
pub(super) fn load_progress(root: &Root, name: &Name) -> Progress {
    let read = record::read(&root.at(&progress_file(name)), PROGRESS_FORMAT);
    read.ok().flatten().unwrap_or_default()
}

pub(super) fn save_progress(root: &Root, name: &Name, progress: &Progress) -> Result<(), Failed> {
    record::write(&root.at(&progress_file(name)), progress)
}

/// Whether no run has succeeded on this host with the current destinations, keys and credentials.
pub(super) fn settings_changed(root: &Root, job: &Job) -> bool {
    load_record(root, &job.name).fingerprint != job.fingerprint()
        || has_unverified_secrets(root, job)
}

fn has_unverified_secrets(root: &Root, job: &Job) -> bool {
    let ledger = Ledger::current(root).ok();
    let entry = ledger.as_ref().and_then(|ledger| ledger.owners.get(&owner(job)));
    let unverified =
        entry.and_then(|entry| serde_json::from_str::<UnverifiedSecrets>(&entry.manifest).ok());
    unverified.is_some_and(|unverified| !unverified.secrets.is_empty())
}

/// The schedule's owner name in the ledger.
pub(super) fn owner(job: &Job) -> String {
    format!("etcd_backup_schedule/{}", job.name)
}

pub(crate) fn compare_secrets(
    root: &Root,
    request: CompareSecretsRequest,
) -> Result<CompareSecretsResponse, Failed> {
    let name = Name::parse(&request.schedule)
        .map_err(|error| Failed::invalid(&request.schedule, error.to_string()))?;
    let secrets = load_secrets(root, &secrets_file(&name))?;
    Ok(CompareSecretsResponse { different: secrets.differences(request.digests) })
}

/// Whether this host must take its own backup to verify changed settings. An existing backup may
/// have used the previous ones.
pub(super) fn must_verify_settings(root: &Root, job: &Job) -> bool {
    (job.is_first_node() && settings_changed(root, job)) || has_unverified_secrets(root, job)
}

pub(super) fn save_record(
    root: &Root,
    name: &Name,
    record: &formats::backup::Record,
) -> Result<(), Failed> {
    debug_assert_eq!(root_ids().uid, rustix::process::geteuid().as_raw());
    record::write(&root.at(&record_file(name)), record)
}
