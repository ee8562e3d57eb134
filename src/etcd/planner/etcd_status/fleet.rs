//! The combined status of all clusters and CAs.

use serde::Serialize;

use super::{authority::Authority, cluster::Cluster, talos::TalosCluster, timestamp::Timestamp};
use crate::problem::{Health, Problem, ProblemKind, worst};

/// A complete status report.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Fleet {
    /// The worst health in the report.
    pub health: Health,
    /// The time of the observation, by the controller's clock.
    pub seen_at: Timestamp,
    /// Sorted by name.
    pub clusters: Vec<Cluster>,
    /// Sorted by name.
    pub authorities: Vec<Authority>,
    /// The Talos clusters that have a backup schedule, sorted by name.
    pub talos_clusters: Vec<TalosCluster>,
    /// Problems that belong to no listed cluster or CA, such as an unreachable host.
    pub problems: Vec<Problem>,
}

impl Fleet {
    /// Sorts the clusters and CAs, and derives the overall health.
    pub fn new(
        seen_at: Timestamp,
        mut clusters: Vec<Cluster>,
        mut authorities: Vec<Authority>,
        problems: Vec<Problem>,
    ) -> Self {
        clusters.sort_by(|one, other| (&one.name, &one.id).cmp(&(&other.name, &other.id)));
        authorities.sort_by(|one, other| (&one.name, &one.id).cmp(&(&other.name, &other.id)));
        let health = clusters.iter().map(|cluster| cluster.health);
        let health = health.chain(authorities.iter().map(|authority| authority.health));
        let health = health.chain([worst(&problems)]).max().unwrap_or_default();
        Self { health, seen_at, clusters, authorities, talos_clusters: Vec::new(), problems }
    }

    /// Adds Talos clusters, which count towards the overall health.
    #[must_use]
    pub fn with_talos(self, mut talos_clusters: Vec<TalosCluster>) -> Self {
        talos_clusters.sort_by(|one, other| one.name.cmp(&other.name));
        let health = talos_clusters.iter().map(|one| one.health).fold(self.health, Ord::max);
        Self { health, talos_clusters, ..self }
    }

    /// The most important problem. Unless the health is critical, a degraded cluster that tolerates
    /// no further failure comes first.
    pub fn headline(&self) -> Option<Problem> {
        let worst = self.all_problems().into_iter().next();
        // The replacement of a dead host repairs both its member and its CA.
        let is_critical = self.all_problems().iter().any(|problem| {
            problem.health == Health::Critical && problem.kind != ProblemKind::CaHostDown
        });
        let exposed = self.clusters.iter().filter(|cluster| {
            let (healthy, total) = cluster.healthy_of_total();
            cluster.tolerated_failures == 0 && (1..total).contains(&healthy)
        });
        let exposed: Vec<&Cluster> = exposed.collect();
        let sentence = match exposed[..] {
            _ if is_critical => return worst,
            [] => return worst,
            [one] => {
                let (healthy, total) = one.healthy_of_total();
                let name = &one.name;
                format!(
                    "{name} tolerates no further failure: {healthy} of {total} members are healthy"
                )
            }
            ref several => format!("{} clusters tolerate no further failure", several.len()),
        };
        let is_drained =
            exposed[0].problems.iter().any(|problem| problem.kind == ProblemKind::Drained);
        let problem = Problem::new(
            if is_drained { ProblemKind::Drained } else { ProblemKind::MemberUnhealthy },
            sentence,
        );
        let unreachable_ca = self.authorities.iter().find(|ca| {
            let kinds = [ProblemKind::HostsUnreachable, ProblemKind::CaHostDown];
            ca.problems.iter().any(|problem| kinds.contains(&problem.kind))
        });
        let for_ca = unreachable_ca.map(|ca| {
            if ca.standbys.is_empty() {
                format!(
                    " CA {} must sign for it, and has no standby: see \"Recover a lost CA\" in the \
                     guide \"Disaster recovery\".",
                    ca.name
                )
            } else {
                format!(" Do the same in the nodes of CA {}, which must sign for it.", ca.name)
            }
        });
        let remedy = problem.remedy().to_owned() + &for_ca.unwrap_or_default();
        Some(problem.hint(remedy))
    }

    /// Every problem in the report, most severe first, prefixed with the name of its cluster or CA.
    pub fn all_problems(&self) -> Vec<Problem> {
        let of_clusters = self.clusters.iter().flat_map(|cluster| {
            let problems = cluster.problems.iter();
            problems.map(move |problem| problem.prefixed(&cluster.name))
        });
        let of_authorities = self.authorities.iter().flat_map(|authority| {
            let name = format!("CA {}", authority.name);
            let problems = authority.problems.iter();
            problems.map(move |problem| problem.prefixed(&name))
        });
        let of_talos = self.talos_clusters.iter().flat_map(|cluster| {
            cluster.problems.iter().map(|problem| problem.prefixed(&cluster.name))
        });
        let all = of_clusters.chain(of_authorities).chain(of_talos);
        let mut all: Vec<Problem> = all.chain(self.problems.iter().cloned()).collect();
        // The sort is stable, so the problems of one cluster stay together.
        all.sort_by_key(|problem| std::cmp::Reverse(problem.health));
        all
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use expect_test::expect_file;
    use serde_json::Value;

    use crate::{
        etcd_status::{
            ClientCertificate,
            fixture::{cluster, fleet},
        },
        problem::{Problem, ProblemKind},
    };

    fn collect_keys(value: &Value, prefix: &str, keys: &mut BTreeSet<String>) {
        for element in value.as_array().into_iter().flatten() {
            collect_keys(element, prefix, keys);
        }
        for (key, member) in value.as_object().into_iter().flatten() {
            keys.insert(format!("{prefix}{key}\n"));
            collect_keys(member, &format!("{prefix}{key}."), keys);
        }
    }

    /// `tests/protocol/interfaces.rs` compares the golden file with the keys of every release.
    #[test]
    fn json_keys_match_the_golden_file() {
        let mut fleet = fleet(vec![cluster(|_| {})]);
        let problem = Problem::new(ProblemKind::Drift, "a problem");
        fleet.clusters[0].problems.push(problem.clone());
        fleet.clusters[0].client_certificates.push(ClientCertificate {
            name: "app".to_owned(),
            health: problem.health,
            common_name: String::new(),
            hosts: Vec::new(),
            expires_at: None,
        });
        fleet.authorities[0].problems.push(problem.clone());
        fleet.talos_clusters.push(super::TalosCluster::new("luna", &[]));
        fleet.problems.push(problem);
        let mut keys = BTreeSet::new();
        collect_keys(&serde_json::json!(fleet), "", &mut keys);
        expect_file!["golden/json-keys.txt"].assert_eq(&String::from_iter(keys));
    }
}
