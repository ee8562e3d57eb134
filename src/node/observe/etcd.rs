//! Facts about an etcd member, from its API.

use std::time::Instant;

use etcd_client::{GetOptions, StatusResponse};
use formats::etcd::{
    alarm::Alarm,
    etcd_request::Minor,
    health::{MemberHealth, Probe},
};

use super::{
    alarms::{has_alarm, status_and_alarms},
    disk, unresponsive,
};
use crate::{
    client::{
        Connection, PROBE_KEY, authenticates_as_root, common_name, connect, error_text, is_denied,
        peer_url, request_timeout, tls_fault, with_current_endpoint,
    },
    files::root::Root,
    proto::{EtcdFact, EtcdMember, EtcdQuery, LogPosition},
    system::latency::accepts,
};

/// The timeout of the first probe. A member without a leader blocks some requests for this long.
const FIRST_TIMEOUT_MS: u32 = 2000;

/// The timeout for hashing all keys. It must be shorter than the provider's timeout for observing a
/// host.
const HASH_TIMEOUT_MS: u32 = 25_000;

/// The health that a member's response shows.
pub(crate) fn health(fact: &EtcdFact) -> MemberHealth {
    MemberHealth::of(Probe {
        is_reachable: fact.reachable,
        is_learner: fact.is_learner,
        leader_id: fact.leader_id,
        is_linearizable: fact.linearizable,
    })
}

/// Observes a member. Unless the query sets a timeout, a member that is slow to respond gets a
/// second, longer probe.
pub(crate) async fn fact(root: &Root, query: &EtcdQuery) -> EtcdFact {
    let query = &with_current_endpoint(root, query).await;
    let mut fact = Box::pin(probe_with_retry(root, query)).await;
    if query.disk && fact.reachable {
        fact.disk_ms = Box::pin(disk::recent_fsync_ms(root, query)).await;
    }
    fact
}

async fn probe_with_retry(root: &Root, query: &EtcdQuery) -> EtcdFact {
    if query.timeout_ms != 0 {
        return attempt(root, query).await;
    }
    let first = EtcdQuery { timeout_ms: FIRST_TIMEOUT_MS, ..query.clone() };
    let mut fact = attempt(root, &first).await;
    if fact.timed_out && !unresponsive::contains(&query.endpoint) {
        if accepts(&query.endpoint).await {
            fact = attempt(root, query).await;
        }
        if fact.timed_out {
            unresponsive::insert(&query.endpoint);
        }
    }
    if spans_election(&fact) {
        fact = attempt(root, query).await;
    }
    fact
}

/// Whether a leader was elected during the probe, so that its result is already out of date.
fn spans_election(fact: &EtcdFact) -> bool {
    fact.linearizable_error.contains("leader changed") || (fact.linearizable && fact.leader_id == 0)
}

async fn attempt(root: &Root, query: &EtcdQuery) -> EtcdFact {
    let started = Instant::now();
    let mut fact = EtcdFact { endpoint: query.endpoint.clone(), ..EtcdFact::default() };
    let probed = if query.is_peer_url {
        Box::pin(peer_url::probe(root, query, &mut fact)).await
    } else {
        Box::pin(probe(root, query, &mut fact)).await
    };
    if let Err(why) = probed {
        fact.set_tls_fault(tls_fault(&why));
        fact.error = why;
    }
    let has_failed = !fact.error.is_empty() || !(fact.linearizable || fact.is_learner);
    let is_leaderless = fact.reachable && fact.leader_id == 0;
    // The HTTP client, the gRPC client and etcd each report a timeout in their own way.
    fact.timed_out = has_failed && !is_leaderless && started.elapsed() >= request_timeout(query);
    if !fact.timed_out {
        unresponsive::remove(&query.endpoint);
    }
    fact
}

