//! A cluster at a glance.

use std::collections::BTreeSet;

use serde::Serialize;

use super::{
    health::{Health, Problem, ordered, worst},
    instant::Instant,
    words::{count, size},
};
use crate::{
    etcd_cluster::{
        Desired, Role, Trust, called_member, kept_stem, names, quorum, raised, raiser,
        unknown_members, warn_of_kept_certificates, why_not_healthy,
    },
    facts::{EtcdFact, Fact, HostFacts},
    monitoring::NEARLY_FULL_PERCENT,
    name::NodeKey,
    observed::Observed,
    on_hosts::OnHosts as _,
    problem::Problems,
};

/// A cluster.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Cluster {
    /// Its name.
    pub name: String,
    /// Its uid.
    pub id: String,
    /// How it is.
    pub health: Health,
    /// Members that vote, answer and see a quorum.
    pub healthy_members: usize,
    /// How many more of these can fail before it takes no writes.
    pub tolerated_failures: usize,
    /// Node key of the leader; `None` if no member knows one.
    pub leader: Option<String>,
    /// Versions that its members run, without repetition.
    pub versions: Vec<String>,
    /// Size of the largest database file among the members, in bytes.
    pub database_bytes: u64,
    /// Largest size that it may have, in bytes.
    pub quota_bytes: u64,
    /// `NOSPACE` and `CORRUPT`, as far as they are raised.
    pub alarms: Vec<String>,
    /// The certificate that expires first.
    pub next_expiry: Option<Expiry>,
    /// The newest backup of each schedule.
    pub backups: Vec<Backup>,
    /// What differs on the hosts, as a plan says it.
    pub drift: Vec<String>,
    /// By node key.
    pub members: Vec<Member>,
    /// What is not well, the worst first.
    pub problems: Vec<Problem>,
}

/// A member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Member {
    /// Its node key.
    pub node: String,
    /// Its host, as the configuration says it.
    pub host: String,
    /// Where clients reach it.
    pub client_url: String,
    /// `leader`, `follower`, `learner`, or `down`, and `unknown` if its host was not seen.
    pub role: &'static str,
    /// What it runs; empty if it does not answer.
    pub version: String,
    /// Size of its database file, in bytes.
    pub database_bytes: u64,
    /// Since when its unit runs.
    pub up_since: Option<Instant>,
}

/// The certificate that expires first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Expiry {
    /// When.
    pub at: Instant,
    /// Its node key.
    pub node: String,
    /// `peer`, `server` or `client`.
    pub role: &'static str,
}

/// The newest backup of a schedule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Backup {
    /// Name of the schedule.
    pub schedule: String,
    /// When it was taken and read back; `None` if there is none.
    pub verified_at: Option<Instant>,
    /// Where backups go.
    pub location: String,
}

/// What belongs to a cluster and lives on hosts too: a schedule of backups, a client's certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Attached {
    /// How sentences begin that are about it: `backup schedule k8s`.
    pub called: String,
    /// What differs on hosts.
    pub drift: Vec<String>,
    /// `ready`, or what is missing.
    pub status: String,
    /// Of a schedule that is switched on.
    pub backup: Option<Backup>,
}

