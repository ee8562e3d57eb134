//! The checks of a CA, each with the stages at which it runs.

use model::{Diagnostics, Severity};

use super::{
    admission::admit, change, desired::View, diagnose::warnings, former_host,
    machine::check_machines, origin_checks, render::file as unit_file, root::other_root, takeover,
};
use crate::{
    config::common::Common,
    lifecycle::{
        check::{CREATIONS, Check, CheckStage, JOINS, row},
        creation, on_hosts,
    },
};

pub(super) const CHECKS: [Check<View>; 22] = [
    row(&[CheckStage::PlanChange], change::refuse),
    row(&[CheckStage::PlanChange], change::warn_of_abandoned_keys),
    row(CREATIONS, new_hosts),
    row(&[CheckStage::PlanCreation, CheckStage::PlanChange], origin_checks::check_names),
    row(&[CheckStage::PlanCreation, CheckStage::PlanChange], zones),
    row(&[CheckStage::PlanCreation, CheckStage::PlanChange], client_addresses),
    row(CREATIONS, origin_checks::check_creation),
    row(&[CheckStage::PlanChange], origin_checks::check_change),
    row(CREATIONS, takeover::check_creation),
    row(JOINS, takeover::check_joining),
    row(&[CheckStage::PlanChange], takeover::check_change),
    row(CREATIONS, on_hosts::warn_resumed),
    row(CREATIONS, unfinished_creation),
    // Nodes that are added to an existing CA.
    row(JOINS, joining_hosts),
    row(&[CheckStage::Change], former_host::refuse_former_host),
    // A CA that is mistaken for deleted would be recreated, and no client would trust the new one.
    row(&[CheckStage::Read, CheckStage::Removal], refuse_lost_ledger),
    row(&[CheckStage::Read, CheckStage::Change], on_hosts::refuse_different_id),
    // Only a warning during a refresh, so that a destroy can proceed.
    row(&[CheckStage::Read], warn_of_other_root),
    row(&[CheckStage::Change], refuse_other_root),
    // A plan observes a host only if its connection settings have changed.
    row(&[CheckStage::PlanChange], changed_machines),
    row(&[CheckStage::Change], check_machines),
    row(&[CheckStage::Read], warnings),
];

fn new_hosts(view: &View, diagnostics: &mut Diagnostics) {
    admit(&view.desired, &view.observed, view.own_id(), diagnostics);
}

fn zones(view: &View, diagnostics: &mut Diagnostics) {
    let desired = &view.desired;
    if view.before.as_ref().is_none_or(|before| before.zones != desired.zones) {
        diagnostics.0.extend(desired.zones.copies_warning(&desired.name));
    }
}

/// step-ca listens on all addresses, so nothing else would show a wrong one.
fn client_addresses(view: &View, diagnostics: &mut Diagnostics) {
    for (key, node) in &view.desired.nodes {
        if let Some((host, address)) = view.observed.host(key).zip(node.client_address)
            && host.lacks_address(address)
        {
            diagnostics
                .warning(
                    Common::NODES.key(key.as_str()),
                    format!("Host {} has no address {address}", node.host),
                    "Clients cannot renew their certificates at this node's client_address.",
                )
                .hint(format!(
                    "Use an address that it has: {}. Behind NAT, set client_advertise instead.",
                    host.addresses.join(", ")
                ));
        }
    }
}

fn joining_hosts(view: &View, diagnostics: &mut Diagnostics) {
    let mut new = view.desired.clone();
    new.nodes.retain(|key, _| view.joining.contains(key));
    admit(&new, &view.observed, Some(&view.desired.id), diagnostics);
}

fn warn_of_other_root(view: &View, diagnostics: &mut Diagnostics) {
    if let Some(diagnostic) = other_root(&view.desired, &view.observed) {
        diagnostics.push(diagnostic).severity = Severity::Warning;
    }
}

fn refuse_other_root(view: &View, diagnostics: &mut Diagnostics) {
    diagnostics.0.extend(other_root(&view.desired, &view.observed));
}

fn changed_machines(view: &View, diagnostics: &mut Diagnostics) {
    if view.connection_changed {
        check_machines(view, diagnostics);
    }
}

