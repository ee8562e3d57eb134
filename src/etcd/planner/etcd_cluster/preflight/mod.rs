//! The table of preflight checks for a cluster, and the stages at which each one runs.

pub(crate) mod access;
pub(crate) mod backup;
mod certificate_names;
pub(crate) mod changes;
pub(crate) mod hosts;
pub(crate) mod new_cluster;
pub(crate) mod warnings;

use model::{Path, Problem, Problems};

use crate::{
    backup::RestoreConfig,
    config::common::Common,
    etcd_cluster::{
        change::{
            Desired,
            nodes::{forces_new_cluster, joining},
        },
        names,
        preflight::{
            access::{admin_user, announcement, former_members, password_only},
            backup::{check_on_version_path, too_old},
            changes::{
                ca_rotation::{check_roots, is_ahead, warn},
                combinations::refuse,
                migration, readdress, steps,
            },
            hosts::{
                data_directories,
                lost_ledger::{cleanup_command, forgotten, orphaned},
                total_loss,
                unapplied::check_any_host_observed,
                user::check_user,
            },
            new_cluster::{
                admission::{admit, admit_readdressed, check_name},
                leftovers::{self, check_leftovers},
                unfinished_create::check_unfinished_create,
                unsupported::{check_settings, check_token_files},
            },
        },
        spec::config::Config,
        state::{
            cluster::ClusterState,
            hosts::{machines::check_machines, root_certificate::reissued},
            quota::check_quota,
        },
        takeover,
    },
    lifecycle::{
        check::{self, CREATIONS, Row, Stage},
        creation, on_hosts,
    },
    name::NodeKey,
    observation::observed::Observed,
    options::attribute_of,
};

/// The input of every decision about a cluster.
pub type View = on_hosts::View<Desired>;

/// The observed state, with the hosts in `answers` replaced by those newer observations.
fn with_answers<'a>(view: &'a View, answers: &Observed) -> ClusterState<'a> {
    let mut observed = view.observed.clone();
    observed.hosts.extend(answers.hosts.clone());
    ClusterState::new(&view.desired, &observed)
}

/// Runs the checks of a stage and returns their errors and warnings.
pub(crate) fn check(stage: Stage, view: &View) -> Problems {
    let cluster = &ClusterState::new(&view.desired, &view.observed);
    check::run_with(CHECKS, stage, |find, problems| {
        find(view, cluster, problems);
    })
}

