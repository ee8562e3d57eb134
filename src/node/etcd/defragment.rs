//! Defragmentation by a timer: each host for its own member, when it is worth it and the others can do without it.

use std::time::Duration;

use formats::member::{self, Placed, placed};
use tokio::task::spawn_blocking;

use super::membership::{connect, move_leader};
use crate::{
    failure::Failed,
    files::{bounded, root::Root},
    observe,
    proto::{EtcdFact, EtcdQuery, MemberRequest, failure::Kind},
    state::{audit_log, lock},
};

/// Free space that is worth the pause: a third of the file, and not less than etcd takes from the disk at once.
const WORTH_PARTS: i64 = 3;
const WORTH_BYTES: i64 = 64 << 20;

/// Limit for one defragmentation, in milliseconds: a large database takes minutes.
const LIMIT_MS: u32 = 10 * 60 * 1000;

/// Gives the free space in the database of a member back to the disk. `configuration` is the member's file.
///
/// # Errors
/// Why that failed. That it has to wait is no failure.
pub async fn run(configuration: &str) -> Result<String, String> {
    let root = Root::host();
    let text = root
        .wanted(configuration)
        .and_then(|path| bounded::read(&path).map_err(|error| Failed::io("reading", &path, &error)))
        .map_err(|failed| failed.0.message)?;
    let text = String::from_utf8_lossy(&text.bytes);
    let placed = placed(&text)
        .ok_or_else(|| format!("{configuration} is no configuration of a member made here"))?;
    let done = attempt(&root, &placed).await;
    let (Ok(said) | Err(said)) = &done;
    audit_log::add(
        &root,
        &audit_log::Line {
            operator: "timer",
            call: "defragment",
            owner: &member::owner(&placed.cluster),
            subject: &placed.member,
            outcome: said,
        },
    );
    done.map(|said| said + "\n")
}

async fn attempt(root: &Root, placed: &Placed) -> Result<String, String> {
    let own = EtcdQuery {
        endpoint: placed.endpoint.clone(),
        ca_path: placed.ca_path.clone(),
        certificate_path: format!("{}.crt", placed.client_stem),
        key_path: format!("{}.key", placed.client_stem),
        server_name: placed.server_name.clone(),
        ..EtcdQuery::default()
    };
    let fact = observe::member(root, &own).await;
    if let Some(why) = pointless(&fact) {
        return Ok(why);
    }
    // A change of the cluster has this lock on all its hosts.
    let (at, name) = (root.clone(), member::owner(&placed.cluster));
    let taken = spawn_blocking(move || lock::take(&at, &name, "defragmentation", Duration::ZERO));
    let _lock = match taken.await.map_err(|error| error.to_string())? {
        Ok(lock) => lock,
        Err(failed) if failed.0.kind() == Kind::Locked => {
            return Ok("postponed: the cluster is being changed".to_owned());
        }
        Err(failed) => return Err(failed.0.message),
    };
    let mut healthy = Vec::new();
    for member in fact.members.iter().filter(|member| !member.is_learner) {
        if member.id == fact.member_id {
            continue;
        }
        let query = EtcdQuery {
            endpoint: member.client_urls.first().cloned().unwrap_or_default(),
            ..own.clone()
        };
        let other = observe::member(root, &query).await;
        if !is_healthy(&other) || other.leader_id != fact.leader_id {
            return Ok(format!("postponed: {} is not healthy", member.name));
        }
        healthy.push(member.id);
    }
    if fact.leader_id == fact.member_id
        && let Some(successor) = healthy.first()
    {
        let request = MemberRequest {
            etcd: Some(own.clone()),
            member_id: *successor,
            ..MemberRequest::default()
        };
        let moved = move_leader(root, &request).await;
        moved.map_err(|failed| failed.0.message)?;
    }
    let patient = EtcdQuery {
        timeout_ms: LIMIT_MS,
        ..own.clone()
    };
    defragment(root, &patient)
        .await
        .map_err(|failed| failed.0.message)?;
    let after = observe::member(root, &own).await;
    Ok(format!(
        "defragmented: {} MiB before, {} MiB now",
        fact.database_size_bytes >> 20,
        after.database_size_bytes >> 20
    ))
}

async fn defragment(root: &Root, query: &EtcdQuery) -> Result<(), Failed> {
    let (mut client, failed) = connect(root, Some(query)).await?;
    client.defragment().await.map(|_| ()).map_err(failed)
}

/// It votes, sees a quorum, and its data is undisputed.
fn is_healthy(fact: &EtcdFact) -> bool {
    let is_corrupt = fact.alarms.iter().any(|alarm| alarm.kind == "CORRUPT");
    fact.reachable && fact.linearizable && !fact.is_learner && !is_corrupt
}

/// Why nothing is to be done; none if it is.
fn pointless(fact: &EtcdFact) -> Option<String> {
    if !is_healthy(fact) {
        return Some("postponed: the member is not healthy itself".to_owned());
    }
    if !fact.error.is_empty() {
        return Some(format!("postponed: {}", fact.error));
    }
    let (size, used) = (fact.database_size_bytes, fact.database_size_in_use_bytes);
    let free = size - used;
    let is_worth_it = free >= WORTH_BYTES && free >= size / WORTH_PARTS;
    (!is_worth_it).then(|| format!("not needed: {} of {} MiB are free", free >> 20, size >> 20))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_is_worth_a_pause_is_defragmented() {
        let said = |size_mib: i64, used_mib: i64, linearizable| {
            pointless(&EtcdFact {
                reachable: true,
                linearizable,
                database_size_bytes: size_mib << 20,
                database_size_in_use_bytes: used_mib << 20,
                ..EtcdFact::default()
            })
        };
        assert_eq!(said(900, 500, true), None);
        for (size, used) in [(60, 1), (900, 700)] {
            let said = said(size, used, true).expect("nothing to do");
            assert!(said.starts_with("not needed"), "{said}");
        }
        assert!(said(900, 500, false).is_some_and(|said| said.starts_with("postponed")));
    }

    #[test]
    fn nothing_is_defragmented_without_the_member_list() {
        let said = pointless(&EtcdFact {
            reachable: true,
            linearizable: true,
            database_size_bytes: 900 << 20,
            error: "member list: timed out".to_owned(),
            ..EtcdFact::default()
        });
        assert!(said.is_some_and(|said| said.starts_with("postponed")));
    }
}
