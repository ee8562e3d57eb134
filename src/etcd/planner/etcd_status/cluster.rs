//! The status of a cluster and its members.

use std::collections::BTreeSet;

use serde::Serialize;

use super::{
    dependent::{Backup, ClientCertificate, Dependent},
    timestamp::Timestamp,
};
use crate::{
    etcd_cluster::{
        ClusterState, Desired, Role, names,
        spec::{Trust, kept_stem},
        state::{
            network::failures::{Failures, zone_tolerance},
            raised,
        },
    },
    lifecycle::problems::diagnose_with_errors,
    name::NodeKey,
    observation::{
        facts::{Fact, HostFacts},
        observed::Observed,
    },
    problem::{Health, Problem, sorted, worst},
    zones::ZoneTolerance,
};

const UNKNOWN: &str = "unknown";

/// The status of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Cluster {
    /// The `name` of the resource.
    pub name: String,
    /// The `id` of the resource.
    pub id: String,
    /// The worst health among `problems`.
    pub health: Health,
    /// The number of voters that respond and have quorum.
    pub healthy_members: usize,
    /// How many more voters can fail before the cluster loses quorum.
    pub tolerated_failures: usize,
    /// Which zones can fail before the cluster loses quorum.
    #[serde(flatten)]
    pub zones: ZoneTolerance,
    /// The voters that belong to no node, such as the old members of a migration.
    #[serde(skip)]
    pub other_voters: OtherVoters,
    /// The node key of the leader, if there is one.
    pub leader: Option<String>,
    /// The distinct etcd versions that the members run.
    pub versions: Vec<String>,
    /// The size of the largest database among the members.
    pub database_bytes: u64,
    /// The backend quota.
    pub quota_bytes: u64,
    /// The active alarms: `NOSPACE` or `CORRUPT`.
    pub alarms: Vec<String>,
    /// The certificate that expires first.
    pub next_expiry: Option<Expiry>,
    /// The latest backup of each enabled schedule.
    pub backups: Vec<Backup>,
    /// Its `etcd_client_certificate` resources, sorted by name.
    pub client_certificates: Vec<ClientCertificate>,
    /// The drift that the next plan reports.
    pub drift: Vec<String>,
    /// Sorted by node key.
    pub members: Vec<Member>,
    /// Most severe first.
    pub problems: Vec<Problem>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OtherVoters {
    pub total: usize,
    pub healthy: usize,
}

/// The status of a member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Member {
    /// The node key.
    pub node: String,
    /// The configured `host`.
    pub host: String,
    /// The configured `zone`, if any.
    pub zone: Option<String>,
    /// The advertised client URL.
    pub client_url: String,
    /// `leader`, `follower`, `learner` or `down`; `unknown` if the host is unreachable.
    pub role: &'static str,
    /// The running etcd version. Empty if the member does not respond.
    pub version: String,
    /// The database size. Zero if the member does not respond.
    pub database_bytes: u64,
    /// When the member's unit last started.
    pub up_since: Option<Timestamp>,
}

/// The expiry of a member's certificate.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Expiry {
    /// The end of the validity period.
    pub at: Timestamp,
    /// The node key.
    pub node: String,
    /// `peer`, `server` or `client`.
    pub role: &'static str,
}

