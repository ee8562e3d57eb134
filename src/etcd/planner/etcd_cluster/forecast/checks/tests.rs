use crate::{
    etcd_cluster::{
        apply::run::Run,
        change::Desired,
        fixture::{
            desired, etcd_mut, host_mut, key, lose, lose_data, observed, silence, stop,
            without_quorum,
        },
        preflight::View,
        spec::restore::Restore,
        step::Step,
    },
    lifecycle::{assessment::Update, on_hosts::OnHosts as _},
    observation::{facts::CheckResult, observed::Observed},
};

const ASSUMES_MEMBERS: &str = "warning: Cluster k8s: the plan assumes its member list and alarms";

/// A change of the configuration of a cluster, after `fault` has happened to it.
fn view(before: &Desired, desired: Desired, fault: impl Fn(&mut Observed)) -> View {
    let mut facts = observed(before);
    fault(&mut facts);
    let facts = facts.with_certificates_of(&observed(before));
    View {
        before: Some(before.clone()),
        known: facts.clone(),
        ..View::of(desired.with_previous(before), facts)
    }
}

fn tuned(members: usize) -> Desired {
    let mut configured = desired(members);
    configured.options.set("snapshot-count", "20000");
    configured
}

/// What the checks report, one line each. The planner's blockers are not among them.
fn reported(view: &View) -> Vec<String> {
    let diagnostics = Update::assess_view(view.clone()).diagnostics.0.into_iter();
    diagnostics
        .filter(|diagnostic| !diagnostic.summary.ends_with("part of the change is blocked"))
        .map(|diagnostic| {
            let kind = if diagnostic.is_error() { "error" } else { "warning" };
            format!("{kind}: {}", diagnostic.summary)
        })
        .collect()
}

fn announces(view: &View, sentence: &str) {
    let steps = Desired::forecast(view).steps;
    assert!(steps.iter().any(|step| step == sentence), "{steps:#?}");
}

#[test]
fn an_unreachable_member_lowers_the_tolerance_and_zero_is_a_warning() {
    let degraded = view(&desired(5), tuned(5), |observed| lose(observed, "5"));
    announces(
        &degraded,
        "reconfigure and restart nodes 1, 2, 3, 4 one at a time (the leader last); the cluster \
             keeps serving, unless another member fails",
    );
    assert_eq!(
        reported(&degraded),
        ["warning: Cluster k8s is degraded and tolerates no further failure during this change"]
    );
    let larger = view(&desired(7), tuned(7), |observed| lose(observed, "5"));
    announces(
        &larger,
        "reconfigure and restart nodes 1, 2, 3, 4, 6, 7 one at a time (the leader last); the \
         cluster keeps serving, even if another member fails",
    );
    assert_eq!(reported(&larger), [""; 0]);
}

#[test]
fn a_member_that_the_apply_starts_first_counts_as_healthy() {
    let repaired = view(&desired(5), tuned(5), |observed| stop(observed, "5"));
    announces(
        &repaired,
        "reconfigure and restart nodes 1, 2, 3, 4 one at a time (the leader last); the \
         cluster keeps serving, even if another member fails",
    );
    assert_eq!(reported(&repaired), [""; 0]);
    assert_eq!(reported(&view(&desired(3), tuned(3), |_| {})), [""; 0]);
}

#[test]
fn membership_changes_count_an_unreachable_member() {
    announces(
        &view(&desired(5), desired(4), |observed| lose(observed, "2")),
        "remove node 5 (10.0.1.15) from the cluster, which then has 4 members and tolerates no \
         failure",
    );
    announces(
        &view(&desired(5), desired(7), |observed| lose(observed, "2")),
        "grow to 7 voters, one at a time; failures tolerated: 1 of 5, then 1 of 6, then 2 of 7",
    );
}

#[test]
fn a_scale_up_is_announced_after_the_repairs_that_precede_it() {
    let view = view(&desired(3), desired(5), |observed| stop(observed, "2"));
    let steps = crate::etcd_cluster::forecast::forecast(&view).steps;
    let position = |start: &str| {
        let found = steps.iter().position(|step| step.starts_with(start));
        found.unwrap_or_else(|| panic!("no step \"{start}\" in {steps:#?}"))
    };
    assert!(position("start node 2") < position("grow to 5"), "{steps:#?}");
    assert_eq!(position("grow to 5") + 1, position("add node 4 as a learner"));
}

