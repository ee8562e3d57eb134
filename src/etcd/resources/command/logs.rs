//! The `logs` command: merges the journals of a cluster's members, timers and CA.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use host::{proto::ReadLogsRequest, rpc};
use planner::{
    config::node::NodeConfig, name::NodeKey, observation::facts::Fact, undo::Period, units::count,
};
use presentation::logs::Entry;

use super::{
    CommandResult,
    arguments::LogsArguments,
    cluster::{Deployment, node_of, related},
    login::require_full_login,
    note,
};
use crate::{
    clock::now_ms,
    etcd_status::{Depth, Desired, HostAccess, Resource, Survey},
};

/// A host of the cluster or of what belongs to it.
pub(super) struct Host<'a> {
    pub(super) node: &'a NodeConfig,
    /// Its resources, by their names in the ledger.
    pub(super) owners: BTreeSet<String>,
    /// Why the survey could not observe it.
    pub(super) unreachable: Option<&'a str>,
}

/// The entries of all hosts, oldest first, and what they lack.
#[derive(Default)]
pub(super) struct Logs {
    pub(super) entries: Vec<Entry>,
    pub(super) notes: Vec<String>,
    is_any_read: bool,
}

pub(super) async fn run(arguments: &LogsArguments) -> CommandResult {
    require_full_login("logs")?;
    let period = Period::parse(&arguments.since, arguments.until.as_deref(), now_ms() / 1000)?;
    let name = arguments.cluster.name.as_deref();
    let Deployment { mut scope, access, name } =
        Deployment::find(&arguments.sources, &arguments.login, name).await?;
    scope.resources = related(scope.resources.iter(), &name).into_iter().cloned().collect();
    let selected = selected_hosts(&scope.resources, &arguments.nodes, &name)?;
    let survey = Box::pin(Survey::run(&access, &scope, Depth::Status)).await;
    let mut hosts = hosts(&survey, &name);
    hosts.retain(|host| selected.is_empty() || selected.contains(&host.node.host));
    let logs = read(&access, &hosts, &period, arguments.limit).await;
    access.pool.close().await;
    if !logs.is_any_read {
        return Err(format!("no journal could be read:\n  {}", logs.notes.join("\n  ")).into());
    }
    let has =
        |is_kind: fn(&Desired) -> bool| scope.resources.iter().any(|one| is_kind(&one.desired));
    if has(|one| matches!(one, Desired::Cluster(_)))
        && !has(|one| matches!(one, Desired::Authority(_)))
    {
        note("The CA is external or in another state, so its journal is not included.");
    }
    logs.notes.iter().for_each(|text| note(text));
    Ok(presentation::logs::text(&logs.entries).into())
}

/// The hosts of the cluster's nodes with these keys.
fn selected_hosts(
    resources: &[Resource],
    keys: &[String],
    name: &str,
) -> Result<Vec<String>, String> {
    let cluster = resources.iter().find(|one| matches!(one.desired, Desired::Cluster(_)));
    let resource = cluster.or_else(|| resources.first()).ok_or("no cluster was found")?;
    keys.iter().map(|key| Ok(node_of(resource, name, key)?.host.clone())).collect()
}

pub(super) fn hosts<'a>(survey: &'a Survey, name: &str) -> Vec<Host<'a>> {
    let related = related(survey.resources().iter().map(|(resource, _)| resource), name);
    let identities: BTreeSet<_> = related.into_iter().map(Resource::identity).collect();
    let mut hosts = BTreeMap::new();
    for (resource, observed) in survey.resources() {
        let identity = resource.identity();
        for (key, node) in resource.nodes.iter().filter(|_| identities.contains(&identity)) {
            let unreachable =
                match NodeKey::parse(key).ok().and_then(|key| observed.hosts.get(&key)) {
                    Some(Fact::Unknown(reason)) => Some(reason.as_str()),
                    _ => None,
                };
            let new = Host { node, owners: BTreeSet::new(), unreachable };
            hosts.entry((&node.host, node.port)).or_insert(new).owners.insert(identity.0.clone());
        }
    }
    hosts.into_values().collect()
}

/// The newest `limit` entries of a period. They start where every host's entries are complete.
pub(super) async fn read(
    access: &HostAccess,
    hosts: &[Host<'_>],
    period: &Period,
    limit: u32,
) -> Logs {
    let read_one = async |host: &Host<'_>| {
        if let Some(reason) = host.unreachable {
            return Err(reason.to_owned());
        }
        let request = ReadLogsRequest {
            owners: host.owners.iter().cloned().collect(),
            since_s: *period.seconds.start(),
            until_s: period.has_end.then(|| *period.seconds.end()),
            limit,
        };
        let target = (access.route)(host.node).map_err(|bad| bad.cause)?;
        let call =
            |node: host::Node| async move { node.call("ReadLogs", rpc!(read_logs, request)).await };
        access.call(&target, call).await.map_err(|error| error.reason)
    };
    let mut logs = Logs::default();
    let mut complete_from_us = None;
    for (host, response) in hosts.iter().zip(join_all(hosts.iter().map(read_one)).await) {
        let host = &host.node.host;
        let response = match response {
            Ok(response) => response,
            Err(why) => {
                logs.notes.push(format!("The journal of {host} could not be read: {why}."));
                continue;
            }
        };
        logs.is_any_read = true;
        if response.unknown_lines > 0 {
            let lines = count(response.unknown_lines as usize, "line");
            logs.notes.push(format!(
                "Omitted {lines} of {host} in an unknown format, which could contain secrets. \
                 journalctl shows them on that host."
            ));
        }
        if response.is_truncated {
            complete_from_us =
                complete_from_us.max(Some(response.entries.last().map_or(0, |one| one.at_us)));
        }
        logs.entries.extend(response.entries.into_iter().rev().map(|entry| Entry {
            at_us: entry.at_us,
            host: host.clone(),
            unit: entry.unit,
            level: entry.level,
            text: host::redact(&entry.text),
        }));
    }
    logs.entries.sort_by_key(|entry| entry.at_us);
    let incomplete = logs.entries.partition_point(|entry| Some(entry.at_us) < complete_from_us);
    let omitted = incomplete.max(logs.entries.len().saturating_sub(limit as usize));
    logs.entries.drain(..omitted);
    if omitted > 0 || complete_from_us.is_some() {
        logs.notes.push(format!(
            "The output is limited to the newest {}. For earlier ones, see --until and --limit of \
             `logs`.",
            count(logs.entries.len(), "line")
        ));
    }
    logs
}
