//! What the services of a backup schedule do on a host (`src/node/backup`).

use formats::{
    backup::{
        self, BackupName, Encryption, Job, Manifest, Owner, Record, Sealed, access,
        delta::{self, Entry, Progress, Timeline},
    },
    name::{Name, NodeKey},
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

/// The folder of a schedule's deltas.
fn series(job: &Job) -> String {
    let prefix = job.s3.as_ref().map_or("", |s3| &s3.prefix);
    delta::folder(prefix, &job.cluster)
        + &delta::series(Owner { cluster_id: &job.cluster_id, schedule: job.name.as_str() })
}

impl World {
    /// The job of an installed schedule.
    pub(crate) fn job(&self, key: &NodeKey, schedule: &str) -> CallResult<Job> {
        let path = backup::job_file(&Name::parse(schedule).expect("a name"));
        let Some(file) = self.hosts[key].files.get(&path) else {
            return failed(Kind::NotFound, format!("there is no schedule {schedule}"));
        };
        serde_json::from_str(&file.content)
            .or_else(|error| failed(Kind::BrokenFile, error.to_string()))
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
        for (key, host) in self.hosts.iter().filter(|(_, host)| host.is_powered) {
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
        let object = store::seal(&snapshot.to_bytes(), recipients(job)).expect("valid recipients");
        let name = BackupName {
            taken_s: self.now_ms / 1000,
            cluster_id: job.cluster_id.clone(),
            schedule: job.name.to_string(),
        };
        let manifest = Manifest {
            client_name: job.client_name.clone(),
            etcd_version: source.version,
            revision_at_least: source.revision,
            size: source.size,
            revoked: Some(source.revoked.into_iter().collect()),
            sha256: sha256(snapshot.to_text().as_bytes()),
            object_size: object.len() as u64,
            sealed: Sealed::Recipients(recipients(job).to_vec()),
            ..Manifest::draft(job.cluster.as_str(), &job.cluster_id, &source.node, self.now_ms)
        };
        let Some(s3) = &job.s3 else {
            let path = format!(
                "{}/{}/{}",
                job.directory.as_deref().unwrap_or_default(),
                job.cluster,
                name.snapshot()
            );
            self.host(key).files.insert(path.clone(), File::public(snapshot.to_text()));
            return Ok((path, manifest));
        };
        let folder = backup::folder(&s3.prefix, &job.cluster);
        self.bucket.whole.insert(format!("{folder}{}", name.snapshot()), object);
        self.bucket
            .whole
            .insert(format!("{folder}{}", name.manifest()), json(&manifest).into_bytes());
        if job.deltas.is_some() {
            let base = self.chain(job).1;
            self.bucket.whole.insert(series(job) + &base.path(), Vec::new());
        }
        Ok((format!("s3://{}/{folder}{}", s3.bucket, name.snapshot()), manifest))
    }

    /// Takes a backup, and records it on the host.
    pub(crate) fn run_schedule(&mut self, key: &NodeKey, job: &Job) -> CallResult<String> {
        let record = Record {
            format: backup::RECORD_FORMAT,
            object: self.back_up(key, job)?.0,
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
        let (rules, revoked) = (self.database.rules.stored(), self.hosts[key].revoked());
        let Some(s3) = job.s3.as_ref().filter(|_| rules.revision > 1 || !revoked.is_empty()) else {
            return Ok(());
        };
        self.require_quorum(key)?;
        let manifest = Manifest {
            client_name: job.client_name.clone(),
            revoked: Some(revoked),
            ..Manifest::draft(job.cluster.as_str(), &job.cluster_id, key.as_str(), self.now_ms)
        };
        let folder = backup::folder(&s3.prefix, &job.cluster);
        if let Some(name) =
            access::RecordName::next(&self.list(&folder), &manifest, &rules, job.name.as_str(), "")
        {
            let rules = hex::encode(
                store::seal(rules.to_json().as_bytes(), recipients(job)).expect("valid recipients"),
            );
            self.bucket.whole.insert(
                folder + &name.path(),
                json(&access::Record { manifest, rules }).into_bytes(),
            );
        }
        Ok(())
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
                kind: delta::Kind::Base,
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
        let (entries, head) = self.chain(job);
        let mut starts = delta::starts(&entries, &head.timeline).into_iter();
        let from = match starts.find(|from| *from >= self.database.compacted_revision) {
            Some(from) => from,
            None => self.run_schedule(key, job).map(|_| head.from)?,
        };
        let entry = Entry { kind: delta::Kind::Delta, from, ..head };
        let content =
            json(&Delta { after: Point { revision: from, ..self.point() }, to: entry.to });
        let object = store::seal(content.as_bytes(), recipients(job)).expect("valid recipients");
        self.bucket.whole.insert(series(job) + &entry.path(), object);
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
