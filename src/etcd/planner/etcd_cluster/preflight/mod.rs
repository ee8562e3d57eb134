//! The table of preflight checks for a cluster, and the stages at which each one runs. The checks
//! of the planned steps are in `forecast`.

pub(crate) mod access;
pub(crate) mod backup;
mod certificate_names;
pub(crate) mod changes;
mod checks;
pub(crate) mod hosts;
pub(crate) mod new_cluster;

use model::Diagnostics;

use self::{
    access::{announcement, password_only},
    changes::{ca_rotation, client_address, kept_names, migration, readdress, used_trigger},
    hosts::{drained, older_copy, quorum_returned, superseded},
    new_cluster::{leftovers, unsupported},
};
pub use self::{
    access::{password_only::check_snapshot, restored_access::RestoredAccess},
    backup::{check_backup, scope as scope_of, too_large, too_new},
    hosts::registration::{Registered, Registration},
    new_cluster::{
        data_version::version_of_data,
        disk_restore::plan_disk_restore,
        leftovers::{Leftover, Reach, leftovers},
    },
};
use crate::{
    etcd_cluster::{change::Desired, state::cluster::ClusterState, takeover},
    lifecycle::{
        check::{self, CREATIONS, CheckStage, Row},
        on_hosts,
    },
};

/// The input of every decision about a cluster.
pub type View = on_hosts::View<Desired>;

/// Runs the checks of a stage and returns their errors and warnings.
pub(crate) fn check(stage: CheckStage, view: &View) -> Diagnostics {
    let cluster = &ClusterState::new(&view.desired, &view.observed);
    check::run_with(CHECKS, stage, |find, diagnostics| {
        find(view, cluster, diagnostics);
    })
}

