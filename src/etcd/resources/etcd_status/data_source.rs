//! The `etcd_status` data source.

use std::sync::Arc;

use async_trait::async_trait;
use model::{Attribute, Block, Problems, Schema, Type, Value};
use planner::{config::node::NodeConfig, etcd_status::Cluster};
use presentation::{
    html,
    terminal::{self, Style},
};
use runtime::{
    setup::ready,
    values::{text, texts},
};
use tf_plugin::provider::DataSource;

use super::{Depth, HostAccess, Scope, Survey};
use crate::context::Shared;

pub(crate) struct EtcdStatus(pub(crate) Arc<Shared>);

const CLUSTER_DESCRIPTIONS: [(&str, &str); 14] = [
    (
        "health",
        "The cluster's health, with the same values as the top-level `health`.",
    ),
    ("members", "Number of members."),
    ("healthy_members", "Number of healthy members."),
    (
        "tolerated_failures",
        "Number of healthy members that can fail without loss of quorum.",
    ),
    (
        "leader",
        "Node key of the leader, or `null` if none is known.",
    ),
    ("versions", "The etcd versions that the members run."),
    (
        "database_bytes",
        "Size of the largest database file among the members, in bytes.",
    ),
    ("quota_bytes", "The database size quota."),
    ("alarms", "The active etcd alarms, such as `NOSPACE`."),
    (
        "certificates_expire_at",
        "The earliest expiry time of the cluster's certificates, in RFC 3339 format, or `null` if unknown.",
    ),
    (
        "last_backup_at",
        "When the latest backup was verified, in RFC 3339 format, or `null` if there is none.",
    ),
    (
        "recovery_point_at",
        "The time of the newest delta for point-in-time recovery, in RFC 3339 format, or `null` if there is none.",
    ),
    (
        "drift",
        "Differences between the last applied configuration and the hosts.",
    ),
    ("problems", "The cluster's problems, one sentence each."),
];

fn cluster_type() -> Type {
    let texts = || Type::list(Type::String);
    Type::object([
        ("health", Type::String),
        ("healthy_members", Type::Number),
        ("members", Type::Number),
        ("tolerated_failures", Type::Number),
        ("leader", Type::String),
        ("versions", texts()),
        ("database_bytes", Type::Number),
        ("quota_bytes", Type::Number),
        ("alarms", texts()),
        ("certificates_expire_at", Type::String),
        ("last_backup_at", Type::String),
        ("recovery_point_at", Type::String),
        ("drift", texts()),
        ("problems", texts()),
    ])
}

/// The map key for each name and ID. A shared name is never a key, because a check could pass for the wrong cluster.
fn keys(clusters: &[(&str, &str)]) -> Vec<String> {
    let key = |(name, id): &(&str, &str)| match clusters
        .iter()
        .filter(|(other, _)| other == name)
        .count()
    {
        1 => (*name).to_owned(),
        _ => format!("{name}/{id}"),
    };
    clusters.iter().map(key).collect()
}

fn cluster_value(cluster: &Cluster) -> Value {
    let number = |number: usize| Value::integer(i64::try_from(number).unwrap_or(i64::MAX));
    let bytes = |number: u64| Value::integer(i64::try_from(number).unwrap_or(i64::MAX));
    let texts = |texts: &[String]| Value::strings(texts.iter().map(|text| host::shown(text)));
    let problems = cluster
        .problems
        .iter()
        .map(|problem| host::shown(&problem.sentence));
    let expiry = cluster.next_expiry.as_ref().map(|next| next.at.to_string());
    let backups = cluster
        .backups
        .iter()
        .filter_map(|backup| backup.verified_at);
    let points = cluster
        .backups
        .iter()
        .filter_map(|backup| backup.recovery_point);
    let recovery_point = points.map(|point| point.at).max().map(|at| at.to_string());
    Value::object([
        ("health", Value::string(cluster.health.as_str())),
        ("healthy_members", number(cluster.healthy_members)),
        ("members", number(cluster.members.len())),
        ("tolerated_failures", number(cluster.tolerated_failures)),
        ("leader", Value::optional_string(cluster.leader.as_deref())),
        ("versions", texts(&cluster.versions)),
        ("database_bytes", bytes(cluster.database_bytes)),
        ("quota_bytes", bytes(cluster.quota_bytes)),
        ("alarms", texts(&cluster.alarms)),
        ("certificates_expire_at", Value::optional_string(expiry)),
        (
            "last_backup_at",
            Value::optional_string(backups.max().map(|at| at.to_string())),
        ),
        ("recovery_point_at", Value::optional_string(recovery_point)),
        ("drift", texts(&cluster.drift)),
        ("problems", Value::strings(problems)),
    ])
}

