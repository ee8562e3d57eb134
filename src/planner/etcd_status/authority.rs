//! A CA at a glance.

use serde::Serialize;

use super::{
    health::{Health, Problem, ordered, worst},
    instant::Instant,
};
use crate::{
    etcd_step_ca::Desired,
    facts::{CaFact, Fact},
    observed::Observed,
    on_hosts::OnHosts as _,
};

/// How long before its end a root or an intermediate is told, in milliseconds: another root takes weeks to be trusted
/// everywhere.
const NOTICE_MS: i64 = 90 * 24 * 3_600_000;

/// A CA.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Authority {
    /// Its name.
    pub name: String,
    /// Its uid.
    pub id: String,
    /// How it is.
    pub health: Health,
    /// The host that signs.
    pub host: String,
    /// Clusters and clients that have certificates from it.
    pub consumers: Vec<String>,
    /// When the first of root and intermediate expires; `None` if it was not seen.
    pub expires_at: Option<Instant>,
    /// What is not well, the worst first.
    pub problems: Vec<Problem>,
}

impl Authority {
    /// What the facts say of it.
    pub fn new(desired: &Desired, seen: &Observed) -> Self {
        let host = seen.host(&desired.active);
        let ca = host.and_then(|host| host.ca.as_ref());
        let ca = ca.filter(|ca| ca.present);
        let expires_ms = ca.map(|ca| ca.root_not_after_ms.min(ca.intermediate_not_after_ms));
        let now_ms = host.map_or(0, |host| host.now_ms);
        let mut problems: Vec<Problem> = desired
            .drift(seen)
            .into_iter()
            .map(|sentence| Problem::new(Health::Warning, sentence))
            .collect();
        let status = desired.status(seen);
        if status != "ready" {
            let is_unseen = matches!(
                seen.hosts.get(&desired.active),
                Some(Fact::Unknown(_)) | None
            );
            let health = if is_unseen {
                Health::Unknown
            } else {
                Health::Critical
            };
            let why = match seen.hosts.get(&desired.active) {
                Some(Fact::Unknown(why)) => format!(": {why}"),
                _ => String::new(),
            };
            problems.push(Problem::new(health, format!("{status}{why}")));
        }
        if let Some(end_ms) = expires_ms.filter(|end_ms| end_ms - now_ms < NOTICE_MS) {
            let days = (end_ms - now_ms).max(0) / (24 * 3_600_000);
            let sentence = format!("its own certificates expire in {days} days");
            problems.push(Problem::new(Health::Warning, sentence));
        }
        let problems = ordered(problems);
        Self {
            name: desired.name.to_string(),
            id: desired.id.clone(),
            health: worst(&problems),
            host: desired.nodes[&desired.active].host.clone(),
            consumers: ca.map(consumers).unwrap_or_default(),
            expires_at: expires_ms.map(Instant),
            problems,
        }
    }
}

fn consumers(ca: &CaFact) -> Vec<String> {
    let mut consumers = ca.consumers.clone();
    consumers.sort();
    consumers
}
