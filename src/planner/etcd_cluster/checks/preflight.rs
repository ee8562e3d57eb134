//! Checks of the steps that a change would take, so that the plan reports what the apply would run into.

use crate::etcd_cluster::{
    checks::Preview, desired::Desired, safety::tolerance, safety::voters::later_restart,
    status::status, step::Step,
};
use crate::{on_hosts::View, problem::Problems};

/// Runs them all.
pub(super) fn check(view: &View<Desired>, problems: &mut Problems) {
    let (wanted, seen) = (&view.wanted, &view.seen);
    if wanted.former_issuer.is_some() || wanted.was_kept {
        // A CA rotation restarts every member, unless they trust the new CA already.
        let keys = wanted.nodes.keys();
        let restarts = keys.map(|key| later_restart(wanted, seen, key, None));
        if !wanted.trusted_roots.is_set() {
            warn_no_tolerance(view, &restarts.collect::<Vec<_>>(), problems);
        }
        return;
    }
    // The outlook reports a version that cannot be reached.
    let Ok(preview) = Preview::of(view) else {
        return;
    };
    let plan = preview.plan();
    warn_no_tolerance(view, &plan.steps, problems);
}

/// Warns where a step leaves no fault tolerance although a healthy cluster of this size would have some.
fn warn_no_tolerance(view: &View<Desired>, steps: &[Step], problems: &mut Problems) {
    let (wanted, seen) = (&view.wanted, &view.seen);
    let mut outages = steps.iter().filter_map(Step::outage);
    let is_exposed = outages.any(|(node, left)| left == Some(0) && seen.is_healthy(node));
    if is_exposed && tolerance(wanted) > Some(0) {
        let current = view.before.as_ref().unwrap_or(wanted);
        problems.warning(
            &["nodes"],
            format!(
                "Cluster {} is degraded and tolerates no further failure during this change",
                wanted.name
            ),
            format!(
                "{}. The apply stops one healthy member at a time. If another member fails meanwhile, the cluster loses \
                 quorum until one of them is back.\nHint: Repair or replace the unhealthy members first, unless this \
                 change is urgent.",
                status(current, &view.known)
            ),
        );
    }
}

#[cfg(test)]
mod tests;
