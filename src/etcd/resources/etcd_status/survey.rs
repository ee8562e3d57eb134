//! Observes all resources in scope with two calls per host: one lists its resources, and one
//! collects their facts.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use formats::{endpoint::Endpoint, etcd::member::STEP_CALL};
use futures::future::join_all;
use host::{
    SshTarget,
    proto::{ObserveRequest, OwnerFact},
};
use planner::{
    etcd_backup_schedule::{self, ca_subject},
    etcd_cluster::{ClusterState, copies::are_needed},
    etcd_status::{
        Authority, Cluster, Dependent, DoctorReport, Fleet, Problem, ProblemKind, TalosCluster,
        Timestamp, advise, diagnose,
    },
    lifecycle::read_only,
    name::NodeKey,
    observation::{
        facts::{Fact, HostFacts},
        observed::Observed,
    },
};

use super::{
    access::{HostAccess, HostResults, Unobserved},
    batch::{self, Part},
    dependent, migration, recovery,
    resource::{Depth, Desired, Resource, Scope},
};
use crate::{clock::now_ms, recorded::Recorded, remote::facts};

/// The number of recent steps that `status --watch` shows.
const RECENT_STEPS: usize = 8;

/// Most lines of an audit log are calls to the helper.
const LOG_LINES: u32 = 100;

/// The result of observing a [`Scope`].
pub(crate) struct Survey {
    resources: Vec<(Resource, Observed)>,
    /// Each dependent is paired with the ID of its cluster.
    dependents: Vec<(String, Dependent)>,
    unreachable_hosts: Vec<Problem>,
    /// The hosts that present another key than the state has.
    pub(crate) rekeyed_hosts: BTreeSet<String>,
    /// The only problem of each resource that the read-only login has not observed, by its index.
    unknown: BTreeMap<usize, Problem>,
    /// The latest steps of applies, oldest first.
    pub(crate) recent_steps: Vec<String>,
}

impl Survey {
    /// Observes all hosts concurrently.
    pub(crate) async fn run(access: &HostAccess, scope: &Scope, depth: Depth<'_>) -> Self {
        let nodes = scope.resources.iter().flat_map(|resource| resource.nodes.values());
        let request = ObserveRequest {
            whole_ledger: true,
            log_lines: if depth == Depth::Watch { LOG_LINES } else { 0 },
            ..ObserveRequest::default()
        };
        let ledgers = access.observe_all(nodes.chain(&scope.hosts), &request).await;
        let mut resources = scope.resources.clone();
        if scope.is_stale {
            for resource in &mut resources {
                use_recorded_settings(resource, &ledgers);
            }
        }
        resources.extend(additional_resources(scope, &ledgers));
        let (mut observed, unknown) = observe(access, &resources, &ledgers, depth).await;
        let mut migrations = Vec::new();
        for (resource, observed) in resources.iter().zip(&mut observed) {
            migrations.push(migration::add_old_members(access, &ledgers, resource, observed));
        }
        let unobserved_migrations = join_all(migrations).await;
        if !scope.is_stale {
            for (resource, observed) in scope.resources.iter().zip(&mut observed) {
                resource.login.compare(&mut observed.hosts);
            }
        }
        let resources: Vec<_> = resources.into_iter().zip(observed).collect();
        let dependents: Vec<_> = resources
            .iter()
            .enumerate()
            .map(|(index, one)| dependent_of(access, scope, one, unknown.get(&index), depth))
            .collect();
        let dependents = join_all(dependents).await.into_iter();
        let mut unreachable_hosts = access.unreachable(&scope.hosts, &ledgers);
        unreachable_hosts.extend(hidden_owners(scope, &ledgers));
        let rekeyed = ledgers
            .iter()
            .filter(|(_, result)| result.as_ref().is_err_and(|one| one.has_outdated_pin));
        Self {
            dependents: dependents.chain(unobserved_migrations).flatten().collect(),
            resources,
            unreachable_hosts,
            rekeyed_hosts: rekeyed.map(|(target, _)| target.host.clone()).collect(),
            unknown,
            recent_steps: recent_steps(&ledgers),
        }
    }

