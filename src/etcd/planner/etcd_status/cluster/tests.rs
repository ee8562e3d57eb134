use std::assert_matches;

use formats::etcd::alarm::Alarm;

use super::*;
use crate::{
    etcd_cluster::fixture::{NOW_MS, etcd_mut, host_mut, lose, stop, without_quorum},
    etcd_status::fixture::cluster,
    observation::observed::Observed,
    problem::ProblemKind,
};

fn rated(change: impl Fn(&mut Observed)) -> Vec<(Health, ProblemKind)> {
    let problems = cluster(change).problems.into_iter();
    problems.map(|problem| (problem.health, problem.kind)).collect()
}

#[test]
fn one_failed_member_is_one_warning() {
    assert_eq!(rated(|_| {}), []);
    for fail in [stop, lose] {
        let problems = rated(|observed| fail(observed, "2"));
        assert_matches!(problems[..], [(Health::Warning, _)]);
    }
}

#[test]
fn lost_quorum_is_critical() {
    let problems = rated(|observed| {
        stop(observed, "2");
        stop(observed, "3");
        without_quorum(observed);
    });
    assert_eq!(problems[0], (Health::Critical, ProblemKind::QuorumLost));
    assert_eq!(problems.len(), 4, "{problems:?}");
}

#[test]
fn an_unreachable_cluster_is_unknown() {
    let problems = rated(|observed| {
        for node in ["1", "2", "3"] {
            lose(observed, node);
        }
    });
    assert_eq!(problems[0], (Health::Unknown, ProblemKind::HostsUnreachable));
    assert_eq!(problems.len(), 4, "{problems:?}");
}

#[test]
fn a_full_database_reports_the_alarm_and_the_quota() {
    let full = cluster(|observed| {
        let id = etcd_mut(observed, "1").member_id;
        for node in ["1", "2", "3"] {
            let etcd = etcd_mut(observed, node);
            etcd.database_size_bytes = 2 << 30;
            etcd.alarms = vec![(id, Alarm::NoSpace)];
        }
    });
    assert_eq!((full.health, &full.alarms[..]), (Health::Critical, &["NOSPACE".to_owned()][..]));
    let [alarm, quota, _, _] = &full.problems[..] else {
        panic!("{:?}", full.problems);
    };
    assert!(alarm.sentence.contains("raised the alarm NOSPACE"), "{alarm:?}");
    assert!(quota.sentence.contains("2048 MiB of its 2048 MiB quota"), "{quota:?}");
}

#[test]
fn a_certificate_outside_its_validity_period_is_critical() {
    for (not_before_ms, not_after_ms) in [(0, NOW_MS - 1), (NOW_MS + 60_000, NOW_MS + 120_000)] {
        let status = cluster(|observed| {
            for certificate in host_mut(observed, "2").certificates.values_mut() {
                certificate.not_before_ms = not_before_ms;
                certificate.not_after_ms = not_after_ms;
            }
        });
        assert_eq!(status.health, Health::Critical, "{:?}", status.problems);
    }
}