#[async_trait]
impl DataSource for EtcdStatus {
    fn type_name(&self) -> &'static str {
        "etcd_status"
    }

    fn schema(&self) -> Schema {
        let computed = |name, ty, description: &str| Attribute::computed(name, ty, description);
        Schema {
            version: 0,
            block: Block {
                description: "Reports the current health of clusters and CAs, for `check` blocks and dashboards. An \
                              unreachable host is reported as a problem and does not fail the read.\n\n\
                              ~> These values change on every read. Using them in a resource causes a perpetual diff."
                    .to_owned(),
                attributes: vec![
                    Attribute::required(
                        "hosts",
                        Type::list(Type::String),
                        "Hostnames or IP addresses. Every resource that this provider manages on one of these hosts is \
                         reported, including its nodes on other hosts.",
                    ),
                    Attribute::optional(
                        "ssh_profile",
                        Type::String,
                        "The name of the provider's `ssh_profile` block to use for `hosts`.",
                    ),
                    computed(
                        "health",
                        Type::String,
                        "The worst health of all clusters and CAs: `ready`, `warning` (available, but needs attention), \
                         `unknown` (unreachable, or nothing was found) or `critical` (unavailable, or about to be).",
                    ),
                    computed(
                        "problems",
                        Type::list(Type::String),
                        "All problems, most severe first. Each starts with the name of its resource or host.",
                    ),
                    computed(
                        "clusters",
                        Type::map(cluster_type()),
                        "The status of each cluster, keyed by name. If several clusters have the same name, their keys are \
                         `NAME/ID`, where `ID` is the `id` of the resource.").with_nested(&CLUSTER_DESCRIPTIONS),
                    computed("text", Type::String, "The report as plain-text tables, as `terraform-provider-etcd status` prints it."),
                    computed(
                        "html",
                        Type::String,
                        "The report as a self-contained HTML page.",
                    ),
                ],
                blocks: Vec::new(),
            },
        }
    }

    async fn read(&self, config: Value) -> (Value, Problems) {
        let mut state = config.clone();
        let context = match ready(&self.0.get()) {
            Ok(context) => context,
            Err(diagnostics) => return (state, diagnostics),
        };
        let profile = text(&config, "ssh_profile");
        let node = |host| NodeConfig {
            host,
            ssh_profile: profile.clone(),
            ..NodeConfig::default()
        };
        let scope = Scope {
            hosts: texts(&config, "hosts").into_iter().map(node).collect(),
            ..Scope::default()
        };
        let access = HostAccess::from_context(&context);
        let fleet = Survey::run(&access, &scope, Depth::Status).await.fleet();
        let names: Vec<_> = fleet
            .clusters
            .iter()
            .map(|cluster| (&*cluster.name, &*cluster.id))
            .collect();
        let clusters = keys(&names)
            .into_iter()
            .zip(fleet.clusters.iter().map(cluster_value));
        state.set("health", Value::string(fleet.health.as_str()));
        let problems = fleet.all_problems();
        state.set(
            "problems",
            Value::strings(
                problems
                    .iter()
                    .map(|problem| host::shown(&problem.sentence)),
            ),
        );
        state.set("clusters", Value::object(clusters));
        state.set(
            "text",
            Value::string(terminal::summary(&fleet, Style::Plain)),
        );
        state.set("html", Value::string(html::page(&fleet)));
        (state, Problems::new())
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn clusters_with_the_same_name_are_keyed_by_id() {
        let keys = super::keys(&[("events", "a"), ("k8s", "b"), ("k8s", "c")]);
        assert_eq!(keys, ["events", "k8s/b", "k8s/c"]);
    }
}
