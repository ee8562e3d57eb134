//! The bookkeeping around a change: the resource's locks, its ID, and the journal of its creation.

mod locking;
mod renewal;

use aws_lc_rs::rand;
use futures::future::join_all;
use host::proto::{ClearJournalRequest, JournalEntry, RemoveRequest, WriteJournalRequest};
use planner::{
    name::NodeKey,
    observation::facts::{Fact, JournalFact},
};

pub(crate) use locking::{Locked, lock, lock_reached};

use crate::{
    lifecycle::{diagnostics::HostError, executor::Ensure, state_index::InState},
    remote::{facts::Facts, hosts::Hosts, requests::ensured},
};

/// The journal phase of a creation in progress.
const CREATING: &str = "creating";

/// The journal phase of a finished creation, until a refresh sees the resource in a state.
pub(crate) const FINISHED: &str = "made";

/// A new uid: 16 hexadecimal digits.
pub(crate) fn new_id() -> String {
    let mut bytes = [0; 8];
    rand::fill(&mut bytes).expect("the system provides random numbers");
    hex::encode(bytes)
}

/// How long a finished creation can be resumed. A user whose apply lost its result applies again promptly.
const RESUMABLE_MS: i64 = 15 * 60 * 1000;

/// Drops the journal entries of finished creations, so that a run treats them as existing resources. An entry is kept
/// if its result may have been lost: it is recent, has the same configuration and origin, and is in no state of this
/// run. If a host lacks the resource, it was deleted since, and the entry is on a host that was down at the time.
pub(crate) fn drop_finished(
    facts: &mut Facts,
    origin: &str,
    fingerprint: &str,
    in_state: &InState,
) {
    let hosts = facts.values().filter_map(Fact::known);
    let owners = hosts.map(|host| host.owner.as_ref().map(|owner| owner.id.clone()));
    let owners: Vec<Option<String>> = owners.collect();
    let is_everywhere = |id: &String| owners.iter().all(|owner| owner.as_ref() == Some(id));
    for fact in facts.values_mut() {
        if let Fact::Known(host) = fact {
            let now_ms = host.now_ms;
            let may_be_lost = |entry: &JournalFact| {
                entry.by == origin
                    && entry.fingerprint == fingerprint
                    && now_ms - entry.since_ms < RESUMABLE_MS
                    && !in_state.has(&entry.id)
                    && is_everywhere(&entry.id)
            };
            let entry = host.journal.take();
            host.journal = entry.filter(|entry| !entry.is_finished || may_be_lost(entry));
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

/// Records that a creation has finished. From then on only a run of the same origin may resume it, and only
/// until a refresh sees it in a state.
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
        };
        let request = WriteJournalRequest { entry: Some(entry) };
        let written = hosts.call(key, "WriteJournal", |mut client| async move {
            client.write_journal(request).await
        });
        written.await.map(|_| ())
    });
    join_all(writes).await
}

/// Omits a creation's journal entry from the stored facts, because the same response puts the resource into
/// the state. The next refresh removes the entry itself, so a plan without a refresh needs no step for it.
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
    let request = ClearJournalRequest {
        owner: owner.to_owned(),
        id: id.to_owned(),
    };
    let cleared = hosts.call(key, "ClearJournal", |mut client| async move {
        client.clear_journal(request).await
    });
    Ok(ensured(cleared.await?.outcome()))
}

/// Removes the journal entries of a creation whose resource is now in a state.
pub(crate) async fn claim(hosts: &Hosts, facts: &mut Facts, owner: &str, id: &str) {
    let claims = facts.iter_mut().filter_map(|(key, fact)| match fact {
        Fact::Known(host)
            if host
                .journal
                .as_ref()
                .is_some_and(|journal| journal.id == id) =>
        {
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

/// The uid of a creation: that of an unfinished creation with the same configuration, or a new one.
///
/// Removes what an earlier creation with another configuration left behind. The caller has verified on every
/// host that it holds no data.
///
/// # Errors
/// [`HostError`] if it cannot be removed.
pub(crate) async fn settle_id(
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
        tracing::info!(
            host = hosts.target(key).host,
            owner,
            "removing an unfinished creation"
        );
        let request = RemoveRequest {
            owner: owner.to_owned(),
            id: journal.id.clone(),
            delete_data: false,
            now_ms: host.now_ms,
        };
        hosts
            .call(key, "Remove", |mut client| async move {
                client.remove(request).await
            })
            .await?;
    }
    Ok(unfinished_id.unwrap_or_else(new_id))
}

#[cfg(test)]
mod tests {
    use planner::{
        lifecycle::creation::unfinished,
        observation::facts::{HostFacts, OwnerFact},
    };
    use tf_plugin::Value;

    use super::*;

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

    fn facts(hosts: [Fact<HostFacts>; 3]) -> Facts {
        let key = |index: usize| NodeKey::parse(&index.to_string()).expect("a key");
        let hosts = hosts.into_iter().enumerate();
        hosts.map(|(index, host)| (key(index), host)).collect()
    }

    fn id(facts: &Facts) -> Option<&str> {
        unfinished(facts).map(|journal| journal.id.as_str())
    }

    #[test]
    fn a_finished_creation_is_resumed_only_from_its_origin() {
        let finished = || {
            let Fact::Known(mut host) = host(Some("1"), Some("1")) else {
                unreachable!("an observed host")
            };
            let journal = host.journal.as_mut().expect("an entry");
            journal.is_finished = true;
            journal.since_ms = host.now_ms - 60_000;
            Fact::Known(host)
        };
        let nothing = InState::default();
        let found = |origin: &str, hosts| {
            let mut facts = facts(hosts);
            drop_finished(&mut facts, origin, "w", &nothing);
            id(&facts).map(str::to_owned)
        };
        assert_eq!(
            found("ops", [finished(), finished(), finished()]).as_deref(),
            Some("1")
        );
        assert_eq!(found("another", [finished(), finished(), finished()]), None);
        let mut other = facts([finished(), finished(), finished()]);
        drop_finished(&mut other, "ops", "another", &nothing);
        assert_eq!(id(&other), None);
        // It is in a state, or the user would have noticed a lost result long ago.
        let in_state = InState::default();
        let object = Value::object([("id", Value::string("1"))]);
        in_state.note("etcd_cluster/k8s".to_owned(), &object);
        let mut known = facts([finished(), finished(), finished()]);
        drop_finished(&mut known, "ops", "w", &in_state);
        assert_eq!(id(&known), None);
        // Deleted while one host was down, so that host still has its entry.
        assert_eq!(
            found("ops", [host(None, None), host(None, None), finished()]),
            None
        );
        let late = || {
            let Fact::Known(mut host) = finished() else {
                unreachable!("an observed host")
            };
            host.now_ms += RESUMABLE_MS;
            Fact::Known(host)
        };
        assert_eq!(found("ops", [late(), late(), late()]), None);
        // One host missed the update that marks the creation as finished.
        let in_progress = || host(Some("1"), Some("1"));
        assert_eq!(
            found("another", [in_progress(), finished(), in_progress()]),
            None
        );
        assert_eq!(
            found("another", [in_progress(), in_progress(), in_progress()]).as_deref(),
            Some("1")
        );
    }
}
