//! Observes and changes a real etcd: alone, with a learner, as a follower, without quorum and out
//! of space.

use lab::Release;

use crate::{
    harness::{Harness, failure, refused, until},
    member::{FIRST, OWNER, SECOND, install_binaries},
    member_tls,
    proto::{
        AddLearnerRequest, CompactRequest, EtcdAlarm, EtcdFact, Outcome,
        control_unit_request::Verb, failure::Kind,
    },
    release::versions,
};

#[tokio::test]
async fn observes_and_changes_the_oldest_etcd_version() {
    let version = versions("etcd").first().cloned();
    lifecycle("oldest", Release::Bullseye, &version.expect("a version")).await;
}

#[tokio::test]
async fn observes_and_changes_the_newest_etcd_version() {
    let version = versions("etcd").last().cloned();
    lifecycle("newest", Release::Trixie, &version.expect("a version")).await;
}

fn names(fact: &EtcdFact) -> Vec<(&str, bool)> {
    let mut names: Vec<_> =
        fact.members.iter().map(|member| (member.name.as_str(), member.is_learner)).collect();
    names.sort_unstable();
    names
}

async fn lifecycle(name: &str, release: Release, version: &str) {
    let mut harness = Harness::up(name, release).await;
    install_binaries(&mut harness, version).await;
    let nothing = FIRST.fact(&mut harness).await;
    assert!(!nothing.reachable && !nothing.error.is_empty(), "{nothing:?}");

    FIRST.start(&mut harness, &[FIRST], "new").await;
    let single = FIRST.wait_for(&mut harness, "one member answers", |fact| fact.linearizable).await;
    assert!(single.reachable && single.error.is_empty(), "{single:?}");
    assert_eq!(single.version, version);
    assert_eq!(single.leader_id, single.member_id);
    assert!(single.cluster_id != 0 && single.revision >= 1 && single.database_size_bytes > 0);
    assert_eq!(names(&single), [("first", false)]);
    assert_eq!(single.members[0].id, single.member_id);
    assert_eq!(single.members[0].peer_urls, [FIRST.peer_url()]);
    assert_eq!(single.members[0].client_urls, [FIRST.client_url()]);
    assert_eq!(single.alarms, []);

    count_raft_entries(&mut harness).await;
    let second = grow(&mut harness).await;
    shrink(&mut harness, single.member_id, second).await;
    fill(&mut harness, single.member_id).await;
    compact(&mut harness).await;
    member_tls::check_connections(&mut harness, version).await;
    harness.down();
}

/// Only an exact request for the alarms is a raft entry.
async fn count_raft_entries(harness: &mut Harness) {
    let status = format!(
        "ETCDCTL_API=3 /opt/bin/etcdctl --endpoints {} endpoint status --write-out json",
        FIRST.client_url()
    );
    let index = |harness: &Harness| {
        let status: serde_json::Value =
            serde_json::from_str(&harness.root(&["sh", "-c", &status])).expect("JSON");
        status[0]["Status"]["raftIndex"].as_u64().expect("an index")
    };
    // A new member also commits entries of its own, such as the cluster version.
    until("a lazy observation commits nothing", async || {
        let before = index(harness);
        let fact = FIRST.lazy_fact(harness).await;
        assert!(fact.error.is_empty() && fact.alarms.is_empty(), "{fact:?}");
        (index(harness) == before).then_some(())
    })
    .await;
    let before = index(harness);
    FIRST.fact(harness).await;
    assert!(index(harness) > before);
}

