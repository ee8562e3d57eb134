//! Warns before `retire` leaves a cluster without backups.

use crate::{
    etcd_cluster::{change::Desired, spec::trust::Trust},
    observation::observed::Observed,
    problem::Problems,
};

/// Warns if the plan disables every remaining backup job, and no schedule backs the cluster up.
pub(crate) fn warn_of_last_backup(desired: &Desired, observed: &Observed, problems: &mut Problems) {
    let mut retired = Vec::new();
    for key in desired.nodes.keys() {
        let Some(host) = observed.host(key) else {
            continue;
        };
        let mut jobs = host.backup_jobs.iter();
        if host.has_backup_schedule || jobs.any(|job| !desired.adoption.retires(key, job)) {
            return;
        }
        retired.extend(
            host.backup_jobs
                .iter()
                .map(|job| format!("\"{key}: {job}\"")),
        );
    }
    if desired.trust == Trust::Kept && !retired.is_empty() {
        problems.warning(
            &["retire"],
            format!("Cluster {}: retire disables the last backup job", desired.name),
            format!(
                "No other backup job and no etcd_backup_schedule for this cluster was found on its hosts, so backups stop with \
                 {}.\nHint: Apply an etcd_backup_schedule first, and retire the job in a later apply.",
                retired.join(", ")
            ),
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::{desired, host_mut, key, observed};

    #[test]
    fn warns_only_if_neither_a_job_nor_a_schedule_remains() {
        let warns = |retired: &[&str], has_schedule: bool| {
            let mut facts = observed(&desired(3));
            for node in ["1", "2"] {
                host_mut(&mut facts, node).backup_jobs = vec!["backup.timer".to_owned()];
            }
            host_mut(&mut facts, "3").has_backup_schedule = has_schedule;
            let desired = desired(3).with(|next| {
                next.trust = Trust::Kept;
                next.adoption.retired = retired
                    .iter()
                    .map(|node| (key(node), "backup.timer".to_owned()))
                    .collect::<Vec<_>>();
            });
            let mut problems = Problems::default();
            warn_of_last_backup(&desired, &facts, &mut problems);
            !problems.0.is_empty()
        };
        assert!(warns(&["1", "2"], false));
        assert!(!warns(&["1", "2"], true) && !warns(&["1"], false) && !warns(&[], false));
    }
}
