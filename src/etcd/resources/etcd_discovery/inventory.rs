//! Collects the managed and unmanaged etcd members and CAs on hosts.

use std::collections::BTreeSet;

use formats::terminal::printable;
use futures::future::join_all;
use host::{
    SshTarget,
    proto::{EtcdQuery, ObserveRequest, ObserveResponse},
};
use planner::{
    config::node::NodeConfig,
    etcd_cluster::state::Manifest,
    etcd_discovery::{UnmanagedMember, clusters, undiscovered_hosts},
    etcd_status::Problem,
    observation::facts::{EtcdFact, HostFacts},
};

use super::{authorities::Authorities, configuration, takeover};
use crate::{
    etcd_status::HostAccess,
    recorded::Recorded,
    remote::{credentials, facts},
};

/// Everything that discovery found.
#[derive(Default)]
pub(crate) struct Inventory {
    /// The resources in the ledgers, each after the resources that it refers to.
    pub(super) managed: Vec<Recorded>,
    /// The unmanaged members, each with its host.
    pub(super) unmanaged_members: Vec<(String, UnmanagedMember)>,
    /// One description for each CA.
    pub(super) unmanaged_cas: BTreeSet<String>,
    /// The etcd jobs of other tools, such as backups, each prefixed with its host.
    unmanaged_jobs: BTreeSet<String>,
    /// The unmanaged CAs that can be taken over with their clusters.
    authorities: Authorities,
    /// The unreachable hosts.
    pub(crate) problems: Vec<Problem>,
    /// Whether any host responded.
    pub(super) has_response: bool,
}

/// A node that uses the default SSH settings.
pub(crate) fn node_for_host(host: String) -> NodeConfig {
    NodeConfig { host, ..NodeConfig::default() }
}

impl Inventory {
    /// Inspects `hosts`, and then every other host that a discovered resource or cluster runs on.
    pub(crate) async fn discover(access: &HostAccess, hosts: &[NodeConfig]) -> Self {
        let mut inspected: BTreeSet<String> = hosts.iter().map(|node| node.host.clone()).collect();
        let mut inventory = Self::default();
        inventory.inspect(access, hosts).await;
        loop {
            let others = inventory.managed.iter().flat_map(Recorded::referenced_hosts);
            let others = others.chain(undiscovered_hosts(&inventory.unmanaged_members));
            let others: BTreeSet<String> =
                others.filter(|host| !inspected.contains(host)).collect();
            if others.is_empty() {
                break;
            }
            inspected.extend(others.iter().cloned());
            let node = |host| NodeConfig {
                ssh_profile: hosts.first().and_then(|first| first.ssh_profile.clone()),
                ..node_for_host(host)
            };
            let others: Vec<NodeConfig> = others.into_iter().map(node).collect();
            inventory.inspect(access, &others).await;
        }
        let sort_key = |resource: &Recorded| {
            let rank = match resource.kind.as_str() {
                "etcd_step_ca" => 0,
                "etcd_cluster" => 1,
                _ => 2,
            };
            (rank, resource.kind.clone(), resource.name.clone(), resource.id.clone())
        };
        inventory.managed.sort_by_key(sort_key);
        inventory.managed.dedup_by_key(|resource| sort_key(resource));
        inventory
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.managed.is_empty()
            && self.unmanaged_members.is_empty()
            && self.unmanaged_cas.is_empty()
    }

    /// Resource and import blocks, preceded by comments on unreachable hosts and on everything
    /// unmanaged.
    pub(crate) fn configuration(&self) -> String {
        let problems = self.problems.iter();
        let mut comments: Vec<String> = problems.map(|problem| problem.sentence.clone()).collect();
        for (host, member) in &self.unmanaged_members {
            comments.push(member.describe(host));
            match &member.status {
                Some(status) => comments.extend(member.access_advice(status)),
                None => comments.extend(member.migration_advice()),
            }
        }
        comments.extend(self.unmanaged_cas.iter().cloned());
        let mut resources = self.managed.clone();
        for cluster in clusters(&self.unmanaged_members) {
            match cluster.config() {
                Ok(config) => {
                    comments.extend(cluster.omissions());
                    let adoption = self.authorities.adoption(&config).unwrap_or_else(|reason| {
                        comments.push(reason);
                        None
                    });
                    takeover::add_resources(&config, adoption.as_ref(), &mut resources);
                }
                Err(reason) => comments.push(reason),
            }
        }
        comments.extend(self.unmanaged_jobs.iter().map(|job| format!("unmanaged job on {job}")));
        // Any user of a host can choose the arguments of a process. A line break in one must not
        // end the comment.
        let comment = |line: &String| format!("# {}\n", printable(line));
        let comments: String = comments.iter().map(comment).collect();
        let resources = configuration::resources(&resources);
        let gap = if comments.is_empty() || resources.is_empty() { "" } else { "\n" };
        format!("{comments}{gap}{resources}")
    }