type Find = fn(&View, &ClusterState<'_>, &mut Problems);

const fn row(stages: &'static [Stage], find: Find) -> Row<Find> {
    Row { stages, find }
}

const PLANS: &[Stage] = &[Stage::PlanCreation, Stage::PlanChange];
const CHANGES: &[Stage] = &[Stage::PlanChange, Stage::Change];

const CHECKS: &[Row<Find>] = &[
    // Plan only: a plan that fails these checks is never applied.
    row(PLANS, |view, _, problems| {
        check_settings(view.before.as_ref(), &view.desired, problems);
    }),
    row(PLANS, |view, _, problems| {
        announcement::announce(view.before.as_ref(), &view.desired, problems);
    }),
    row(PLANS, |view, _, problems| {
        certificate_names::check(&view.desired, &view.answers.authorities, problems);
        check_token_files(&ClusterState::new(&view.desired, &view.answers.access), problems);
    }),
    row(&[Stage::PlanChange], |view, state, problems| {
        if let Some(before) = &view.before {
            let known = &ClusterState::new(&view.desired, &view.known);
            refuse(before, &view.desired, problems);
            total_loss::check(before, &view.desired, &view.known, problems);
            readdress::refuse_other_members(before, known, problems);
            migration::check_change(before, &view.desired, problems);
            migration::check_confirmation(state, problems);
            former_members::warn(before, known, problems);
            admin_user::check(before, state, problems);
            // Adopted members get their directories when they converge.
            if before.nodes.keys().any(|key| state.origin(key).is_none()) {
                data_directories::refuse(before, &view.desired, view.connection_changed, problems);
            }
        }
    }),
    row(&[Stage::PlanCreation, Stage::Creation, Stage::PlanChange], |view, state, problems| {
        let backup = view.answers.backup.as_ref().and_then(|(_, manifest)| manifest.as_ref());
        let previous = backup.and_then(|backup| backup.limits.get("quota-backend-bytes"));
        if let Some(previous) = previous.filter(|previous| **previous > view.desired.quota_bytes())
        {
            let detail = format!(
                "This cluster would have a smaller quota.\nHint: Set quota_backend_bytes = \
                 {previous} to keep the previous one."
            );
            problems.warning(
                attribute_of("quota-backend-bytes"),
                "The backed-up cluster had a larger quota",
                detail,
            );
        }
        let refusal = too_old(&view.desired).or_else(|| check_on_version_path(state, backup?));
        if let Some(refusal) = refusal {
            let Problem { cause: why, hint, .. } = refusal;
            problems
                .error(
                    Config::RESTORE.member(RestoreConfig::FROM),
                    "The backup cannot be restored",
                    format!("The restore is refused because {why}. Nothing was changed."),
                )
                .hint(hint);
        }
    }),
    // Not at plan time, because the same apply may create the new machine. Recovery from quorum
    // loss has no working node to lose.
    row(&[Stage::Change], |view, _, problems| {
        let before = view.before.as_ref();
        if before.is_some_and(|before| !forces_new_cluster(before, &view.desired)) {
            on_hosts::refuse_unreachable_new_hosts(view, problems);
        }
    }),
    // Hosts that join get the same admission checks as the hosts of a new cluster.
    row(CHANGES, |view, state, problems| {
        let Some(before) = &view.before else { return };
        let mut joining = joining(before, &view.desired);
        joining.nodes.retain(|key, _| {
            let host = state.host(key).filter(|_| view.joining.contains(key));
            host.is_some_and(|host| host.owner.is_none())
        });
        if !joining.nodes.is_empty() {
            admit(&state.towards(&joining), Some(&view.desired.id), problems);
        }
    }),
    row(CHANGES, |view, _, problems| {
        if let Some(before) = &view.before {
            let now = with_answers(view, &view.answers.places);
            admit_readdressed(before, &now, problems);
            readdress::refuse_duplicates(&now, problems);
        }
    }),
    row(&[Stage::PlanChange], |view, _, problems| {
        readdress::warn(&ClusterState::new(&view.desired, &view.answers.places), problems);
    }),
    row(&[Stage::Change], |_, state, problems| {
        readdress::refuse(state, problems);
    }),
    // Creation checks run again after the lock is taken, because another run may have created the
    // cluster in the meantime.
    row(CREATIONS, |view, state, problems| {
        if view.replaced.is_none() {
            check_unfinished_create(state, view.own_id(), problems);
        }
    }),
    row(CREATIONS, |view, state, problems| {
        admit(state, view.own_id(), problems);
    }),
    row(CREATIONS, |_, state, problems| {
        migration::check_creation(state, problems);
    }),
    row(CREATIONS, |_, state, problems| {
        takeover::check(state, problems);
    }),
    row(PLANS, |view, state, problems| {
        takeover::warn_of_last_backup(state, problems);
        if let Some(before) = &view.before {
            takeover::check_new_credentials(before, state, problems);
        }
    }),
    row(CHANGES, |view, state, problems| {
        if let Some(before) = &view.before {
            takeover::check_change(before, state, problems);
        }
    }),
    // Only the hosts can tell whether the name is registered to an unfinished creation of this
    // cluster.
    row(&[Stage::PlanCreation], |view, state, problems| {
        if state.hosts().next().is_some() {
            check_registration(view, state, problems);
            return;
        }
        let mut refusal = Problems::default();
        check_registration(view, state, &mut refusal);
        if refusal.has_errors() {
            problems.warning(
                Common::NAME,
                format!(
                    "The CA {} already serves a cluster named {}",
                    view.desired.issuer.name, view.desired.name
                ),
                "No host could be observed. If that cluster is an unfinished creation on these \
                 hosts, the apply resumes it. Otherwise the apply fails before it changes them.",
            );
        }
    }),
    row(&[Stage::Creation], check_registration),
    row(CREATIONS, |view, _, problems| {
        on_hosts::warn_resumed(view, problems);
    }),
    row(CREATIONS, |view, state, problems| {
        let left = leftovers::leftovers(state);
        check_leftovers(&view.desired, &left, &view.answers.left, problems);
    }),
    // A missing ledger is reported before any other finding about the hosts.
    row(&[Stage::Read, Stage::Removal], |view, state, problems| {
        for key in forgotten(state) {
            report_lost_ledger(&view.desired, key, problems);
        }
    }),
    row(&[Stage::Read, Stage::PlanChange, Stage::Change], |view, state, problems| {
        for key in orphaned(state) {
            if !state.is_gone() && !view.joining.contains(key) {
                report_unmanaged_data(&view.desired, key, problems);
            }
        }
    }),
    row(&[Stage::Read, Stage::Change], |_, state, problems| {
        check_other_cluster(state, problems);
    }),
    // A plan only rechecks machines if a host is new or its route changed. The refresh has checked
    // the others.
    row(&[Stage::PlanChange], |view, state, problems| {
        if view.connection_changed || !view.joining.is_empty() {
            check_machines(state, &view.known, problems);
        }
    }),
    row(&[Stage::Change], |view, state, problems| {
        check_machines(state, &view.known, problems);
    }),
    // Not an error at plan time, because a destroy plans first.
    row(&[Stage::Change], |view, _, problems| {
        let before = view.before.as_ref();
        if let Some(problem) = before.and_then(|before| reissued(before, &view.desired)) {
            problems.push(problem);
        }
    }),
    row(&[Stage::PlanChange], |view, state, problems| {
        if view.desired.change.former_issuer.is_some() {
            warn(state, problems);
        }
    }),
    row(&[Stage::Change], |_, state, problems| {
        if is_ahead(state) {
            problems
                .error(
                    Config::ISSUER,
                    "The cluster has an unfinished CA rotation",
                    "Some members already trust only the new CA, and would reject certificates \
                     from the configured one. Nothing was changed.",
                )
                .hint(
                    "Set issuer to the new CA again and apply to finish the rotation. Then change \
                     it back. If a finished rotation has skipped those members instead, recover \
                     the unreachable hosts and apply again.",
                );
        }
    }),
    row(
        &[Stage::PlanCreation, Stage::Creation, Stage::PlanChange, Stage::Change],
        |view, _, problems| {
            data_directories::admit(&with_answers(view, &view.answers.disks), problems);
        },
    ),
    row(&[Stage::PlanCreation, Stage::PlanChange, Stage::Change], |_, state, problems| {
        check_roots(state, problems);
    }),
    // Authentication may have been disabled since the plan.
    row(
        &[Stage::PlanCreation, Stage::Creation, Stage::PlanChange, Stage::Change],
        |view, state, problems| {
            password_only::check(view.before.as_ref(), state, problems);
        },
    ),
    // The database may have grown since the plan.
    row(CHANGES, |view, _, problems| {
        if let Some(before) = &view.before {
            check_quota(before, &with_answers(view, &view.answers.sizes), problems);
        }
    }),
    row(CHANGES, |view, _, problems| {
        let before = view.before.as_ref();
        if before.is_some_and(|before| before.user != view.desired.user) {
            check_user(&with_answers(view, &view.answers.access), problems);
        }
    }),
    row(&[Stage::PlanChange], |view, state, problems| {
        if !view.stores_settings_only && !view.has_new_machine() {
            check_any_host_observed(state, problems);
        }
    }),
    row(&[Stage::PlanChange], steps::check),
    row(&[Stage::Read], |_, state, problems| {
        if !state.is_gone() {
            warnings::warnings(state, problems);
            migration::warn(state, problems);
            takeover::warn(state, problems);
            takeover::report(state, problems);
        }
    }),
];

fn check_registration(view: &View, state: &ClusterState<'_>, problems: &mut Problems) {
    if let Some(registered) = &view.answers.registered {
        let id = view.own_id();
        check_name(state, id, registered, problems);
    }
}

fn report_lost_ledger(desired: &Desired, key: &NodeKey, problems: &mut Problems) {
    let fallback = format!(
        " If there is no backup and the other members are healthy, remove the member from its \
         host by running this as root, then apply to rejoin it:\n  {}",
        cleanup_command(desired, key)
    );
    let what = format!("Cluster {}", desired.name);
    creation::forgotten(&what, &desired.nodes[key].host, &fallback, problems);
}

/// Reports a host that has a member's data directory but no other files of the cluster.
fn report_unmanaged_data(desired: &Desired, key: &NodeKey, problems: &mut Problems) {
    let (host, paths) = (&desired.nodes[key].host, desired.paths(key));
    let (data, command) = (&paths.data, paths.move_aside_command());
    problems
        .error(
            Path::NONE,
            format!("Cluster {}: unmanaged data in {data} on {host}", desired.name),
            format!(
                "{host} has no other files of the cluster, which happens when a host is \
                 reinstalled and keeps its data disk. The provider does not reuse data that it \
                 cannot verify. Nothing was changed."
            ),
        )
        .hint(format!(
            "If the other members are healthy, move the data aside as root and apply. The member \
             rejoins and replicates its data from them:\n  {command}"
        ));
}

/// Reports a host that runs a different cluster with the same name.
fn check_other_cluster(state: &ClusterState<'_>, problems: &mut Problems) {
    let desired = state.desired;
    let owner = |key| Some((key, state.host(key)?.owner.as_ref()?));
    let owners = || state.observed_nodes().filter_map(owner);
    let Some((key, owner)) = owners().find(|(_, owner)| owner.id != desired.id) else {
        return;
    };
    let host = &desired.nodes[key].host;
    let hint = if owners().any(|(_, owner)| owner.id == desired.id) {
        format!(
            "The other hosts run the cluster in this state. If {host} only has leftovers of an \
             earlier cluster, run this there, then apply to rejoin the member:\n  {}",
            names::leave_command(&names::owner(&desired.name), &owner.id)
        )
    } else {
        "Remove this resource from the state and import the cluster that is on the hosts."
            .to_owned()
    };
    problems
        .error(
            Path::NONE,
            format!("Another cluster {} is on {host}", desired.name),
            format!(
                "The cluster on the host has the ID {}, but the one in this state has the ID {}. \
                 Nothing was changed.",
                owner.id, desired.id
            ),
        )
        .hint(hint);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::{desired, host_mut, lose, observed};

    fn diagnostics(stage: Stage, change: impl Fn(&mut View)) -> Vec<String> {
        let configured = desired(3);
        let facts = observed(&configured);
        let mut view = View::of(configured, facts);
        change(&mut view);
        let problems = check(stage, &view).0.into_iter();
        problems.map(|problem| problem.summary).collect()
    }

    #[test]
    fn healthy_cluster_passes_at_every_stage() {
        for stage in [Stage::PlanChange, Stage::Change, Stage::Read, Stage::Removal] {
            assert_eq!(diagnostics(stage, |_| {}), Vec::<String>::new(), "{stage:?}");
        }
    }

    #[test]
    fn registered_name_fails_only_the_apply_while_no_host_is_observed() {
        let unreachable = |view: &mut View| {
            view.answers.registered = Some(new_cluster::admission::Registered {
                id: "unfinished".to_owned(),
                host: "10.0.1.10".to_owned(),
                nodes: Vec::new(),
            });
            for node in ["1", "2", "3"] {
                lose(&mut view.observed, node);
            }
        };
        let reports = |stage, words: &str| {
            let summaries = diagnostics(stage, unreachable);
            summaries.iter().any(|summary| summary.contains(words))
        };
        assert!(reports(Stage::PlanCreation, "already serves a cluster"));
        assert!(!reports(Stage::PlanCreation, "serves another cluster"));
        assert!(reports(Stage::Creation, "serves another cluster"));
    }

    #[test]
    fn host_of_another_cluster_suppresses_other_errors() {
        let other = |view: &mut View| {
            let host = host_mut(&mut view.observed, "2");
            host.owner.as_mut().expect("an owner").id = "another".to_owned();
            host.machine_id = "another".to_owned();
        };
        for stage in [Stage::Change, Stage::Read] {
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
        let one = diagnostics(Stage::Read, |view| forget(view, "1"));
        assert!(one[0].contains("unmanaged data"), "{one:?}");
        let all = |view: &mut View| ["1", "2", "3"].iter().for_each(|node| forget(view, node));
        assert_eq!(diagnostics(Stage::Read, all), Vec::<String>::new());
        let unreachable = |view: &mut View| {
            for node in ["1", "2", "3"] {
                lose(&mut view.observed, node);
            }
        };
        assert_eq!(diagnostics(Stage::PlanChange, unreachable).len(), 1);
        let forgiving = |view: &mut View| {
            unreachable(view);
            view.stores_settings_only = true;
        };
        assert_eq!(diagnostics(Stage::PlanChange, forgiving), Vec::<String>::new());
    }
}