/// Adds the second member, promotes it and makes it the leader. Returns its ID.
async fn grow(harness: &mut Harness) -> u64 {
    let request =
        AddLearnerRequest { etcd: Some(FIRST.query()), peer_urls: vec![SECOND.peer_url()] };
    let added = harness.node.add_learner(request.clone()).await;
    let second = added.expect("added").into_inner().member_id;
    let again = harness.node.add_learner(request).await;
    assert_eq!(again.expect("there").into_inner().member_id, second);
    let waiting = FIRST.fact(harness).await;
    assert_eq!(names(&waiting), [("", true), ("first", false)]);
    let early = harness.node.promote_learner(FIRST.about(second)).await;
    refused(Kind::NotYet, early);

    SECOND.start(harness, &[FIRST, SECOND], "existing").await;
    let promoted = until("the learner has caught up", async || {
        match harness.node.promote_learner(FIRST.about(second)).await {
            Ok(response) => Some(response.into_inner().outcome()),
            Err(status) => {
                let failure = failure(&status);
                assert_eq!(failure.kind(), Kind::NotYet, "{failure:?}");
                None
            }
        }
    });
    assert_eq!(promoted.await, Outcome::Updated);
    let again = harness.node.promote_learner(FIRST.about(second)).await;
    assert_eq!(again.expect("it votes").into_inner().outcome(), Outcome::NotNeeded);
    let moved = harness.node.move_leader(FIRST.about(second)).await;
    assert_eq!(moved.expect("moved").into_inner().outcome(), Outcome::Updated);
    let led = FIRST.wait_for(harness, "the second leads", |fact| fact.leader_id == second).await;
    assert_eq!(names(&led), [("first", false), ("second", false)]);
    assert!(!SECOND.fact(harness).await.is_learner);
    second
}

/// Stops the second member to lose quorum, restarts it, and then removes it.
async fn shrink(harness: &mut Harness, first: u64, second: u64) {
    harness.control(OWNER, &SECOND.unit(), Verb::Stop).await;
    let lost = FIRST
        .wait_for(harness, "the quorum is lost", |fact| fact.reachable && !fact.linearizable)
        .await;
    assert!(!lost.linearizable_error.is_empty(), "{lost:?}");
    assert!(!SECOND.fact(harness).await.reachable);
    let early = harness.node.remove_member(FIRST.about(second)).await;
    refused(Kind::NotYet, early);

    harness.control(OWNER, &SECOND.unit(), Verb::Start).await;
    FIRST.wait_for(harness, "the quorum is back", |fact| fact.linearizable).await;
    until("the second member is removed", async || {
        // etcd requires the members to have been connected for a few seconds.
        let removed = harness.node.remove_member(FIRST.about(second)).await;
        removed.ok()
    })
    .await;
    let again = harness.node.remove_member(FIRST.about(second)).await;
    assert_eq!(again.expect("gone").into_inner().outcome(), Outcome::NotNeeded);
    let single = FIRST
        .wait_for(harness, "the first is alone", |fact| {
            fact.linearizable && fact.leader_id == first
        })
        .await;
    assert_eq!(names(&single), [("first", false)]);
}

/// Writes until the quota is exceeded. etcd counts only committed data, so the alarm comes with a
/// delay.
async fn fill(harness: &mut Harness, first: u64) {
    let write = format!(
        "export ETCDCTL_API=3; head -c 1000000 /dev/zero | tr '\\0' x >/tmp/value; for i in $(seq \
         100); do /opt/bin/etcdctl --endpoints {} put key$i </tmp/value || exit 0; done; exit 1",
        FIRST.client_url()
    );
    harness.root(&["sh", "-c", &write]);
    let full = FIRST.wait_for(harness, "the alarm is raised", |fact| !fact.alarms.is_empty()).await;
    let alarm = EtcdAlarm { member_id: first, kind: "NOSPACE".to_owned() };
    assert_eq!(full.alarms, [alarm]);
    assert_eq!(FIRST.lazy_fact(harness).await.alarms, full.alarms);
    assert!(full.linearizable, "reads still succeed: {full:?}");
}

/// Compaction works while the NOSPACE alarm is raised, and is idempotent.
async fn compact(harness: &mut Harness) {
    let read_at = |revision: i64| {
        format!(
            "ETCDCTL_API=3 /opt/bin/etcdctl --endpoints {} get key1 --keys-only --rev {revision} \
             2>&1",
            FIRST.client_url()
        )
    };
    let current = FIRST.fact(harness).await.revision;
    assert!(current > 2, "there is a history: {current}");
    harness.root(&["sh", "-c", &read_at(current - 1)]);

    for expected in [Outcome::Updated, Outcome::NotNeeded] {
        let request = CompactRequest { etcd: Some(FIRST.query()) };
        let response = harness.node.compact(request).await;
        let response = response.expect("compaction succeeds").into_inner();
        assert_eq!((response.outcome(), response.revision), (expected, current));
    }

    harness.root(&["sh", "-c", &read_at(current)]);
    let is_compacted = format!("{} | grep 'has been compacted'", read_at(current - 1));
    harness.root(&["sh", "-c", &is_compacted]);
}