    /// Builds the status report.
    pub(crate) fn fleet(&self) -> Fleet {
        let mut clusters = Vec::new();
        let mut authorities = Vec::new();
        let mut issuers = Vec::new();
        for (index, (resource, observed)) in self.resources.iter().enumerate() {
            let unknown = self.unknown.get(&index).map(|one| (one.health, vec![one.clone()]));
            match &resource.desired {
                Desired::Cluster(desired) => {
                    let found = Cluster::new(desired, observed, &self.dependents(&desired.id));
                    let (health, problems) = unknown.unwrap_or((found.health, found.problems));
                    clusters.push(Cluster { health, problems, ..found });
                    issuers.push(&desired.issuer.urls);
                }
                Desired::Authority(desired) => {
                    let mut found = self.authority(desired, observed);
                    if let Some(unknown) = unknown {
                        (found.health, found.problems) = unknown;
                        found.standbys.iter_mut().for_each(|standby| standby.state = "unknown");
                    }
                    authorities.push((found, desired.issuer().urls));
                }
                Desired::Schedule(_) | Desired::Client(_) => {}
            }
        }
        let authorities = authorities.into_iter().map(|(ca, urls)| {
            let own = clusters.iter().zip(&issuers).filter(|(_, issuer)| ***issuer == urls);
            ca.as_seen_by(own.map(|(cluster, _)| cluster))
        });
        let authorities = authorities.collect();
        let mut problems = self.unreachable_hosts.clone();
        let talos = self.talos_clusters();
        // Dependents whose cluster is out of scope have no row to appear in.
        for (id, dependent) in &self.dependents {
            if clusters.iter().all(|cluster| cluster.id != *id) && !talos.contains_key(id) {
                problems.extend(dependent.problems.clone());
            }
        }
        // Wiped hosts or the wrong directory must not pass a health check.
        if self.resources.is_empty() && problems.is_empty() {
            problems.push(Problem::new(ProblemKind::NothingFound, "no cluster or CA was found"));
        }
        Fleet::new(Timestamp(now_ms()), clusters, authorities, problems)
            .with_talos(talos.into_values().collect())
    }

    /// The Talos clusters, keyed by ID.
    fn talos_clusters(&self) -> BTreeMap<&String, TalosCluster> {
        let sources = self.resources.iter().filter_map(|(resource, _)| match &resource.desired {
            Desired::Schedule(one) if one.cluster.talos.is_some() => Some(&one.cluster),
            _ => None,
        });
        sources
            .map(|one| (&one.id, TalosCluster::new(one.name.as_str(), &self.dependents(&one.id))))
            .collect()
    }

    /// The report of `doctor` for all clusters with this name, or `None` if there is no such
    /// cluster.
    pub(crate) async fn diagnose(&self, access: &HostAccess, name: &str) -> Option<DoctorReport> {
        let talos = self.talos_clusters().into_values().find(|cluster| cluster.name == name);
        let mut all = talos.map(TalosCluster::diagnose);
        for cluster @ (resource, observed) in &self.resources {
            if let Desired::Cluster(desired) = &resource.desired
                && desired.name.as_str() == name
            {
                let ca = self.resources.iter().find_map(|(ca, observed)| match &ca.desired {
                    Desired::Authority(ca) if ca.issuer().urls == desired.issuer.urls => {
                        Some(self.authority(ca, observed))
                    }
                    _ => None,
                });
                let dependents = self.dependents(&desired.id);
                let found = diagnose(desired, observed, &dependents, ca.as_ref());
                let all = all.get_or_insert_with(DoctorReport::default);
                all.problems.extend(found.problems);
                all.checks.extend(found.checks);
                if are_needed(&ClusterState::new(desired, observed)) {
                    let observed = recovery::with_copies(access, cluster, desired).await;
                    let schedules = self.schedules(&desired.id);
                    let buckets =
                        join_all(schedules.map(|one| recovery::bucket(one, &observed))).await;
                    let buckets: Vec<_> = buckets.into_iter().flatten().collect();
                    let rekeyed = &self.rekeyed_hosts;
                    all.recoveries.push(advise(desired, &observed, &buckets, ca.as_ref(), rekeyed));
                }
            }
        }
        all
    }

    /// Every resource in scope, with the facts of its hosts.
    pub(crate) fn resources(&self) -> &[(Resource, Observed)] {
        &self.resources
    }

    /// A problem for each named host that could not be observed.
    pub(crate) fn unreachable_hosts(&self) -> &[Problem] {
        &self.unreachable_hosts
    }

    fn schedules(&self, cluster_id: &str) -> impl Iterator<Item = &etcd_backup_schedule::Desired> {
        self.resources.iter().filter_map(move |(resource, _)| match &resource.desired {
            Desired::Schedule(one) if one.cluster.id == cluster_id => Some(&**one),
            _ => None,
        })
    }

