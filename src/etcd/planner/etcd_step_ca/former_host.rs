//! Keeps the outdated copy on a former host from becoming the source of the CA's keys.
//!
//! The active host fails and is replaced. Later, a cluster is registered or the intermediate is
//! rotated. If the host returns and is added to `nodes` again, it still signs, so it looks like
//! the most recent copy. The standby would be overwritten with it, and a `restore` block would be
//! ignored. The next backup would then make that copy `latest`.

use model::Diagnostics;

use super::{Desired, View, copies};
use crate::{
    config::common::Common,
    lifecycle::{leave, on_hosts::OnHostsExt as _},
    observation::{
        facts::{Fact, HostFacts},
        generation::Generation,
    },
};

/// How to move the copy of the CA `id` aside.
pub(super) fn removal(desired: &Desired, id: &str, address: &str, host: &HostFacts) -> String {
    let owner = desired.owner();
    let as_of = leave::as_observed(host);
    let command = leave::forgotten_command([(owner.as_str(), id)], as_of);
    format!(
        "Run this on {address}, and apply again. The command moves the copy aside. Keep it until \
         the apply has succeeded.\n  sudo {command}"
    )
}

/// Whether `current` has other keys than `host`, or a consumer that `host` lacks.
fn lacks_changes(host: &HostFacts, current: &HostFacts) -> bool {
    host.ca.as_ref().zip(current.ca.as_ref()).is_some_and(|(own, current)| {
        own.parts != current.parts
            || current.consumers.iter().any(|name| !own.consumers.contains(name))
    })
}