/// Handles the remains of an unfinished creation with different settings. They can be removed
/// unless the CA has already issued certificates.
fn unfinished_creation(view: &View, diagnostics: &mut Diagnostics) {
    let desired = &view.desired;
    let name = &view.desired.name;
    for (key, fact) in &view.observed.hosts {
        let Some(host) = fact.known() else { continue };
        let other = host.journal.as_ref();
        let Some(journal) = other.filter(|journal| journal.fingerprint != desired.fingerprint())
        else {
            continue;
        };
        let consumers = host.ca.as_ref().map(|ca| ca.consumers.join(", "));
        let label = desired.label(key);
        match consumers.filter(|consumers| !consumers.is_empty()) {
            Some(consumers) => diagnostics
                .error(
                    Common::NAME,
                    format!("An unfinished creation of CA {name} is in use"),
                    format!(
                        "An apply by {} started to create it on {label} with different settings \
                         and did not finish. It has issued certificates to {consumers}. Nothing \
                         was changed.",
                        journal.by
                    ),
                )
                .hint("Restore the previous settings and apply to complete the creation."),
            None => {
                diagnostics.warning(
                    Common::NAME,
                    format!("An unfinished creation of CA {name} will be removed first"),
                    format!(
                        "An apply by {} started to create it on {label} with different settings \
                         and did not finish. None of its certificates are in use. Its keys will \
                         be moved to /etc/deleted on that host.",
                        journal.by
                    ),
                );
            }
        }
    }
}

/// Detects a host that has this CA but whose ledger has no entry for it.
fn refuse_lost_ledger(view: &View, diagnostics: &mut Diagnostics) {
    let Some(root) = &view.desired.root_fingerprint else {
        return;
    };
    let has_unrecorded_ca = |host: &crate::observation::facts::HostFacts| {
        let ca = host.ca.as_ref();
        let has_root = ca.is_some_and(|ca| ca.root_fingerprint == *root);
        // Keys without a unit were restored from a backup.
        let has_unit = host.files.contains_key(&unit_file(&view.desired).path);
        host.owner.is_none() && host.journal.is_none() && has_root && has_unit
    };
    let mut hosts = view.observed.hosts.iter();
    if let Some((key, _)) = hosts.find(|(_, fact)| fact.known().is_some_and(has_unrecorded_ca)) {
        let what = format!("CA {}", view.desired.name);
        creation::forgotten(&what, &view.desired.nodes[key].host, "", diagnostics);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_step_ca::{
            Desired,
            fixture::{config, host, observation_of, read},
        },
        lifecycle::on_hosts::OnHosts as _,
        observation::observed::Observed,
    };

    fn summaries(
        stage: CheckStage,
        change: impl Fn(&mut View, &mut crate::observation::facts::HostFacts),
    ) -> Vec<String> {
        let desired = read(&config());
        let mut host = host(&desired);
        let root = host.ca.as_ref().map(|ca| ca.root_fingerprint.clone());
        let mut view = View::of(desired, Observed::default());
        view.desired.root_fingerprint = root;
        change(&mut view, &mut host);
        view.observed = observation_of(host);
        let diagnostics = Desired::check(stage, &view).0.into_iter();
        diagnostics.map(|diagnostic| diagnostic.summary).collect()
    }

    #[test]
    fn changes_only_the_ca_that_is_in_the_state() {
        let stages = [CheckStage::Read, CheckStage::Change, CheckStage::Removal];
        for stage in stages {
            assert_eq!(summaries(stage, |_, _| {}), Vec::<String>::new());
        }
        let forgotten = stages.map(|stage| summaries(stage, |_, host| host.owner = None).len());
        assert_eq!(forgotten, [1, 0, 1]);
        let theirs = |view: &mut View, _: &mut _| view.desired.id = "another".to_owned();
        assert_eq!(stages.map(|stage| summaries(stage, theirs).len()), [1, 1, 0]);
        let new_root =
            |view: &mut View, _: &mut _| view.desired.root_fingerprint = Some("f00d".to_owned());
        assert_eq!(
            summaries(CheckStage::Change, new_root),
            ["The CA on node 1 (10.0.1.10) has a different root"]
        );
        assert_eq!(
            summaries(CheckStage::Read, new_root),
            ["The CA on node 1 (10.0.1.10) has a different root"]
        );
    }
}
