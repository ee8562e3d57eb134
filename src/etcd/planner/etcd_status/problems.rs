//! Finds the problems of a cluster and rates their severity.

use formats::alarm::Alarm;
use model::Problems;

use super::{
    health::{Cause, Health, Symptom},
    units::{count, size},
};

use crate::etcd_cluster::{
    ClusterState, DriftKind, Unavailable, alarm_source, drift_entries, is_open, member_label,
    raised, unavailable, warn_of_kept_certificates, why_not_healthy,
};

/// The percentage of the backend quota at which a database counts as nearly full.
pub const NEARLY_FULL_PERCENT: u64 = 80;

pub(super) fn find(state: &ClusterState<'_>, database_bytes: u64) -> Vec<Symptom> {
    let mut problems = nodes(state);
    problems.extend(unavailability(state));
    problems.extend(alarms(state));
    if is_open(state) {
        let sentence = "authentication is disabled and clients need no certificate, so anyone can \
                        read and write all keys; apply the cluster's etcd_rbac";
        problems.push(Symptom::new(Health::Critical, Cause::Resource, sentence));
    }

    let mut warnings = state.unresolved_names(None);
    for member in state.unknown_members() {
        warnings.push(format!("{} is not in the configuration", member_label(member)));
    }
    let used = percent(database_bytes, state.desired.quota_bytes());
    if used >= NEARLY_FULL_PERCENT {
        warnings.push(format!(
            "the database uses {used}% of its {} quota; etcd rejects writes when the quota is \
             exceeded",
            size(state.desired.quota_bytes())
        ));
    }
    let mut expiring = Problems::default();
    warn_of_kept_certificates(state, &mut expiring);
    warnings.extend(expiring.0.into_iter().map(|warning| warning.summary));
    let warning = |sentence| Symptom::new(Health::Warning, Cause::Resource, sentence);
    problems.extend(warnings.into_iter().map(warning));
    problems
}

pub(super) fn percent(part: u64, whole: u64) -> u64 {
    part * 100 / whole.max(1)
}

/// Drift, and unhealthy members that no drift explains.
fn nodes(state: &ClusterState<'_>) -> Vec<Symptom> {
    let drift = drift_entries(state);
    let mut problems = Vec::new();
    for key in state.nodes() {
        if state.is_drained(key) {
            let sentence = format!("{} is drained for maintenance", state.desired.label(key));
            problems.push(Symptom::new(Health::Warning, Cause::Drained(key.clone()), sentence));
        }
        let has_drift = drift.iter().any(|entry| entry.node.as_ref() == Some(key));
        let health = if state.port_holder(key).is_some() {
            // Clients of this node reach another database.
            Health::Critical
        } else if !state.is_healthy(key) && !has_drift {
            Health::Warning
        } else {
            continue;
        };
        let reason = why_not_healthy(state, key);
        problems.push(Symptom::new(health, Cause::Node(key.clone()), reason));
    }
    for entry in drift {
        let health = match entry.kind {
            // Reported above.
            DriftKind::PortTaken => continue,
            DriftKind::SplitBrain | DriftKind::InvalidCertificate => Health::Critical,
            DriftKind::Other => Health::Warning,
        };
        let cause = match entry.kind {
            DriftKind::SplitBrain => Cause::SplitBrain,
            _ => entry.node.map_or(Cause::Resource, Cause::Node),
        };
        problems.push(Symptom::new(health, cause, entry.sentence));
    }
    problems
}

/// With no healthy member, the cluster has either lost quorum or cannot be observed.
fn unavailability(state: &ClusterState<'_>) -> Option<Symptom> {
    let total = state.desired.nodes.len();
    Some(match unavailable(state)? {
        Unavailable::Denied => {
            let sentence = "the members deny access to their health status";
            Symptom::new(Health::Unknown, Cause::Resource, sentence)
        }
        Unavailable::HostsUnreachable(hosts) => {
            let sentence = format!("{hosts} of {} could not be reached", count(total, "host"));
            Symptom::new(Health::Unknown, Cause::HostsUnreachable, sentence)
        }
        Unavailable::QuorumLost if state.has_lost_all_data() => {
            let sentence = "quorum is lost, and no member has data: restore a backup in place";
            Symptom::new(Health::Critical, Cause::DataLost, sentence)
        }
        Unavailable::QuorumLost => {
            let sentence = format!(
                "quorum is lost and the cluster rejects writes: 0 of {} healthy",
                count(total, "member")
            );
            Symptom::new(Health::Critical, Cause::QuorumLost, sentence)
        }
    })
}

fn alarms(state: &ClusterState<'_>) -> Vec<Symptom> {
    let problem = |(id, alarm): (u64, Alarm)| {
        let meaning = match alarm {
            Alarm::NoSpace => ": the database is full and the cluster rejects writes",
            Alarm::Corrupt => ": its data differs from that of the other members",
            Alarm::Other(_) => "",
        };
        let member = alarm_source(state, id);
        let sentence = format!("{member} raised a {alarm} alarm{meaning}");
        Symptom::new(Health::Critical, Cause::Resource, sentence)
    };
    raised(state).into_iter().map(problem).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_cluster::fixture::{NOW_MS, etcd_mut, host_mut, lose, stop, without_quorum},
        etcd_status::fixture::cluster,
        observation::observed::Observed,
    };

    fn rated(change: impl Fn(&mut Observed)) -> Vec<(Health, Cause)> {
        let problems = cluster(change).problems.into_iter();
        problems.map(|problem| (problem.health, problem.cause)).collect()
    }

    #[test]
    fn one_failed_member_is_one_warning() {
        assert_eq!(rated(|_| {}), []);
        for fail in [stop, lose] {
            let problems = rated(|observed| fail(observed, "2"));
            assert!(matches!(problems[..], [(Health::Warning, _)]), "{problems:?}");
        }
    }

    #[test]
    fn lost_quorum_is_critical() {
        let problems = rated(|observed| {
            stop(observed, "2");
            stop(observed, "3");
            without_quorum(observed);
        });
        assert_eq!(problems[0], (Health::Critical, Cause::QuorumLost));
        assert_eq!(problems.len(), 4, "{problems:?}");
    }

    #[test]
    fn an_unreachable_cluster_is_unknown() {
        let problems = rated(|observed| {
            for node in ["1", "2", "3"] {
                lose(observed, node);
            }
        });
        assert_eq!(problems[0], (Health::Unknown, Cause::HostsUnreachable));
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
        assert_eq!(
            (full.health, &full.alarms[..]),
            (Health::Critical, &["NOSPACE".to_owned()][..])
        );
        let [alarm, quota] = &full.problems[..] else {
            panic!("{:?}", full.problems);
        };
        assert!(alarm.sentence.contains("raised a NOSPACE alarm"), "{alarm:?}");
        assert!(quota.sentence.contains("100% of its 2 GiB quota"), "{quota:?}");
    }

    #[test]
    fn a_certificate_outside_its_validity_period_is_critical() {
        for (not_before_ms, not_after_ms) in [(0, NOW_MS - 1), (NOW_MS + 60_000, NOW_MS + 120_000)]
        {
            let status = cluster(|observed| {
                for certificate in host_mut(observed, "2").certificates.values_mut() {
                    certificate.not_before_ms = not_before_ms;
                    certificate.not_after_ms = not_after_ms;
                }
            });
            assert_eq!(status.health, Health::Critical, "{:?}", status.problems);
        }
    }
}