    fn authority(
        &self,
        desired: &planner::etcd_step_ca::Desired,
        observed: &Observed,
    ) -> Authority {
        let id = ca_subject(&desired.issuer()).and_then(|(_, id)| id).unwrap_or_default();
        let backups = self.dependents(&id).into_iter().filter_map(|one| one.backup).collect();
        Authority { backups, ..Authority::new(desired, observed) }
    }

    fn dependents(&self, cluster_id: &str) -> Vec<Dependent> {
        let own = self.dependents.iter().filter(|(id, _)| id == cluster_id);
        own.map(|(_, dependent)| dependent.clone()).collect()
    }
}

/// What a resource adds to the status of a cluster, with that cluster's ID.
async fn dependent_of(
    access: &HostAccess,
    scope: &Scope,
    found: &(Resource, Observed),
    unknown: Option<&Problem>,
    depth: Depth<'_>,
) -> Option<(String, Dependent)> {
    let (resource, observed) = found;
    let id = resource.cluster_id()?;
    let dependent = match &resource.desired {
        Desired::Authority(_) => return None,
        _ if unknown.is_some() => {
            let problems = vec![unknown?.prefixed(&resource.identity().0)];
            Dependent { problems, ..Dependent::default() }
        }
        Desired::Client(desired) => Dependent::client_certificate(desired, observed),
        Desired::Schedule(desired) => dependent::schedule(access, found, desired, depth).await,
        Desired::Cluster(desired) => {
            dependent::users(access, found, desired, scope.users.get(id)).await?
        }
    };
    Some((id.to_owned(), dependent))
}

/// The resources on named hosts of which the read-only login sees only the name.
fn hidden_owners(scope: &Scope, ledgers: &HostResults) -> Vec<Problem> {
    let owners = ledgers.values().flatten().flat_map(|host| &host.owners);
    let hidden = owners.filter(|one| one.id.is_empty() && !scope.hosts.is_empty());
    let names: BTreeSet<_> = hidden.map(|one| &one.owner).collect();
    let problem = |name| {
        Problem::new(
            ProblemKind::NotReported,
            format!("{name} is not recorded for this read-only login"),
        )
    };
    names.into_iter().map(problem).collect()
}

/// Takes a resource's settings from its hosts, once they all record the same ones.
fn use_recorded_settings(resource: &mut Resource, ledgers: &HostResults) {
    let (name, id) = resource.identity();
    let owners = ledgers.values().flatten().flat_map(|host| &host.owners);
    let mut records =
        owners.filter(|one| one.owner == name && one.id == id).filter_map(Recorded::read);
    let agreed = records.next().filter(|first| records.all(|other| other.values == first.values));
    if let Some(mut recorded) = agreed.and_then(|one| Resource::read(&one.kind, &one.values)) {
        // Only the state has the SSH settings and the host keys.
        for node in recorded.nodes.values_mut() {
            if let Some(known) = resource.nodes.values().find(|known| known.host == node.host) {
                node.clone_from(known);
            }
        }
        *resource = recorded;
    }
}

/// Resources that are in the ledgers but not in the given states. If hosts were named, all of them
/// are returned. Otherwise only the dependents of the states' clusters are, which may be managed in
/// another state.
fn additional_resources(scope: &Scope, ledgers: &HostResults) -> Vec<Resource> {
    let mut known: BTreeSet<_> = scope.resources.iter().map(Resource::identity).collect();
    let clusters: BTreeSet<&str> =
        scope.resources.iter().filter_map(Resource::cluster_id).collect();
    let mut owners: Vec<&OwnerFact> =
        ledgers.values().flatten().flat_map(|host| &host.owners).collect();
    owners.sort_by(|one, other| (&one.owner, &one.id).cmp(&(&other.owner, &other.id)));
    let mut additional = Vec::new();
    for owner in owners {
        let identity = (owner.owner.clone(), owner.id.clone());
        if known.contains(&identity) {
            continue;
        }
        let recorded = Recorded::read(owner);
        let Some(resource) = recorded.and_then(|one| Resource::read(&one.kind, &one.values)) else {
            continue;
        };
        let is_dependent = resource.cluster_id().is_some_and(|id| clusters.contains(id));
        if !scope.hosts.is_empty() || is_dependent {
            known.insert(identity);
            additional.push(resource);
        }
    }
    additional
}

