//! Status reports for tests.

use planner::etcd_status::{
    Authority, Backup, Cluster, Expiry, Fleet, Health, Member, Problem, ProblemKind, Standby,
    Timestamp,
};

pub(crate) const NOW: Timestamp = Timestamp(1_790_000_000_000);

const MINUTE_MS: i64 = 60_000;
const DAY_MS: i64 = 24 * 60 * MINUTE_MS;

/// A healthy three-member cluster.
pub(crate) fn healthy(name: &str) -> Cluster {
    let member = |number| Member {
        node: format!("{number}"),
        host: format!("10.0.1.1{number}"),
        client_url: format!("https://10.0.1.1{number}:2379"),
        zone: None,
        role: if number == 1 { "leader" } else { "follower" },
        version: "3.5.37".to_owned(),
        database_bytes: 21 << 20,
        up_since: Some(Timestamp(NOW.0 - 59 * MINUTE_MS)),
    };
    Cluster {
        name: name.to_owned(),
        healthy_members: 3,
        tolerated_failures: 1,
        zones: planner::zones::ZoneTolerance::default(),
        leader: Some("1".to_owned()),
        versions: vec!["3.5.37".to_owned()],
        database_bytes: 21 << 20,
        quota_bytes: 2 << 30,
        next_expiry: Some(Expiry {
            at: Timestamp(NOW.0 + 729 * DAY_MS),
            node: "1".to_owned(),
            role: "client",
        }),
        backups: vec![Backup {
            schedule: "k8s".to_owned(),
            verified_at: Some(Timestamp(NOW.0 - 25 * MINUTE_MS)),
            location: "s3://acme-backups/k8s/".to_owned(),
            recovery_point: None,
        }],
        members: (1..=3).map(member).collect(),
        ..Cluster::default()
    }
}

/// A cluster whose second member is stopped.
pub(crate) fn degraded(name: &str) -> Cluster {
    let mut cluster = healthy(name);
    let member = &mut cluster.members[1];
    (member.role, member.version, member.database_bytes) = ("down", String::new(), 0);
    member.up_since = None;
    let sentence = "member 2 is stopped";
    Cluster {
        health: Health::Warning,
        healthy_members: 2,
        tolerated_failures: 0,
        zones: planner::zones::ZoneTolerance::default(),
        drift: vec![sentence.to_owned()],
        problems: vec![problem(Health::Warning, sentence)],
        ..cluster
    }
}

/// A problem of the first kind with this severity.
pub(crate) fn problem(health: Health, sentence: &str) -> Problem {
    let kind = ProblemKind::ALL.iter().find(|kind| kind.definition().health == health);
    Problem::new(*kind.expect("a severity"), sentence)
}

/// Four clusters, one at each level of health, as in the screenshot of the guide.
pub(crate) fn every_health() -> Fleet {
    let stopped = |cluster: &str, node: u8| {
        format!("node {node} (10.0.1.1{node}): unit etcd-{cluster}-{node}.service is stopped")
    };
    let warnings = |drift: &[String]| -> Vec<Problem> {
        let sentences = drift.iter();
        sentences.map(|sentence| problem(Health::Warning, sentence)).collect()
    };

    let mut events = degraded("events");
    events.drift = vec![stopped("events", 2)];
    events.problems = warnings(&events.drift);

    let mut billing = degraded("billing");
    billing.members[2] = Member {
        node: "3".to_owned(),
        host: "10.0.1.13".to_owned(),
        client_url: "https://10.0.1.13:2379".to_owned(),
        zone: None,
        ..billing.members[1].clone()
    };
    billing.members[0].role = "follower";
    (billing.health, billing.healthy_members, billing.leader) = (Health::Critical, 0, None);
    billing.drift = vec![stopped("billing", 2), stopped("billing", 3)];
    let lost = "quorum is lost and the cluster rejects writes: 0 of 3 members healthy";
    billing.problems = vec![problem(Health::Critical, lost)];
    billing.problems.extend(warnings(&billing.drift));

    let mut staging = healthy("staging");
    for member in &mut staging.members {
        (member.role, member.version, member.database_bytes) = ("unknown", String::new(), 0);
        member.up_since = None;
    }
    let staging = Cluster {
        name: staging.name,
        health: Health::Unknown,
        members: staging.members,
        quota_bytes: staging.quota_bytes,
        problems: vec![problem(Health::Unknown, "3 of 3 hosts could not be reached")],
        ..Cluster::default()
    };
    fleet(vec![billing, events, healthy("k8s"), staging])
}

/// A report of these clusters and a healthy CA.
pub(crate) fn fleet(clusters: Vec<Cluster>) -> Fleet {
    let authority = Authority {
        name: "main".to_owned(),
        id: String::new(),
        health: Health::Ready,
        host: "10.0.1.10".to_owned(),
        consumers: Some(vec!["k8s".to_owned()]),
        expires_at: Some(Timestamp(NOW.0 + 3650 * DAY_MS)),
        zones: planner::zones::ZoneTolerance::default(),
        standbys: vec![Standby {
            node: "2".to_owned(),
            host: "10.0.1.11".to_owned(),
            state: "ready",
        }],
        backups: Vec::new(),
        problems: Vec::new(),
    };
    Fleet::new(NOW, clusters, vec![authority], Vec::new())
}
