use crate::{
    check::Stage,
    etcd_cluster::{
        Desired, Observed, Run, View,
        fixture::{desired, host_mut, key, lose, observed, stop},
    },
    on_hosts::OnHosts as _,
};

/// A change of the configuration of a cluster, after `fault` has happened to it.
fn view(before: &Desired, wanted: Desired, fault: impl Fn(&mut Observed)) -> View {
    let mut seen = observed(before);
    fault(&mut seen);
    View {
        before: Some(before.clone()),
        known: seen.clone(),
        ..View::of(wanted.succeeding(before), seen)
    }
}

fn tuned(members: usize) -> Desired {
    let mut wanted = desired(members);
    wanted.options.set("snapshot-count", "20000");
    wanted
}

/// The diagnostics of the plan, one line each.
fn reported(view: &View) -> Vec<String> {
    let problems = Desired::check(Stage::PlanChange, view).0.into_iter();
    problems
        .map(|problem| {
            let kind = if problem.is_error { "error" } else { "warning" };
            format!("{kind}: {}", problem.summary)
        })
        .collect()
}

fn announces(view: &View, sentence: &str) {
    let steps = Desired::outlook(view).steps;
    assert!(steps.iter().any(|step| step == sentence), "{steps:#?}");
}

#[test]
fn an_unreachable_member_lowers_the_tolerance_and_zero_is_a_warning() {
    let degraded = view(&desired(5), tuned(5), |seen| lose(seen, "5"));
    announces(
        &degraded,
        "restart 1; 0 further failures tolerated meanwhile",
    );
    assert_eq!(
        reported(&degraded),
        ["warning: Cluster k8s is degraded and tolerates no further failure during this change"]
    );
    let larger = view(&desired(7), tuned(7), |seen| lose(seen, "5"));
    announces(&larger, "restart 1; 1 further failure tolerated meanwhile");
    assert_eq!(reported(&larger), [""; 0]);
}

#[test]
fn a_member_that_the_apply_starts_first_counts_as_healthy() {
    let repaired = view(&desired(5), tuned(5), |seen| stop(seen, "5"));
    announces(
        &repaired,
        "restart 1; 1 further failure tolerated meanwhile",
    );
    assert_eq!(reported(&repaired), [""; 0]);
    assert_eq!(reported(&view(&desired(3), tuned(3), |_| {})), [""; 0]);
}

#[test]
fn membership_changes_count_an_unreachable_member() {
    announces(
        &view(&desired(5), desired(4), |seen| lose(seen, "2")),
        "remove 5 (10.0.1.15) from the cluster, which has 4 members then and tolerates no failure",
    );
    announces(
        &view(&desired(5), desired(7), |seen| lose(seen, "2")),
        "grow to 7 voters, one at a time; failures tolerated: 1 of 5, then 1 of 6, then 2 of 7",
    );
}

#[test]
fn an_apply_runs_with_more_tolerance_than_announced_but_not_with_less() {
    let next = |announced: &str, fault: &dyn Fn(&mut Observed)| {
        // The files are written, so the restart of 2 is the next step.
        let wanted = desired(5);
        let mut seen = observed(&wanted);
        let mut manifest = seen.manifest(&key("2")).expect("a manifest");
        manifest.started_with.clear();
        let owner = host_mut(&mut seen, "2").owner.as_mut().expect("an owner");
        owner.manifest = manifest.to_json();
        fault(&mut seen);
        let run = Run {
            machines: Observed::default(),
            announced: Some([format!("restart 2; {announced} tolerated meanwhile")].into()),
        };
        run.next(&wanted, &seen, false).expect("a plan")
    };
    let recovered = next("0 further failures", &|_| {});
    assert_eq!(
        recovered.steps[0].to_string(),
        "restart 2; 1 further failure tolerated meanwhile"
    );
    let degraded = next("1 further failure", &|seen| lose(seen, "5"));
    assert_eq!(degraded.steps, []);
    assert!(
        degraded.blocked[0].contains("now tolerates fewer failures"),
        "{degraded:?}"
    );
}