impl Cluster {
    /// Derives the status from the observed facts.
    pub fn new(desired: &Desired, observed: &Observed, dependents: &[Dependent]) -> Self {
        let state = ClusterState::new(desired, observed);
        let responding = || desired.nodes.keys().filter_map(|key| observed.member(key));
        let healthy = desired.nodes.keys().filter(|key| observed.is_healthy(key));
        let healthy = healthy.count();
        let leader = desired.nodes.keys().find(|key| observed.leads(key));
        let versions: BTreeSet<&str> = responding().map(|etcd| etcd.version.as_str()).collect();
        let alarms: BTreeSet<String> =
            raised(&state).into_iter().map(|(_, kind)| kind.to_string()).collect();
        let diagnosis = diagnose_with_errors(desired, observed);
        // Old and unmanaged members vote too.
        let voters = state.voters();
        let database_bytes = responding().map(|etcd| etcd.database_size_bytes).max();
        let mut cluster = Self {
            name: desired.name.to_string(),
            id: desired.id.clone(),
            health: Health::Ready,
            healthy_members: healthy,
            tolerated_failures: Failures::of(&state).tolerance(),
            zones: zone_tolerance(&state),
            other_voters: OtherVoters { total: voters.others(), healthy: voters.healthy_others() },
            leader: leader.map(ToString::to_string),
            versions: versions.into_iter().map(str::to_owned).collect(),
            database_bytes: database_bytes.unwrap_or_default(),
            quota_bytes: desired.quota_bytes(),
            alarms: alarms.into_iter().collect(),
            next_expiry: next_expiry(desired, observed),
            backups: dependents.iter().filter_map(|dependent| dependent.backup.clone()).collect(),
            client_certificates: dependents
                .iter()
                .filter_map(|one| one.certificate.clone())
                .collect(),
            members: desired.nodes.keys().map(|key| member(desired, observed, key)).collect(),
            problems: Vec::new(),
            drift: diagnosis.drift(),
        };
        cluster.client_certificates.sort_by(|one, other| one.name.cmp(&other.name));
        let mut problems = diagnosis.problems;
        problems.extend(dependents.iter().flat_map(|dependent| dependent.problems.clone()));
        cluster.problems = sorted(problems);
        cluster.health = worst(&cluster.problems);
        cluster
    }

    /// How many of its members are healthy, and how many it has, including the other voters.
    pub(super) fn healthy_of_total(&self) -> (usize, usize) {
        let OtherVoters { total, healthy } = self.other_voters;
        (self.healthy_members + healthy, self.members.len() + total)
    }

    /// `absent`, unless a host that could not be observed may know of a backup.
    pub fn without_backup(&self, absent: &'static str) -> &'static str {
        if self.members.iter().any(|member| member.role == UNKNOWN) { UNKNOWN } else { absent }
    }

    /// The database size as a percentage of the quota.
    pub fn used_percent(&self) -> u64 {
        self.database_bytes.saturating_mul(100) / self.quota_bytes.max(1)
    }
}

fn member(desired: &Desired, observed: &Observed, key: &NodeKey) -> Member {
    let node = &desired.nodes[key];
    let host = observed.host(key);
    let etcd = observed.member(key);
    let role = match etcd {
        _ if host.is_none() => UNKNOWN,
        None => "down",
        Some(etcd) if etcd.is_learner => "learner",
        Some(_) if observed.leads(key) => "leader",
        Some(_) => "follower",
    };
    let unit = host.and_then(|host| host.units.get(&names::unit(&desired.name, key)));
    let since_ms = unit.map_or(0, |unit| unit.active_since_ms);
    Member {
        node: key.to_string(),
        host: node.host.clone(),
        zone: desired.zones.of_node(key).cloned(),
        client_url: desired.client_url(node),
        role,
        version: etcd.map_or_default(|etcd| etcd.version.clone()),
        database_bytes: etcd.map_or(0, |etcd| etcd.database_size_bytes),
        up_since: (since_ms > 0).then_some(Timestamp(since_ms)),
    }
}

fn next_expiry(desired: &Desired, observed: &Observed) -> Option<Expiry> {
    let earliest_on_host = |key: &NodeKey, host: &HostFacts| {
        let expiry = |role: Role| {
            let stem = if desired.trust == Trust::PreviousTool && role != Role::Client {
                kept_stem(&desired.name, key, role)
            } else {
                desired.certificate_stem(key, role.as_str())
            };
            let fact = host.certificates.get(&format!("{stem}.crt"))?;
            let is_certificate = fact.present && fact.error.is_empty();
            is_certificate.then(|| Expiry {
                at: Timestamp(fact.ends_ms()),
                node: key.to_string(),
                role: role.as_str(),
            })
        };
        Role::ALL.into_iter().filter_map(expiry).min()
    };
    let hosts = desired.nodes.keys().filter_map(|key| match observed.hosts.get(key)? {
        Fact::Known(host) => earliest_on_host(key, host),
        Fact::Unknown(_) => None,
    });
    hosts.min()
}

#[cfg(test)]
mod tests;
