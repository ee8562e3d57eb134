//! The status of a CA.

use serde::Serialize;

use super::{cluster::Cluster, dependent::Backup, timestamp::Timestamp};
use crate::{
    etcd_step_ca::{Desired, usable_ca},
    lifecycle::problems,
    observation::{facts::CaFact, observed::Observed},
    problem::{Health, Problem, ProblemKind, worst},
    zones::ZoneTolerance,
};

/// The status of a CA.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Authority {
    /// The `name` of the resource.
    pub name: String,
    /// The `id` of the resource.
    pub id: String,
    /// The worst health among `problems`.
    pub health: Health,
    /// The host of the active node.
    pub host: String,
    /// The clusters and clients that use certificates from this CA. `None` if the CA was not
    /// observed, which the JSON shows as an empty list.
    #[serde(serialize_with = "or_empty")]
    pub consumers: Option<Vec<String>>,
    /// When the root or the intermediate expires, whichever is first. `None` if the CA was not
    /// observed.
    pub expires_at: Option<Timestamp>,
    /// The other nodes, sorted by key.
    pub standbys: Vec<Standby>,
    /// Which zones can fail without the loss of every usable copy.
    #[serde(flatten)]
    pub zones: ZoneTolerance,
    /// The latest backup of each enabled schedule.
    pub backups: Vec<Backup>,
    /// Most severe first.
    pub problems: Vec<Problem>,
}

/// A node that the CA can fail over to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Standby {
    pub node: String,
    pub host: String,
    /// `ready`, `unreachable`, or `unusable` if it lacks working keys. With the read-only login,
    /// also `unknown`.
    pub state: &'static str,
}

impl Authority {
    /// Derives the status from the observed facts.
    pub fn new(desired: &Desired, observed: &Observed) -> Self {
        let host = observed.host(&desired.active);
        let ca = host.and_then(|host| host.ca.as_ref());
        let ca = ca.filter(|ca| ca.present);
        let expires_ms = ca.map(|ca| ca.root_not_after_ms.min(ca.intermediate_not_after_ms));
        let others = desired.nodes.iter().filter(|(key, _)| **key != desired.active);
        let standbys = others.map(|(key, node)| Standby {
            node: key.to_string(),
            host: node.host.clone(),
            state: match observed.host(key) {
                None => "unreachable",
                Some(host) if usable_ca(desired, host).is_some() => "ready",
                Some(_) => "unusable",
            },
        });
        let problems = problems::all(desired, observed);
        let is_usable =
            |key| observed.host(key).is_some_and(|host| usable_ca(desired, host).is_some());
        let copies: Vec<_> = desired.nodes.keys().filter(|key| is_usable(key)).collect();
        Self {
            zones: desired.zones.tolerance(|lost| copies.iter().any(|key| !lost.contains(key))),
            standbys: standbys.collect(),
            backups: Vec::new(),
            name: desired.name.to_string(),
            id: desired.id.clone(),
            health: worst(&problems),
            host: desired.nodes[&desired.active].host.clone(),
            consumers: ca.map(consumers),
            expires_at: expires_ms.map(Timestamp),
            problems,
        }
    }

    /// A CA whose host SSH does not reach may still sign. It is known to be down once the members
    /// of one of its `clusters` cannot reach it either.
    #[must_use]
    pub fn as_seen_by<'a>(mut self, clusters: impl IntoIterator<Item = &'a Cluster>) -> Self {
        let mut problems = clusters.into_iter().flat_map(|cluster| &cluster.problems);
        if problems.any(|problem| problem.kind == ProblemKind::CaUnreachable) {
            for problem in &mut self.problems {
                if problem.kind == ProblemKind::HostsUnreachable {
                    problem.kind = ProblemKind::CaHostDown;
                    problem.health = problem.kind.definition().health;
                }
            }
            self.health = worst(&self.problems);
        }
        self
    }
}

#[expect(clippy::ref_option, reason = "serde gives a reference")]
fn or_empty<S: serde::Serializer>(names: &Option<Vec<String>>, to: S) -> Result<S::Ok, S::Error> {
    to.collect_seq(names.iter().flatten())
}

fn consumers(ca: &CaFact) -> Vec<String> {
    let mut consumers = ca.consumers.clone();
    consumers.sort();
    consumers
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{etcd_status::fixture::authority, etcd_step_ca::fixture as ca};

    #[test]
    fn an_unreachable_ca_is_unknown_and_a_stopped_one_is_critical() {
        let unreachable = authority(|_| ca::lost());
        assert_eq!((unreachable.health, unreachable.problems.len()), (Health::Unknown, 1));
        let stopped = authority(|mut host| {
            ca::stop(&mut host);
            ca::observation_of(host)
        });
        assert_eq!(stopped.health, Health::Critical);
    }
}
