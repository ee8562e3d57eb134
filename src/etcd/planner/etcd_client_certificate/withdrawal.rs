//! Decides which client certificates are revoked (see [`crate::observation::holdings`]).

use std::collections::BTreeSet;

use formats::pki::serial::Serial;
use model::{Diagnostic, Diagnostics, Path};

use super::{checks::View, desired::Desired, findings::settled};
use crate::{
    lifecycle::on_hosts::{Forecast, OnHostsExt as _},
    name::NodeKey,
    observation::{
        holdings::{Holders, Holding, Holdings},
        observed::Observed,
    },
};

/// The holdings without the numbers that a host may have reported to get another holder revoked.
/// All nodes may share the resource's ID as their number.
fn own(desired: &Desired, observed: &Observed) -> Holdings {
    let mut holdings = observed.holdings.clone();
    holdings.retain(|Holding { serial, node, .. }| {
        serial.is_random()
            || serial.is_for_node(&desired.id, node)
            || Serial::parse(&desired.id) == Some(*serial)
    });
    holdings
}

/// The numbers that a destroy revokes.
pub fn all(desired: &Desired, known: &Observed) -> BTreeSet<Serial> {
    let holdings = own(desired, known);
    let is_recorded = desired.nodes.keys().all(|key| holdings.has_stable_serial(key));
    let shared = Serial::parse(&desired.id).filter(|_| !is_recorded);
    holdings.iter().map(|holding| holding.serial).chain(shared).collect()
}

/// The numbers of nodes that have left, and of names and keys that their nodes have replaced.
pub fn withdrawn(desired: &Desired, observed: &Observed) -> BTreeSet<Serial> {
    if !desired.revokes() {
        return BTreeSet::new();
    }
    let current = |key| Some(vec![Holding::of(key, settled(desired, observed.host(key)?)?)?]);
    let holders: Holders<'_> = desired.nodes.keys().map(|key| (key, current(key))).collect();
    own(desired, observed).withdrawn(&holders, |current, earlier| {
        (&current.key, &current.identity) == (&earlier.key, &earlier.identity)
    })
}

/// Adds the revocation that follows the steps of an update.
pub(super) fn announce(view: &View, forecast: &mut Forecast) {
    let (Some(before), desired) = (&view.before, &view.desired) else { return };
    let leaving = before.leaving(desired);
    // An interrupted apply may have installed another name.
    let has_other_name = |key: &NodeKey| {
        let host = view.known.host(key);
        let fact = host.and_then(|host| host.certificates.get(&desired.certificate_file));
        fact.is_some_and(|fact| fact.key_matches && fact.common_name != desired.common_name)
    };
    let is_renamed = before.common_name != desired.common_name
        || desired.nodes.keys().any(has_other_name)
        || before.cluster.client_name != desired.cluster.client_name;
    let has_lost_key = |key: &NodeKey| {
        let is_lost = view.known.host(key).is_some_and(|host| {
            let fact = host.certificates.get(&desired.certificate_file);
            let is_missing = !host.files.contains_key(&desired.key_file);
            fact.map_or(is_missing, |fact| {
                !fact.key_matches && (fact.serial.is_some() || is_missing)
            })
        });
        is_lost && view.known.holdings.has_stable_serial(key)
    };
    let is_on_remaining_host = |key: &NodeKey| {
        let host = &before.nodes[key].host;
        desired.nodes.values().any(|node| node.host == *host)
    };
    let has_shared_number = |holding: &Holding| {
        leaving.contains(&holding.node) && Serial::parse(&desired.id) == Some(holding.serial)
    };
    let may_be_in_memory = is_renamed
        || view.known.holdings.iter().any(has_shared_number)
        || desired.nodes.keys().any(has_lost_key)
        || leaving.iter().any(is_on_remaining_host);
    let what = if is_renamed {
        "the previous certificates, once their hosts have the new ones".to_owned()
    } else if !leaving.is_empty() {
        let labels: Vec<String> = leaving.iter().map(|key| before.label(key)).collect();
        format!("the access of {}", labels.join(", "))
    } else if desired.nodes.keys().any(has_lost_key) || !withdrawn(desired, &view.known).is_empty()
    {
        "the certificates that no node has any more".to_owned()
    } else {
        return;
    };
    if !desired.revokes() {
        return;
    }
    forecast.steps.push(format!(
        "revoke {what}, and close the client connections of cluster {}; other clients reconnect",
        before.cluster.name
    ));
    if may_be_in_memory && desired.reload_unit.is_none() {
        forecast
            .diagnostics
            .warning(
                Path::NONE,
                format!("Clients must reload certificate {}", desired.name),
                "A service that keeps the previous certificate in memory is rejected after this \
                 apply.",
            )
            .hint("Set reload_unit, or restart such services.");
    }
    let affected = before.nodes.keys().filter(|key| is_renamed || leaving.contains(key));
    forecast.diagnostics.extend(warn_of_remaining_access(before, &view.known, affected));
}