type Find = fn(&View, &ClusterState<'_>, &mut Diagnostics);

const fn row(stages: &'static [CheckStage], find: Find) -> Row<Find> {
    Row { stages, find }
}

const PLANS: &[CheckStage] = &[CheckStage::PlanCreation, CheckStage::PlanChange];
const CHANGES: &[CheckStage] = &[CheckStage::PlanChange, CheckStage::Change];
const WRITES: &[CheckStage] =
    &[CheckStage::PlanCreation, CheckStage::Creation, CheckStage::PlanChange, CheckStage::Change];

const CHECKS: &[Row<Find>] = &[
    // Plan only: a plan that fails these checks is never applied.
    row(PLANS, unsupported::check_settings),
    row(PLANS, announcement::announce),
    row(PLANS, client_address::announce),
    row(PLANS, checks::certificates_and_tokens),
    row(&[CheckStage::PlanChange], checks::skipped),
    row(&[CheckStage::PlanChange], checks::allowed_changes),
    row(&[CheckStage::PlanChange], checks::lost_cluster),
    row(
        &[CheckStage::PlanCreation, CheckStage::Creation, CheckStage::PlanChange],
        checks::backup_to_restore,
    ),
    row(&[CheckStage::PlanChange], used_trigger::check),
    row(&[CheckStage::PlanChange], quorum_returned::check),
    row(&[CheckStage::PlanChange], older_copy::check_change),
    row(&[CheckStage::PlanCreation], older_copy::check_creation),
    // This does not run at plan time, because the same apply may create the new machine. Recovery
    // from quorum loss has no working node to lose.
    row(&[CheckStage::Change], checks::new_hosts_are_reachable),
    row(CHANGES, superseded::check_change),
    // Hosts that join get the same admission checks as the hosts of a new cluster.
    row(CHANGES, checks::joining_hosts),
    row(CHANGES, checks::new_addresses),
    row(&[CheckStage::PlanChange], readdress::warn),
    row(&[CheckStage::Change], readdress::refuse),
    row(&[CheckStage::PlanChange], kept_names::check_plan),
    row(&[CheckStage::Change], kept_names::refuse),
    row(PLANS, checks::zones),
    // Creation checks run again after the lock is taken, because another run may have created the
    // cluster in the meantime.
    row(CREATIONS, checks::unfinished_creation),
    row(CREATIONS, checks::new_hosts),
    row(CREATIONS, migration::check_creation),
    row(CREATIONS, takeover::check),
    row(PLANS, checks::takeover_credentials),
    row(CHANGES, takeover::check_change),
    // Only the hosts can tell whether the name is registered to an unfinished creation of this
    // cluster.
    row(&[CheckStage::PlanCreation], checks::planned_registration),
    row(&[CheckStage::Creation], checks::registration),
    row(CREATIONS, checks::resumed_creation),
    row(CREATIONS, leftovers::check_leftovers),
    // A missing ledger is reported before any other finding about the hosts.
    row(&[CheckStage::Read, CheckStage::Removal], checks::lost_ledger),
    // A destroy would remove the running cluster from its CA's register.
    row(&[CheckStage::Removal], checks::moved_cluster),
    row(&[CheckStage::Read, CheckStage::PlanChange, CheckStage::Change], checks::unmanaged_data),
    row(&[CheckStage::Read, CheckStage::Change], checks::other_cluster),
    // A plan only rechecks machines if a host is new or its route changed. The refresh has checked
    // the others.
    row(&[CheckStage::PlanChange], checks::changed_machines),
    row(&[CheckStage::Change], checks::machines),
    row(&[CheckStage::Departure, CheckStage::Change], drained::refuse),
    // This is not an error at plan time, because a destroy plans first.
    row(&[CheckStage::Change], checks::reissued_root),
    row(&[CheckStage::PlanChange], checks::planned_rotation),
    row(&[CheckStage::Change], checks::unfinished_rotation),
    row(WRITES, checks::disks),
    row(WRITES, checks::directories),
    row(CREATIONS, checks::default_data_dir),
    // For an existing cluster, this is a problem.
    row(&[CheckStage::PlanCreation], checks::data_hazard),
    row(
        &[CheckStage::PlanCreation, CheckStage::PlanChange, CheckStage::Change],
        ca_rotation::check_roots,
    ),
    // Authentication may have been disabled since the plan.
    row(WRITES, password_only::check),
    // The database may have grown since the plan.
    row(CHANGES, checks::quota),
    row(CHANGES, checks::new_user),
    row(&[CheckStage::PlanChange], checks::any_host_is_observed),
    row(&[CheckStage::Read], checks::health),
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::{desired, host_mut, lose, observed, rewrite};

    fn diagnostics(stage: CheckStage, change: impl Fn(&mut View)) -> Vec<String> {
        let configured = desired(3);
        let facts = observed(&configured);
        let mut view = View::of(configured, facts);
        change(&mut view);
        let diagnostics = check(stage, &view).0.into_iter();
        diagnostics.map(|diagnostic| diagnostic.summary).collect()
    }

    #[test]
    fn healthy_cluster_passes_at_every_stage() {
        for stage in
            [CheckStage::PlanChange, CheckStage::Change, CheckStage::Read, CheckStage::Removal]
        {
            assert_eq!(diagnostics(stage, |_| {}), Vec::<String>::new(), "{stage:?}");
        }
    }

    #[test]
    fn a_directory_of_another_user_above_bin_dir_is_an_error_only_when_new() {
        let configured = desired(1).with(|next| next.directories.bin = "/srv/app/bin".to_owned());
        let found = |stage, is_new: bool| {
            let mut view = View::of(configured.clone(), observed(&configured));
            let host = host_mut(&mut view.observed, "1");
            let mut private = host.files["/opt/bin"].clone();
            (private.user, private.mode) = ("app".to_owned(), 0o700);
            host.files.insert("/srv/app".to_owned(), private);
            if is_new {
                view.desired.id.clear();
            }
            let diagnostics = check(stage, &view).0.into_iter();
            let mut own =
                diagnostics.filter(|diagnostic| diagnostic.summary.starts_with("/srv/app on"));
            own.next().map(|diagnostic| diagnostic.is_error())
        };
        assert_eq!(found(CheckStage::PlanCreation, true), Some(true));
        assert_eq!(found(CheckStage::PlanChange, false), Some(false));
    }

    #[test]
    fn registered_name_fails_only_the_apply_while_no_host_is_observed() {
        let unreachable = |view: &mut View| {
            view.answers.registered = Some(Registered {
                unreachable: Vec::new(),
                id: "unfinished".to_owned(),
                host: "10.0.1.10".to_owned(),
                nodes: Vec::new(),
                survivors: Vec::new(),
            });
            for node in ["1", "2", "3"] {
                lose(&mut view.observed, node);
            }
        };
        let reports = |stage, words: &str| {
            let summaries = diagnostics(stage, unreachable);
            summaries.iter().any(|summary| summary.contains(words))
        };
        assert!(reports(CheckStage::PlanCreation, "already serves a cluster"));
        assert!(!reports(CheckStage::PlanCreation, "serves another cluster"));
        assert!(reports(CheckStage::Creation, "serves another cluster"));
    }

    #[test]
    fn host_of_another_cluster_suppresses_other_errors() {
        let other = |view: &mut View| {
            let host = host_mut(&mut view.observed, "2");
            host.owner.as_mut().expect("an owner").id = "another".to_owned();
            host.machine_id = "another".to_owned();
        };
        for stage in [CheckStage::Change, CheckStage::Read] {
            assert_eq!(diagnostics(stage, other), ["Another cluster k8s is on 10.0.1.12"]);
        }
    }

    #[test]
    fn cluster_missing_from_all_hosts_is_not_a_host_error() {
        let forget = |view: &mut View, node: &str| {
            let host = host_mut(&mut view.observed, node);
            host.owner = None;
            let data = view.desired.paths(&crate::etcd_cluster::fixture::key(node)).data;
            host.files.retain(|path, _| *path == data);
            let data = host.files.get_mut(&data).expect("data");
            (data.owner, data.populated) = (String::new(), true);
        };
        let one = diagnostics(CheckStage::Read, |view| forget(view, "1"));
        assert!(one[0].contains("unmanaged data"), "{one:?}");
        let all = |view: &mut View| ["1", "2", "3"].iter().for_each(|node| forget(view, node));
        assert_eq!(diagnostics(CheckStage::Read, all), Vec::<String>::new());
        let unreachable = |view: &mut View| {
            for node in ["1", "2", "3"] {
                lose(&mut view.observed, node);
            }
        };
        assert_eq!(diagnostics(CheckStage::PlanChange, unreachable).len(), 1);
        let forgiving = |view: &mut View| {
            unreachable(view);
            view.stores_settings_only = true;
        };
        assert_eq!(diagnostics(CheckStage::PlanChange, forgiving), Vec::<String>::new());
    }

    #[test]
    fn unfinished_ca_rotation_fails_an_apply_with_the_previous_ca() {
        let rotated = |view: &mut View| {
            for node in ["2", "3"] {
                let path = format!("/etc/etcd/etcd-k8s-{node}-conf.yaml");
                rewrite(&mut view.observed, node, &path, |text| {
                    text.replace("main-root_ca.crt", "next-root_ca.crt")
                });
            }
        };
        assert_eq!(
            diagnostics(CheckStage::Change, rotated),
            ["The cluster has an unfinished CA rotation"]
        );
    }
}
