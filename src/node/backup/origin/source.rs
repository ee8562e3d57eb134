//! Chooses the member to take a snapshot from.

use std::collections::BTreeSet;

use formats::{
    backup::Job,
    etcd::{
        alarm::Alarm,
        divergence::{Position, Verdict},
        health::MemberHealth,
    },
    name::Name,
    pki::{revocation, serial::Serial},
};
use futures::future::join_all;

use crate::{
    backup::{
        attempt::{Part, Warning},
        job, limits,
    },
    client,
    failure::Failed,
    files::{bounded, root::Root},
    observe,
    proto::{EtcdFact, EtcdQuery, LogPosition, ReadSnapshotRequest, SnapshotSource, failure::Kind},
};

/// The timeout for opening the stream. A member under heavy write load responds slowly.
const STREAM_TIMEOUT_MS: u32 = 60_000;

/// A candidate member.
#[derive(Debug)]
pub(crate) struct Source {
    pub(in crate::backup) node: String,
    /// The connection settings for the snapshot stream.
    pub(in crate::backup) query: EtcdQuery,
    pub(in crate::backup) fact: EtcdFact,
    /// The member's position after all members had responded. It is read only if writes were in
    /// progress.
    later_position: Option<Position>,
    /// The nodes that were passed over because their data differs.
    pub(in crate::backup) diverged: Vec<String>,
}

impl Source {
    /// The warnings for a backup that is taken from this member.
    pub(in crate::backup) fn warnings(&self) -> Vec<Warning> {
        let diverged = self.diverged.iter().map(|node| {
            (
                Part::Divergence,
                format!("Member {node} was not backed up, because its data had diverged."),
            )
        });
        let text = "The latest backup was taken without quorum, and may lack recent writes.";
        diverged.chain((!self.fact.linearizable).then(|| (Part::Quorum, text.to_owned()))).collect()
    }

    /// The snapshot's metadata. The limits are read from the local member's configuration file.
    pub(in crate::backup) fn metadata(
        &self,
        root: &Root,
        cluster: &str,
        configuration_file: &str,
    ) -> SnapshotSource {
        let cluster = Name::parse(cluster).ok();
        SnapshotSource {
            node: self.node.clone(),
            version: self.fact.version.clone(),
            revision: self.fact.revision,
            size: u64::try_from(self.fact.database_size_bytes).unwrap_or_default(),
            revoked: revocation::to_wire(
                &cluster.as_ref().and_then(|cluster| revoked(root, cluster)).unwrap_or_default(),
            ),
            incarnation: cluster.map_or(1, |cluster| job::incarnation(root, &cluster)),
            limits: limits::read(&root.at(configuration_file)).into_iter().collect(),
        }
    }
}

/// The serial numbers that this host's member rejects, if it has a revocation list.
pub(in crate::backup) fn revoked(root: &Root, cluster: &Name) -> Option<BTreeSet<Serial>> {
    Some(revocation::parse(&bounded::text(&root.at(&revocation::list_path(cluster)))?))
}

/// Builds the snapshot request for a backup job.
pub(in crate::backup) fn request(job: &Job) -> ReadSnapshotRequest {
    let members = job.members.iter().map(|member| {
        let query = EtcdQuery {
            endpoint: member.url.clone(),
            ca_path: job.tls.ca_file.clone(),
            certificate_path: job.tls.certificate_file.clone(),
            key_path: job.tls.key_file.clone(),
            server_name: job.server_name.clone(),
            ..EtcdQuery::default()
        };
        (member.node.to_string(), query)
    });
    ReadSnapshotRequest {
        cluster: job.cluster.to_string(),
        node: job.node.to_string(),
        members: members.collect(),
        configuration_file: job.configuration_file.clone(),
        data_path: String::new(),
    }
}

/// Counts the keys at `revision`. Returns `None` if the revision is compacted or etcd's RBAC denies
/// the request.
pub(in crate::backup) async fn count_keys(
    root: &Root,
    query: &EtcdQuery,
    revision: i64,
) -> Option<i64> {
    let mut client = client::connect(root, query).await.ok()?;
    let all =
        etcd_client::GetOptions::new().with_all_keys().with_count_only().with_revision(revision);
    Some(client.get("", Some(all)).await.ok()?.count())
}

/// Probes all members concurrently.
async fn probe_members(root: &Root, request: &ReadSnapshotRequest) -> Vec<Source> {
    let probes = request.members.iter().map(|(node, query)| async move {
        let with_limit = |timeout_ms| EtcdQuery { timeout_ms, ..query.clone() };
        Source {
            node: node.clone(),
            fact: observe::member(root, &with_limit(0)).await,
            query: with_limit(STREAM_TIMEOUT_MS),
            later_position: None,
            diverged: Vec::new(),
        }
    });
    let mut sources = join_all(probes).await;
    // Members that were queried at different log positions cannot show that one of them lacks a
    // write, so query them again.
    let positions = sources.iter().filter_map(|source| position(&source.fact));
    let indexes = positions.flat_map(|at| [at.first_index, at.last_index]);
    if indexes.collect::<BTreeSet<_>>().len() > 1 {
        let again = sources.iter_mut().filter(|source| source.fact.position.is_some());
        let again = again.map(|source| async {
            let query = EtcdQuery { timeout_ms: 0, lazy_alarms: true, ..source.query.clone() };
            source.later_position = position(&observe::member(root, &query).await);
        });
        join_all(again.collect::<Vec<_>>()).await;
    }
    sources
}

