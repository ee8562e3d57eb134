//! The repair of the helper that timers run, and of its own files. It restarts nothing.
//!
//! A host runs the helper of the last apply that reached it. A host with only a backup schedule may
//! need no other change for years, so a helper of an earlier release is drift.

use semver::Version;

use crate::{
    lifecycle::on_hosts::{OnHosts, OnHostsExt as _, View},
    name::NodeKey,
    observation::{
        facts::{Fact, HostFacts, Installation},
        observed::Observed,
    },
    problem::{Problem, ProblemKind},
};

/// Whether a helper with this version is from an earlier release. A newer one is never replaced.
fn is_outdated(version: &str) -> bool {
    let own = Version::parse(env!("CARGO_PKG_VERSION")).expect("Cargo has checked the version");
    Version::parse(version).is_ok_and(|version| version < own)
}

/// The repair on one host.
pub struct Repair {
    pub node: NodeKey,
    /// Drift sentences, without the node.
    reasons: Vec<String>,
}

impl Repair {
    /// An unreachable host is repaired when it is back.
    pub fn all(observed: &Observed) -> Vec<Self> {
        let for_node = |key| Self::for_host(key, observed.host(key)?);
        observed.hosts.keys().filter_map(for_node).collect()
    }

    fn for_host(key: &NodeKey, host: &HostFacts) -> Option<Self> {
        host.owner.as_ref()?;
        let mut reasons = Vec::new();
        let version = &host.other_timer_helper;
        if is_outdated(version) {
            reasons.push(format!("timers run etcd-node {version}, which is outdated"));
        } else if let Some(Installation { missing, exposed }) = &host.installation {
            reasons.extend(missing.iter().map(|path| format!("{path} is missing or damaged")));
            reasons
                .extend(exposed.iter().map(|path| format!("{path} has the wrong owner or mode")));
        }
        (!reasons.is_empty()).then(|| Self { node: key.clone(), reasons })
    }

    /// Updates the facts after the repair.
    pub fn note(self, observed: &mut Observed) {
        let Some(Fact::Known(host)) = observed.hosts.get_mut(&self.node) else { return };
        host.other_timer_helper.clear();
        host.timer_helper = Some(true);
        host.installation = host.installation.take().map(|_| Installation::default());
    }
}

pub(super) fn drift<D: OnHosts>(desired: &D, observed: &Observed) -> Vec<Problem> {
    let mut problems = Vec::new();
    for Repair { node, reasons } in Repair::all(observed) {
        for reason in reasons {
            let sentence = format!("{}: {reason}", desired.label(&node));
            problems.push(Problem::drift(ProblemKind::OutdatedHelper, sentence));
        }
    }
    problems
}

/// The announced step. It comes before all others.
pub(crate) fn step(observed: &Observed) -> Option<String> {
    let repairs = Repair::all(observed);
    let keys: Vec<&str> = repairs.iter().map(|repair| repair.node.as_str()).collect();
    (!keys.is_empty()).then(|| {
        format!(
            "update etcd-node for the timers on {}; nothing restarts",
            planning::text::node_list(keys)
        )
    })
}

/// Whether the plan of an unchanged configuration had no other step. The apply then does nothing
/// else, so it neither waits for an unreachable host nor needs a secret.
pub fn is_only_step<D: OnHosts>(view: &View<D>) -> bool {
    let planned = || View { observed: view.known.clone(), ..view.clone() };
    !Repair::all(&view.known).is_empty()
        && view.desired.drift(&view.known).is_empty()
        && D::forecast(&planned()).steps.is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_cluster::{
            Desired,
            fixture::{desired, host_mut, lose, observed, stop, unit_mut},
            names::DRAIN_UNIT,
        },
        lifecycle::{assessment::Update, check::CheckStage},
    };

    fn upgraded(change: impl Fn(&mut Observed)) -> View<Desired> {
        let (before, mut facts) = (desired(3), observed(&desired(3)));
        for (node, version) in [("1", "0.7.0"), ("2", "99.0.0"), ("3", "0.2.1")] {
            version.clone_into(&mut host_mut(&mut facts, node).other_timer_helper);
        }
        change(&mut facts);
        let view = View::of(before.clone().with_previous(&before), facts.clone());
        View { before: Some(before), known: facts, ..view }
    }

    #[test]
    fn an_old_helper_is_drift_with_one_step_that_disrupts_nothing() {
        let view = upgraded(|_| {});
        assert_eq!(drift(&view.desired, &view.observed).len(), 2);
        assert!(is_only_step(&view));
        let plan = Update::assess_view(view);
        let step = "update etcd-node for the timers on nodes 1, 3; nothing restarts";
        assert_eq!(plan.steps, Some(vec![step.to_owned()]));
        assert!(plan.consent.is_empty());
    }

    #[test]
    fn an_unreachable_host_does_not_delay_the_repair_of_the_others() {
        let view = upgraded(|facts| lose(facts, "3"));
        assert!(is_only_step(&view));
        assert!(step(&view.observed).is_some_and(|step| step.contains("on node 1;")));
        assert!(!is_only_step(&upgraded(|facts| stop(facts, "3"))));
    }

    #[test]
    fn a_drain_allows_the_repair_only_if_it_is_the_only_step() {
        let drain = |facts: &mut Observed| {
            let running = unit_mut(facts, "2").clone();
            host_mut(facts, "2").units.insert(DRAIN_UNIT.to_owned(), running);
        };
        assert_eq!(Desired::check(CheckStage::Departure, &upgraded(drain)).0, []);
        let with_stopped_member = upgraded(|facts| {
            drain(facts);
            stop(facts, "2");
        });
        let refusals = Desired::check(CheckStage::Departure, &with_stopped_member).0;
        let [refusal] = refusals.as_slice() else { panic!("{refusals:?}") };
        assert!(refusal.is_error(), "{refusal:?}");
        assert!(refusal.summary.contains("10.0.1.12 is drained"), "{refusal:?}");
    }
}
