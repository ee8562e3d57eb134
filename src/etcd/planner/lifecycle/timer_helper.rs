//! The repair of the helper that timers run, which an upgrade of the provider leaves in place, and
//! of its own files. It restarts nothing.

use semver::Version;

use crate::{
    host::{
        item::Item,
        rendered_file::{RenderedFile, sha256},
    },
    lifecycle::on_hosts::{OnHosts, OnHostsExt as _, View},
    name::NodeKey,
    observation::{
        facts::{Fact, HostFacts, Installation},
        observed::Observed,
    },
    problem::{Problem, ProblemKind},
};

/// Raise it only for a safety repair that the changelog names. Every resource then plans one step.
const OLDEST_SAFE_VERSION: Version = Version::new(0, 6, 0);

/// The repair on one host.
pub struct Repair {
    pub node: NodeKey,
    /// Drift sentences, without the node.
    reasons: Vec<String>,
    file: Option<RenderedFile>,
}

impl Repair {
    /// An unreachable host is repaired when it is back.
    pub fn all<D: OnHosts>(desired: &D, observed: &Observed) -> Vec<Self> {
        let for_node = |key| {
            Self::for_host(desired, key, observed.host(key).filter(|host| host.owner.is_some())?)
        };
        observed.hosts.keys().filter_map(for_node).collect()
    }

    fn for_host<D: OnHosts>(desired: &D, key: &NodeKey, host: &HostFacts) -> Option<Self> {
        let file =
            if host.installation.is_some() { desired.upgraded_file(key, host) } else { None };
        let mut reasons = Vec::new();
        if let Ok(version) = Version::parse(&host.other_timer_helper)
            && version < OLDEST_SAFE_VERSION
        {
            reasons.push(format!("timers run etcd-node {version}, which lacks safety repairs"));
        } else if let Some(Installation { missing, exposed }) = &host.installation {
            reasons.extend(missing.iter().map(|path| format!("{path} is missing or damaged")));
            reasons
                .extend(exposed.iter().map(|path| format!("{path} has the wrong owner or mode")));
            reasons.extend(file.iter().map(|file| format!("{} is out of date", file.path)));
        }
        (!reasons.is_empty()).then(|| Self { node: key.clone(), reasons, file })
    }

    pub fn items(&self) -> Vec<Item> {
        let reload = self.file.iter().filter(|file| file.unit).map(|_| Item::Reload);
        [Item::TimerHelper]
            .into_iter()
            .chain(self.file.clone().map(Item::File))
            .chain(reload)
            .collect()
    }

    /// Updates the facts after the repair.
    pub fn note(self, observed: &mut Observed) {
        let Some(Fact::Known(host)) = observed.hosts.get_mut(&self.node) else { return };
        host.other_timer_helper.clear();
        host.timer_helper = Some(true);
        host.installation = host.installation.take().map(|_| Installation::default());
        if let Some(file) = self.file {
            let fact = host.files.entry(file.path).or_default();
            fact.sha256 = sha256(file.content.as_bytes());
            fact.recorded_sha256.clone_from(&fact.sha256);
            fact.mode = file.mode;
            fact.user = file.user.into();
            fact.group = file.group.into();
            fact.content = file.unit.then_some(file.content);
        }
    }
}

pub(super) fn drift<D: OnHosts>(desired: &D, observed: &Observed) -> Vec<Problem> {
    let mut problems = Vec::new();
    for Repair { node, reasons, .. } in Repair::all(desired, observed) {
        for reason in reasons {
            let sentence = format!("{}: {reason}", desired.label(&node));
            problems.push(Problem::drift(ProblemKind::OutdatedHelper, sentence));
        }
    }
    problems
}

/// The announced step. It comes before all others.
pub(crate) fn step<D: OnHosts>(desired: &D, observed: &Observed) -> Option<String> {
    let repairs = Repair::all(desired, observed);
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
    !Repair::all(&view.desired, &view.known).is_empty()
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
        for (node, version) in [("1", "0.5.0"), ("2", "0.6.0"), ("3", "0.2.1")] {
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
    fn an_earlier_unit_gets_the_recorder_even_if_another_resource_has_updated_the_helper() {
        let (path, current) = ("/etc/systemd/system/etcd-k8s-2.service", upgraded(|_| {}));
        let mut view = upgraded(|facts| {
            let host = host_mut(facts, "2");
            host.installation = Some(Installation::default());
            let text =
                host.files.get_mut(path).and_then(|file| file.content.as_mut()).expect("a unit");
            *text =
                text.split_inclusive('\n').filter(|line| !line.contains("record-start")).collect();
        });
        assert!(is_only_step(&view));
        for repair in Repair::all(&view.desired, &view.known) {
            repair.note(&mut view.observed);
        }
        assert_eq!(step(&view.desired, &view.observed), None);
        let unit = |mut facts| host_mut(&mut facts, "2").files[path].content.clone();
        assert_eq!(unit(view.observed), unit(current.observed));
    }

    #[test]
    fn an_unreachable_host_does_not_delay_the_repair_of_the_others() {
        let view = upgraded(|facts| lose(facts, "3"));
        assert!(is_only_step(&view));
        assert!(
            step(&view.desired, &view.observed).is_some_and(|step| step.contains("on node 1;"))
        );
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
