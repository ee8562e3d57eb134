//! What the services of a backup schedule do on a host (`src/node/backup`).

use std::collections::BTreeSet;

use formats::{
    backup::{
        self, BackupName, Catalogue, ClusterSchedule, Encryption, Fence, Job, Manifest, Record,
        Sealed, SecretName, access,
        delta::{self, Entry, Progress, Timeline},
    },
    name::{Name, NodeKey},
    pki::serial::Serial,
};
use node::proto::{EtcdQuery, SnapshotSource, failure::Kind};
use planner::host::rendered_file::sha256;

use super::snapshot::{Delta, Snapshot};
use crate::model::{
    etcd::database::Point,
    names,
    world::{CallError, CallResult, File, World, failed},
};

fn recipients(job: &Job) -> &[String] {
    match &job.encryption {
        Encryption::Recipients(recipients) => recipients,
        _ => panic!("the model encrypts only to recipients"),
    }
}

fn json(value: &impl serde::Serialize) -> String {
    serde_json::to_string(value).expect("plain data")
}

fn owner(job: &Job) -> ClusterSchedule<'_> {
    ClusterSchedule { cluster_id: &job.cluster_id, schedule: job.name.as_str() }
}

/// The folder of a cluster's deltas.
fn delta_folder(job: &Job) -> String {
    delta::folder(job.s3.as_ref().map_or("", |s3| &s3.prefix), &job.cluster)
}

/// The folder of a schedule's deltas.
fn series(job: &Job) -> String {
    delta_folder(job) + &delta::series(owner(job))
}

impl World {
    /// The job of an installed schedule.
    pub(crate) fn job(&self, key: &NodeKey, schedule: &str) -> CallResult<Job> {
        let path = backup::job_file(&Name::parse(schedule).expect("a name"));
        let Some(file) = self.hosts[key].files.get(&path) else {
            return failed(Kind::NotFound, format!("there is no schedule {schedule}"));
        };
        let mut job: Job = serde_json::from_str(&file.content)
            .or_else(|error| failed(Kind::BrokenFile, error.to_string()))?;
        if job.ca_directory.is_none() {
            job.use_incarnation(self.hosts[key].incarnation());
        }
        Ok(job)
    }

    /// Fails if a later incarnation has a marker, and otherwise ensures the job's own.
    pub(crate) fn fence(&mut self, job: &Job) -> CallResult {
        let (folder, history) = (job.folder(), job.cluster_identity());
        match history.fence(&self.list(&format!("{folder}{}", history.marker_prefix()))) {
            Fence::Current => {}
            Fence::Unmarked => self.put(folder + &history.marker(), Vec::new()),
            Fence::Superseded(marker) => return failed(Kind::Conflict, format!("see {marker}")),
        }
        Ok(())
    }

    /// Deletes the expired backups and deltas, if the job's host is responsible for that.
    pub(crate) fn prune(&mut self, job: &Job) {
        if !job.prunes_bucket() {
            return;
        }
        let (folder, now_s) = (job.folder(), self.now_ms / 1000);
        let files = self.list(&folder);
        let mut expired = backup::expired(&files, owner(job), now_s, &job.retention);
        if let Some(settings) = job.deltas {
            let (deltas, oldest_s) =
                (self.list(&delta_folder(job)), now_s - i64::from(settings.days) * 86_400);
            let found = delta::expiry(
                &deltas,
                owner(job),
                Catalogue::new(files, None).snapshots(),
                oldest_s,
            );
            expired.retain(|path| {
                BackupName::parse(path).is_none_or(|(name, _)| !found.needed.contains(&name))
            });
            for path in found.expired {
                self.bucket.whole.remove(&(delta_folder(job) + &path));
            }
        }
        for path in expired {
            self.bucket.whole.remove(&format!("{folder}{path}"));
        }
    }

    /// Runs the oneshot service with this unit file. Only those of schedules have an effect.
    pub(crate) fn run_service(&mut self, key: &NodeKey, unit: &str) -> CallResult {
        let command = unit.lines().find(|line| line.starts_with("ExecStart=")).unwrap_or_default();
        let result = match command.split(' ').collect::<Vec<_>>()[..] {
            [_, "backup", schedule] => {
                self.job(key, schedule).and_then(|job| self.run_schedule(key, &job)).map(drop)
            }
            [_, "delta", schedule] => {
                self.job(key, schedule).and_then(|job| self.save_delta(key, &job))
            }
            _ => Ok(()),
        };
        result.map_err(|error| match error {
            CallError::Failed(_, why) => CallError::Failed(Kind::UnitFailed, why),
            other => other,
        })
    }