/// Returns the facts of each resource. A host that failed in `ledgers` is not tried again.
async fn observe(
    access: &HostAccess,
    resources: &[Resource],
    ledgers: &HostResults,
    depth: Depth<'_>,
) -> (Vec<Observed>, BTreeMap<usize, Problem>) {
    let mut results = vec![BTreeMap::new(); resources.len()];
    let mut parts: HashMap<(SshTarget, Option<usize>), Vec<Part>> = HashMap::new();
    for (index, resource) in resources.iter().enumerate() {
        // A dial to an unreachable node shows nothing new, and would take its whole timeout.
        let dead =
            resource.nodes.values().filter(|node| access.reachable_target(node, ledgers).is_err());
        let dead: BTreeSet<&str> = dead
            .flat_map(|node| {
                [
                    Some(&*node.host),
                    node.address.as_deref(),
                    node.advertise.as_deref(),
                    node.client_address.as_deref(),
                    node.client_advertise.as_deref(),
                ]
            })
            .flatten()
            .collect();
        let is_dead = |(host, _): (&str, &str)| dead.contains(host.trim_matches(['[', ']']));
        for (key, node) in &resource.nodes {
            let Ok(key) = NodeKey::parse(key) else {
                continue;
            };
            match access.reachable_target(node, ledgers) {
                Ok(target) => {
                    let mut request = facts::with_records(resource.request(&key, depth));
                    request.dials.retain(|dial| !dial.rsplit_once(':').is_some_and(is_dead));
                    request.handshakes.retain(|query| {
                        !Endpoint::split(&query.endpoint).is_some_and(|url| dead.contains(url.host))
                    });
                    // A report answers each resource's request on its own.
                    let batch = target.profile.is_read_only.then_some(index);
                    parts.entry((target, batch)).or_default().push(Part {
                        resource: index,
                        key,
                        request,
                    });
                }
                Err(reason) => {
                    results[index].insert(key, Err(reason));
                }
            }
        }
    }
    let started_ms = now_ms();
    let calls = parts.into_iter().map(|((target, _), parts)| async move {
        let result = access.observe(&target, batch::merge(&parts)).await;
        batch::split(parts, result)
    });
    for (part, result) in join_all(calls).await.into_iter().flatten() {
        let (owner, _) = resources[part.resource].identity();
        results[part.resource]
            .insert(part.key, result.map(|response| facts::from_response(response, &owner)));
    }
    let mut observed = Vec::new();
    let mut unknown = BTreeMap::new();
    for (index, (resource, results)) in resources.iter().zip(results).enumerate() {
        let (facts, problem) = to_facts(resource, results);
        observed.push(Observed::during(facts, started_ms..=now_ms()));
        unknown.extend(problem.map(|problem| (index, problem)));
    }
    (observed, unknown)
}

/// See [`read_only::unknown`].
fn to_facts(
    resource: &Resource,
    results: BTreeMap<NodeKey, Result<HostFacts, Unobserved>>,
) -> (facts::Facts, Option<Problem>) {
    let unreported = results.iter().filter_map(|(key, result)| {
        let error = result.as_ref().err().filter(|error| error.is_read_only_failure)?;
        Some((key.clone(), error.reason.clone()))
    });
    let unknown =
        read_only::unknown(&unreported.collect(), |key| &resource.nodes[key.as_str()].host);
    let fact = |result: Result<_, Unobserved>| match &unknown {
        Some(problem) => Fact::Unknown(problem.sentence.clone()),
        None => result.map_or_else(|error| Fact::Unknown(error.reason), Fact::Known),
    };
    (results.into_iter().map(|(key, result)| (key, fact(result))).collect(), unknown)
}

fn recent_steps(ledgers: &HostResults) -> Vec<String> {
    let lines = ledgers.values().flatten().flat_map(|host| &host.log);
    let step = |line: &String| {
        let line: serde_json::Value = serde_json::from_str(line).ok()?;
        let field = |name: &str| line[name].as_str().map_or_default(host::sanitize);
        (line["call"] == STEP_CALL).then(|| ["time", "owner", "subject"].map(field))
    };
    let mut steps: Vec<_> = lines.filter_map(step).collect();
    // The sort is stable, so the steps of one second keep their order.
    steps.sort_by(|one, other| one[..2].cmp(&other[..2]));
    let latest = steps.iter().skip(steps.len().saturating_sub(RECENT_STEPS));
    latest.map(|[time, owner, step]| format!("{time}  {owner}: {step}")).collect()
}