/// Chooses a member only if all members are healthy. Otherwise returns the reason.
pub(in crate::backup) async fn find_if_all_healthy(
    root: &Root,
    request: &ReadSnapshotRequest,
) -> Result<Source, String> {
    let sources = probe_members(root, request).await;
    for source in &sources {
        if let Some(why) = fault(&source.fact) {
            return Err(format!("member {} is not healthy: {why}", source.node));
        }
    }
    choose(sources, &request.node)
}

/// Chooses a healthy member whose data has not diverged. Prefers a follower, because the leader is
/// busier, and then the local member.
pub(crate) async fn find(root: &Root, request: &ReadSnapshotRequest) -> Result<Source, Failed> {
    let cluster = &request.cluster;
    choose(probe_members(root, request).await, &request.node).map_err(|why| {
        let message = format!("no member of cluster {cluster} can provide a snapshot: {why}");
        Failed::new(Kind::NotYet, cluster, message)
            .hint("Run a plan to see the cluster's status, and check the members' journals.")
    })
}

/// Like [`find`], but without quorum it chooses the member with the latest data, which may be the
/// last copy.
pub(in crate::backup) async fn find_even_without_quorum(
    root: &Root,
    request: &ReadSnapshotRequest,
) -> Result<Source, Failed> {
    match find(root, request).await {
        Err(failed) => most_recent(probe_members(root, request).await).ok_or(failed),
        found => found,
    }
}

fn most_recent(sources: Vec<Source>) -> Option<Source> {
    let lacks_only_quorum =
        |source: &Source| fault(&EtcdFact { linearizable: true, ..source.fact.clone() }).is_none();
    sources.into_iter().filter(lacks_only_quorum).max_by_key(|source| source.fact.revision)
}

fn choose(mut sources: Vec<Source>, local_node: &str) -> Result<Source, String> {
    sources.sort_by(|one, other| one.node.cmp(&other.node));
    // After a forced new cluster, the lost members may return and serve their old data.
    let local = sources.iter().find(|source| source.node == local_node && source.fact.linearizable);
    let listed: BTreeSet<u64> =
        local.iter().flat_map(|local| &local.fact.members).map(|member| member.id).collect();
    sources.retain(|Source { fact, .. }| {
        listed.is_empty() || !fact.linearizable || listed.contains(&fact.member_id)
    });
    let (healthy, others): (Vec<_>, Vec<_>) =
        sources.into_iter().partition(|source| fault(&source.fact).is_none());
    let positions: Vec<Position> = healthy.iter().filter_map(|one| position(&one.fact)).collect();
    let later_positions: Vec<Position> =
        healthy.iter().filter_map(|one| one.later_position).collect();
    let verdict = |fact: &EtcdFact| {
        let voters = fact.members.iter().filter(|member| !member.is_learner).count();
        position(fact).map_or(Verdict::Consistent, |own| {
            own.verdict(&positions, voters).max(own.verdict(&later_positions, voters))
        })
    };
    let diverged = healthy.iter().filter(|one| verdict(&one.fact) != Verdict::Consistent);
    let diverged = diverged.map(|one| one.node.clone()).collect();
    let rank = |Source { fact, node, .. }: &Source| {
        (
            verdict(fact),
            fact.position.is_none(),
            fact.leader_id == fact.member_id,
            node != local_node,
        )
    };
    let best = healthy.into_iter().min_by_key(rank);
    best.map(|best| Source { diverged, ..best }).ok_or_else(|| {
        let faults = others.iter().map(|source| {
            let why = fault(&source.fact).unwrap_or_default();
            format!("{}: {why}", source.node)
        });
        faults.collect::<Vec<_>>().join("; ")
    })
}

fn position(fact: &EtcdFact) -> Option<Position> {
    let LogPosition { revision, first_index, last_index } = fact.position?;
    Some(Position { revision, first_index, last_index, leader_id: fact.leader_id })
}

