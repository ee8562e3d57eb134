//! The plan of a backup schedule.

use super::{desired::Desired, findings::findings, shorter_retention, step::Step};
use crate::{
    lifecycle::{finding, on_hosts::OnHostsExt as _},
    observation::observed::Observed,
};

/// The ordered steps from `observed` to `desired`, and the blockers.
pub fn plan(desired: &Desired, observed: &Observed) -> (Vec<Step>, Vec<String>) {
    finding::plan(desired, observed, |key, host| findings(desired, observed, key, host))
}

/// The announced steps of a creation, before any host has been observed.
pub(super) fn announce_creation(desired: &Desired) -> Vec<String> {
    let labels: Vec<String> = desired.nodes.keys().map(|key| desired.label(key)).collect();
    let timers = format!(
        "install timers that back up {} on {}, with the schedule {}",
        desired.cluster.label(),
        labels.join(", "),
        desired.calendar
    );
    let mut steps = vec![timers];
    let bucket = desired.s3.as_ref().and(desired.retention_node.as_ref()).map(|_| "the bucket");
    let directories = desired.directory.as_ref().map(|_| "each host's directory");
    let pruned: Vec<&str> = bucket.into_iter().chain(directories).collect();
    if !pruned.is_empty() {
        steps.push(format!(
            "let the timers delete the backups in {} that the retention does not keep {}",
            pruned.join(" and "),
            shorter_retention::describe(desired)
        ));
    }
    if desired.cluster.talos.is_some() {
        steps.push("issue each host a certificate with the Talos role os:etcd:backup".to_owned());
    }
    if desired.is_enabled {
        steps.push(format!("take the first backup to {}", desired.location()));
        steps.extend(desired.deltas.map(|_| "save the first recovery point".to_owned()));
    }
    steps
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests {
    use std::assert_matches;

    use expect_test::{Expect, expect};
    use formats::unit_state::{ActiveState, UnitFileState};

    use super::*;
    use crate::{
        backup::{Encryption, Record, record_file},
        etcd_backup_schedule::{
            findings::record,
            fixture::{applied, desired, key, observe, set_record},
            installed,
        },
        host::item::Item,
        observation::facts::HostFacts,
    };

    fn check(change: impl Fn(&mut Desired), on_second: impl Fn(&mut HostFacts), expected: &Expect) {
        let mut hosts = applied(&desired());
        on_second(hosts.get_mut(&key("2")).expect("a host"));
        let mut configured = desired();
        change(&mut configured);
        let observed = observe(hosts);
        let (steps, blocked) = plan(&configured, &observed);
        assert_eq!(blocked, Vec::<String>::new());
        let mut lines = configured.drift(&observed);
        lines.extend(steps.iter().map(ToString::to_string));
        lines.push(configured.status(&observed));
        expected.assert_eq(&lines.join("\n"));
    }

    #[test]
    fn a_creation_states_the_retention_only_if_a_host_deletes() {
        let mentions = |desired: &Desired| -> Vec<String> {
            let steps = announce_creation(desired).into_iter();
            steps.filter(|step| step.contains("retention")).collect()
        };
        assert_eq!(mentions(&Desired { retention_node: None, ..desired() }), [""; 0]);
        assert_eq!(
            mentions(&Desired { retention_node: Some(key("1")), ..desired() }),
            ["let the timers delete the backups in the bucket that the retention does not keep \
              (days = 90, keep_last = 10)"]
        );
    }

    #[test]
    fn nothing_is_left_to_do_after_an_apply() {
        check(|_| {}, |_| {}, &expect!["ready"]);
    }

    #[test]
    fn the_latest_backup_is_unknown_if_a_rebuilt_host_may_have_taken_it() {
        let mut hosts = applied(&desired());
        for host in hosts.values_mut() {
            host.files.remove(&record_file(&desired().name));
        }
        assert!(desired().status(&observe(hosts.clone())).starts_with("there is no backup"));
        hosts.insert(key("1"), HostFacts::default());
        assert!(desired().status(&observe(hosts)).contains("is unknown"));
    }

    #[test]
    fn an_old_recovery_point_is_drift_unless_another_host_has_a_newer_one() {
        use crate::backup::{
            Deltas,
            delta::{Progress, progress_file},
        };
        let deltas = Some(Deltas { interval_s: 60, days: 7 });
        let configured = Desired { deltas, ..desired() };
        let lines = |ages_min: &[i64]| {
            let mut hosts = applied(&configured);
            for (host, age_min) in hosts.values_mut().zip(ages_min) {
                host.now_ms = 1_797_845_400_000;
                let progress = Progress {
                    fingerprint: record(&configured, host).expect("a record").fingerprint,
                    at_ms: host.now_ms - age_min * 60_000,
                    error: "access denied".to_owned(),
                    ..Progress::default()
                };
                let mut file = host.files[&record_file(&configured.name)].clone();
                file.content = serde_json::to_string(&progress).ok();
                host.files.insert(progress_file(&configured.name), file);
            }
            let observed = observe(hosts);
            let mut lines = configured.drift(&observed);
            lines.extend(plan(&configured, &observed).0.iter().map(ToString::to_string));
            lines
        };
        assert_eq!(lines(&[]), ["save a recovery point on node 1"]);
        assert_eq!(lines(&[30, 1]), [""; 0]);
        assert_eq!(
            lines(&[30, 20]),
            [
                "node 1 (10.0.1.11): there has been no recovery point since 2026-12-21T09:10:00Z: \
                 access denied",
                "save a recovery point on node 1"
            ]
        );
    }

    #[test]
    fn a_superseding_marker_is_drift_at_once_and_in_the_status() {
        let superseded = |host: &mut HostFacts| {
            let (superseded_by, error) =
                ("s3://acme/k8s/incarnations/ar2".to_owned(), "it is superseded".to_owned());
            set_record(host, &Record { failures: 1, superseded_by, error, ..Record::default() });
        };
        check(
            |_| {},
            superseded,
            &expect![[r#"
                node 2 (10.0.1.12): backups are failing: it is superseded
                take a backup on node 2
                uploads have stopped, because s3://acme/k8s/incarnations/ar2 supersedes the cluster"#]],
        );
    }

    #[test]
    fn repeated_backup_failures_are_drift() {
        let failed = |failures| {
            move |host: &mut HostFacts| {
                let record = Record {
                    failures,
                    error: "writing s3://acme/k8s/x failed: Access Denied (AccessDenied)"
                        .to_owned(),
                    ..Record::default()
                };
                set_record(host, &record);
            }
        };
        check(|_| {}, failed(1), &expect!["ready"]);
        check(
            |_| {},
            failed(2),
            &expect![[r#"
                node 2 (10.0.1.12): backups are failing: writing s3://acme/k8s/x failed: Access Denied (AccessDenied)
                take a backup on node 2
                ready"#]],
        );
    }

    #[test]
    fn a_backup_that_cannot_be_restored_is_drift() {
        let rehearse = |configured: &mut Desired| {
            configured.rehearsal = Some((key("2"), "Sun 04:00".to_owned()));
        };
        let drift_after = |days: i64, error: &str| {
            let mut configured = desired();
            rehearse(&mut configured);
            let mut hosts = applied(&configured);
            let host = hosts.get_mut(&key("2")).expect("a host");
            host.now_ms = 1_797_845_400_000;
            let record = Record {
                rehearsed_ms: host.now_ms - days * 86_400_000,
                rehearsal_error: error.to_owned(),
                ..record(&configured, host).expect("a record")
            };
            set_record(host, &record);
            configured.drift(&observe(hosts))
        };
        assert_eq!(drift_after(8, ""), [""; 0]);
        assert_eq!(
            drift_after(30, ""),
            ["node 2 (10.0.1.12): no restore test has passed since 2026-11-21T09:30:00Z"]
        );
        assert_eq!(
            drift_after(1, "its checksum does not fit"),
            ["node 2 (10.0.1.12): the newest backup cannot be restored: its checksum does not fit"]
        );
        // The apply that enables restore tests runs the first one.
        check(
            rehearse,
            |_| {},
            &expect![[r#"
                node 2 (10.0.1.12): /etc/systemd/system/etcd-rehearsal-k8s.service is missing
                node 2 (10.0.1.12): /etc/systemd/system/etcd-rehearsal-k8s.timer is missing
                node 2 (10.0.1.12): etcd-rehearsal-k8s.timer is missing, or is not enabled
                write the backup job and its timer on node 2
                take a backup on node 2
                ready"#]],
        );
    }

    #[test]
    fn backups_that_stop_silently_are_drift() {
        let hosts = |hours: i64| {
            let mut hosts = applied(&desired());
            let now_ms = 1_797_845_400_000 + hours * 3_600_000;
            for host in hosts.values_mut() {
                host.now_ms = now_ms;
            }
            desired().drift(&observe(hosts))
        };
        assert_eq!(hosts(1), [""; 0]);
        assert_eq!(
            hosts(2),
            ["node 1 (10.0.1.11): there has been no backup since 2026-12-21T09:30:00Z"]
        );
    }

    #[test]
    fn the_age_of_backups_is_checked_for_every_schedule() {
        for (calendar, fresh_days, stale_days) in [
            ("*-*-* *:00:00", 0, 1),
            ("Mon..Fri 04:00", 8, 10),
            ("Sun *-*-1..7 04:00", 100, 110),
            ("2026..2040-*-* 04:00", 2, 4),
            ("*-02-30", 2, 4),
            ("0 3 * * *", 2, 4),
        ] {
            let is_drift = |days: i64| {
                let configured = Desired { calendar: calendar.to_owned(), ..desired() };
                let mut hosts = applied(&configured);
                hosts.get_mut(&key("1")).expect("a host").now_ms =
                    1_797_845_400_000 + days * 86_400_000;
                let drift = configured.drift(&observe(hosts));
                drift.iter().any(|line| line.contains("no backup since"))
            };
            assert!(!is_drift(fresh_days) && is_drift(stale_days), "{calendar}");
        }
    }

    #[test]
    fn another_bucket_gets_a_backup_at_once() {
        let other = |configured: &mut Desired| {
            "other".clone_into(&mut configured.s3.as_mut().expect("a bucket").bucket);
        };
        check(
            other,
            |_| {},
            &expect![[r#"
                write the backup job and its timer on node 1
                take a backup on node 1
                write the backup job and its timer on node 2
                write the backup job and its timer on node 3
                there is no backup in s3://other/k8s/"#]],
        );
    }

    #[test]
    fn a_timer_that_is_off_is_drift_unless_it_should_be() {
        let stop = |host: &mut HostFacts| {
            let timer = host.units.get_mut("etcd-backup-k8s.timer").expect("it");
            timer.active_state = ActiveState::Inactive;
            timer.unit_file_state = UnitFileState::Disabled;
        };
        check(
            |_| {},
            stop,
            &expect![[r#"
                node 2 (10.0.1.12): etcd-backup-k8s.timer is inactive, or is not enabled
                write the backup job and its timer on node 2
                ready"#]],
        );
        check(
            |configured| configured.is_enabled = false,
            stop,
            &expect![[r#"
                node 1 (10.0.1.11): etcd-backup-k8s.timer is running, but enabled is false
                node 3 (10.0.1.13): etcd-backup-k8s.timer is running, but enabled is false
                write the backup job and its timer on node 1
                write the backup job and its timer on node 3
                ready"#]],
        );
    }

    #[test]
    fn secrets_are_written_in_their_version() {
        let next = |configured: &mut Desired| configured.secrets_version = Some(2);
        check(
            next,
            |_| {},
            &expect![[r#"
                node 1 (10.0.1.11): no backup has been taken with the current destination, keys and credentials
                write the backup job and its timer on node 1
                take a backup on node 1
                write the backup job and its timer on node 2
                write the backup job and its timer on node 3
                ready"#]],
        );
        let expose = |host: &mut HostFacts| {
            host.files.get_mut("/etc/etcd-node/secrets/backup-k8s.json").expect("a file").mode =
                0o444;
        };
        check(
            |_| {},
            expose,
            &expect![[r#"
                node 2 (10.0.1.12): /etc/etcd-node/secrets/backup-k8s.json has mode 0444 and owner root, expected 0400 and root
                write the backup job and its timer on node 2
                ready"#]],
        );
        let lose = |host: &mut HostFacts| {
            drop(host.files.remove("/etc/etcd-node/secrets/backup-k8s.json"));
        };
        check(
            |_| {},
            lose,
            &expect![[r#"
                node 2 (10.0.1.12): /etc/etcd-node/secrets/backup-k8s.json is missing
                write the backup job and its timer on node 2
                ready"#]],
        );
    }

    #[test]
    fn the_first_backup_is_taken_by_the_first_node() {
        let mut hosts = applied(&desired());
        let path = record_file(&desired().name);
        for host in hosts.values_mut() {
            host.files.remove(&path);
        }
        let (steps, _) = plan(&desired(), &observe(hosts));
        assert_eq!(steps, [Step::TakeBackup { node: key("1"), verifies_secrets: false }]);
    }

    #[test]
    fn a_new_key_is_verified_by_a_backup() {
        let other = Desired {
            encryption: Encryption::Recipients(vec!["age1other".to_owned()]),
            ..desired()
        };
        let (steps, _) = plan(&other, &observe(applied(&desired())));
        assert!(
            steps.contains(&Step::TakeBackup { node: key("1"), verifies_secrets: false }),
            "{steps:?}"
        );
    }

    #[test]
    fn removes_the_timer_of_a_disabled_restore_test() {
        let before = Desired { rehearsal: Some((key("2"), "weekly".to_owned())), ..desired() };
        let (steps, _) = plan(&desired(), &observe(applied(&before)));
        assert_matches!(&steps[..], [Step::Install { node, .. }] if *node == key("2"));
        let timer = Item::Absent("/etc/systemd/system/etcd-rehearsal-k8s.timer".to_owned());
        assert!(installed(&desired(), &key("2")).contains(&timer));
        assert!(!installed(&before, &key("2")).contains(&timer));
    }

    #[test]
    fn a_directory_that_was_deleted_is_drift() {
        let configured = Desired { directory: Some("/srv/backups".to_owned()), ..desired() };
        let mut hosts = applied(&configured);
        hosts.get_mut(&key("2")).expect("a host").files.remove("/srv/backups");
        assert_eq!(
            configured.drift(&observe(hosts)),
            ["node 2 (10.0.1.12): /srv/backups is missing"]
        );
    }
}
