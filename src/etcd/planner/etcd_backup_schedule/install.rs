//! What a backup schedule keeps on a host (see [`crate::host::layout`]).

use formats::{
    etcd::member::home_of,
    metrics::{Gauges, schedule_file},
};
use model::Path;

use super::{
    config::{Config, RehearsalConfig},
    desired::{Cluster, Desired},
    point_in_time, talos,
    timing::{calendar::Calendar, interval_bound_days, interval_s, time_zone},
};
use crate::{
    backup::{
        Compression, DIRECTORIES, Encryption, JOB_FORMAT, Job, Member, Retention, SNAPSHOT_NAME,
        Tiers, delta::progress_file, job_file, record_file, secrets_file,
    },
    etcd_cluster::spec::server_name,
    host::{
        item::Item,
        layout::{Entry, Layout, Query, Rule},
        paths::parents,
        permissions::PUBLIC,
        rendered_file::{RenderedFile, unit_path},
    },
    lifecycle::on_hosts::OnHostsExt as _,
    name::{Name, NodeKey},
    pki::renewal::{TIMER_HELPER, sandbox},
};

/// A helper command that a timer runs.
#[derive(Clone, Copy, PartialEq)]
struct Task {
    noun: &'static str,
    command: &'static str,
    description: &'static str,
}

const BACKUP: Task = Task { noun: "backup", command: "backup", description: "Back up" };
const REHEARSAL: Task =
    Task { noun: "rehearsal", command: "rehearse", description: "Rehearse a restore of" };
const DELTA: Task =
    Task { noun: "delta", command: "delta", description: "Save the recent changes of" };

impl Task {
    /// Name of its service and timer, without the suffix.
    fn unit(self, schedule: &Name) -> String {
        format!("etcd-{}-{schedule}", self.noun)
    }

    fn files(self, desired: &Desired, key: &NodeKey, calendar: &str) -> [RenderedFile; 2] {
        let unit = self.unit(&desired.name);
        let rehearses = rehearsal(desired, key).is_some();
        [
            RenderedFile::unit(&format!("{unit}.timer"), timer_file(desired, self, calendar)),
            RenderedFile::unit(&format!("{unit}.service"), service_file(desired, self, rehearses)),
        ]
    }
}

/// The unit that takes a backup.
pub fn service(schedule: &Name) -> String {
    format!("{}.service", BACKUP.unit(schedule))
}

/// The unit that saves a delta.
pub fn delta_service(schedule: &Name) -> String {
    format!("{}.service", DELTA.unit(schedule))
}

/// The timers on the host of a node.
pub fn timers(desired: &Desired, key: &NodeKey) -> Vec<String> {
    let kinds = std::iter::once(BACKUP).chain(rehearsal(desired, key).map(|_| REHEARSAL));
    kinds
        .chain(desired.deltas.map(|_| DELTA))
        .map(|kind| format!("{}.timer", kind.unit(&desired.name)))
        .collect()
}

pub(super) fn job(desired: &Desired, key: &NodeKey) -> Option<Job> {
    let order = desired.nodes.keys().position(|node| node == key)?;
    let prunes = desired.retention_node.as_ref() == Some(key);
    Some(Job {
        name: desired.name.clone(),
        order: u32::try_from(order).unwrap_or(u32::MAX),
        s3: desired.s3.clone(),
        directory: desired.directory.clone(),
        retention: desired.retention,
        cleans_bucket: prunes && desired.prunes_only_since_s.is_none(),
        cleans_new_bucket_since_s: desired.prunes_only_since_s.filter(|_| prunes),
        has_tiers_since_s: desired.tiers_only_since_s,
        secrets_file: desired.secrets_version.map(|_| secrets_file(&desired.name)),
        secrets_version: desired.secrets_version,
        rehearsal_days: rehearsal_days(desired, key),
        deltas: desired.deltas,
        ..once(&desired.cluster, key, desired.encryption.clone(), desired.compression)?
    })
}

/// The calendar expression of the restore test, if this node runs it.
fn rehearsal<'a>(desired: &'a Desired, key: &NodeKey) -> Option<&'a str> {
    let (node, calendar) = desired.rehearsal.as_ref()?;
    (node == key).then_some(calendar)
}

/// The maximum number of days between two restore tests, if this node runs them.
pub(super) fn rehearsal_days(desired: &Desired, key: &NodeKey) -> Option<u32> {
    rehearsal(desired, key).map(interval_bound_days)
}

