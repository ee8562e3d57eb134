//! Creations that were begun, by what hosts have noted of them.

use std::{collections::BTreeMap, fmt::Display};

use crate::{
    facts::{Fact, HostFacts, JournalFact},
    name::NodeKey,
    problem::Problems,
};

/// Facts of hosts by node.
type Hosts = BTreeMap<NodeKey, Fact<HostFacts>>;

/// A creation under this name that was begun and never handed back, whatever its configuration was.
///
/// The entry is written on all hosts before anything else, and goes with the first read of the object
/// in a state: a host that has something of it and no entry says that a state has it.
pub fn unfinished(hosts: &Hosts) -> Option<&JournalFact> {
    let hosts = || hosts.values().filter_map(Fact::known);
    let journal = hosts().find_map(|host| host.journal.as_ref())?;
    let was_handed_back = hosts().any(|host| {
        let owner = host.owner.as_ref();
        host.journal.is_none() && owner.is_some_and(|owner| owner.id == journal.id)
    });
    (!was_handed_back).then_some(journal)
}

/// Warns of a creation of the same configuration that was begun, and is resumed.
pub(crate) fn goes_on(
    what: &str,
    name: impl Display,
    hosts: &Hosts,
    fingerprint: &str,
    problems: &mut Problems,
) {
    let journal = unfinished(hosts).filter(|journal| journal.fingerprint == fingerprint);
    if let Some(journal) = journal {
        problems.warning(
            &["name"],
            format!("Resuming an unfinished creation of {what} {name}"),
            format!(
                "{} began it, and no state is known to have it. If it is not yours, choose another \
                 name: what is made here will be in this state.",
                journal.by
            ),
        );
    }
}

/// Refuses to work on files that are there without the ledger that says so. `anew` is what lets them be made anew if no
/// backup is left.
pub(crate) fn forgotten(what: &str, host: &str, anew: &str, problems: &mut Problems) {
    problems.error(
        &[],
        format!("{what}: the ledger on {host} does not know it any more"),
        format!(
            "Its files are there and are left as they are: without a ledger the provider does not treat them as \
             its own. Nothing was changed.\nHint: Put /var/lib/etcd-node/ledger.json on {host} back from \
             a backup (its copy is /etc/etcd-node/ledger.json), and plan again.{anew}"
        ),
    );
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::facts::OwnerFact;

    fn host(owner: Option<&str>, journal: Option<&str>) -> Fact<HostFacts> {
        Fact::Known(HostFacts {
            owner: owner.map(|id| OwnerFact {
                id: id.to_owned(),
                ..OwnerFact::default()
            }),
            journal: journal.map(|id| JournalFact {
                id: id.to_owned(),
                fingerprint: "w".to_owned(),
                by: "ops".to_owned(),
                ..JournalFact::default()
            }),
            ..HostFacts::default()
        })
    }

    fn hosts(hosts: [Fact<HostFacts>; 3]) -> Hosts {
        let key = |index: usize| NodeKey::parse(&index.to_string()).expect("a key");
        let hosts = hosts.into_iter().enumerate();
        hosts.map(|(index, host)| (key(index), host)).collect()
    }

    #[test]
    fn a_creation_is_unfinished_until_it_was_handed_back() {
        let id = |seen| unfinished(&hosts(seen)).map(|journal| journal.id.clone());
        let bare = || host(None, None);
        let begun = || host(Some("1"), Some("1"));
        assert_eq!(id([bare(), bare(), bare()]), None);
        assert_eq!(id([begun(), begun(), begun()]).as_deref(), Some("1"));
        // Cut off while the entries were written, or a host that was made anew since.
        assert_eq!(id([begun(), bare(), bare()]).as_deref(), Some("1"));
        let away = Fact::Unknown("it is off".to_owned());
        assert_eq!(id([begun(), away, begun()]).as_deref(), Some("1"));
        // One entry is left of a cluster that a state has.
        let handed_back = host(Some("1"), None);
        assert_eq!(id([begun(), handed_back, bare()]), None);
    }

    #[test]
    fn goes_on_only_with_the_same_configuration() {
        let begun = || host(Some("1"), Some("1"));
        let hosts = hosts([begun(), begun(), begun()]);
        let told = |fingerprint: &str| {
            let mut problems = Problems::default();
            goes_on("cluster", "k8s", &hosts, fingerprint, &mut problems);
            problems.0.len()
        };
        assert_eq!((told("w"), told("other")), (1, 0));
    }
}
