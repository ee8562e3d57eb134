//! The `etcd_status` data source.

use std::sync::Arc;

use futures::future::BoxFuture;
use model::{Attr, Diagnostics, List, Map, Model, Schema};
use planner::{
    config::node::NodeConfig,
    etcd_status::{Cluster, Problem, Timestamp},
};
use presentation::{
    html,
    terminal::{self, Style},
};
use runtime::setup::ready;
use tf_plugin::provider::DataSource;

use super::{Depth, HostAccess, Scope, Survey};
use crate::context::Shared;

pub(crate) struct EtcdStatus(pub(crate) Arc<Shared>);

/// Reports the current health of clusters and CAs, for `check` blocks and dashboards. An
/// unreachable host is reported as a problem and does not fail the read.
///
/// **Note:** These values change on every read. Using them in a resource causes a perpetual diff.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub(crate) struct Config {
    /// Hostnames or IP addresses. Every resource that this provider manages on one of these hosts
    /// is reported, including its nodes on other hosts.
    hosts: List<String>,
    /// The name of the provider's `ssh_profile` block to use for `hosts`.
    #[tf(optional)]
    ssh_profile: Attr<String>,
    /// The worst health of all clusters and CAs: `ready`, `warning` (available, but needs
    /// attention), `unknown` (unreachable, or nothing was found) or `critical` (unavailable, or
    /// about to be).
    #[tf(computed)]
    health: Attr<String>,
    /// All problems, most severe first. Each starts with the name of its resource or host.
    #[tf(computed)]
    problems: List<String>,
    /// The status of each cluster, keyed by name. If several clusters have the same name, their
    /// keys are `NAME/ID`, where `ID` is the `id` of the resource.
    #[tf(computed, nested)]
    clusters: Map<ClusterStatus>,
    /// The report as plain-text tables, as `terraform-provider-etcd status` prints it.
    #[tf(computed)]
    text: Attr<String>,
    /// The report as a self-contained HTML page.
    #[tf(computed)]
    html: Attr<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Model)]
struct ClusterStatus {
    /// The cluster's health, with the same values as the top-level `health`.
    health: Attr<String>,
    /// Number of members.
    members: Attr<i64>,
    /// Number of healthy members.
    healthy_members: Attr<i64>,
    /// Number of healthy members that can fail without loss of quorum.
    tolerated_failures: Attr<i64>,
    /// The zones of which any one can fail without loss of quorum.
    tolerated_zones: List<String>,
    /// The zones whose failure would cost the quorum.
    critical_zones: List<String>,
    /// Node key of the leader, or `null` if none is known.
    leader: Attr<String>,
    /// The etcd versions that the members run.
    versions: List<String>,
    /// Size of the largest database file among the members, in bytes.
    database_bytes: Attr<i64>,
    /// The database size quota.
    quota_bytes: Attr<i64>,
    /// The active etcd alarms, such as `NOSPACE`.
    alarms: List<String>,
    /// The earliest expiry time of the cluster's certificates, in RFC 3339 format, or `null` if
    /// unknown.
    certificates_expire_at: Attr<String>,
    /// When the latest backup was verified, in RFC 3339 format, or `null` if there is none.
    last_backup_at: Attr<String>,
    /// The time of the newest delta for point-in-time recovery, in RFC 3339 format, or `null` if
    /// there is none.
    recovery_point_at: Attr<String>,
    /// Differences between the last applied configuration and the hosts.
    drift: List<String>,
    /// The cluster's problems, one sentence each.
    problems: List<String>,
}

/// The map key for each name and ID. A shared name is never a key, because a check could pass for
/// the wrong cluster.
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

fn number(number: impl TryInto<i64>) -> Attr<i64> {
    number.try_into().unwrap_or(i64::MAX).into()
}

fn sentences(problems: &[Problem]) -> List<String> {
    let sanitized = |problem: &Problem| host::sanitize(&problem.sentence);
    problems.iter().map(sanitized).collect()
}

impl ClusterStatus {
    fn new(cluster: &Cluster) -> Self {
        let texts = |texts: &[String]| texts.iter().map(|text| host::sanitize(text)).collect();
        let time = |at: Option<Timestamp>| at.map(|at| at.to_string()).into();
        let backups = || cluster.backups.iter();
        let points = backups().filter_map(|backup| backup.recovery_point);
        Self {
            health: cluster.health.as_str().into(),
            members: number(cluster.members.len()),
            healthy_members: number(cluster.healthy_members),
            tolerated_failures: number(cluster.tolerated_failures),
            tolerated_zones: texts(&cluster.zones.tolerated_zones),
            critical_zones: texts(&cluster.zones.critical_zones),
            leader: cluster.leader.as_deref().into(),
            versions: texts(&cluster.versions),
            database_bytes: number(cluster.database_bytes),
            quota_bytes: number(cluster.quota_bytes),
            alarms: texts(&cluster.alarms),
            certificates_expire_at: time(cluster.next_expiry.as_ref().map(|next| next.at)),
            last_backup_at: time(backups().filter_map(|backup| backup.verified_at).max()),
            recovery_point_at: time(points.map(|point| point.at).max()),
            drift: texts(&cluster.drift),
            problems: sentences(&cluster.problems),
        }
    }
}

impl DataSource<Config> for EtcdStatus {
    fn type_name(&self) -> &'static str {
        "etcd_status"
    }

    fn schema(&self) -> Schema {
        Config::schema()
    }

    fn read(&self, config: Config) -> BoxFuture<'_, (Option<Config>, Diagnostics)> {
        Box::pin(async move {
            let context = match ready(&self.0.get()) {
                Ok(context) => context,
                Err(diagnostics) => return (Some(config), diagnostics),
            };
            let node = |host| NodeConfig {
                host,
                ssh_profile: config.ssh_profile.cloned(),
                ..NodeConfig::default()
            };
            let scope = Scope {
                hosts: config.hosts.elements().cloned().map(node).collect(),
                ..Scope::default()
            };
            let access = HostAccess::from_context(&context);
            let fleet = Survey::run(&access, &scope, Depth::Status).await.fleet();
            let names: Vec<_> =
                fleet.clusters.iter().map(|cluster| (&*cluster.name, &*cluster.id)).collect();
            let clusters = fleet.clusters.iter().map(ClusterStatus::new);
            let state = Config {
                health: fleet.health.as_str().into(),
                problems: sentences(&fleet.all_problems()),
                clusters: keys(&names).into_iter().zip(clusters).collect(),
                text: terminal::summary(&fleet, Style::Plain).into(),
                html: html::page(&fleet).into(),
                ..config
            };
            (Some(state), Diagnostics::new())
        })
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
