//! Revocation lists that are missing, edited, or behind those of other members.

use formats::pki::revocation::{list_path, parse};

use crate::{
    etcd_cluster::{
        findings::{Finding, Remedy, drifted},
        render::layout::Part,
        state::cluster::ClusterState,
    },
    host::layout::Layout,
    observation::facts::HostFacts,
};

pub(super) fn lists(
    state: &ClusterState<'_>,
    layout: &Layout<Part>,
    host: &HostFacts,
) -> Vec<Finding> {
    if !state.desired.checks_revocation {
        return Vec::new();
    }
    let mut found = Finding::all(layout.differences(Part::RevocationLists, host), Remedy::Prepare);
    let list = host.files.get(&list_path(&state.desired.name));
    if let Some(own) = list.and_then(|file| file.content.as_deref()).map(parse)
        && !own.is_superset(&state.revoked())
    {
        let sentence = "the member accepts certificates that other members have revoked";
        found.push(drifted(sentence.to_owned(), Remedy::Prepare));
    }
    found
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use formats::pki::revocation::{copy_path, crl_path, render};

    use super::*;
    use crate::{
        etcd_cluster::{
            change::Desired,
            fixture::{desired, key, observed},
            render::{
                files::{InitialState, fingerprint},
                layout::layout,
            },
        },
        fixture::written,
        observation::{
            facts::{Fact, FileFact},
            observed::Observed,
        },
    };

    fn enabled() -> Desired {
        desired(3).with(|next| next.checks_revocation = true)
    }

    fn with_lists(lists: [&[u64]; 3]) -> Observed {
        let mut facts = observed(&desired(3));
        for (fact, serials) in facts.hosts.values_mut().zip(lists) {
            let Fact::Known(host) = fact else { continue };
            let text = render(&serials.iter().copied().collect());
            let file = FileFact {
                content: Some(text.clone()),
                mode: 0o644,
                user: "root".to_owned(),
                group: "root".to_owned(),
                ..written(&text)
            };
            for path in [list_path, crl_path, copy_path] {
                host.files.insert(path(&enabled().name), file.clone());
            }
        }
        facts
    }

    fn count(desired: &Desired, facts: &Observed) -> [usize; 3] {
        ["1", "2", "3"].map(|node| {
            let layout = layout(desired, &key(node), InitialState::Existing, "");
            let host = facts.host(&key(node)).expect("a host");
            lists(&ClusterState::new(desired, facts), &layout, host).len()
        })
    }

    #[test]
    fn is_opt_in_and_restarts_members_when_enabled() {
        let (off, node) = (desired(3), key("1"));
        assert_eq!(count(&off, &observed(&off)), [0, 0, 0]);
        assert_eq!(count(&enabled(), &observed(&off)), [3, 3, 3]);
        let options = |desired: &Desired| fingerprint(desired, &node, &desired.nodes[&node]);
        assert_ne!(options(&enabled()), options(&off));
    }

    #[test]
    fn a_member_that_missed_a_revocation_catches_up() {
        let facts = with_lists([&[1, 2], &[1], &[1, 2]]);
        assert_eq!(count(&enabled(), &facts), [0, 1, 0]);
    }

    #[test]
    fn a_revocation_that_only_the_private_state_has_is_drift() {
        let before = with_lists([&[1, 2], &[1], &[1]]);
        let behind = with_lists([&[1], &[1], &[1]]);
        let remembered = behind.clone().with_last_known_machines(&before);
        assert_eq!(count(&enabled(), &remembered), [1, 1, 1]);
        let in_apply = behind.with_revoked(&before.revoked());
        assert_eq!(count(&enabled(), &in_apply), [1, 1, 1]);
        let repaired = with_lists([&[1, 2], &[1, 2], &[1, 2]]).with_last_known_machines(&before);
        assert_eq!(count(&enabled(), &repaired), [0, 0, 0]);
    }

    #[test]
    fn the_private_state_outlasts_all_hosts() {
        let before = with_lists([&[1], &[2], &[]]);
        let replaced = observed(&desired(3)).with_last_known_machines(&before);
        let stored = Observed::load(&replaced.store()).expect("this format");
        assert_eq!(stored.expect("facts").revoked(), BTreeSet::from([1, 2]));
    }
}
