//! The [`OnHosts`] implementation of a client certificate.

use std::collections::BTreeMap;

use model::Problems;

use super::{
    checks::{View, check},
    desired::Desired,
    plan::{announce_creation, drift, plan, reloaded, renewing, status},
};
use crate::{
    config::node::Node,
    host::rendered_file::sha256,
    lifecycle::{
        check::Stage,
        finding::with_new_hosts,
        on_hosts::{OnHosts, Outlook},
        volatile_facts,
    },
    name::{Name, NodeKey},
    observation::observed::Observed,
};

impl OnHosts for Desired {
    const KIND: &'static str = "etcd_client_certificate";
    const WHAT: &'static str = "client certificate";
    const MAY_LEAVE: bool = true;
    // A host that is only rebooting would keep its access to the cluster.
    const LEAVES_DEAD_HOSTS: bool = false;
    type Answers = ();

    fn name(&self) -> &Name {
        &self.name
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

    fn succeeding(self, before: &Self) -> Self {
        Self { is_changed: before.is_other(&self), ..self }
    }

    fn creation_fingerprint(&self) -> String {
        let nodes = self.nodes.iter().map(|(key, node)| format!("{key}={}", node.host));
        let nodes: Vec<String> = nodes.collect();
        let paths = self.paths().map(|(_, path)| path);
        // A renewable certificate of an unfinished creation must not be kept as a revocable one.
        let revocable = if self.is_revocable { " revocable" } else { "" };
        let (paths, nodes) = (paths.join(" "), nodes.join(" "));
        sha256(format!("{} {paths} {nodes}{revocable}", self.name).as_bytes())
    }

    fn settings(&self) -> Self {
        Self { id: String::new(), record: String::new(), is_changed: false, ..self.clone() }
    }

    fn announce_creation(&self) -> Vec<String> {
        announce_creation(self)
    }

    fn check(stage: Stage, view: &View) -> Problems {
        check(stage, view)
    }

    fn outlook(view: &View) -> Outlook {
        let (steps, blocked) = plan(&renewing(view), &with_new_hosts(view));
        let mut outlook = Outlook::of(&steps, blocked);
        outlook
            .steps
            .extend(reloaded(view).map(|unit| format!("reload {unit}, one host at a time")));
        outlook
    }

    fn is_gone(observed: &Observed) -> bool {
        observed.is_gone()
    }

    fn drift(&self, observed: &Observed) -> Vec<String> {
        drift(self, observed)
    }

    fn status(&self, observed: &Observed) -> String {
        status(self, observed)
    }

    fn is_same(&self, now: &Observed, before: &Observed) -> bool {
        volatile_facts::is_same(&now.hosts, &before.hosts)
            && plan(self, now) == plan(self, before)
            && drift(self, now) == drift(self, before)
    }
}
