//! The [`OnHosts`] implementation of a backup schedule.

use std::collections::BTreeMap;

use formats::backup::source_owner;
use model::Diagnostics;

use super::{
    checks::{View, check},
    desired::Desired,
    diagnose::diagnose,
    needs::Needs,
    plan::{announce_creation, plan},
};
use crate::{
    backup::{delta::progress_file, record_file},
    config::node::Node,
    host::rendered_file::sha256,
    lifecycle::{
        check::CheckStage,
        diagnosis::Diagnosis,
        finding::with_new_hosts,
        on_hosts::{Forecast, OnHosts, OnHostsExt as _},
        unchecked, volatile_facts,
    },
    name::{Name, NodeKey},
    observation::observed::Observed,
};

impl OnHosts for Desired {
    const KIND: &'static str = "etcd_backup_schedule";
    const WHAT: &'static str = "backup schedule";
    const POSSIBLE_EFFECT: &'static str = "take a backup";
    const MAY_LEAVE: bool = true;
    /// The hosts, if [`needs_other_paths`](super::needs_other_paths).
    type Answers = Option<Observed>;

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

    fn with_previous(self, before: &Self) -> Self {
        Self { secrets: Needs::between(before, &self), ..self }
    }

    fn removed_with_owner(&self) -> Option<String> {
        let source = source_owner(&self.cluster.name, self.cluster.ca_directory.is_some());
        self.cluster.talos.is_none().then_some(source)
    }

    fn creation_fingerprint(&self) -> String {
        let nodes = self.nodes.iter().map(|(key, node)| format!("{key}={}", node.host));
        let nodes: Vec<String> = nodes.collect();
        sha256(format!("{} {} {}", self.name, self.cluster.name, nodes.join(" ")).as_bytes())
    }

    fn settings(&self) -> Self {
        Self {
            id: String::new(),
            record: String::new(),
            ineffective_setting: None,
            secrets: self.secrets.key_ids(),
            ..self.clone()
        }
    }

    fn announce_creation(&self, _: &Self::Answers) -> Vec<String> {
        announce_creation(self)
    }

    fn check(stage: CheckStage, view: &View) -> Diagnostics {
        let mut diagnostics = check(stage, view);
        if stage == CheckStage::PlanChange {
            let checks = [(view.answers.as_ref(), "the new paths on the hosts")];
            diagnostics.0.extend(unchecked::find(view, &checks));
        }
        diagnostics
    }

    fn forecast(view: &View) -> Forecast {
        let (steps, blocked) = plan(&view.desired, &with_new_hosts(view));
        Forecast::of(&steps, if view.is_repair() { Vec::new() } else { blocked })
    }

    fn diagnose(&self, observed: &Observed) -> Diagnosis {
        diagnose(self, observed)
    }

    fn is_same(&self, now: &Observed, before: &Observed) -> bool {
        // Every backup updates the record, which by itself changes nothing in a plan.
        let path = record_file(&self.name);
        let without_records = |observed: &Observed| {
            let mut hosts = observed.hosts.clone();
            for host in hosts.values_mut() {
                if let crate::observation::facts::Fact::Known(host) = host {
                    host.files.remove(&path);
                    host.files.remove(&progress_file(&self.name));
                }
            }
            hosts
        };
        volatile_facts::is_same(&without_records(now), &without_records(before))
            && plan(self, now) == plan(self, before)
            && self.drift(now) == self.drift(before)
    }
}