pub(super) fn check_destroy(desired: &Desired, known: &Observed) -> Diagnostics {
    warn_of_remaining_access(desired, known, desired.nodes.keys().filter(|_| desired.revokes()))
}

/// Names the nodes whose certificates may have numbers that no plan has observed.
fn warn_of_remaining_access<'a>(
    desired: &Desired,
    known: &Observed,
    nodes: impl Iterator<Item = &'a NodeKey>,
) -> Diagnostics {
    let is_renewable = |key: &&NodeKey| {
        // step-ca renews a certificate that names no provisioner until its CA is replaced.
        let names_no_provisioner = |holding: &Holding| {
            holding.node == **key
                && holding.serial.is_random()
                && holding.identity.common_name.is_empty()
        };
        !known.holdings.has_stable_serial(key) || known.holdings.iter().any(names_no_provisioner)
    };
    let describe = |key: &NodeKey| {
        let label = desired.label(key);
        if known.holdings.has_any(key) {
            format!(
                "The certificate of {label} is from an external CA or an earlier release, so only \
                 the serial numbers that a plan has observed are revoked."
            )
        } else {
            format!("No plan has observed the certificate of {label}, so it is not revoked.")
        }
    };
    let sentences: Vec<String> = nodes.filter(is_renewable).map(describe).collect();
    if sentences.is_empty() {
        return Diagnostics::new();
    }
    let summary = format!("A copy of client certificate {} may keep its access", desired.name);
    Diagnostic::warning(summary, sentences.join(" "))
        .with_hint("If its key may be in other hands, rotate the CA.")
        .into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_client_certificate::fixture::{desired, host},
        fixture::key,
        lifecycle::on_hosts::OnHosts as _,
        observation::{
            facts::{Fact, FileFact, HostFacts},
            holdings::unsaved_path,
        },
    };

    fn own(node: &str, number: u32) -> Serial {
        Serial::for_node(&desired().id, &key(node), number)
    }

    fn with_nodes(keys: &[&str]) -> Desired {
        let node = desired().nodes[&key("1")].clone();
        Desired { nodes: keys.iter().map(|one| (key(one), node.clone())).collect(), ..desired() }
    }

    /// Each node has a certificate with this number, or is unreachable.
    fn observe(desired: &Desired, serials: &[Option<Serial>], before: &Observed) -> Observed {
        let fact = |serial: &Option<Serial>| {
            let Some(serial) = serial else { return Fact::Unknown("timed out".to_owned()) };
            let mut host = host(desired);
            let certificate = host.certificates.get_mut(&desired.certificate_file);
            certificate.expect("a certificate").serial = Some(*serial);
            Fact::Known(host)
        };
        let hosts = desired.nodes.keys().cloned().zip(serials.iter().map(fact));
        Observed::of(hosts.collect()).with_last_known_machines(before)
    }

    #[test]
    fn a_node_that_leaves_while_its_host_is_off_is_revoked() {
        let (both, one) = (with_nodes(&["1", "2"]), with_nodes(&["1"]));
        let up = observe(&both, &[Some(own("1", 1)), Some(own("2", 1))], &Observed::default());
        let down = observe(&both, &[Some(own("1", 1)), None], &up);
        let stored = Observed::stored(&down.store());
        assert_eq!(withdrawn(&both, &stored), [].into());
        assert_eq!(withdrawn(&one, &stored), [own("2", 1)].into());
        assert_eq!(
            withdrawn(&Desired { revoke_on_destroy: false.into(), ..one }, &stored),
            [].into()
        );
        assert_eq!(all(&both, &stored), [own("1", 1), own("2", 1)].into());
    }

    #[test]
    fn a_dead_host_is_given_up_early_only_if_it_is_forgotten_and_revoked() {
        let unrevoked = Desired { revoke_on_destroy: false.into(), ..desired() };
        assert!(desired().is_clean_up_optional(true));
        assert!(!desired().is_clean_up_optional(false));
        assert!(!unrevoked.is_clean_up_optional(true));
        let mut renewable = desired();
        renewable.issuer.keeps_serials = false;
        assert!(!renewable.is_clean_up_optional(true));
    }

    #[test]
    fn an_old_name_ends_on_each_host_that_has_the_new_one() {
        let old = with_nodes(&["1", "2"]);
        let before = observe(&old, &[Some(own("1", 1)), Some(own("2", 1))], &Observed::default());
        let new = Desired { common_name: "other".to_owned(), ..old };
        assert_eq!(withdrawn(&new, &before), [].into());
        let after = observe(&new, &[Some(own("1", 2)), None], &before);
        assert_eq!(withdrawn(&new, &after), [own("1", 1)].into());
    }

    #[test]
    fn a_number_from_before_the_upgrade_is_revoked_only_on_withdrawal() {
        let (one, random) = (with_nodes(&["1"]), Serial::parse(&"f".repeat(32)));
        let before = observe(&one, &[random], &Observed::default());
        assert_eq!(check_destroy(&one, &before).0.len(), 1);
        let after = observe(&one, &[Some(own("1", 1))], &before);
        assert_eq!(withdrawn(&one, &after), [].into());
        assert_eq!(all(&one, &after), random.into_iter().chain([own("1", 1)]).collect());
        assert_eq!(check_destroy(&one, &after).0, []);
    }

    #[test]
    fn a_shared_number_waits_for_its_last_holder() {
        let (both, one) = (with_nodes(&["1", "2"]), with_nodes(&["1"]));
        let shared = Serial::parse(&both.id);
        let before = observe(&both, &[shared, shared], &Observed::default());
        assert_eq!(withdrawn(&one, &observe(&one, &[None], &before)), [].into());
        let replaced = observe(&one, &[Some(own("1", 1))], &before);
        assert_eq!(withdrawn(&one, &replaced), shared.into_iter().collect());
    }

    #[test]
    fn a_resource_whose_hosts_were_rebuilt_stays_until_it_has_revoked_their_certificates() {
        let one = with_nodes(&["1"]);
        let before = observe(&one, &[Some(own("1", 1))], &Observed::default());
        let rebuilt = Observed::of([(key("1"), Fact::Known(HostFacts::default()))].into())
            .with_last_known_machines(&before);
        assert!(rebuilt.is_gone() && !one.may_disappear(&rebuilt));
        assert_eq!(all(&one, &rebuilt), [own("1", 1)].into());
        assert!(Desired { revoke_on_destroy: false.into(), ..one }.may_disappear(&rebuilt));
    }

    #[test]
    fn a_node_of_a_killed_apply_is_revoked_if_it_is_reverted() {
        let (both, one) = (with_nodes(&["1", "2"]), with_nodes(&["1"]));
        let killed = observe(&both, &[None, Some(own("2", 1))], &Observed::default());
        let content = serde_json::to_string(&killed.holdings).ok();
        let mut remaining = host(&one);
        let record = FileFact { content, ..FileFact::default() };
        remaining.files.insert(unsaved_path(&one.owner()), record);
        let refreshed = Observed::of([(key("1"), Fact::Known(remaining))].into())
            .with_last_known_machines(&Observed::default());
        assert_eq!(withdrawn(&one, &refreshed), [own("2", 1)].into());
        assert_eq!(withdrawn(&both, &refreshed), [].into());
    }

    #[test]
    fn a_host_cannot_have_another_holder_revoked() {
        let one = with_nodes(&["1"]);
        let honest = observe(&one, &[Some(own("1", 1))], &Observed::default());
        let lying = observe(&one, &[Some(Serial::for_node("other", &key("1"), 1))], &honest);
        assert_eq!(all(&one, &lying), [own("1", 1)].into());
    }

    #[test]
    fn the_remaining_nodes_must_reload_before_a_shared_number_is_revoked() {
        let (mut both, one) = (with_nodes(&["1", "2"]), with_nodes(&["1"]));
        both.nodes.get_mut(&key("2")).expect("a node").host = "10.0.9.2".to_owned();
        let warns = |serials: [Option<Serial>; 2]| {
            let known = observe(&both, &serials, &Observed::default());
            let desired = Desired { reload_unit: None, ..one.clone() };
            let view = View {
                before: Some(both.clone()),
                known: known.clone(),
                ..View::of(desired, known)
            };
            let mut forecast = Forecast::default();
            announce(&view, &mut forecast);
            forecast.diagnostics.iter().any(|found| found.summary.contains("must reload"))
        };
        assert!(warns([Serial::parse(&both.id); 2]));
        assert!(!warns([Some(own("1", 1)), Some(own("2", 1))]));
    }
}
