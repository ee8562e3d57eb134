//! The [`OnHosts`] implementation of a CA.

use std::collections::BTreeMap;

use model::{AttributeName, Diagnostics};

use super::{
    checks::CHECKS,
    config::Config,
    copies,
    desired::{Desired, View},
    diagnose::diagnose,
    machine,
    origin_checks::Answers,
    plan::{announce_standby, plan},
    step::Step,
    takeover,
};
use crate::{
    config::node::Node,
    lifecycle::{
        check::{self, CheckStage},
        diagnosis::Diagnosis,
        finding,
        on_hosts::{Forecast, OnHosts, OnHostsExt as _},
        volatile_facts,
    },
    name::{Name, NodeKey},
    observation::{
        facts::{Fact, HostFacts},
        observed::Observed,
    },
    pki::issuer::root_path,
    release::version,
    zones::Zones,
};

impl OnHosts for Desired {
    const KIND: &'static str = "etcd_step_ca";
    const WHAT: &'static str = "CA";
    const POSSIBLE_EFFECT: &'static str = "restart step-ca";
    const FAILS_OVER: bool = true;
    const MAY_LEAVE: bool = true;
    const LEAVES_LAST: bool = true;
    type Answers = Answers;

    const DEPARTURE_NOTE: &'static str =
        "; erase its keys there once another node has signed with them";

    fn erases_on_leaving(leaving: Option<&HostFacts>, remaining: &Observed) -> Option<bool> {
        Some(leaving.is_some_and(|host| copies::is_redundant(host, remaining)))
    }

    fn name(&self) -> &Name {
        &self.name
    }

    fn check_machine_loss(&self, nodes: &[String], known: &Observed) -> Diagnostics {
        machine::check_loss(self, nodes, known)
    }

    fn nodes(&self) -> &BTreeMap<NodeKey, Node> {
        &self.nodes
    }

    fn id(&self) -> &str {
        &self.id
    }

    fn identified(&self, _observed: &Observed, id: String) -> Self {
        Self { id, ..self.clone() }
    }

    fn with_previous(self, before: &Self) -> Self {
        Self { former_active: Some(before.active.clone()), ..self }
    }

    /// A change needs only the active node, because it may be a failover from a lost node.
    fn lost(&self, _before: &Self, _observed: &Observed) -> Vec<NodeKey> {
        let others = self.nodes.keys().filter(|key| **key != self.active);
        others.cloned().collect()
    }

    fn creation_fingerprint(&self) -> String {
        self.fingerprint()
    }

    fn claimed_ports(&self) -> Vec<(AttributeName, u16)> {
        vec![(Config::PORT, self.port)]
    }

    fn settings(&self) -> Self {
        Self {
            id: String::new(),
            zones: Zones::default(),
            record: String::new(),
            root_fingerprint: None,
            root: None,
            former_active: None,
            generation: 0,
            restore: None,
            pinned_root: None,
            ..self.clone()
        }
    }

    /// No member would trust the root of a recreated CA.
    fn may_disappear(&self, _observed: &Observed) -> bool {
        false
    }

    fn announce_creation(&self, _: &Self::Answers) -> Vec<String> {
        let active = self.label(&self.active);
        let keys = match (&self.origin.import, &self.origin.parent_root) {
            _ if self.restore.is_some() => "restore from a backup the keys and",
            _ if self.previous_unit.is_some() => {
                "copy the existing keys and provisioners, and generate"
            }
            (Some(_), _) => "import the CA's certificate and key, and generate",
            (None, Some(_)) => "generate the signing key, its certificate signing request and",
            (None, None) => "generate the root, the intermediate and",
        };
        // A recovery also accepts the earlier versions.
        let binaries = match self.restore {
            Some(_) => "step-ca and step".to_owned(),
            None => format!("step-ca {} and step {}", version::STEP_CA, version::STEP),
        };
        let mut steps = vec![
            format!("install {binaries} on {active}"),
            format!("{keys} provisioner {} on {active}", self.provisioner),
        ];
        let previous = self.previous_unit.iter();
        steps.extend(
            previous.map(|unit| format!("stop and disable {unit} on each node that has it")),
        );
        steps.push(format!("start step-ca on port {}", self.port));
        let standbys = self.nodes.keys().filter(|key| **key != self.active);
        steps.extend(standbys.map(|key| announce_standby(self, key)));
        steps
    }

