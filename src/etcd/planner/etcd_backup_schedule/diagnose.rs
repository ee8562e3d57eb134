//! The diagnosis of a backup schedule (see [`crate::lifecycle::diagnosis`]).

use super::{
    config::Config,
    desired::Desired,
    findings::{findings, newest, record},
    step::Step,
    timing::calendar::Calendar,
};
use crate::{
    backup::log_file,
    config::{node::Node, shell::quote},
    lifecycle::{
        diagnosis::{Diagnosis, READY},
        finding,
        on_hosts::OnHostsExt as _,
    },
    name::NodeKey,
    observation::observed::Observed,
    problem::{Action, Problem, ProblemKind},
};
use formats::terminal::printable;

pub(super) fn diagnose(desired: &Desired, observed: &Observed) -> Diagnosis {
    let mut problems = drift(desired, observed);
    let outage = Outage::find(desired, observed);
    // Any drift explains the outage better.
    if let Some(outage) = &outage
        && problems.is_empty()
    {
        problems.push(outage.problem(desired, observed));
    }
    problems.extend(other_than_drift(desired, observed));
    let status = outage.map_or_else(|| READY.to_owned(), |outage| outage.status(desired));
    Diagnosis::new(problems, status)
}

/// The problems that are not drift, because no apply can free disk space or grant a permission.
fn other_than_drift(desired: &Desired, observed: &Observed) -> Vec<Problem> {
    let mut found = Vec::from_iter(ineffective_retention(desired));
    for key in desired.nodes.keys() {
        let Some(host) = observed.host(key) else {
            found.extend(unreachable_host(desired, key));
            continue;
        };
        found.extend(super::placement::problem(desired, observed, key));
        let record = record(desired, host).unwrap_or_default();
        let node = desired.label(key);
        // The warnings are joined, because the CLI shows only the first of several with the same
        // summary.
        let text = printable(&record.warnings.join(" "));
        if !text.is_empty() {
            let sentence = format!("{node}: {}", text.trim_end_matches(['.', ' ']));
            let summary = format!("Backup schedule {} needs attention on {node}", desired.name);
            found.push(
                Problem::new(ProblemKind::BackupWarning, sentence).summary(summary).detail(text),
            );
        }
        if desired.is_enabled {
            if host.lacks_latest_backup.is(&true) {
                found.push(missing_backup(&node, &record.object));
            }
            found.extend(record.capacity.and_then(|count| large_retention(desired, key, count)));
        }
    }
    found
}

/// Only Talos schedules report unreachable hosts; otherwise the cluster or CA does.
fn unreachable_host(desired: &Desired, key: &NodeKey) -> Option<Problem> {
    (desired.is_enabled && desired.cluster.talos.is_some()).then(|| {
        let text = format!("the backup host of {} is unreachable", desired.label(key));
        let action = Action::CheckSsh(desired.nodes[key].host.clone());
        Problem::new(ProblemKind::BackupHostUnreachable, text).action(action)
    })
}

/// `place` is a node or the bucket.
pub(crate) fn missing_backup(place: &str, object: &str) -> Problem {
    Problem::new(ProblemKind::BackupMissing, format!("the latest backup is missing from {place}"))
        .detail(format!("{object} or its manifest no longer exists."))
}

pub(super) fn ineffective_retention(desired: &Desired) -> Option<Problem> {
    let text =
        format!("{} has no effect without retention.node", desired.ineffective_setting.as_ref()?);
    let detail =
        format!("No host deletes anything in {}, so it keeps growing.", desired.location());
    Some(Problem::new(ProblemKind::RetentionIneffective, text).at(Config::RETENTION).detail(detail))
}

/// `capacity` is the number of backups that fit in the directory of a node's host.
fn large_retention(desired: &Desired, key: &NodeKey, capacity: u64) -> Option<Problem> {
    let directory = desired.directory.as_ref()?;
    let kept = desired.retention.count(Calendar::parse(&desired.calendar).ok()?.mean_gap_s()?);
    (kept > capacity).then(|| {
        let text = format!("the retention does not fit in {directory} on {}", desired.label(key));
        Problem::new(ProblemKind::RetentionTooLarge, text).at(Config::RETENTION).detail(format!(
            "It keeps about {kept} backups, and the disk has room for {capacity} of their current \
             size. After those, the oldest backups are deleted before they expire."
        ))
    })
}

fn drift(desired: &Desired, observed: &Observed) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (key, node) in &desired.nodes {
        let Some(host) = observed.host(key) else { continue };
        for (step, sentence) in finding::drift(desired, key, findings(desired, observed, key, host))
        {
            problems.push(match step {
                Step::Install { .. } | Step::Certify { .. } => {
                    Problem::drift(ProblemKind::Drift, sentence)
                }
                _ => Problem::drift(ProblemKind::BackupsFail, sentence)
                    .action(read_log(desired, node)),
            });
        }
    }
    problems
}

fn read_log(desired: &Desired, node: &Node) -> Action {
    let command = format!("tail {}", log_file(&desired.name));
    Action::OnHost { host: node.host.clone(), command }
}

