//! Warns before `retire` leaves a cluster or its CA without backups.

use model::Diagnostics;

use crate::etcd_cluster::{
    spec::{config::Config, trust::Trust},
    state::cluster::ClusterState,
};

/// Warns if the plan disables a backup job, and no schedule backs the cluster up. The jobs that
/// remain prove nothing, because a host does not record which cluster a job serves.
pub(crate) fn warn_of_last_backup(state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = state.desired;
    warn_of_ca_backup(state, diagnostics);
    let mut retired = Vec::new();
    let mut remaining = Vec::new();
    for key in state.nodes() {
        let Some(host) = state.host(key) else {
            continue;
        };
        if host.has_backup_schedule {
            return;
        }
        for job in &host.backup_jobs {
            let is_retired = desired.adoption.retires(key, job);
            let list = if is_retired { &mut retired } else { &mut remaining };
            list.push(format!("\"{key}: {job}\""));
        }
    }
    if desired.trust != Trust::PreviousTool || retired.is_empty() {
        return;
    }
    let (which, others) = if remaining.is_empty() {
        ("the last", "No other backup job was found.".to_owned())
    } else {
        let jobs = remaining.join(", ");
        ("a", format!("These backup jobs remain, but may serve other clusters: {jobs}."))
    };
    diagnostics
        .warning(
            Config::RETIRE,
            format!("Cluster {}: retire disables {which} backup job", desired.name),
            format!(
                "The apply disables {}, and the cluster has no etcd_backup_schedule. {others}",
                retired.join(", ")
            ),
        )
        .hint("Apply an etcd_backup_schedule first, and retire the job in a later apply.");
}

fn warn_of_ca_backup(state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = state.desired;
    let hosts = || state.nodes().filter_map(|key| Some((key, state.host(key)?)));
    let jobs =
        hosts().flat_map(|(key, host)| host.ca_backup_jobs.iter().map(move |job| (key, job)));
    let retired: Vec<_> = jobs
        .filter(|(key, job)| desired.adoption.retires(key, job))
        .map(|(key, job)| format!("\"{key}: {job}\""))
        .collect();
    if desired.trust == Trust::PreviousTool
        && !retired.is_empty()
        && !hosts().any(|(_, host)| host.has_ca_schedule)
    {
        diagnostics
            .warning(
                Config::RETIRE,
                format!("Cluster {}: retire disables the backups of a CA", desired.name),
                format!(
                    "The apply disables {}, and no etcd_backup_schedule backs a CA up from these \
                     hosts.",
                    retired.join(", ")
                ),
            )
            .hint(
                "Apply an etcd_backup_schedule with the CA's issuer first, and retire the job in \
                 a later apply.",
            );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::{desired, host_mut, key, observed};

    #[test]
    fn warns_of_a_retired_backup_job_unless_a_schedule_exists() {
        let warns = |retired: &[&str], has_schedule: bool| {
            let mut facts = observed(&desired(3));
            for node in ["1", "2"] {
                host_mut(&mut facts, node).backup_jobs = vec!["backup.timer".to_owned()];
            }
            host_mut(&mut facts, "3").has_backup_schedule = has_schedule;
            let desired = desired(3).with(|next| {
                next.trust = Trust::PreviousTool;
                next.adoption.retired = retired
                    .iter()
                    .map(|node| (key(node), "backup.timer".to_owned()))
                    .collect::<Vec<_>>();
            });
            let mut diagnostics = Diagnostics::default();
            warn_of_last_backup(&ClusterState::new(&desired, &facts), &mut diagnostics);
            diagnostics.0.pop().map_or_default(|diagnostic| diagnostic.detail())
        };
        assert!(warns(&["1", "2"], false).contains("No other backup job"));
        assert!(warns(&["1"], false).contains("may serve other clusters: \"2: backup.timer\""));
        assert_eq!([warns(&["1", "2"], true), warns(&[], false)], ["", ""]);
    }

    #[test]
    fn the_backup_job_of_a_ca_needs_a_schedule_for_the_ca() {
        use crate::etcd_cluster::fixture::{desired, key, observed};

        let mut facts = observed(&desired(3));
        let adopted = desired(3).with(|next| {
            next.trust = Trust::PreviousTool;
            next.adoption.retired = vec![(key("1"), "ca-backup.timer".to_owned())];
        });
        for has_ca_schedule in [false, true] {
            let (host, mut diagnostics) = (host_mut(&mut facts, "1"), Diagnostics::default());
            host.ca_backup_jobs = vec!["ca-backup.timer".to_owned()];
            (host.has_backup_schedule, host.has_ca_schedule) = (true, has_ca_schedule);
            warn_of_last_backup(&ClusterState::new(&adopted, &facts), &mut diagnostics);
            assert_eq!(diagnostics.0.is_empty(), has_ca_schedule);
        }
    }
}