/// Accepts a former host's copy of the keys only if no better source can exist. The view must have
/// the facts of the new hosts.
pub fn refuse_former_host(view: &View, diagnostics: &mut Diagnostics) {
    let View { before: Some(before), desired, observed, known, .. } = view else { return };
    let generation = |host: &HostFacts| Generation::number_of(host.generation.as_ref(), &before.id);
    let joining = desired.joining(before);
    let source = copies::source(desired, observed).filter(|key| joining.contains(*key));
    let Some((key, host)) = source.and_then(|key| Some((key, observed.host(key)?))) else { return };
    if host.owner.is_none() || generation(host) >= before.generation {
        return;
    }
    // An interrupted move or restore leaves neither a generation nor a backup schedule.
    let scheduled = host.scheduled_owners.observed();
    let has_served =
        host.generation.is_some() || scheduled.is_some_and(|all| all.contains(&desired.owner()));
    let mut staying = desired.clone();
    staying.nodes.retain(|key, _| !joining.contains(key));
    let standby = copies::source(&staying, observed).and_then(|key| observed.host(key));
    let last_source = copies::source(before, known).and_then(|key| {
        if joining.contains(key) {
            known.host(key)
        } else {
            observed.host(key).or_else(|| known.host(key))
        }
    });
    let loses_changes = standby.into_iter().chain(last_source).any(|current| {
        generation(current) >= generation(host) && (has_served || lacks_changes(host, current))
    });
    let unreachable = staying
        .nodes
        .iter()
        .find(|(key, _)| matches!(observed.hosts.get(*key), Some(Fact::Unknown(_))));
    let address = &desired.nodes[key].host;
    let remove = removal(desired, &desired.id, address, host);
    let (other, hint) = if loses_changes {
        ("the current keys", remove)
    } else if has_served && standby.is_none() && desired.restore.is_some() {
        ("the backup", remove)
    } else if has_served && let Some((_, node)) = unreachable {
        // The block has no effect while a standby has the keys.
        let restore = if standby.is_none() { ", or add a restore block" } else { "" };
        let hint = format!(
            "Make {} reachable{restore}. If no newer copy or backup is left, remove the lost \
             hosts from nodes and the CA from the state, and import it with the ID {}@{address}.",
            node.host, desired.name
        );
        ("that of an unreachable node", hint)
    } else {
        return;
    };
    diagnostics
        .error(
            Common::NODES.key(key.as_str()),
            format!("An outdated copy of CA {} is on {address}", desired.name),
            format!(
                "That host was not part of the CA's last completed change, but its copy would be \
                 used instead of {other}. Nothing was changed."
            ),
        )
        .hint(hint);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_step_ca::fixture::{bare, pair, pair_hosts, read, two},
        lifecycle::on_hosts::OnHosts as _,
    };

    /// Node 1 moves from a wiped host to one that has an active copy.
    fn moving(change: impl Fn(&mut Desired, &mut HostFacts, &mut HostFacts)) -> View {
        let mut moved = two();
        moved.common.nodes.get_mut("1").expect("a node").host = "10.0.1.30".to_owned();
        let before = Desired { generation: 4, ..read(&two()) };
        let (mut desired, [mut first, mut second]) = (read(&moved), pair_hosts());
        change(&mut desired, &mut first, &mut second);
        let known = pair(bare(), second.clone());
        let view = View::of(desired.with_previous(&before), pair(first, second));
        View { before: Some(before), known, ..view }
    }

    fn hint(view: &View) -> Option<String> {
        let mut diagnostics = Diagnostics::new();
        refuse_former_host(view, &mut diagnostics);
        diagnostics.0.pop().map(|diagnostic| diagnostic.hint)
    }

    fn is_refused(change: impl Fn(&mut Desired, &mut HostFacts, &mut HostFacts)) -> bool {
        hint(&moving(change)).is_some()
    }

    #[test]
    fn a_standby_is_protected_while_it_is_unreachable_and_when_it_returns() {
        let mut view =
            moving(|desired, active, _| active.scheduled_owners.to_mut().push(desired.owner()));
        let unknown = Fact::Unknown("connection timed out".to_owned());
        *view.known.hosts.values_mut().next_back().expect("a standby") = unknown.clone();
        assert!(hint(&view).expect("a refusal").contains(" leave "));
        *view.observed.hosts.values_mut().next_back().expect("a standby") = unknown;
        let hint = hint(&view).expect("a refusal");
        let standby = &view.desired.nodes.values().next_back().expect("a standby").host;
        assert!(hint.contains(standby) && !hint.contains(" leave "), "{hint}");
    }

    fn register(host: &mut HostFacts) {
        host.ca.as_mut().expect("a CA").consumers.push("etcd_cluster/events".to_owned());
    }

    #[test]
    fn a_former_host_does_not_overwrite_a_newer_standby() {
        assert!(is_refused(|_, _, standby| register(standby)));
        assert!(!is_refused(|_, _, _| ()));
    }

    #[test]
    fn a_copy_is_accepted_if_it_is_newer_than_the_standby_or_the_state() {
        let record = |number| {
            let (digests, by) = Default::default();
            Some(Generation {
                id: read(&two()).id,
                number,
                digests,
                by,
                has_default_version: false,
            })
        };
        for (own, of_standby, expected) in [(3, 4, true), (3, 2, false), (5, 5, false)] {
            for restore in [None, Some("latest")] {
                let refused = is_refused(|desired, active, standby| {
                    desired.restore = restore.map(str::to_owned);
                    (active.generation, standby.generation) = (record(own), record(of_standby));
                });
                assert_eq!(refused, expected, "{own} and {of_standby}, restore {restore:?}");
            }
        }
    }

    #[test]
    fn a_former_host_replaces_no_backup_but_an_interrupted_restore_resumes() {
        for (restores, has_served) in [(true, true), (true, false), (false, true)] {
            let refused = is_refused(|desired, active, standby| {
                desired.restore = restores.then(|| "latest".to_owned());
                active.scheduled_owners.to_mut().extend(has_served.then(|| desired.owner()));
                *standby = bare();
            });
            assert_eq!(refused, restores && has_served);
        }
    }
}