    async fn inspect(&mut self, access: &HostAccess, hosts: &[NodeConfig]) {
        let request =
            ObserveRequest { whole_ledger: true, all_processes: true, ..ObserveRequest::default() };
        let ledgers = access.observe_all(hosts.iter(), &request).await;
        let mut queries = Vec::new();
        for (target, response) in &ledgers {
            let Ok(response) = response else { continue };
            self.has_response = true;
            let host = &target.host;
            let managed = managed_units(response);
            self.managed.extend(response.owners.iter().filter_map(Recorded::read));
            self.unmanaged_jobs.extend(response.jobs.iter().map(|job| format!("{host}: {job}")));
            let cas = response.ca_units.iter().filter(|unit| !managed.contains(*unit));
            self.unmanaged_cas.extend(
                cas.map(|unit| {
                    format!("step-ca on {host} ({unit}) is not managed by this provider")
                }),
            );
            let members = response.processes.iter().chain(&response.stopped);
            for process in members.filter(|process| !managed.contains(&process.unit)) {
                let mut member = UnmanagedMember::new(&facts::process(process.clone()));
                member.is_stopped = process.pid == 0;
                let roots = member.tls.iter();
                self.unmanaged_cas.extend(roots.map(|[root, ..]| {
                    format!("etcd member {} on {host} trusts the CA in {root}", member.name)
                }));
                queries.push(async move {
                    member.status = query(access, target, &member).await;
                    if member.status.as_ref().is_some_and(|status| !status.reachable) {
                        member.peer_status = query_peer_url(access, target, &member).await;
                    }
                    member.host_facts =
                        observe_disks(access, target, &member).await.unwrap_or_default();
                    (host.clone(), member)
                });
            }
        }
        self.unmanaged_members.extend(join_all(queries).await);
        self.unmanaged_members
            .sort_by(|one, other| (&one.0, &one.1.name).cmp(&(&other.0, &other.1.name)));
        let members = &self.unmanaged_members;
        let authorities = ledgers.iter().filter_map(|(target, response)| {
            let response = response.as_ref().ok()?;
            let mut units = response.ca_units.clone();
            let managed = managed_units(response);
            units.retain(|unit| !managed.contains(unit));
            Some(Authorities::inspect(access, target, units, members))
        });
        for found in join_all(authorities.collect::<Vec<_>>()).await {
            self.authorities.extend(found);
        }
        self.problems.extend(access.unreachable(hosts, &ledgers));
    }
}

/// The units that this provider created or took over.
fn managed_units(host: &ObserveResponse) -> BTreeSet<String> {
    let created = host.owners.iter().flat_map(|owner| owner.units.clone());
    let adopted =
        host.owners.iter().filter_map(|owner| Some(Manifest::parse(&owner.manifest)?.origin?.unit));
    created.chain(adopted).collect()
}

/// Queries a member from its own host, with the first client certificate that it accepts.
async fn query(
    access: &HostAccess,
    target: &SshTarget,
    member: &UnmanagedMember,
) -> Option<EtcdFact> {
    let endpoint = match member.client_url() {
        Some(endpoint) if member.tls.is_some() => endpoint,
        _ => return None,
    };
    let observe = |request| access.observe(target, request);
    let answer = credentials::query(observe, endpoint, member.credentials()).await;
    Some(answer.ok()?.1)
}

/// Observes what the `data_dir` of a takeover depends on.
async fn observe_disks(
    access: &HostAccess,
    target: &SshTarget,
    member: &UnmanagedMember,
) -> Option<HostFacts> {
    let data = match member.data_directory() {
        Some(data) if member.status.is_some() => data,
        _ => return None,
    };
    let request = ObserveRequest {
        space: [data, formats::etcd::member::HOME].map(str::to_owned).into(),
        ..ObserveRequest::default()
    };
    Some(facts::from_response(access.observe(target, request).await.ok()?, ""))
}

async fn query_peer_url(
    access: &HostAccess,
    target: &SshTarget,
    member: &UnmanagedMember,
) -> Option<EtcdFact> {
    let [endpoint, certificate_path, key_path] = member.peer_access()?.map(str::to_owned);
    let query = EtcdQuery {
        endpoint,
        // The member presents the same certificate, so no root is needed.
        ca_path: certificate_path.clone(),
        member_certificate_path: certificate_path.clone(),
        certificate_path,
        key_path,
        is_peer_url: true,
        ..EtcdQuery::default()
    };
    let request = ObserveRequest { etcd: vec![query], ..ObserveRequest::default() };
    Some(facts::etcd(access.observe(target, request).await.ok()?.etcd.pop()?))
}