    fn check(stage: CheckStage, view: &View) -> Diagnostics {
        check::run(&CHECKS, stage, view)
    }

    fn forecast(view: &View) -> Forecast {
        let observed = assumed_facts(view);
        let (mut steps, _) = plan(&view.desired, &observed);
        // Keys that could not be observed are not missing.
        let (_, mut blocked) = plan(&view.desired, &view.observed);
        let from = &view.desired.active;
        let is_new = view.before.iter().any(|before| view.desired.joining(before).contains(from));
        if is_new && view.observed.host(from).is_none() {
            // The plan has its own warning about a new host that it cannot check yet.
            blocked.clear();
        }
        // The copies are planned only once their source has the keys.
        if steps.contains(&Step::RestoreKeys { node: from.clone() }) {
            let standbys = view.desired.nodes.keys();
            let standbys = standbys.filter(|key| *key != from && observed.host(key).is_some());
            steps.extend(
                standbys.map(|key| Step::CopyKeys { node: key.clone(), from: from.clone() }),
            );
        }
        let mut forecast = Forecast::of(&steps, blocked);
        // The hosts of new nodes have not been observed.
        let new = view.desired.nodes.keys();
        let new = new.filter(|key| !view.observed.hosts.contains_key(*key));
        let new = new.map(|key| announce_standby(&view.desired, key));
        forecast.steps.splice(0..0, new);
        forecast
    }

    fn not_applied(&self, desired: &Self, observed: &Observed) -> Vec<String> {
        let new = desired.joining(self).into_iter();
        let unobserved = new.filter(|key| observed.host(key).is_none());
        let reason = |key| {
            format!("{} has no keys yet because it could not be observed", desired.label(&key))
        };
        let keeps_rules =
            |key: &&_| self.may_issue != desired.may_issue && observed.host(key).is_none();
        let staying = desired.nodes.keys().filter(|key| self.nodes.contains_key(*key));
        let rules = staying.filter(keeps_rules).map(|key| {
            format!(
                "{} keeps the previous may_issue because it could not be observed",
                desired.label(key)
            )
        });
        unobserved.map(reason).chain(rules).collect()
    }

    fn diagnose(&self, observed: &Observed) -> Diagnosis {
        diagnose(self, observed)
    }

    fn is_same(&self, now: &Observed, before: &Observed) -> bool {
        // The plan warns about these, from the stored facts.
        let lacks_client_address = |observed: &Observed| -> Vec<Option<bool>> {
            let nodes = self.nodes.iter();
            nodes
                .map(|(key, node)| Some(observed.host(key)?.lacks_address(node.client_address?)))
                .collect()
        };
        lacks_client_address(now) == lacks_client_address(before)
            && volatile_facts::is_same(
                &without_consumers(self, now),
                &without_consumers(self, before),
            )
            && plan(self, now) == plan(self, before)
            && self.drift(now) == self.drift(before)
    }
}

/// The facts that the forecast assumes for the nodes that the plan has tried to observe. A CA on a
/// new host decides where the keys come from, so that host does not count as empty.
fn assumed_facts(view: &View) -> Observed {
    let mut observed = view.observed.clone();
    let assumed = finding::with_new_hosts(view);
    let has_ca = |host: &HostFacts| {
        host.ca.as_ref().is_some_and(|ca| ca.present)
            || takeover::unit_to_retire(&view.desired, host).is_some()
    };
    for (key, fact) in &mut observed.hosts {
        if !fact.known().is_some_and(has_ca) {
            fact.clone_from(&assumed.hosts[key]);
        }
    }
    observed
}