async fn probe(root: &Root, query: &EtcdQuery, fact: &mut EtcdFact) -> Result<(), String> {
    let connection = Connection::open(root, query).await;
    let connection = connection.map_err(|failed| failed.0.message)?;
    let version = &connection.version;
    fact.version.clone_from(&version.etcdserver);
    if version.etcdcluster != "not_decided" {
        fact.cluster_version.clone_from(&version.etcdcluster);
    }
    fact.storage_version.clone_from(&version.storage);
    let client = connection.client().await;
    let mut client = client.map_err(|failed| failed.0.message)?;
    let mut lister = client.clone();
    let mut reader = client.clone();
    let mut hasher = client.clone();
    let options = GetOptions::new().with_limit(1).with_count_only();
    let read = reader.get(PROBE_KEY, Some(options));
    let ((status, alarms), members, read, hash) = tokio::join!(
        Box::pin(status_and_alarms(client.clone(), query.lazy_alarms)),
        lister.member_list(),
        read,
        // Like membership changes, this requires the root role in all versions. The future revision
        // means that nothing is hashed.
        hasher.hash_kv(i64::MAX),
    );
    if let Err(error) = hash
        && is_denied(&error)
    {
        fact.denied = error_text(&error);
        fact.presented_name = common_name(root, query);
    }
    let status = status.map_err(|error| format!("status: {}", error_text(&error)))?;
    fact.reachable = true;
    if let Some(header) = status.header() {
        fact.cluster_id = header.cluster_id();
        fact.member_id = header.member_id();
        fact.revision = header.revision();
    }
    fact.leader_id = status.leader();
    fact.database_size_bytes = status.db_size();
    fact.database_size_in_use_bytes = status.raft_used_db_size();
    fact.is_learner = status.is_learner();
    let downgrade = status.downgrade_info().filter(|info| info.enabled());
    fact.downgrade_target =
        downgrade.map_or_else(String::new, |info| info.target_version().to_owned());
    match read {
        Ok(_) => fact.linearizable = true,
        Err(error) if is_denied(&error) => fact.linearizable = true,
        // Users or roles changed while a token was in flight, which etcd also checks after
        // consensus.
        Err(error) if error_text(&error).contains("revision of auth store is old") => {
            fact.linearizable = true;
        }
        // etcd 3.5 rejects all reads during a CORRUPT alarm, but only after consensus.
        Err(error) if error_text(&error).contains("corrupt cluster") => fact.linearizable = true,
        Err(error) => fact.linearizable_error = error_text(&error),
    }
    let members = members.map_err(|error| format!("member list: {}", error_text(&error)))?;
    fact.members = members.members().iter().map(member).collect();
    fact.alarms = alarms.map_err(|error| format!("alarms: {}", error_text(&error)))?;
    if fact.linearizable {
        fact.position = client.status().await.ok().and_then(|second| position(&status, &second));
    }
    if fact.linearizable && (query.hash_revision.is_some() || has_alarm(fact, &Alarm::Corrupt)) {
        fact.data_hash = data_hash(root, query).await;
    }
    // Joining a 3.4 cluster depends on whether authentication is enabled, which a 3.4 member
    // reports to any client.
    let is_oldest = Minor::parse(&fact.version) == Some(Minor::OLDEST_JOINED);
    if fact.linearizable && (is_oldest || authenticates_as_root(root, query)) {
        fact.has_authentication = connection.has_authentication().await.ok();
    }
    if fact.revision > 1 && has_alarm(fact, &Alarm::NoSpace) {
        // etcd rejects a read of a compacted revision.
        let previous = GetOptions::new().with_revision(fact.revision - 1);
        fact.has_history = client.get(PROBE_KEY, Some(previous)).await.is_ok();
    }
    Ok(())
}

/// See [`formats::etcd::divergence`]. Returns `None` if the leader changed or the member restarted
/// between the two responses.
fn position(first: &StatusResponse, second: &StatusResponse) -> Option<LogPosition> {
    let first_index = first.raft_applied_index();
    let last_index = second.raft_index();
    let is_steady = first.leader() == second.leader() && (1..=last_index).contains(&first_index);
    is_steady.then_some(LogPosition {
        revision: second.header()?.revision(),
        first_index,
        last_index,
    })
}

async fn data_hash(root: &Root, query: &EtcdQuery) -> Option<String> {
    let long_query = EtcdQuery { timeout_ms: HASH_TIMEOUT_MS, ..query.clone() };
    let mut client = connect(root, &long_query).await.ok()?;
    let hashed = client.hash_kv(query.hash_revision()).await.ok()?;
    let revision = match query.hash_revision() {
        0 => hashed.header()?.revision(),
        requested => requested,
    };
    Some(format!("{revision}/{}/{}", hashed.compact_version(), hashed.hash()))
}

pub(crate) fn member(member: &etcd_client::Member) -> EtcdMember {
    EtcdMember {
        id: member.id(),
        name: member.name().to_owned(),
        peer_urls: member.peer_urls().to_vec(),
        client_urls: member.client_urls().to_vec(),
        is_learner: member.is_learner(),
    }
}
