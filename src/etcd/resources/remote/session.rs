//! The bookkeeping around a change: the resource's locks, its ID, and the journal of its creation.

mod locking;
mod renewal;

use futures::future::join_all;
use host::{
    proto::{ClearJournalRequest, JournalEntry, RemoveRequest, WriteJournalRequest},
    rpc,
};
use planner::{name::NodeKey, observation::facts::Fact};
use runtime::{diagnostics::HostError, executor::Ensure, session::new_id};

pub(crate) use locking::{Locked, lock, lock_reached};

use crate::remote::{
    facts::{FINISHED, Facts},
    hosts::Hosts,
    requests::ensured,
};

/// The journal phase of a creation in progress.
const CREATING: &str = "creating";

/// Drops the journal entries of finished creations, so that a run treats them as existing
/// resources. Callers use this for creations that may be in another state.
pub(crate) fn drop_finished(facts: &mut Facts) {
    for fact in facts.values_mut() {
        if let Fact::Known(host) = fact {
            host.journal.take_if(|entry| entry.is_finished);
        }
    }
}

/// Records on all hosts that a creation has started.
///
/// # Errors
/// [`HostError`] of the first host where it cannot be written.
pub(crate) async fn begin(
    hosts: &Hosts,
    owner: &str,
    id: &str,
    fingerprint: &str,
) -> Result<(), HostError> {
    let written = write(hosts, owner, id, fingerprint, CREATING).await;
    written.into_iter().collect()
}

/// Records that a creation has finished. From then on, only the same state may resume it.
pub(crate) async fn record_finished(hosts: &Hosts, owner: &str, id: &str, fingerprint: &str) {
    for written in write(hosts, owner, id, fingerprint, FINISHED).await {
        if let Err(error) = written {
            tracing::warn!(error = %error, "closing a journal entry failed");
        }
    }
}

async fn write(
    hosts: &Hosts,
    owner: &str,
    id: &str,
    fingerprint: &str,
    phase: &str,
) -> Vec<Result<(), HostError>> {
    let writes = hosts.keys().map(|key| async move {
        let entry = JournalEntry {
            owner: owner.to_owned(),
            id: id.to_owned(),
            fingerprint: fingerprint.to_owned(),
            by: hosts.context().origin.clone(),
            started_ms: 0,
            phase: phase.to_owned(),
            state_name: hosts.context().state_name.clone(),
        };
        let request = WriteJournalRequest { entry: Some(entry) };
        let written = hosts.call(key, "WriteJournal", rpc!(write_journal, request));
        written.await.map(|_| ())
    });
    join_all(writes).await
}

/// Omits a creation's journal entry from the stored facts, because the same response puts the
/// resource into the state. The next refresh removes the entry itself, so a plan without a refresh
/// needs no step for it.
pub(crate) fn without_journal(mut facts: Facts, id: &str) -> Facts {
    for fact in facts.values_mut() {
        if let Fact::Known(host) = fact {
            host.journal = host.journal.take().filter(|journal| journal.id != id);
        }
    }
    facts
}

/// Removes a creation's journal entry from one host.
///
/// # Errors
/// [`HostError`] of the call.
pub(crate) async fn clear(
    hosts: &Hosts,
    key: &NodeKey,
    owner: &str,
    id: &str,
) -> Result<Ensure, HostError> {
    let request = ClearJournalRequest { owner: owner.to_owned(), id: id.to_owned() };
    let cleared = hosts.call(key, "ClearJournal", rpc!(clear_journal, request));
    Ok(ensured(cleared.await?.outcome()))
}

/// Removes the journal entries of a creation whose resource is now in a state.
pub(crate) async fn claim(hosts: &Hosts, facts: &mut Facts, owner: &str, id: &str) {
    if hosts.context().logins.is_read_only() {
        // The next refresh with the full login removes them.
        *facts = without_journal(std::mem::take(facts), id);
    }
    let claims = facts.iter_mut().filter_map(|(key, fact)| match fact {
        Fact::Known(host) if host.journal.as_ref().is_some_and(|journal| journal.id == id) => {
            Some((key, host))
        }
        _ => None,
    });
    let claims = claims.map(|(key, host)| async move {
        match clear(hosts, key, owner, id).await {
            Ok(_) => host.journal = None,
            Err(error) => tracing::warn!(error = %error, "removing a journal entry failed"),
        }
    });
    join_all(claims).await;
}

/// The ID of a creation: that of an unfinished creation with the same configuration, or a new one.
///
/// Removes what an earlier creation with another configuration left behind. The caller has verified
/// on every host that it holds no data.
///
/// # Errors
/// [`HostError`] if it cannot be removed.
pub(crate) async fn resume_or_generate_id(
    hosts: &Hosts,
    facts: &Facts,
    owner: &str,
    fingerprint: &str,
) -> Result<String, HostError> {
    let journals = facts
        .iter()
        .filter_map(|(key, fact)| Some((key, fact.known()?)))
        .filter_map(|(key, host)| Some((key, host, host.journal.as_ref()?)));
    let mut unfinished_id = None;
    for (key, host, journal) in journals {
        if journal.fingerprint == fingerprint {
            unfinished_id.get_or_insert_with(|| journal.id.clone());
            continue;
        }
        tracing::info!("removing an unfinished creation from node {key}");
        let request = RemoveRequest {
            owner: owner.to_owned(),
            id: journal.id.clone(),
            delete_data: false,
            now_ms: host.now_ms,
        };
        hosts.call(key, "Remove", rpc!(remove, request)).await?;
    }
    Ok(unfinished_id.unwrap_or_else(new_id))
}

#[cfg(test)]
mod tests {
    use planner::{
        lifecycle::creation::unfinished,
        observation::facts::{HostFacts, JournalFact, OwnerFact},
    };

    use super::*;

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

    fn facts(hosts: [Fact<HostFacts>; 3]) -> Facts {
        let key = |index: usize| NodeKey::parse(&index.to_string()).expect("a key");
        let hosts = hosts.into_iter().enumerate();
        hosts.map(|(index, host)| (key(index), host)).collect()
    }

    fn id(facts: &Facts) -> Option<&str> {
        unfinished(facts).map(|journal| journal.id.as_str())
    }

    #[test]
    fn a_creation_is_resumed_only_until_a_host_records_its_end() {
        let in_progress = || host(Some("1"), Some("1"));
        let finished = || {
            let mut host = in_progress().known().cloned().expect("an observed host");
            host.journal.as_mut().expect("an entry").is_finished = true;
            Fact::Known(host)
        };
        for (hosts, resumed) in [
            (&[in_progress(), in_progress(), in_progress()], Some("1")),
            (&[in_progress(), finished(), in_progress()], None),
            (&[finished(), finished(), finished()], None),
            // Deleted while one host was down, so that host still has its entry.
            (&[host(None, None), host(None, None), finished()], None),
        ] {
            let mut facts = facts(hosts.clone());
            drop_finished(&mut facts);
            assert_eq!(id(&facts), resumed);
        }
    }
}