/// The facts without the files and entries that the CA's clusters add to its host.
fn without_consumers(desired: &Desired, observed: &Observed) -> BTreeMap<NodeKey, Fact<HostFacts>> {
    let root = root_path(&desired.name);
    let mut hosts = observed.hosts.clone();
    for fact in hosts.values_mut() {
        if let Fact::Known(host) = fact {
            host.files.remove(&root);
            host.certificates.remove(&root);
            host.timer_helper = None;
            if let Some(ca) = &mut host.ca {
                ca.consumers.clear();
                ca.lacks_register = false;
            }
        }
    }
    hosts
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_step_ca::fixture::{bare, config, host, lost, observation_of, read, stop};

    #[test]
    fn reports_no_drift_after_an_apply_or_for_an_unreachable_host() {
        let desired = read(&config());
        assert_eq!(desired.drift(&observation_of(host(&desired))), Vec::<String>::new());
        assert_eq!(desired.drift(&lost()), Vec::<String>::new());
    }

    #[test]
    fn an_unreachable_new_host_is_not_reported_to_lack_the_keys() {
        let before = read(&config());
        let mut moved = before.clone();
        let node = moved.nodes.get_mut(&before.active).expect("the active node");
        (node.host, node.address) = ("10.0.2.10".to_owned(), [10, 0, 2, 10].into());
        let view = View { before: Some(before), ..View::of(moved, lost()) };
        assert_eq!(Desired::forecast(&view).blocked, [""; 0]);
    }

    #[test]
    fn a_new_host_counts_as_empty_unless_it_has_a_ca() {
        let before = read(&config());
        let mut moved = before.clone();
        let node = moved.nodes.get_mut(&before.active).expect("the active node");
        (node.host, node.address) = ("10.0.2.10".to_owned(), [10, 0, 2, 10].into());
        let assumed = |new_host| {
            let view = View::of(moved.clone(), observation_of(new_host));
            let view = View { before: Some(before.clone()), ..view };
            assumed_facts(&view).host(&before.active).cloned()
        };
        // A host that has the CA in its ledger would keep its facts even without a CA.
        let with_ca = HostFacts { owner: None, ..host(&before) };
        assert_eq!(assumed(with_ca.clone()), Some(with_ca));
        assert_eq!(assumed(bare()), Some(HostFacts::default()));
    }

    #[test]
    fn drift_is_sorted_and_does_not_depend_on_the_time() {
        let desired = read(&config());
        let mut host = host(&desired);
        stop(&mut host);
        host.files.clear();
        let mut later = host.clone();
        later.now_ms += 3_600_000;
        let drift = |host| desired.drift(&observation_of(host));
        assert!(drift(host.clone()).is_sorted());
        assert!(drift(host.clone()).len() > 3);
        assert_eq!(drift(host), drift(later));
    }

    #[test]
    fn ignores_changes_by_clusters_but_not_faults() {
        let desired = read(&config());
        let before = observation_of(host(&desired));
        let with = |change: &dyn Fn(&mut HostFacts)| {
            let mut other = host(&desired);
            change(&mut other);
            desired.is_same(&observation_of(other), &before)
        };
        assert!(with(&|host| {
            host.timer_helper = Some(true);
            let ca = host.ca.as_mut().expect("a CA");
            ca.consumers.push("k8s".to_owned());
            let root = host.files.values().next().expect("a file").clone();
            host.files.insert(root_path(&desired.name), root);
        }));
        assert!(!with(&stop));
        assert!(!desired.is_same(&lost(), &before));
    }

    #[test]
    fn a_refresh_stores_that_a_host_has_lost_its_client_address() {
        let mut desired = read(&config());
        for node in desired.nodes.values_mut() {
            node.client_address = Some([10, 88, 0, 1].into());
        }
        let with = |address: &str| {
            observation_of(HostFacts { addresses: vec![address.to_owned()], ..host(&desired) })
        };
        assert!(!desired.is_same(&with("10.0.1.10"), &with("10.88.0.1")));
        assert!(desired.is_same(&with("10.0.1.10"), &with("10.0.1.11")));
    }

    #[test]
    fn is_ready_when_the_active_node_answers() {
        let desired = read(&config());
        let mut host = host(&desired);
        assert_eq!(desired.status(&observation_of(host.clone())), "ready");
        let mut torn = host.clone();
        torn.ca.as_mut().expect("a CA").lost = vec!["/etc/step-ca/x".to_owned()];
        stop(&mut host);
        for (observed, expected) in [
            (observation_of(host), "step-ca on node 1 (10.0.1.10) is not responding"),
            (
                observation_of(torn),
                "step-ca on node 1 (10.0.1.10) will not start again: /etc/step-ca/x is missing",
            ),
            (observation_of(bare()), "there is no CA on node 1 (10.0.1.10)"),
            (lost(), "node 1 (10.0.1.10) is unreachable"),
            (Observed::default(), "node 1 (10.0.1.10) was not observed"),
        ] {
            assert_eq!(desired.status(&observed), expected);
        }
    }
}