/// Why an enabled schedule is not known to take backups.
enum Outage {
    /// Holds the marker that supersedes the cluster.
    Superseded(String),
    HostsUnreachable,
    HostsLackSchedule,
    NoBackup,
    FailedEverywhere,
}

impl Outage {
    fn find(desired: &Desired, observed: &Observed) -> Option<Self> {
        if !desired.is_enabled {
            return None;
        }
        let hosts = || desired.nodes.keys().map(|key| observed.host(key));
        let records = || hosts().map(|host| record(desired, host?));
        let mut markers = records().flatten().map(|record| record.superseded_by);
        if let Some(marker) = markers.find(|marker| !marker.is_empty()) {
            return Some(Self::Superseded(marker));
        }
        if newest(desired, observed).is_some() {
            let all_fail = records().all(|record| record.is_none_or(|record| record.failures > 0));
            return all_fail.then_some(Self::FailedEverywhere);
        }
        // Only the host that took a backup has a record of it.
        Some(if hosts().any(|host| host.is_none()) {
            Self::HostsUnreachable
        } else if hosts().flatten().any(|host| host.owner.is_none()) {
            Self::HostsLackSchedule
        } else {
            Self::NoBackup
        })
    }

    fn status(&self, desired: &Desired) -> String {
        let location = desired.location();
        match self {
            Self::Superseded(marker) => {
                format!("uploads have stopped, because {marker} supersedes the cluster")
            }
            Self::HostsUnreachable => {
                format!("the latest backup in {location} is unknown, because hosts are unreachable")
            }
            Self::HostsLackSchedule => format!(
                "the latest backup in {location} is unknown, because hosts lack the schedule"
            ),
            Self::NoBackup => format!("there is no backup in {location}"),
            Self::FailedEverywhere => "the last backup failed on every host".to_owned(),
        }
    }

    fn problem(&self, desired: &Desired, observed: &Observed) -> Problem {
        let sentence = self.status(desired);
        let reachable = desired.nodes.iter().find(|(key, _)| observed.host(key).is_some());
        let Some((_, node)) = reachable.filter(|_| !matches!(self, Self::HostsUnreachable)) else {
            let problem = Problem::new(ProblemKind::BackupsUnknown, sentence);
            return match listing_command(desired) {
                Some(command) => problem.action(Action::Run(command)),
                None => problem.without_remedy(),
            };
        };
        let problem =
            Problem::new(ProblemKind::BackupsFail, sentence).action(read_log(desired, node));
        if matches!(self, Self::Superseded(_)) {
            return problem;
        }
        problem.hint(
            "Read the schedule's log, and correct the cause. Then run \
             `terraform-provider-etcd backup`, or wait for the timer.",
        )
    }
}

fn listing_command(desired: &Desired) -> Option<String> {
    let s3 = desired.s3.as_ref()?;
    let flags = [
        ("bucket", s3.bucket.as_str()),
        ("prefix", &s3.prefix),
        ("region", &s3.region),
        ("endpoint", s3.endpoint.as_deref().unwrap_or_default()),
    ];
    let flags = flags.iter().filter(|(_, value)| !value.is_empty());
    let flags: Vec<_> = flags.map(|(name, value)| format!("--{name} {}", quote(value))).collect();
    Some(format!("terraform-provider-etcd recover {} {}", desired.cluster.name, flags.join(" ")))
}

#[cfg(test)]
mod tests {
    use formats::backup::talos::Talos;
    use model::Attr;

    use super::*;
    use crate::etcd_backup_schedule::{
        fixture::{applied, config, desired, key, observe, retention},
        retention::ineffective,
    };

    #[test]
    fn an_unreachable_host_is_a_problem_unless_a_cluster_reports_it() {
        let (mut desired, mut hosts) = (desired(), applied(&desired()));
        hosts.remove(&key("1"));
        let observed = observe(hosts);
        assert_eq!(other_than_drift(&desired, &observed), []);
        desired.cluster.talos = Some(Talos { endpoints: Vec::new(), root_pem: String::new() });
        assert_eq!(
            diagnose(&desired, &observed).problems_attribute(),
            [format!("the backup host of {} is unreachable", desired.label(&key("1")))]
        );
    }

    #[test]
    fn days_need_a_node_or_a_directory() {
        let mut config = config();
        config.retention = Attr::Null;
        assert_eq!(ineffective(&config), None);
        retention(&mut config).days = 30.into();
        assert_eq!(ineffective(&config).as_deref(), Some("retention.days"));
        assert_eq!(ineffective(&Config { directory: "/backups".into(), ..config.clone() }), None);
        retention(&mut config).node = "1".into();
        assert_eq!(ineffective(&config), None);
    }

    #[test]
    fn the_default_retention_needs_room_for_4320_backups() {
        let desired = Desired { directory: Some("/backups".to_owned()), ..desired() };
        let key = desired.nodes.keys().next().expect("a node");
        assert!(large_retention(&desired, key, 4319).is_some());
        assert_eq!(large_retention(&desired, key, 4320), None);
        let on_weekdays = Desired { calendar: "Mon..Fri *:0/30".to_owned(), ..desired.clone() };
        assert!(large_retention(&on_weekdays, key, 3000).is_some());
        assert_eq!(large_retention(&on_weekdays, key, 3200), None);
    }
}