impl Cluster {
    /// What the facts say of it.
    pub fn new(desired: &Desired, seen: &Observed, attached: &[Attached]) -> Self {
        let answers = || desired.nodes.keys().filter_map(|key| seen.member(key));
        let healthy = desired.nodes.keys().filter(|key| seen.is_healthy(key));
        let healthy = healthy.count();
        let leader = desired.nodes.keys().find(|key| seen.leads(key));
        let versions: BTreeSet<&str> = answers().map(|etcd| etcd.version.as_str()).collect();
        let alarms: BTreeSet<String> = raised(desired, seen)
            .into_iter()
            .map(|(_, kind)| kind)
            .collect();
        let drift = desired.drift(seen);
        let database_bytes = answers().map(|etcd| etcd.database_size_bytes).max();
        let mut cluster = Self {
            name: desired.name.to_string(),
            id: desired.id.clone(),
            health: Health::Ready,
            healthy_members: healthy,
            tolerated_failures: healthy.saturating_sub(quorum(desired.nodes.len())),
            leader: leader.map(ToString::to_string),
            versions: versions.into_iter().map(str::to_owned).collect(),
            database_bytes: database_bytes.unwrap_or_default(),
            quota_bytes: desired.quota_bytes(),
            alarms: alarms.into_iter().collect(),
            next_expiry: next_expiry(desired, seen),
            backups: attached
                .iter()
                .filter_map(|one| one.backup.clone())
                .collect(),
            members: desired
                .nodes
                .keys()
                .map(|key| member(desired, seen, key))
                .collect(),
            problems: Vec::new(),
            drift,
        };
        let mut problems = cluster.problems(desired, seen);
        problems.extend(attached.iter().flat_map(Attached::problems));
        cluster.problems = ordered(problems);
        cluster.health = worst(&cluster.problems);
        cluster
    }

    fn problems(&self, desired: &Desired, seen: &Observed) -> Vec<Problem> {
        let mut problems: Vec<Problem> = quorum_lost(desired, seen, self.healthy_members)
            .into_iter()
            .collect();
        for key in desired.nodes.keys().filter(|key| !seen.is_healthy(key)) {
            let called = desired.called(key);
            // Drift says it with the cause.
            if !self
                .drift
                .iter()
                .any(|sentence| sentence.starts_with(&called))
            {
                let why = why_not_healthy(desired, seen, key);
                problems.push(Problem::new(Health::Warning, why));
            }
        }
        for (id, kind) in raised(desired, seen) {
            let means = match kind.as_str() {
                "NOSPACE" => ": the database is full, and the cluster takes no writes",
                "CORRUPT" => ": its data differs from that of the others",
                _ => "",
            };
            let who = raiser(desired, seen, id);
            problems.push(Problem::new(
                Health::Critical,
                format!("{who} raises the alarm {kind}{means}"),
            ));
        }
        for member in unknown_members(desired, seen) {
            let sentence = format!("{} is no node of the configuration", called_member(member));
            problems.push(Problem::new(Health::Warning, sentence));
        }
        let names = desired.unresolved_names(seen, None).into_iter();
        problems.extend(names.map(|sentence| Problem::new(Health::Warning, sentence)));
        let percent = self.used_percent();
        if percent >= NEARLY_FULL_PERCENT {
            let sentence = format!(
                "the database has {percent} % of the {} that it may have, and takes no writes when it has all",
                size(self.quota_bytes)
            );
            problems.push(Problem::new(Health::Warning, sentence));
        }
        let mut ending = Problems::default();
        warn_of_kept_certificates(desired, seen, &mut ending);
        problems.extend(
            ending
                .0
                .into_iter()
                .map(|found| Problem::new(Health::Warning, found.summary)),
        );
        // Clients of such a node reach another database.
        let displaced = desired
            .nodes
            .keys()
            .filter(|key| seen.port_holder(key).is_some());
        let displaced: Vec<String> = displaced
            .map(|key| why_not_healthy(desired, seen, key))
            .collect();
        let drift = self
            .drift
            .iter()
            .filter(|sentence| !displaced.contains(sentence));
        problems.extend(drift.map(|sentence| Problem::new(severity(sentence), sentence)));
        problems.extend(
            displaced
                .iter()
                .map(|sentence| Problem::new(Health::Critical, sentence)),
        );
        problems
    }

    /// How much of its quota the database has, in percent.
    pub fn used_percent(&self) -> u64 {
        self.database_bytes * 100 / self.quota_bytes.max(1)
    }
}

