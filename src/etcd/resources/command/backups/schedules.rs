//! Finds the backup schedules of the selected clusters, and calls their hosts.

use std::{collections::BTreeSet, error::Error, time::Duration};

use host::Client;
use planner::{
    config::node::NodeConfig, etcd_backup_schedule, name::NodeKey, observation::facts::Fact,
};
use runtime::{
    diagnostics::{by_cause, chain},
    progress::Progress,
};
use tonic::{Response, Status};

use crate::etcd_status::{Depth, Desired, HostAccess, Scope, Survey};

/// How many schedules are worked on at once. Their clusters may share hosts.
pub(super) const CONCURRENCY: usize = 4;

pub(super) struct Selection {
    /// Sorted by cluster.
    pub(super) schedules: Vec<Schedule>,
    /// The names of the clusters that have no schedule.
    pub(super) unscheduled: Vec<String>,
}

pub(super) struct Schedule {
    pub(super) desired: etcd_backup_schedule::Desired,
    pub(super) hosts: Vec<Host>,
}

pub(super) struct Host {
    pub(super) node: NodeConfig,
    /// Why the survey could not observe it.
    unreachable: Option<String>,
}

/// Selects the clusters with these names, or all if there are none.
pub(super) async fn select(
    access: &HostAccess,
    scope: &Scope,
    names: &[String],
) -> Result<Selection, Box<dyn Error>> {
    let survey = Survey::run(access, scope, Depth::Status).await;
    // That host may be the only one of a cluster, which would then be left out silently.
    if let Some(problem) = survey.unreachable_hosts().first()
        && names.is_empty()
    {
        let cause = &problem.sentence;
        return Err(format!("{cause}. Name the clusters, or remove the host from --host").into());
    }
    let mut schedules = Vec::new();
    let mut clusters = Vec::new();
    for (resource, observed) in survey.resources() {
        let host = |(key, node): (&String, &NodeConfig)| {
            let fact = NodeKey::parse(key).ok().and_then(|key| observed.hosts.get(&key));
            let unreachable = match fact {
                Some(Fact::Unknown(reason)) => Some(reason.clone()),
                _ => None,
            };
            Host { node: node.clone(), unreachable }
        };
        match &resource.desired {
            Desired::Schedule(desired) => schedules.push(Schedule {
                desired: (**desired).clone(),
                hosts: resource.nodes.iter().map(host).collect(),
            }),
            Desired::Cluster(desired) => clusters.push((desired.name.to_string(), &desired.id)),
            Desired::Authority(_) | Desired::Client(_) => {}
        }
    }
    clusters.retain(|(_, id)| schedules.iter().all(|one| one.desired.cluster.id != **id));
    let mut unscheduled: Vec<String> = clusters.into_iter().map(|(name, _)| name).collect();
    let known: BTreeSet<String> =
        schedules.iter().map(Schedule::cluster).chain(unscheduled.clone()).collect();
    if known.is_empty() {
        return Err("no cluster was found. Run `terraform-provider-etcd status` with the same \
                    flags to see why"
            .into());
    }
    if let Some(name) = names.iter().find(|name| !known.contains(*name)) {
        let known = Vec::from_iter(known).join(", ");
        return Err(format!("cluster {name} was not found (known clusters: {known})").into());
    }
    let is_selected = |name: &String| names.is_empty() || names.contains(name);
    schedules.retain(|schedule| is_selected(&schedule.cluster()));
    schedules.sort_by_key(Schedule::cluster);
    unscheduled.retain(is_selected);
    Ok(Selection { schedules, unscheduled })
}

impl Schedule {
    pub(super) fn cluster(&self) -> String {
        self.desired.cluster.name.to_string()
    }
}

/// Makes a call on one host after another until it succeeds. Returns that host and its response, or
/// the errors of all hosts.
pub(super) async fn call_any<'a, T, F>(
    access: &HostAccess,
    hosts: &'a [Host],
    (name, limit): (&'static str, Duration),
    progress: Option<(&Progress, &str)>,
    call: impl Fn(Client) -> F,
) -> Result<(&'a Host, T), String>
where
    F: Future<Output = Result<Response<T>, Status>>,
{
    let mut errors = Vec::new();
    for host in hosts {
        let attempt = async {
            if let Some(reason) = &host.unreachable {
                return Err(format!("{} is unreachable: {reason}", host.node.host));
            }
            let target = (access.route)(&host.node).map_err(|bad| bad.cause)?;
            let node = access.pool.node(&target).await;
            let node = node.map_err(|error| chain(&error))?;
            let calling = Box::pin(node.call_within(limit, name, &call));
            let response = match progress {
                Some((progress, subject)) => progress.follow(&node, (subject, None), calling).await,
                None => calling.await,
            };
            response.map_err(|error| error.to_string())
        };
        match Box::pin(attempt).await {
            Ok(response) => return Ok((host, response)),
            Err(error) => errors.push((host.node.host.as_str(), error)),
        }
    }
    let causes =
        by_cause(errors, String::as_str).into_iter().map(|(failed, cause)| match failed.len() {
            1 => cause,
            count if count == hosts.len() => format!("failed on all {count} hosts: {cause}"),
            _ => format!("failed on {}: {cause}", failed.join(", ")),
        });
    Err(causes.collect::<Vec<_>>().join("; "))
}
