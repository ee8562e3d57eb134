//! `etcd_status`: the data source.

use std::sync::Arc;

use async_trait::async_trait;
use planner::{
    etcd_status::{Cluster, page, table},
    node::NodeConfig,
};
use tf_plugin::{Attribute, Block, Diagnostics, Schema, Type, Value, provider::DataSource};

use super::{Asked, Depth, Reach, gather};
use crate::{
    common::{text, texts},
    context::ready,
    provider::Shared,
};

/// The data source.
pub(crate) struct EtcdStatus(pub(crate) Arc<Shared>);

fn cluster() -> Type {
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
        ("drift", texts()),
        ("problems", texts()),
    ])
}

/// A key for each cluster, from its name and id. No namesake gets the bare name: a check would pass for the wrong one.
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

fn value(cluster: &Cluster) -> Value {
    let number = |number: usize| Value::integer(i64::try_from(number).unwrap_or(i64::MAX));
    let bytes = |number: u64| Value::integer(i64::try_from(number).unwrap_or(i64::MAX));
    let texts = |texts: &[String]| Value::strings(texts.iter().map(|text| host::shown(text)));
    let problems = cluster
        .problems
        .iter()
        .map(|problem| host::shown(&problem.sentence));
    let expiry = cluster.next_expiry.as_ref().map(|next| next.at.text());
    let backups = cluster
        .backups
        .iter()
        .filter_map(|backup| backup.verified_at);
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
            Value::optional_string(backups.max().map(planner::etcd_status::Instant::text)),
        ),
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
                description: "How clusters and CAs are at this moment, for `check` blocks and dashboards. A host that is down \
                              is no error here. It reads otherwise at each plan: give it to no resource."
                    .to_owned(),
                attributes: vec![
                    Attribute::required(
                        "hosts",
                        Type::list(Type::String),
                        "Names or addresses of hosts. Everything that this provider made there is looked at, on all hosts \
                         that it runs on.",
                    ),
                    Attribute::optional(
                        "ssh_profile",
                        Type::String,
                        "Name of an `ssh_profile` block of the provider, for all of them.",
                    ),
                    computed(
                        "health",
                        Type::String,
                        "The worst of all: `ready`, `warning` (it serves, but needs attention), `unknown` (it could \
                         not be asked) or `critical`.",
                    ),
                    computed(
                        "problems",
                        Type::list(Type::String),
                        "What is not well, the worst first, each with the name of what it is about.",
                    ),
                    computed(
                        "clusters",
                        Type::map(cluster()),
                        "The clusters by name. Several of one name are each `NAME/ID`, with the `id` of their resource.",
                    ),
                    computed("text", Type::String, "All of it as a table."),
                    computed(
                        "html",
                        Type::String,
                        "All of it as a page that needs nothing else, light or dark, for a browser or a phone.",
                    ),
                ],
                blocks: Vec::new(),
            },
        }
    }

    async fn read(&self, config: Value) -> (Value, Diagnostics) {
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
        let asked = Asked {
            hosts: texts(&config, "hosts").into_iter().map(node).collect(),
            ..Asked::default()
        };
        let fleet = gather(&Reach::of(&context), &asked, Depth::Facts)
            .await
            .fleet();
        let names: Vec<_> = fleet
            .clusters
            .iter()
            .map(|cluster| (&*cluster.name, &*cluster.id))
            .collect();
        let clusters = keys(&names)
            .into_iter()
            .zip(fleet.clusters.iter().map(value));
        state.set("health", Value::string(fleet.health.as_str()));
        let problems = fleet.sentences();
        state.set(
            "problems",
            Value::strings(problems.iter().map(|text| host::shown(text))),
        );
        state.set("clusters", Value::object(clusters));
        state.set("text", Value::string(table(&fleet)));
        state.set("html", Value::string(page(&fleet)));
        (state, Diagnostics::new())
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn no_cluster_hides_another_of_its_name() {
        let keys = super::keys(&[("events", "a"), ("k8s", "b"), ("k8s", "c")]);
        assert_eq!(keys, ["events", "k8s/b", "k8s/c"]);
    }
}
