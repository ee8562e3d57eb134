//! One attempt to stop all members on this host.
//!
//! A stopped member makes every other host refuse to drain. A lease with a fixed ID excludes them
//! only between the health check and the stop: etcd rejects a second grant of an ID through raft.

use std::time::{Duration, Instant};

use etcd_client::LeaseGrantOptions;
use formats::{etcd::member::TIMER_HELPER, timestamp::rfc3339};
use futures::future::join_all;
use serde::{Deserialize, Serialize};

use super::{
    members::{self, Member},
    start_guard,
};
use crate::{
    client, clock,
    etcd::{
        membership::connect,
        spare::{self, StopRefusal},
    },
    failure::{Failed, blocking},
    files::root::Root,
    observe,
    proto::{EtcdFact, EtcdQuery, failure::Kind},
    state::lock::Lock,
};

/// All releases must use the same ID.
const LEASE_ID: i64 = i64::from_be_bytes(*b"\0\0\0drain");

/// The lease is never revoked, because a late revocation could end another host's lease.
pub(super) const LEASE_TTL: Duration = Duration::from_mins(1);

/// How long the other voters may take to settle after the stop.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(15);

/// The report of a drain, or the reason for its refusal.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Outcome {
    Drained(String),
    /// Another drain has, or recently had, a cluster's lease.
    Leased(String),
    NotNow(String),
    /// Waiting does not help.
    Impossible(String),
}

impl From<Failed> for Outcome {
    fn from(failed: Failed) -> Self {
        match failed.0.kind() {
            Kind::Locked | Kind::NotYet => Self::NotNow(failed.to_string()),
            _ => Self::Impossible(failed.to_string()),
        }
    }
}

/// A running member that the drain must stop.
struct Running {
    member: Member,
    query: EtcdQuery,
    fact: EtcdFact,
}

/// On success, returns the clusters' locks. After a refusal, the members run as before.
pub(super) async fn run(root: &Root) -> Result<(Outcome, Vec<Lock>), Outcome> {
    let at = root.clone();
    let Locked { locks, up, down } = blocking("drain", move || lock_all(&at)).await?;
    let mut running = Vec::new();
    for member in up {
        running.push(check(root, member).await?);
    }
    let first_grant = Instant::now();
    for one in running.iter().filter(|one| one.fact.members.len() > 1) {
        take_lease(root, one).await?;
    }
    for one in &mut running {
        *one = check(root, one.member.clone()).await?;
    }
    for one in &running {
        let moved = spare::give_up_leadership(root, &one.query, &one.fact).await;
        moved.map_err(|failed| Outcome::NotNow(failed.to_string()))?;
    }
    if first_grant.elapsed() > LEASE_TTL / 2 {
        return Err(Outcome::NotNow("the clusters respond too slowly".to_owned()));
    }
    if let Err(refusal) = stop_all(root, &running, &down).await {
        let members: Vec<Member> = running.into_iter().map(|one| one.member).collect();
        let root = root.clone();
        blocking("drain", move || {
            let removed = start_guard::remove(&root);
            members.iter().map(Member::start).fold(removed, Result::and)
        })
        .await?;
        return Err(refusal);
    }
    let mut lines: Vec<String> =
        down.iter().map(|member| format!("member {} was already stopped", member.name)).collect();
    for Running { member: Member { name, cluster, .. }, fact, .. } in &running {
        lines.push(format!("stopped member {name}"));
        lines.extend((fact.members.len() == 1).then(|| {
            format!("warning: cluster {cluster} has no other member, so it is now unavailable")
        }));
    }
    lines.push(format!("this host is drained until it boots or you run `{TIMER_HELPER} resume`\n"));
    Ok((Outcome::Drained(lines.join("\n")), locks))
}

struct Locked {
    locks: Vec<Lock>,
    up: Vec<Member>,
    /// The members that are already stopped.
    down: Vec<Member>,
}

fn lock_all(root: &Root) -> Result<Locked, Failed> {
    let holder = format!(
        "a drain since {} (a reboot or `{TIMER_HELPER} resume` on that host ends it)",
        rfc3339(clock::now_ms())
    );
    let mut locks = Vec::new();
    let mut up = Vec::new();
    let mut down = Vec::new();
    for member in members::all(root)? {
        locks.push(member.lock(root, &holder)?);
        if member.is_up()? {
            up.push(member);
        } else {
            down.push(member);
        }
    }
    Ok(Locked { locks, up, down })
}

async fn check(root: &Root, member: Member) -> Result<Running, Outcome> {
    let Some(query) = member.query.clone() else {
        return Err(Outcome::Impossible(format!(
            "cluster {} is being taken over, or its configuration file is unusable. Complete an \
             apply of the cluster first",
            member.cluster
        )));
    };
    let fact = observe::member(root, &query).await;
    check_own_view(&member, &fact)?;
    spare::check_others(root, &query, &fact).await.map_err(|why| refusal(&member, &why))?;
    Ok(Running { member, query, fact })
}

