//! Unfinished creations, as recorded in the hosts' journals.

use std::{collections::BTreeMap, fmt::Display};

use model::{Diagnostics, Path};
use planning::text::ADDRESS;

use crate::{
    config::common::Common,
    name::NodeKey,
    observation::facts::{Fact, HostFacts, JournalFact},
};

type Hosts = BTreeMap<NodeKey, Fact<HostFacts>>;

/// The journal entry of a creation with this name that never reached a state, whatever its
/// configuration. The entry is written on all hosts before anything else, and is deleted by the
/// first refresh. So a host that has the resource but no entry proves that a state has it.
pub fn unfinished(hosts: &Hosts) -> Option<&JournalFact> {
    let hosts = || hosts.values().filter_map(Fact::known);
    let journal = hosts().find_map(|host| host.journal.as_ref())?;
    let is_in_state = hosts().any(|host| {
        let owner = host.owner.as_ref();
        host.journal.is_none() && owner.is_some_and(|owner| owner.id == journal.id)
    });
    (!is_in_state).then_some(journal)
}

/// The journal entry of a finished creation, if every host still has the
/// resource and no refresh has found it in a state.
pub fn finished(hosts: &Hosts) -> Option<&JournalFact> {
    let journal = unfinished(hosts)?;
    let known = || hosts.values().filter_map(Fact::known);
    let is_intact =
        known().all(|host| host.owner.as_ref().is_some_and(|owner| owner.id == journal.id));
    let has_finished =
        known().any(|host| host.journal.as_ref().is_some_and(|entry| entry.is_finished));
    (is_intact && has_finished).then_some(journal)
}

/// The journal entry of a creation that has failed, was killed, or is still running.
pub fn in_progress(hosts: &Hosts) -> Option<&JournalFact> {
    let mut entries = hosts.values().filter_map(|host| host.known()?.journal.as_ref());
    unfinished(hosts).filter(|_| entries.all(|entry| !entry.is_finished))
}

/// Whether every host was observed, and has only started the creation of the resource `id`.
pub fn is_in_progress(hosts: &Hosts, id: &str) -> bool {
    hosts.values().all(|fact| {
        let journal = fact.known().and_then(|host| host.journal.as_ref());
        journal.is_some_and(|journal| journal.id == id && !journal.is_finished)
    })
}

impl JournalFact {
    /// Whether it was written for the state with this name, or for the one that has the resource
    /// `id` and recreates it. Either may be empty.
    pub fn is_from_state(&self, id: &str, state_name: &str) -> bool {
        self.id == id || (!state_name.is_empty() && self.state_name == state_name)
    }
}

/// What to do about a resource that exists on its hosts, and is not in the state. Core reports
/// neither a taint nor `create_before_destroy`, so the hint covers both.
pub(crate) fn import_hint<'a>(name: impl Display, hosts: impl Iterator<Item = &'a str>) -> String {
    format!(
        "Import it with this block, or choose another name:\n  import {{\n    to = ADDRESS\n    id \
         = \"{name}@{}\"\n  }}\nIf you have only renamed the resource, add a `moved` block \
         instead. If it is tainted, run `tofu untaint ADDRESS`. If this is a replacement, remove \
         create_before_destroy from this resource and from those that refer to it, because the old \
         and the new one cannot exist at once. {ADDRESS}",
        hosts.collect::<Vec<_>>().join(",")
    )
}

/// Warns that an unfinished creation with the same configuration will be resumed.
pub(crate) fn warn_about_resumption(
    what: &str,
    name: impl Display,
    hosts: &Hosts,
    fingerprint: &str,
    diagnostics: &mut Diagnostics,
) {
    let journal = unfinished(hosts).filter(|journal| journal.fingerprint == fingerprint);
    if let Some(journal) = journal {
        announce(what, name, journal, diagnostics);
    }
}

pub(super) fn announce(
    what: &str,
    name: impl Display,
    journal: &JournalFact,
    diagnostics: &mut Diagnostics,
) {
    diagnostics.warning(
        Common::NAME,
        format!("Resuming an unfinished creation of {what} {name}"),
        format!(
            "An apply by {} started to create it but never recorded it in a state. This apply will \
             complete it and add it to this state. If it belongs to someone else, choose a \
             different name.",
            journal.by
        ),
    );
}

/// Refuses to change files that are missing from the host's ledger. `fallback` is appended to the
/// hint, and says how to recreate them if there is no backup.
pub(crate) fn forgotten(what: &str, host: &str, fallback: &str, diagnostics: &mut Diagnostics) {
    diagnostics
        .error(
            Path::NONE,
            format!("{what} is missing from the ledger on {host}"),
            "Its files are on the host, but without a ledger entry the provider does not treat \
             them as its own. Nothing was changed.",
        )
        .hint(format!(
            "Restore /var/lib/etcd-node/ledger.json on {host} from a backup (its second copy is \
             /etc/etcd-node/ledger.json), and plan again.{fallback}"
        ));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observation::facts::OwnerFact;

    fn host(owner: Option<&str>, journal: Option<&str>) -> Fact<HostFacts> {
        Fact::Known(HostFacts {
            owner: owner.map(|id| OwnerFact { id: id.to_owned(), ..OwnerFact::default() }),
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
    fn a_creation_is_unfinished_until_a_state_has_it() {
        let id = |observed| unfinished(&hosts(observed)).map(|journal| journal.id.clone());
        let bare = || host(None, None);
        let started = || host(Some("1"), Some("1"));
        assert_eq!(id([bare(), bare(), bare()]), None);
        assert_eq!(id([started(), started(), started()]).as_deref(), Some("1"));
        // Interrupted while writing the entries, or a host has been reinstalled since.
        assert_eq!(id([started(), bare(), bare()]).as_deref(), Some("1"));
        let unreachable = Fact::Unknown("it is off".to_owned());
        assert_eq!(id([started(), unreachable, started()]).as_deref(), Some("1"));
        // A leftover entry of a cluster that is in a state.
        let in_state = host(Some("1"), None);
        assert_eq!(id([started(), in_state, bare()]), None);
    }

    #[test]
    fn resumes_only_with_the_same_configuration() {
        let started = || host(Some("1"), Some("1"));
        let hosts = hosts([started(), started(), started()]);
        let warnings = |fingerprint: &str| {
            let mut diagnostics = Diagnostics::default();
            warn_about_resumption("cluster", "k8s", &hosts, fingerprint, &mut diagnostics);
            diagnostics.0.len()
        };
        assert_eq!((warnings("w"), warnings("other")), (1, 0));
    }
}