#[test]
fn an_apply_runs_with_more_tolerance_than_announced_but_not_with_less() {
    let next = |announced: usize, fault: &dyn Fn(&mut Observed)| {
        // The files are written, so the restart of 2 is the next step.
        let configured = desired(5);
        let mut facts = observed(&configured);
        let mut manifest = facts.manifest(&key("2")).expect("a manifest");
        manifest.started_with.clear();
        let owner = host_mut(&mut facts, "2").owner.as_mut().expect("an owner");
        owner.manifest = manifest.to_json();
        fault(&mut facts);
        let restart = Step::RestartMember {
            node: key("2"),
            tolerance: Some(announced),
            user: None,
            version: None,
            data_dir: None,
        };
        let run = Run::new(Observed::default(), Some(restart.grant().into_iter().collect()));
        run.next(&configured, &facts).expect("a plan")
    };
    let recovered = next(0, &|_| {});
    assert_eq!(
        recovered.steps[0].to_string(),
        "restart node 2; the cluster keeps serving, even if another member fails"
    );
    let degraded = next(1, &|facts| lose(facts, "5"));
    assert_eq!(degraded.steps, []);
    assert!(
        degraded.blocked[0].to_string().contains("now tolerates fewer failures"),
        "{degraded:?}"
    );
}

fn running(members: usize, version: &str) -> Desired {
    desired(members).with(|next| next.version = version.parse().expect("a version"))
}

#[test]
fn adding_a_member_fails_at_plan_while_too_many_are_down() {
    let grow = |members: usize, version: &str, fault: &dyn Fn(&mut Observed)| {
        let (before, desired) = (running(members, version), running(members + 1, version));
        reported(&view(&before, desired, fault))
    };
    assert_eq!(
        grow(3, "3.5.37", &|observed| lose(observed, "3")),
        ["error: Cluster k8s: too many members are down to add node 4 (10.0.1.14)"]
    );
    assert_eq!(grow(1, "3.5.37", &|_| {}), [""; 0]);
    assert_eq!(grow(3, "3.5.37", &|observed| stop(observed, "3")), [""; 0]);
    for (version, errors) in [("3.5.29", 1), ("3.5.30", 0), ("3.6.10", 1), ("3.6.11", 0)] {
        let found = grow(5, version, &|observed| lose(observed, "3"));
        assert_eq!(found.len(), errors, "{version}: {found:?}");
    }
}

#[test]
fn replacing_dead_members_passes_because_they_leave_first() {
    let before = running(3, "3.5.21");
    let mut desired = running(4, "3.5.21");
    desired.nodes.remove(&key("3"));
    let replaced = view(&before, desired, |observed| lose(observed, "3"));
    announces(&replaced, "add node 4 as a learner");
    assert_eq!(reported(&replaced), [""; 0]);
    let five = running(5, "3.5.21");
    let wiped = view(&five, five.clone(), |observed| {
        lose_data(&five, observed, "4");
        lose_data(&five, observed, "5");
    });
    announces(&wiped, "add node 5 as a learner");
    assert_eq!(reported(&wiped), [""; 0]);
}

const NEEDS_ROLE: &str = "Cluster k8s: this change needs the etcd role root";

fn deny(observed: &mut Observed) {
    etcd_mut(observed, "1").permission =
        CheckResult::Failed("etcdserver: user name not found".to_owned());
}

#[test]
fn a_missing_role_fails_only_plans_that_need_it() {
    let before = running(3, "3.6.18");
    let found = |configured: Desired| reported(&view(&before, configured, deny));
    for configured in
        [running(4, "3.6.18"), running(2, "3.6.18"), running(3, "3.6.15"), running(3, "3.7.5")]
    {
        assert_eq!(found(configured), [format!("error: {NEEDS_ROLE}")]);
    }
    assert_eq!(found(before.clone()), [""; 0]);
    assert_eq!(reported(&view(&desired(3), tuned(3), deny)), [""; 0]);
}

#[test]
fn a_missing_role_does_not_keep_a_member_stopped_for_a_later_defragmentation() {
    let fragment = |observed: &mut Observed| {
        for etcd in observed.responses_mut() {
            (etcd.database_size_bytes, etcd.database_used_bytes) = (2040 << 20, 100 << 20);
        }
        deny(observed);
    };
    let refuses = |view| reported(&view).contains(&format!("error: {NEEDS_ROLE}"));
    assert!(refuses(view(&desired(3), desired(3), fragment)));
    assert!(!refuses(view(&desired(3), desired(3), |observed| {
        fragment(observed);
        stop(observed, "3");
    })));
}