/// The checks that need only the local member's response.
fn check_own_view(member: &Member, fact: &EtcdFact) -> Result<(), Outcome> {
    let cluster = &member.cluster;
    if let Some(alarm) = fact.alarms.first() {
        let reason = format!("cluster {cluster} has a {} alarm. Apply to resolve it", alarm.kind);
        return Err(Outcome::NotNow(reason));
    }
    spare::check_local(fact).map_err(|why| refusal(member, &why))?;
    let prefix = format!("etcd-{cluster}-");
    match fact.members.iter().find(|other| other.is_learner || !other.name.starts_with(&prefix)) {
        Some(other) => Err(Outcome::NotNow(format!(
            "the membership of cluster {cluster} is changing: member {:x} is joining, or is not \
             one of its nodes. Complete that change first",
            other.id
        ))),
        None => Ok(()),
    }
}

fn refusal(Member { cluster, name, .. }: &Member, why: &StopRefusal) -> Outcome {
    let reason = format!("cluster {cluster} cannot spare its member, because {why}");
    match why {
        StopRefusal::NoQuorum => Outcome::Impossible(format!("{reason}. Add a third node")),
        StopRefusal::LocalUnhealthy => Outcome::NotNow(format!(
            "member {name} runs, but is not healthy. If it is broken, run `systemctl stop {name}`, \
             and drain again"
        )),
        StopRefusal::Unhealthy(..) | StopRefusal::Unanswered(_) => Outcome::NotNow(format!(
            "{reason}. Its host may be drained or down, or may block the client port"
        )),
    }
}

async fn take_lease(root: &Root, running: &Running) -> Result<(), Outcome> {
    let (mut client, failed) = connect(root, Some(&running.query)).await?;
    let options = LeaseGrantOptions::new().with_id(LEASE_ID);
    match client.lease_grant(LEASE_TTL.as_secs().cast_signed(), Some(options)).await {
        Ok(_) => Ok(()),
        Err(error) if client::is_lease_taken(&error) => Err(Outcome::Leased(format!(
            "drains of cluster {} are at least a minute apart, and another was attempted recently",
            running.member.cluster
        ))),
        Err(error) => Err(failed(error).into()),
    }
}

/// Stops the members, and checks that the others still serve: one may have started to defragment at
/// the same moment.
async fn stop_all(root: &Root, running: &[Running], down: &[Member]) -> Result<(), Outcome> {
    let units: Vec<String> =
        running.iter().map(|one| &one.member).chain(down).map(Member::unit).collect();
    let at = root.clone();
    let down = down.to_vec();
    blocking("drain", move || {
        start_guard::install(&at, &units)?;
        for member in &down {
            if member.is_up()? {
                let message = format!("member {} has just been started", member.name);
                return Err(Failed::new(Kind::NotYet, &member.name, message));
            }
        }
        Ok(())
    })
    .await?;
    let stops = running.iter().map(|one| {
        let member = one.member.clone();
        let version = one.fact.version.clone();
        blocking("drain", move || member.stop(&version))
    });
    join_all(stops).await.into_iter().collect::<Result<(), _>>()?;
    let stopped = Instant::now();
    for one in running {
        while let Err(why) = spare::check_others(root, &one.query, &one.fact).await {
            if stopped.elapsed() > SETTLE_TIMEOUT {
                return Err(refusal(&one.member, &why));
            }
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use formats::name::Name;

    use super::*;
    use crate::proto::{EtcdAlarm, EtcdMember};

    #[test]
    fn an_alarm_a_learner_and_a_member_of_another_tool_prevent_a_drain() {
        let cluster = Name::parse("k8s").expect("a name");
        let member = Member { cluster, name: "etcd-k8s-1".to_owned(), query: None };
        let listed = |name: &str, is_learner| EtcdMember {
            name: name.to_owned(),
            is_learner,
            ..EtcdMember::default()
        };
        let with = |other| EtcdFact {
            reachable: true,
            linearizable: true,
            leader_id: 1,
            members: vec![listed("etcd-k8s-1", false), other],
            ..EtcdFact::default()
        };
        let healthy = with(listed("etcd-k8s-2", false));
        assert_eq!(check_own_view(&member, &healthy), Ok(()));
        let alarms = vec![EtcdAlarm { kind: "NOSPACE".to_owned(), ..EtcdAlarm::default() }];
        for fact in [
            with(listed("etcd-k8s-2", true)),
            with(listed("kube-master", false)),
            EtcdFact { linearizable: false, ..healthy.clone() },
            EtcdFact { alarms, ..healthy },
        ] {
            assert_matches!(check_own_view(&member, &fact), Err(Outcome::NotNow(_)));
        }
    }
}