/// The time zones that the timers on the host of a node need, each with the attribute that names
/// it.
pub(super) fn time_zones(desired: &Desired, key: &NodeKey) -> Vec<(Path, String)> {
    let schedules = [
        (Config::SCHEDULE.into(), Some(desired.calendar.as_str())),
        (Config::REHEARSAL.member(RehearsalConfig::SCHEDULE), rehearsal(desired, key)),
    ];
    let zones = schedules
        .into_iter()
        .filter_map(|(place, calendar)| Some((place, Calendar::parse(calendar?).ok()?.time_zone?)));
    zones.collect()
}

/// The job for a single backup on a node's host, into the default backup directory.
pub fn once(
    cluster: &Cluster,
    key: &NodeKey,
    encryption: Encryption,
    compression: Compression,
) -> Option<Job> {
    let here = cluster.members.get(key)?;
    let members = cluster
        .members
        .iter()
        .map(|(node, member)| Member { node: node.clone(), url: member.url.clone() });
    Some(Job {
        format: JOB_FORMAT,
        name: Name::parse(SNAPSHOT_NAME).expect("a name"),
        cluster: cluster.name.clone(),
        cluster_id: cluster.id.clone(),
        client_name: cluster.client_name.clone(),
        node: key.clone(),
        order: 0,
        members: members.collect(),
        server_name: server_name(&cluster.client_name, &here.tls.ca_file),
        tls: here.tls.clone(),
        configuration_file: here.configuration_file.clone(),
        encryption,
        compression,
        s3: None,
        directory: Some(format!("{}/backups", home_of(&here.data_directory))),
        retention: Retention {
            days: u32::MAX,
            keep_last: usize::MAX,
            tiers: Tiers::default(),
            deletes_versions: false,
        },
        cleans_bucket: false,
        cleans_new_bucket_since_s: None,
        has_tiers_since_s: None,
        secrets_file: None,
        secrets_version: None,
        ca_directory: cluster.ca_directory.clone(),
        talos: cluster.talos.clone(),
        rehearsal_days: None,
        deltas: None,
    })
}

/// The job file and the units. They contain no secrets.
pub(super) fn files(desired: &Desired, key: &NodeKey) -> Vec<RenderedFile> {
    let mut files = BACKUP.files(desired, key, &desired.calendar).to_vec();
    if let Some(calendar) = rehearsal(desired, key) {
        files.extend(REHEARSAL.files(desired, key, calendar));
    }
    if let Some(deltas) = desired.deltas {
        files.extend(DELTA.files(desired, key, &point_in_time::calendar(deltas)));
    }
    files.extend(talos::root_file(desired));
    files.extend(job(desired, key).map(|job| {
        let text = serde_json::to_string_pretty(&job).expect("a job serializes to JSON");
        RenderedFile { mode: 0o600, ..RenderedFile::public(job_file(&desired.name), text + "\n") }
    }));
    files
}

/// Paths of the units that an earlier configuration may have left.
fn obsolete_unit_paths(desired: &Desired, key: &NodeKey) -> Vec<String> {
    let tasks = [
        rehearsal(desired, key).is_none().then_some(REHEARSAL),
        desired.deltas.is_none().then_some(DELTA),
    ];
    let stems = tasks.into_iter().flatten().map(|task| unit_path(&task.unit(&desired.name)));
    stems.flat_map(|stem| [format!("{stem}.timer"), format!("{stem}.service")]).collect()
}

/// The service runs as root in order to read the key of the cluster's user. It can write only to
/// the directories of backups and their records.
fn service_file(desired: &Desired, task: Task, rehearses: bool) -> String {
    let Task { command, description, .. } = task;
    // Both timers may elapse in the same minute.
    let after =
        if task == REHEARSAL { format!(" {}", service(&desired.name)) } else { String::new() };
    let Desired { name, cluster, directory, .. } = desired;
    let mut writable = "-/var/lib/etcd-node -/var/log/etcd-backups".to_owned();
    if let Some(directory) = directory {
        writable = format!("{writable} {directory}");
    }
    format!(
        "# Written by terraform-provider-etcd.\n[Unit]\nDescription={description} \
         {}\nAfter=network-online.target{after}\nWants=network-online.target\n\n[Service]\n\
         Type=oneshot\nExecStart={TIMER_HELPER} {command} \
         {name}\nNice=10\nIOSchedulingPriority=7\n{}{}",
        cluster.label(),
        // Leave memory to the member on the same host; the kernel can reclaim the page cache. With
        // cgroup v1 systemd ignores this. MemoryLimit= would work there, but kills the restore test
        // instead of slowing it.
        if rehearses { "MemoryHigh=1G\n" } else { "" },
        sandbox("CAP_DAC_READ_SEARCH", &writable),
    )
}

