//! Scheduled defragmentation. Each host defragments its own member, if enough space can be
//! reclaimed and all other voters are healthy.

use std::time::Duration;

use formats::etcd::member::{self, LocalConnection};
use tokio::task::spawn_blocking;

use super::{local, membership::connect, spare};
use crate::{
    failure::Failed,
    files::root::Root,
    observe,
    proto::{EtcdFact, EtcdQuery, failure::Kind},
    state::{audit_log, lock},
};

/// A defragmentation must reclaim at least a third of the file, and at least 64 MiB.
const MIN_FREE_DIVISOR: i64 = 3;
const MIN_FREE_BYTES: i64 = 64 << 20;

/// A large database takes minutes to defragment.
const TIMEOUT_MS: u32 = 10 * 60 * 1000;

/// Defragments the member with the configuration file `configuration`, if needed or forced. A
/// postponement is not an error.
pub(crate) async fn run(configuration: &str, force: bool) -> Result<String, String> {
    let root = Root::host();
    let placed = local::read(&root, configuration)?;
    let result = attempt(&root, &placed, force).await;
    let (Ok(summary) | Err(summary)) = &result;
    audit_log::add(
        &root,
        &audit_log::Line {
            operator: "timer",
            call: "defragment",
            owner: &member::owner(&placed.cluster),
            subject: &placed.member,
            outcome: summary,
        },
    );
    result.map(|summary| summary + "\n")
}

async fn attempt(root: &Root, placed: &LocalConnection, force: bool) -> Result<String, String> {
    let own = local::query(placed);
    let fact = observe::member(root, &own).await;
    if let Some(why) = skip_reason(&fact, force) {
        return Ok(why);
    }
    // An apply holds this lock on all hosts of the cluster.
    let at = root.clone();
    let name = member::owner(&placed.cluster);
    let taken = spawn_blocking(move || lock::take(&at, &name, "defragmentation", Duration::ZERO));
    let _lock = match taken.await.map_err(|error| error.to_string())? {
        Ok(lock) => lock,
        Err(failed) if failed.0.kind() == Kind::Locked => {
            return Ok("postponed: the cluster is being changed".to_owned());
        }
        Err(failed) => return Err(failed.0.message),
    };
    if let Err(why) = spare::check_others(root, &own, &fact).await {
        return Ok(format!("postponed: {why}"));
    }
    spare::give_up_leadership(root, &own, &fact).await.map_err(|failed| failed.0.message)?;
    let long_query = EtcdQuery { timeout_ms: TIMEOUT_MS, ..own.clone() };
    defragment(root, &long_query).await.map_err(|failed| failed.0.message)?;
    let after = observe::member(root, &own).await;
    Ok(format!(
        "defragmented from {} MiB to {} MiB",
        fact.database_size_bytes >> 20,
        after.database_size_bytes >> 20
    ))
}

async fn defragment(root: &Root, query: &EtcdQuery) -> Result<(), Failed> {
    let (mut client, failed) = connect(root, Some(query)).await?;
    client.defragment().await.map(|_| ()).map_err(failed)
}

/// The reason to skip the defragmentation, if there is one.
fn skip_reason(fact: &EtcdFact, force: bool) -> Option<String> {
    if let Err(why) = spare::check_local(fact) {
        return Some(format!("postponed: {why}"));
    }
    let size = fact.database_size_bytes;
    let used = fact.database_size_in_use_bytes;
    let free = size - used;
    let is_worth_it = force || (free >= MIN_FREE_BYTES && free >= size / MIN_FREE_DIVISOR);
    (!is_worth_it)
        .then(|| format!("not needed: only {} of {} MiB can be reclaimed", free >> 20, size >> 20))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defragments_only_if_enough_space_is_reclaimed() {
        let fact = |size_mib: i64, used_mib: i64, linearizable| EtcdFact {
            reachable: true,
            leader_id: 1,
            linearizable,
            database_size_bytes: size_mib << 20,
            database_size_in_use_bytes: used_mib << 20,
            ..EtcdFact::default()
        };
        let summary = |size, used, has_quorum| skip_reason(&fact(size, used, has_quorum), false);
        assert_eq!(skip_reason(&fact(900, 700, true), true), None);
        assert!(skip_reason(&fact(900, 700, false), true).is_some());
        assert_eq!(summary(900, 500, true), None);
        for (size, used) in [(60, 1), (900, 700)] {
            let summary = summary(size, used, true).expect("nothing to do");
            assert!(summary.starts_with("not needed"), "{summary}");
        }
        assert!(summary(900, 500, false).is_some_and(|summary| summary.starts_with("postponed")));
    }

    #[test]
    fn maintenance_needs_a_known_leader_and_no_corrupt_alarm() {
        for (leader_id, alarm, is_allowed) in
            [(1, "NOSPACE", true), (0, "NOSPACE", false), (1, "CORRUPT", false)]
        {
            let fact = EtcdFact {
                reachable: true,
                linearizable: true,
                leader_id,
                alarms: vec![crate::proto::EtcdAlarm { member_id: 0, kind: alarm.to_owned() }],
                ..EtcdFact::default()
            };
            assert_eq!(spare::check_local(&fact).is_ok(), is_allowed, "{fact:?}");
        }
    }

    #[test]
    fn nothing_is_defragmented_without_the_member_list() {
        let summary = skip_reason(
            &EtcdFact {
                reachable: true,
                leader_id: 1,
                linearizable: true,
                database_size_bytes: 900 << 20,
                error: "member list: timed out".to_owned(),
                ..EtcdFact::default()
            },
            false,
        );
        assert!(summary.is_some_and(|summary| summary.starts_with("postponed")));
    }
}
