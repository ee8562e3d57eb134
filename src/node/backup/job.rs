//! The files of a schedule on this host.

use std::fs;

use formats::{
    backup::{JOB_FORMAT, Job, Secrets, record_file},
    name::Name,
};

use crate::{
    failure::Failed,
    files::{
        record::{self, root_ids},
        root::Root,
    },
    proto::failure::Kind,
};

/// What to do, and what to log in with.
pub(super) fn load(root: &Root, name: &Name) -> Result<(Job, Secrets), Failed> {
    let path = formats::backup::job_file(name);
    let job: Option<Job> = record::read(&root.at(&path), JOB_FORMAT)?;
    let job = job.ok_or_else(|| {
        Failed::new(
            Kind::NotFound,
            &path,
            format!("there is no backup schedule {name} on this host"),
        )
        .hint("See those that there are with `etcd-node status`.")
    })?;
    let Some(path) = &job.secrets_file else {
        return Ok((job, Secrets::default()));
    };
    let place = root.at(path);
    let text = fs::read(&place).map_err(|error| Failed::io("reading", &place, &error))?;
    // The error of the parser would quote what it met.
    let secrets = serde_json::from_slice(&text).map_err(|_| {
        Failed::new(Kind::BrokenFile, path, format!("{path} cannot be read"))
            .hint("The next apply writes it anew.")
    })?;
    Ok((job, secrets))
}

/// The record of runs, for the provider.
pub(super) fn load_record(root: &Root, name: &Name) -> formats::backup::Record {
    let read = record::read(&root.at(&record_file(name)), formats::backup::RECORD_FORMAT);
    read.ok().flatten().unwrap_or_default()
}

/// Whether no run on this host has gone well with these destinations, keys and credentials.
pub(super) fn is_changed(root: &Root, job: &Job) -> bool {
    load_record(root, &job.name).fingerprint != job.fingerprint()
}

/// Whether this host proves them by a backup of its own: one that is there already may have used the former ones.
pub(super) fn must_prove(root: &Root, job: &Job) -> bool {
    job.order == 0 && is_changed(root, job)
}

pub(super) fn save_record(
    root: &Root,
    name: &Name,
    record: &formats::backup::Record,
) -> Result<(), Failed> {
    debug_assert_eq!(root_ids().uid, rustix::process::geteuid().as_raw());
    record::write(&root.at(&record_file(name)), record)
}