#[test]
fn a_missing_role_prevents_neither_a_destroy_nor_the_return_of_quorum() {
    let cluster = desired(3);
    let mut wiped = view(&cluster, cluster.clone(), |observed| {
        lose_data(&cluster, observed, "3");
        deny(observed);
    });
    assert_eq!(reported(&wiped), [format!("error: {NEEDS_ROLE}")]);
    wiped.stores_settings_only = true;
    assert_eq!(reported(&wiped), [format!("warning: {NEEDS_ROLE}")]);
    let stopped = view(&cluster, cluster.clone(), |observed| {
        lose_data(&cluster, observed, "3");
        stop(observed, "2");
        without_quorum(observed);
        deny(observed);
    });
    assert_eq!(reported(&stopped), [ASSUMES_MEMBERS]);
}

#[test]
fn a_restart_fails_at_plan_where_health_is_reported_only_to_root() {
    let hide = |observed: &mut Observed| {
        silence(observed, "1");
        deny(observed);
    };
    assert_eq!(reported(&view(&desired(1), tuned(1), hide)), [format!("error: {NEEDS_ROLE}")]);
    assert_eq!(reported(&view(&desired(1), desired(1), hide)), [""; 0]);
}

#[test]
fn a_recovery_from_quorum_loss_can_upgrade_in_the_same_apply() {
    let recover = |version: &str| {
        let restore = Restore {
            from: "member:1".to_owned(),
            trigger: Some("now".to_owned()),
            lost_nodes: vec!["2".to_owned(), "3".to_owned()],
            ..Restore::default()
        };
        let desired = running(3, version).with(|next| next.restore = Some(restore));
        view(&running(3, "3.5.21"), desired, |observed| {
            without_quorum(observed);
            lose(observed, "2");
            lose(observed, "3");
        })
    };
    let without_bucket = "warning: Cluster k8s: a backup may be newer";
    assert_eq!(reported(&recover("3.5.21")), [without_bucket, ASSUMES_MEMBERS]);
    let upgraded = recover("3.5.37");
    assert_eq!(reported(&upgraded), [without_bucket, ASSUMES_MEMBERS]);
    let refreshed = View { reported_unreachable: [key("2"), key("3")].into(), ..upgraded.clone() };
    assert_eq!(
        reported(&refreshed),
        [without_bucket, ASSUMES_MEMBERS],
        "a recovery is not advised again"
    );
    let steps = Desired::forecast(&upgraded).steps;
    assert_eq!(steps[0], "install etcd 3.5.37 on node 1");
    assert!(
        steps
            .last()
            .is_some_and(|step| step.starts_with("force a new cluster from the data of node 1")),
        "{steps:?}"
    );
}

#[test]
fn a_resumed_move_of_several_nodes_is_checked_at_its_next_join() {
    let (before, spare) = (running(5, "3.5.21"), desired(7));
    let moving = |moves: &[(&str, &str)]| {
        before.with(|next| {
            for (node, host) in moves {
                next.nodes.insert(key(node), spare.nodes[&key(host)].clone());
            }
        })
    };
    // Node 1 has arrived, and the state was not stored.
    let (halfway, configured) = (moving(&[("1", "6")]), moving(&[("1", "6"), ("2", "7")]));
    let mut resumed = view(&halfway, configured.clone(), |observed| lose(observed, "5"));
    (resumed.desired, resumed.before) = (configured.with_previous(&before), Some(before.clone()));
    *host_mut(&mut resumed.observed, "2") = crate::fixture::bare();
    host_mut(&mut resumed.observed, "2").machine_id = "new".to_owned();
    resumed.joining = ["1", "2"].map(key).into();
    let found = reported(&resumed);
    let error = "error: Cluster k8s: too many members are down to add node 2 (10.0.1.17)";
    assert!(found.iter().any(|line| line == error), "{found:?}");
}

#[test]
fn a_new_host_that_cannot_be_checked_yet_does_not_block_the_change() {
    let before = running(3, "3.5.21");
    let blocked = |after: &Desired, lost: &[&str]| {
        let fault = |facts: &mut Observed| lost.iter().for_each(|node| lose(facts, node));
        crate::etcd_cluster::forecast::forecast(&view(&before, after.clone(), fault)).blocked
    };
    let added = running(4, "3.5.21");
    let replaced = added.with(|next| drop(next.nodes.remove(&key("3"))));
    let moved =
        before.with(|next| drop(next.nodes.insert(key("3"), added.nodes[&key("4")].clone())));
    assert_eq!(blocked(&added, &[]), [""; 0]);
    assert_eq!(blocked(&replaced, &["3"]), [""; 0]);
    assert_eq!(blocked(&moved, &["3"]), [""; 0]);
    assert_eq!(blocked(&replaced, &[]), [""; 0]);
    let renewed = before.with(|next| next.certificate_lifetime_s += 3600);
    assert!(blocked(&renewed, &["2"]).concat().contains("node 2"));
}