    /// Fires the timers whose services run `command`, until one host has succeeded.
    pub(crate) fn fire_timers(&mut self, command: &str) {
        let mut services = Vec::new();
        // A host whose own member has no quorum leaves the run to the others.
        let is_member = |key: &NodeKey| self.voting().contains(key);
        for (key, host) in self.hosts.iter().filter(|(key, host)| host.is_powered && is_member(key))
        {
            let timers = host
                .units
                .iter()
                .filter(|(_, unit)| unit.is_up)
                .filter_map(|(name, _)| name.strip_suffix(".timer"));
            let files = timers
                .filter_map(|stem| host.files.get(&names::unit_file(&format!("{stem}.service"))));
            let files =
                files.filter(|file| file.content.contains(&format!("/etcd-node {command} ")));
            services.extend(files.map(|file| (key.clone(), file.content.clone())));
        }
        if services.iter().any(|(key, unit)| self.run_service(key, unit).is_ok()) {
            self.log(format!("a timer saves a {command} at {:?}", self.point()));
        }
    }

    pub(crate) fn source(
        &self,
        key: &NodeKey,
        job: &Job,
    ) -> CallResult<(SnapshotSource, Snapshot)> {
        let query = |member: &backup::Member| EtcdQuery {
            endpoint: member.url.clone(),
            ca_path: job.tls.ca_file.clone(),
            certificate_path: job.tls.certificate_file.clone(),
            key_path: job.tls.key_file.clone(),
            server_name: job.server_name.clone(),
            ..EtcdQuery::default()
        };
        self.read_snapshot(
            key,
            job.members.iter().map(|member| (member.node.to_string(), query(member))),
        )
    }

    /// Takes one backup, and returns its location.
    pub(crate) fn back_up(&mut self, key: &NodeKey, job: &Job) -> CallResult<(String, Manifest)> {
        let (source, snapshot) = self.source(key, job)?;
        let manifest = Manifest {
            member: source.node,
            etcd_version: source.version,
            revoked: Some(formats::pki::revocation::from_wire(&source.revoked)),
            ..self.draft(job, &snapshot)
        };
        let Some(s3) = &job.s3 else {
            let (directory, name) =
                (job.directory.as_deref().unwrap_or_default(), self.backup_name(job));
            let path = format!("{directory}/{}/{}", job.cluster, name.snapshot());
            self.host(key).files.insert(path.clone(), File::public(snapshot.to_text()));
            return Ok((path, manifest));
        };
        let manifest = self.store_snapshot(job, &snapshot, manifest);
        if job.deltas.is_some() {
            let base = self.chain(job).1;
            self.put(series(job) + &base.path(), Vec::new());
        }
        Ok((
            format!("s3://{}/{}{}", s3.bucket, job.folder(), self.backup_name(job).snapshot()),
            manifest,
        ))
    }

    pub(super) fn backup_name(&self, job: &Job) -> BackupName {
        BackupName {
            taken_s: self.now_ms / 1000,
            cluster_id: job.cluster_id.clone(),
            schedule: job.name.to_string(),
        }
    }

    pub(super) fn draft(&self, job: &Job, snapshot: &Snapshot) -> Manifest {
        Manifest {
            client_name: job.client_name.clone(),
            etcd_version: self.desired.version.to_string(),
            revision_at_least: snapshot.point.revision,
            has_quorum: Some(true),
            size: snapshot.to_text().len() as u64,
            sha256: sha256(snapshot.to_text().as_bytes()),
            sealed: Sealed::Recipients(recipients(job).to_vec()),
            ..Manifest::draft(job.cluster.as_str(), &job.cluster_id, job.node.as_str(), self.now_ms)
        }
    }

    pub(super) fn store_snapshot(
        &mut self,
        job: &Job,
        snapshot: &Snapshot,
        draft: Manifest,
    ) -> Manifest {
        let object = store::seal(&snapshot.to_bytes(), recipients(job)).expect("valid recipients");
        let (name, manifest) =
            (self.backup_name(job), Manifest { object_size: object.len() as u64, ..draft });
        self.put(job.folder() + &name.snapshot(), object);
        self.put(job.folder() + &name.manifest(), json(&manifest).into_bytes());
        manifest
    }

    pub(crate) fn run_schedule(&mut self, key: &NodeKey, job: &Job) -> CallResult<String> {
        let location = self.run_without_pruning(key, job)?;
        self.prune(job);
        Ok(location)
    }

