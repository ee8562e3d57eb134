//! The problems of a backup schedule (see [`crate::problem`]).

use super::{
    calendar::Calendar,
    config::Config,
    desired::Desired,
    findings::{findings, record},
    plan::superseded_by,
    step::Step,
};
use crate::{
    backup::log_file,
    config::{node::Node, shell::quote},
    lifecycle::on_hosts::OnHosts as _,
    name::NodeKey,
    observation::observed::Observed,
    problem::{Action, Problem, ProblemKind},
};

/// These are not drift, because no apply can free disk space or grant a permission.
pub(super) fn find(desired: &Desired, observed: &Observed) -> Vec<Problem> {
    let mut found = Vec::from_iter(ineffective_retention(desired));
    for key in desired.nodes.keys() {
        let Some(host) = observed.host(key) else {
            found.extend(unreachable_host(desired, key));
            continue;
        };
        let record = record(desired, host).unwrap_or_default();
        let node = desired.label(key);
        // One warning: the CLI shows only the first of several with one summary.
        let text = record.warnings.join(" ").replace(char::is_control, " ");
        if !text.is_empty() {
            let sentence = format!("{node}: {}", text.trim_end_matches(['.', ' ']));
            let summary = format!("Backup schedule {} needs attention on {node}", desired.name);
            found.push(
                Problem::new(ProblemKind::BackupWarning, sentence).summary(summary).detail(text),
            );
        }
        if desired.is_enabled {
            found.extend(host.lacks_latest_backup.then(|| missing_backup(&node, &record.object)));
            found.extend(record.capacity.and_then(|count| large_retention(desired, key, count)));
        }
    }
    found
}

/// Other schedules run on the hosts of a cluster or CA, which reports them.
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
             size. After those, no backup is written there until one expires."
        ))
    })
}

pub(super) fn rated_drift(desired: &Desired, observed: &Observed) -> Vec<Problem> {
    let failing = |node: &Node, sentence| {
        let host = node.host.clone();
        let command = format!("tail {}", log_file(&desired.name));
        Problem::new(ProblemKind::BackupsFail, sentence).action(Action::Inspect { host, command })
    };
    let hosts =
        desired.nodes.iter().filter_map(|(key, node)| Some((key, node, observed.host(key)?)));
    let mut found = Vec::new();
    for (key, node, host) in hosts.clone() {
        found.extend(findings(desired, observed, key, host).into_iter().filter_map(|finding| {
            let sentence = format!("{}: {}", desired.label(key), finding.cause.into_drift()?);
            Some(match finding.step {
                Step::Install { .. } | Step::Certify { .. } => {
                    Problem::repairable(ProblemKind::Drift, sentence)
                }
                _ => failing(node, sentence),
            })
        }));
    }
    let status = desired.status(observed);
    if found.is_empty() && status != "ready" {
        let is_superseded = superseded_by(desired, observed).is_some();
        found.push(match (hosts.clone().next(), listing_command(desired)) {
            (Some((_, node, _)), _) if is_superseded => failing(node, status),
            (Some((_, node, _)), _) => failing(node, status).hint(
                "Read the schedule's log, and correct the cause. Then run \
                 `terraform-provider-etcd backup`, or wait for the timer.",
            ),
            (None, Some(command)) => {
                Problem::new(ProblemKind::BackupsUnknown, status).action(Action::Run(command))
            }
            (None, None) => Problem::new(ProblemKind::BackupsUnknown, status).without_remedy(),
        });
    }
    found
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
        assert_eq!(find(&desired, &observed), []);
        desired.cluster.talos = Some(Talos { endpoints: Vec::new(), root_pem: String::new() });
        assert_eq!(
            crate::lifecycle::problems::attribute(&desired, &observed),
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
