//! The checks of a backup schedule, each with the stages at which it runs.

use model::Diagnostics;

use super::{
    config::Config, desired::Desired, diagnose::ineffective_retention, install::time_zones,
    placement, queries, shorter_retention, timing::time_zone,
};
use crate::{
    backup::job_file,
    config::common::Common,
    host::paths,
    lifecycle::{
        admission,
        check::{self, ALL_WRITES, CREATIONS, Check, CheckStage, JOINS, row},
        on_hosts::{self, OnHostsExt as _},
        problems,
    },
    observation::observed::Observed,
};

/// The input of every decision about a backup schedule.
pub type View = on_hosts::View<Desired>;

/// The errors and warnings for a backup schedule at this stage.
pub(super) fn check(stage: CheckStage, view: &View) -> Diagnostics {
    check::run(&CHECKS, stage, view)
}

const CHECKS: [Check<View>; 13] = [
    row(&[CheckStage::PlanChange], refuse_immutable_changes),
    // Not at plan time, because the same apply may create the new machine.
    row(&[CheckStage::Change], on_hosts::refuse_unreachable_new_hosts),
    row(CREATIONS, admission::admit),
    row(JOINS, admission::admit_joining),
    row(CREATIONS, on_hosts::warn_resumed),
    row(&[CheckStage::PlanChange], check_new_paths),
    row(&[CheckStage::PlanChange], shorter_retention::warn),
    row(ALL_WRITES, placement::refuse),
    // Hosts may have changed since the plan.
    row(ALL_WRITES, hosts),
    row(&[CheckStage::Read, CheckStage::Removal], refuse_lost_ledger),
    row(&[CheckStage::Read, CheckStage::Change], on_hosts::refuse_different_id),
    row(&[CheckStage::Read], problems::warn),
    row(&[CheckStage::PlanCreation, CheckStage::PlanChange], warn_of_new_ineffective_retention),
];

/// Whether a change uses paths that the refresh has not observed.
pub fn needs_other_paths(view: &View) -> bool {
    let desired = &view.desired;
    view.before.as_ref().is_some_and(|before| {
        desired.nodes.keys().any(|key| queries(before, key) != queries(desired, key))
    })
}

fn check_new_paths(view: &View, diagnostics: &mut Diagnostics) {
    if let Some(hosts) = &view.answers {
        check_hosts(&view.desired, hosts, diagnostics);
    }
}

fn hosts(view: &View, diagnostics: &mut Diagnostics) {
    check_hosts(&view.desired, &view.observed, diagnostics);
}

fn refuse_lost_ledger(view: &View, diagnostics: &mut Diagnostics) {
    let what = format!("Backup schedule {}", view.desired.name);
    on_hosts::refuse_missing_ledger_entry(view, &what, &job_file(&view.desired.name), diagnostics);
}

/// Warns only if this change makes the retention ineffective. Otherwise the refresh has already
/// warned.
fn warn_of_new_ineffective_retention(view: &View, diagnostics: &mut Diagnostics) {
    if view.before.as_ref().and_then(ineffective_retention).is_none() {
        diagnostics.extend(view.desired.warnings(ineffective_retention(&view.desired)));
    }
}

/// Refuses a directory or a time zone that a host cannot use, before a working timer is replaced.
fn check_hosts(configured: &Desired, observed: &Observed, diagnostics: &mut Diagnostics) {
    for (key, node) in &configured.nodes {
        let Some(host) = observed.host(key) else {
            continue;
        };
        if let Some(path) = &configured.directory {
            paths::check_root_only(Config::DIRECTORY, path, &node.host, host, diagnostics);
        }
        for (place, zone) in time_zones(configured, key) {
            if time_zone::is_missing(&zone, host) {
                diagnostics
                    .error(
                        place,
                        format!("Host {} does not have the time zone {zone}", node.host),
                        "systemd on that host would reject the timer. Nothing was changed.",
                    )
                    .hint(
                        "Use UTC or a name that `timedatectl list-timezones` prints there, or \
                         install the tzdata package.",
                    );
            }
        }
    }
}

/// Rejects changes that would leave files behind on the hosts, or mix the backups of two clusters.
fn refuse_immutable_changes(view: &View, diagnostics: &mut Diagnostics) {
    let Some(before) = &view.before else { return };
    let configured = &view.desired;
    let mut names = vec![(Common::NAME, before.name.to_string(), configured.name.to_string())];
    let old = &before.cluster;
    let new = &configured.cluster;
    names.push(if old.talos.is_some() || new.talos.is_some() {
        (Config::TALOS, old.label(), new.label())
    } else {
        (Config::CLUSTER, old.name.to_string(), new.name.to_string())
    });
    for (attribute, old, new) in names.into_iter().filter(|(_, old, new)| old != new) {
        diagnostics
            .error(
                attribute,
                format!("{attribute} cannot be changed"),
                format!(
                    "The plan would change it from \"{old}\" to \"{new}\". Nothing was changed."
                ),
            )
            .hint("Create a second schedule and destroy this one. Its backups are kept.");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_backup_schedule::fixture::{applied, desired, key, observe},
        observation::facts::FileFact,
    };

    #[test]
    fn a_healthy_schedule_passes_at_every_stage() {
        for stage in
            [CheckStage::PlanChange, CheckStage::Change, CheckStage::Read, CheckStage::Removal]
        {
            let view = View::of(desired(), observe(applied(&desired())));
            assert_eq!(check(stage, &view).0, [], "{stage:?}");
        }
    }

    #[test]
    fn rejects_a_directory_that_other_users_can_write_to() {
        let mut configured = desired();
        configured.directory = Some("/srv/backups".to_owned());
        let mut hosts = applied(&configured);
        let open = FileFact { user: "eve".to_owned(), mode: 0o755, ..FileFact::default() };
        hosts.get_mut(&key("2")).expect("a host").files.insert("/srv".to_owned(), open);
        let diagnostics = check(CheckStage::Change, &View::of(configured, observe(hosts)));
        let summaries: Vec<_> =
            diagnostics.0.iter().map(|diagnostic| diagnostic.summary.as_str()).collect();
        assert_eq!(summaries, ["/srv on 10.0.1.12 is writable by users other than root"]);
    }

    #[test]
    fn rejects_a_change_of_the_cluster() {
        let mut configured = desired();
        configured.cluster.name = crate::name::Name::parse("events").expect("a name");
        let view =
            View { before: Some(desired()), ..View::of(configured, observe(applied(&desired()))) };
        let diagnostics = check(CheckStage::PlanChange, &view);
        assert_eq!(diagnostics.0[0].summary, "cluster cannot be changed");
    }
}