    /// Takes a backup, and records it on the host.
    pub(crate) fn run_without_pruning(&mut self, key: &NodeKey, job: &Job) -> CallResult<String> {
        if self.hosts[key].withdrawn_secrets(job).contains(&SecretName::BucketKey) {
            return failed(Kind::CommandFailed, "the bucket denies access");
        }
        let object = if job.ca_directory.is_some() {
            self.back_up_ca(&self.hosts[key].clone(), job)?
        } else {
            self.fence(job)?;
            self.back_up(key, job)?.0
        };
        let record = Record {
            format: backup::RECORD_FORMAT,
            object,
            verified_ms: self.now_ms,
            fingerprint: job.fingerprint(),
            ..Record::default()
        };
        self.record_result(key, job, backup::record_file(&job.name), json(&record));
        // The helper only logs a failure.
        let _ = self.save_access(key, job);
        Ok(record.object)
    }

    pub(crate) fn save_access(&mut self, key: &NodeKey, job: &Job) -> CallResult {
        if job.ca_directory.is_some() {
            return self.fence_ca(&self.hosts[key].clone(), job);
        }
        self.fence(job)?;
        let (rules, revoked) = (self.database.rules.stored(), self.hosts[key].revoked());
        if job.s3.is_some() && (rules.revision > 1 || !revoked.is_empty()) {
            self.require_quorum(key)?;
            self.store_access(job, &rules, Some(revoked));
        }
        Ok(())
    }

    pub(super) fn store_access(
        &mut self,
        job: &Job,
        rules: &access::Rules,
        revoked: Option<BTreeSet<Serial>>,
    ) {
        let manifest = Manifest {
            client_name: job.client_name.clone(),
            revoked,
            ..Manifest::draft(job.cluster.as_str(), &job.cluster_id, job.node.as_str(), self.now_ms)
        };
        let files = self.list(&job.folder());
        if let Some(name) =
            access::RecordName::next(&files, &manifest, rules, job.name.as_str(), "")
        {
            let sealed = store::seal(rules.to_json().as_bytes(), recipients(job));
            let record =
                access::Record { manifest, rules: hex::encode(sealed.expect("valid recipients")) };
            self.put(job.folder() + &name.path(), json(&record).into_bytes());
        }
    }

    /// Such a file is not in the ledger, but it is removed with its schedule.
    fn record_result(&mut self, key: &NodeKey, job: &Job, path: String, text: String) {
        let host = self.host(key);
        host.claim(&format!("etcd_backup_schedule/{}", job.name), &path);
        host.files.insert(path, File::public(text));
    }

    /// The entries of a schedule's chain, and the marker that a snapshot would get now.
    fn chain(&self, job: &Job) -> (Vec<Entry>, Entry) {
        let entries: Vec<Entry> =
            self.list(&series(job)).iter().filter_map(|file| Entry::parse(&file.path)).collect();
        let voters =
            self.member_list.iter().filter(|member| !member.is_learner).map(|member| member.id);
        let revision = self.point().revision;
        let timeline =
            Timeline::current(&entries, delta::membership(self.cluster_id, voters), revision);
        (
            entries,
            Entry {
                at_s: self.now_ms / 1000,
                kind: delta::EntryKind::Base,
                timeline,
                from: revision,
                to: revision,
            },
        )
    }

    /// Saves the writes since the last delta. A chain that cannot continue starts again with a
    /// snapshot.
    fn save_delta(&mut self, key: &NodeKey, job: &Job) -> CallResult {
        self.source(key, job)?;
        self.fence(job)?;
        let (entries, head) = self.chain(job);
        let mut starts = delta::starts(&entries, &head.timeline).into_iter();
        let from = match starts.find(|from| *from >= self.database.compacted_revision) {
            Some(from) => from,
            None => self.run_schedule(key, job).map(|_| head.from)?,
        };
        let entry = Entry { kind: delta::EntryKind::Delta, from, ..head };
        let content =
            json(&Delta { after: Point { revision: from, ..self.point() }, to: entry.to });
        let object = store::seal(content.as_bytes(), recipients(job)).expect("valid recipients");
        self.put(series(job) + &entry.path(), object);
        let progress = Progress {
            format: delta::PROGRESS_FORMAT,
            fingerprint: job.fingerprint(),
            at_ms: self.now_ms,
            revision: entry.to,
            ..Progress::default()
        };
        self.record_result(key, job, delta::progress_file(&job.name), json(&progress));
        Ok(())
    }
}