/// All hosts start at the same time, and the store decides which one takes the backup.
fn timer_file(desired: &Desired, Task { description, .. }: Task, calendar: &str) -> String {
    format!(
        "# Written by terraform-provider-etcd.\n[Unit]\nDescription={description} {}\n\n[Timer]\n\
         OnCalendar={calendar}\nAccuracySec=1s\n\n[Install]\nWantedBy=timers.target\n",
        desired.cluster.label(),
    )
}

/// The parts of a schedule's layout. One step installs all of them, and nothing restarts.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Part {
    /// The job file and the units.
    Job,
    /// The directories that the job needs, and the schedule's metrics file.
    Support,
    /// The configured directory for backups.
    Backups,
    Secrets,
}

pub(super) fn layout(desired: &Desired, key: &NodeKey) -> Layout<Part> {
    let name = &desired.name;
    let mut layout = Layout::new(desired.owner());
    layout.add(Part::Job, files(desired, key).into_iter().map(read_by_root));
    // Obsolete units need not be observed, because the job file changes with them.
    let obsolete_units = obsolete_unit_paths(desired, key).into_iter();
    layout.add(Part::Job, obsolete_units.map(|path| Entry::absent(path).unobserved()));
    layout.add(Part::Job, [Entry::timer_helper()]);

    let directory = |path: &str, mode| {
        Entry::shared_directory(path, mode).rule(Rule::IntactIfCreated).or_stricter(0o300)
    };
    layout.add(Part::Support, DIRECTORIES.map(|(path, mode)| directory(path, mode)));
    layout.read([record_file(name)]);
    layout.observe(super::placement::evidence(desired, key));
    let secrets = Entry::at(secrets_file(name)).rule(Rule::Intact).mode(0o400).or_stricter(0);
    layout.add(Part::Secrets, [secrets]);
    layout.add(Part::Support, [read_by_root(schedule_metrics(desired)).rule(Rule::Intact)]);
    layout.read(desired.deltas.map(|_| progress_file(name)));

    if let Some(path) = &desired.directory {
        layout.observe(parents(path));
        // Backups are encrypted, so an operator may let others list them.
        layout.add(Part::Backups, [directory(path, 0o700).mode(PUBLIC)]);
    }
    for (_, zone) in time_zones(desired, key) {
        layout.observe(time_zone::observed_paths(&zone));
    }
    layout
}

/// Only root reads such a file, so any stricter mode is accepted.
fn read_by_root(file: RenderedFile) -> Entry {
    Entry::file(file).or_stricter(0)
}

/// Everything to install other than the secrets.
pub fn installed(desired: &Desired, key: &NodeKey) -> Vec<Item> {
    layout(desired, key).items(&[Part::Job, Part::Support, Part::Backups])
}

/// The paths to observe on a host.
pub fn queries(desired: &Desired, key: &NodeKey) -> Vec<Query> {
    layout(desired, key).queries()
}

/// The interval by which alerts judge the age of backups.
pub(super) fn schedule_metrics(desired: &Desired) -> RenderedFile {
    let mut gauges = Gauges::default();
    let cluster = ("cluster", desired.cluster.name.as_str());
    let schedule = ("schedule", desired.name.as_str());
    for (timer, is_configured) in
        [("deltas", desired.deltas.is_some()), ("rehearsal", desired.rehearsal.is_some())]
    {
        gauges.add(
            ("etcd_backup_timer_enabled", "Whether the schedule has this timer."),
            &[cluster, schedule, ("timer", timer)],
            (desired.is_enabled && is_configured).into(),
        );
    }
    gauges.add(
        ("etcd_backup_interval_seconds", "Longest time between two backups; 0 if disabled."),
        &[cluster, schedule],
        if desired.is_enabled { interval_s(&desired.calendar) } else { 0 },
    );
    RenderedFile::public(schedule_file(&desired.name), gauges.to_string())
}