/// An invalid certificate stops what it is for, and a split loses writes; other drift leaves the cluster as it is.
fn severity(drift: &str) -> Health {
    let critical = [
        "certificate has expired",
        "certificate is not valid yet",
        "as a separate cluster",
    ];
    if critical.iter().any(|words| drift.contains(words)) {
        Health::Critical
    } else {
        Health::Warning
    }
}

/// That the cluster takes no writes, or that this is not known.
fn quorum_lost(desired: &Desired, seen: &Observed, healthy: usize) -> Option<Problem> {
    if healthy > 0 {
        return None;
    }
    let all = desired.nodes.len();
    let unseen = desired
        .nodes
        .keys()
        .filter(|key| seen.host(key).is_none())
        .count();
    let is_denied = |etcd: &EtcdFact| !etcd.reachable && !etcd.denied.is_empty();
    let hosts = desired.nodes.keys().filter_map(|key| seen.host(key));
    let mut etcd = hosts.filter_map(|host| host.etcd.as_ref());
    let is_told = desired.nodes.keys().any(|key| seen.member(key).is_some());
    if etcd.any(is_denied) {
        return Some(Problem::new(
            Health::Unknown,
            "its members do not report their health",
        ));
    }
    if unseen >= quorum(all) && !is_told {
        let sentence = format!("{unseen} of {} could not be asked", count(all, "host"));
        return Some(Problem::new(Health::Unknown, sentence));
    }
    let sentence = format!(
        "it takes no writes: of {} none sees a quorum",
        count(all, "member")
    );
    Some(Problem::new(Health::Critical, sentence))
}

impl Attached {
    /// What is not well about it.
    pub fn problems(&self) -> Vec<Problem> {
        let told = |sentence: &String| {
            let named = format!("{}: {sentence}", self.called);
            Problem::new(severity(sentence), named)
        };
        let mut problems: Vec<Problem> = self.drift.iter().map(told).collect();
        if problems.is_empty() && self.status != "ready" {
            problems.push(told(&self.status));
        }
        problems
    }
}

fn member(desired: &Desired, seen: &Observed, key: &NodeKey) -> Member {
    let node = &desired.nodes[key];
    let host = seen.host(key);
    let etcd = seen.member(key);
    let role = match etcd {
        _ if host.is_none() => "unknown",
        None => "down",
        Some(etcd) if etcd.is_learner => "learner",
        Some(_) if seen.leads(key) => "leader",
        Some(_) => "follower",
    };
    let unit = host.and_then(|host| host.units.get(&names::unit(&desired.name, key)));
    let since_ms = unit.map_or(0, |unit| unit.active_since_ms);
    Member {
        node: key.to_string(),
        host: node.host.clone(),
        client_url: desired.client_url(node),
        role,
        version: etcd.map(|etcd| etcd.version.clone()).unwrap_or_default(),
        database_bytes: etcd.map_or(0, |etcd| etcd.database_size_bytes),
        up_since: (since_ms > 0).then_some(Instant(since_ms)),
    }
}

fn next_expiry(desired: &Desired, seen: &Observed) -> Option<Expiry> {
    let of_host = |key: &NodeKey, host: &HostFacts| {
        let expiry = |role: Role| {
            let stem = if desired.trust == Trust::Kept && role != Role::Client {
                kept_stem(&desired.name, key, role)
            } else {
                names::certificate_stem(&desired.name, key, role.as_str())
            };
            let fact = host.certificates.get(&format!("{stem}.crt"))?;
            let is_certificate = fact.present && fact.error.is_empty();
            is_certificate.then(|| Expiry {
                at: Instant(fact.ends_ms()),
                node: key.to_string(),
                role: role.as_str(),
            })
        };
        Role::ALL.into_iter().filter_map(expiry).min()
    };
    let hosts = desired
        .nodes
        .keys()
        .filter_map(|key| match seen.hosts.get(key)? {
            Fact::Known(host) => of_host(key, host),
            Fact::Unknown(_) => None,
        });
    hosts.min()
}