/// Why a member cannot provide a reliable snapshot.
fn fault(fact: &EtcdFact) -> Option<String> {
    let is_corrupt = |alarm: &crate::proto::EtcdAlarm| {
        // etcd 3.5 raises the alarm without a member ID, so any member may be the corrupt one.
        Alarm::parse(&alarm.kind) == Alarm::Corrupt
            && [0, fact.member_id].contains(&alarm.member_id)
    };
    if !fact.denied.is_empty() {
        let guide =
            "see \"Give the provider the root role\" in the guide \"Authentication and RBAC\"";
        return Some(format!("snapshots require the root role ({}); {guide}", fact.denied));
    }
    match observe::health(fact) {
        MemberHealth::Unreachable => Some(fact.error.clone()),
        MemberHealth::Learner => Some("it is a learner".to_owned()),
        _ if fact.alarms.iter().any(is_corrupt) => Some("its data is corrupt".to_owned()),
        // A linearizable read shows that the data is current, even if the member reports no leader.
        _ if fact.linearizable => None,
        _ => Some(format!("it has no quorum ({})", fact.linearizable_error)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::EtcdAlarm;

    fn source(node: &str, id: u64, change: impl Fn(&mut EtcdFact)) -> Source {
        let mut fact = EtcdFact {
            reachable: true,
            linearizable: true,
            member_id: id,
            leader_id: 1,
            ..EtcdFact::default()
        };
        change(&mut fact);
        Source {
            node: node.to_owned(),
            query: EtcdQuery::default(),
            fact,
            later_position: None,
            diverged: Vec::new(),
        }
    }

    fn chosen(sources: Vec<Source>, local_node: &str) -> Result<String, String> {
        choose(sources, local_node).map(|source| source.node)
    }

    #[test]
    fn prefers_a_follower_and_then_the_local_member() {
        let all =
            || ["a", "b", "c"].iter().zip(1..).map(|(node, id)| source(node, id, |_| {})).collect();
        assert_eq!(chosen(all(), "a").as_deref(), Ok("b"));
        assert_eq!(chosen(all(), "c").as_deref(), Ok("c"));
        assert_eq!(chosen(vec![source("a", 1, |_| {})], "a").as_deref(), Ok("a"));
    }

    #[test]
    fn a_diverged_member_is_passed_over_even_for_the_leader() {
        let at = |node, id, revision| {
            source(node, id, |fact| {
                fact.members = [1, 2, 3]
                    .map(|id| crate::proto::EtcdMember { id, ..Default::default() })
                    .into();
                fact.position = Some(LogPosition { revision, first_index: 70, last_index: 70 });
            })
        };
        assert_eq!(
            chosen(vec![at("a", 1, 52), at("b", 2, 60), at("c", 3, 52)], "b").as_deref(),
            Ok("c")
        );
        let without_majority = choose(vec![at("a", 1, 52), at("b", 2, 32)], "b").expect("a source");
        assert_eq!((&*without_majority.node, without_majority.warnings().len()), ("a", 1));
    }

    #[test]
    fn ignores_members_that_the_local_one_does_not_list() {
        let members = vec![crate::proto::EtcdMember { id: 1, ..Default::default() }];
        let forced = source("a", 1, |fact| fact.members.clone_from(&members));
        let returned = source("b", 2, |fact| fact.leader_id = 3);
        assert_eq!(chosen(vec![forced, returned], "a").as_deref(), Ok("a"));
    }

    #[test]
    fn without_quorum_the_latest_data_is_saved() {
        let isolated = |node, revision, is_learner| {
            source(node, 1, |fact| {
                (fact.linearizable, fact.revision, fact.is_learner) = (false, revision, is_learner);
            })
        };
        let all = vec![isolated("a", 5, false), isolated("b", 7, false), isolated("c", 9, true)];
        assert_eq!(most_recent(all).map(|source| source.node).as_deref(), Some("b"));
    }

    #[test]
    fn rejects_members_whose_data_may_be_wrong() {
        let bad = vec![
            source("a", 1, |fact| {
                fact.reachable = false;
                fact.error = "connection refused".to_owned();
            }),
            source("b", 2, |fact| fact.is_learner = true),
            source("c", 3, |fact| {
                fact.alarms = vec![EtcdAlarm { member_id: 3, kind: "CORRUPT".to_owned() }];
            }),
            source("d", 4, |fact| fact.linearizable = false),
        ];
        let why = chosen(bad, "a").expect_err("no member is healthy");
        assert_eq!(
            why,
            "a: connection refused; b: it is a learner; c: its data is corrupt; d: it has no \
             quorum ()"
        );
    }

    #[test]
    fn an_alarm_without_a_member_id_rules_out_all_members() {
        let alarms = vec![EtcdAlarm { member_id: 0, kind: "CORRUPT".to_owned() }];
        let fact = EtcdFact {
            reachable: true,
            linearizable: true,
            member_id: 7,
            alarms,
            ..EtcdFact::default()
        };
        assert!(fault(&fact).is_some());
    }

    #[test]
    fn rejects_a_member_that_denies_the_root_role() {
        let denied = "permission denied".to_owned();
        let fact = EtcdFact { reachable: true, linearizable: true, denied, ..EtcdFact::default() };
        assert!(fault(&fact).is_some_and(|why| why.contains("root role")));
    }
}
