//! All clusters and CAs together.

use serde::Serialize;

use super::{
    authority::Authority,
    cluster::Cluster,
    health::{Health, Problem, worst},
    instant::Instant,
};

/// All that was looked at.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Fleet {
    /// The worst of all.
    pub health: Health,
    /// When it was observed, by the observer's clock.
    pub seen_at: Instant,
    /// By name.
    pub clusters: Vec<Cluster>,
    /// By name.
    pub authorities: Vec<Authority>,
    /// What belongs to none of them: a host that could not be asked, a state that could not be read.
    pub problems: Vec<Problem>,
}

impl Fleet {
    /// Puts together what was seen.
    pub fn new(
        seen_at: Instant,
        mut clusters: Vec<Cluster>,
        mut authorities: Vec<Authority>,
        problems: Vec<Problem>,
    ) -> Self {
        clusters.sort_by(|one, other| (&one.name, &one.id).cmp(&(&other.name, &other.id)));
        authorities.sort_by(|one, other| (&one.name, &one.id).cmp(&(&other.name, &other.id)));
        let health = clusters.iter().map(|cluster| cluster.health);
        let health = health.chain(authorities.iter().map(|authority| authority.health));
        let health = health.chain([worst(&problems)]).max().unwrap_or_default();
        Self {
            health,
            seen_at,
            clusters,
            authorities,
            problems,
        }
    }

    /// What is not well, each with the name of what it is about, the worst first.
    pub fn sentences(&self) -> Vec<String> {
        self.named_problems()
            .into_iter()
            .map(|problem| problem.sentence)
            .collect()
    }

    pub(super) fn named_problems(&self) -> Vec<Problem> {
        let named = |name: &str, problem: &Problem| {
            Problem::new(problem.health, format!("{name}: {}", problem.sentence))
        };
        let of_clusters = self.clusters.iter().flat_map(|cluster| {
            let problems = cluster.problems.iter();
            problems.map(move |problem| named(&cluster.name, problem))
        });
        let of_authorities = self.authorities.iter().flat_map(|authority| {
            let name = format!("CA {}", authority.name);
            let problems = authority.problems.iter();
            problems.map(move |problem| named(&name, problem))
        });
        let all = of_clusters.chain(of_authorities);
        let mut all: Vec<Problem> = all.chain(self.problems.iter().cloned()).collect();
        // Those of one cluster stay together.
        all.sort_by_key(|problem| std::cmp::Reverse(problem.health));
        all
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use expect_test::expect_file;
    use serde_json::Value;

    use super::{Health, Problem};
    use crate::etcd_status::fixture::{cluster, fleet};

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
        let problem = Problem::new(Health::Warning, "a problem".to_owned());
        fleet.clusters[0].problems.push(problem.clone());
        fleet.authorities[0].problems.push(problem.clone());
        fleet.problems.push(problem);
        let mut keys = BTreeSet::new();
        collect_keys(&serde_json::json!(fleet), "", &mut keys);
        expect_file!["golden/json-keys.txt"].assert_eq(&String::from_iter(keys));
    }
}
