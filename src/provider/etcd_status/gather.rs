//! One observation per host for all that is asked of it.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    sync::Arc,
    time::Duration,
};

use futures::future::join_all;
use host::{
    Pool, Target,
    proto::{ObserveRequest, ObserveResponse, OwnerFact},
};
use planner::{
    etcd_status::{
        Attached, Authority, Cluster, Finding, Fleet, Health, Instant, Problem, diagnose,
    },
    facts::{Fact, HostFacts},
    name::NodeKey,
    node::NodeConfig,
    observed::Observed,
};

use super::object::{Depth, Desired, Object, read};
use crate::{
    common::now_ms,
    context::{BadTarget, Context},
    facts,
    recorded::Recorded,
    report::chain,
};

/// Works out how to log in to a host.
type Route = dyn Fn(&NodeConfig) -> Result<Target, BadTarget> + Send + Sync;

/// How hosts are reached.
pub(crate) struct Reach {
    pub(crate) pool: Pool,
    pub(crate) route: Box<Route>,
    /// Limit for observing a host.
    pub(crate) limit: Duration,
}

/// What a caller wants to know of.
#[derive(Default)]
pub(crate) struct Asked {
    /// Resources of states.
    pub(crate) objects: Vec<Arc<Object>>,
    /// Hosts of which everything is wanted that the provider made there.
    pub(crate) hosts: Vec<NodeConfig>,
}

/// Limit for observing a host within a run of the provider.
const LIMIT: Duration = Duration::from_secs(20);

/// A host that was asked, or why it was not.
type Answer = Result<ObserveResponse, String>;

/// What the provider wrote down on hosts.
type Ledgers = HashMap<Target, Answer>;

/// All that was seen.
pub(crate) struct Seen {
    objects: Vec<(Arc<Object>, Observed)>,
    /// Hosts that could not be asked.
    problems: Vec<Problem>,
    /// What was done on the hosts lately, each line with the host, the newest last.
    pub(crate) steps: Vec<String>,
}

/// Steps that are told of each host.
const STEPS: u32 = 8;

/// Looks at all hosts side by side: first what is there, then how it is.
pub(crate) async fn gather(reach: &Reach, asked: &Asked, depth: Depth) -> Seen {
    let nodes = asked
        .objects
        .iter()
        .flat_map(|object| object.nodes.values());
    let request = ObserveRequest {
        whole_ledger: true,
        log_lines: STEPS,
        ..ObserveRequest::default()
    };
    let ledgers = reach.ledgers(nodes.chain(&asked.hosts), &request).await;
    let mut objects = asked.objects.clone();
    objects.extend(found(asked, &ledgers).into_iter().map(Arc::new));
    let seen = reach.observe(&objects, &ledgers, depth).await;
    Seen {
        objects: objects.into_iter().zip(seen).collect(),
        problems: reach.silent(&asked.hosts, &ledgers),
        steps: steps(&ledgers),
    }
}

/// What hosts have beside the resources of states: everything on hosts that were named, and what belongs to a cluster of
/// a state but stands in another one.
fn found(asked: &Asked, ledgers: &Ledgers) -> Vec<Object> {
    let mut known: BTreeSet<_> = asked
        .objects
        .iter()
        .map(|object| object.identity())
        .collect();
    let clusters = asked
        .objects
        .iter()
        .filter_map(|object| object.cluster_id());
    let clusters: BTreeSet<&str> = clusters.collect();
    let mut facts: Vec<&OwnerFact> = ledgers
        .values()
        .flatten()
        .flat_map(|host| &host.owners)
        .collect();
    facts.sort_by(|one, other| (&one.owner, &one.id).cmp(&(&other.owner, &other.id)));
    let mut found = Vec::new();
    for fact in facts {
        let identity = (fact.owner.clone(), fact.id.clone());
        if known.contains(&identity) {
            continue;
        }
        let recorded = Recorded::read(fact);
        let Some(object) = recorded.and_then(|one| read(&one.kind, &one.values)) else {
            continue;
        };
        let belongs = object.cluster_id().is_some_and(|id| clusters.contains(id));
        if !asked.hosts.is_empty() || belongs {
            known.insert(identity);
            found.push(object);
        }
    }
    found
}

/// The newest lines of the logs of all hosts, as people read them.
fn steps(ledgers: &Ledgers) -> Vec<String> {
    let mut steps = BTreeSet::new();
    for (target, answer) in ledgers {
        for line in answer.iter().flat_map(|host| &host.log) {
            let line: serde_json::Value = serde_json::from_str(line).unwrap_or_default();
            let text = |name: &str| line[name].as_str().map(host::shown).unwrap_or_default();
            steps.insert(format!(
                "{}  {}  {}: {} {}, {}",
                text("time"),
                target.host,
                text("owner"),
                text("call"),
                text("subject"),
                text("outcome")
            ));
        }
    }
    let surplus = steps.len().saturating_sub(STEPS as usize);
    steps.into_iter().skip(surplus).collect()
}

impl Seen {
    /// Puts together what was seen of each.
    pub(crate) fn fleet(&self) -> Fleet {
        let (mut clusters, mut authorities) = (Vec::new(), Vec::new());
        let mut known = BTreeSet::new();
        for (object, seen) in &self.objects {
            match &object.desired {
                Desired::Cluster(desired) => {
                    known.insert(&*desired.id);
                    let attached = self.attached(&desired.id);
                    clusters.push(Cluster::new(desired, seen, &attached));
                }
                Desired::Authority(desired) => authorities.push(Authority::new(desired, seen)),
                Desired::Schedule(_) | Desired::Client(_) => {}
            }
        }
        // Their clusters were not asked for.
        let others = self.objects.iter().filter(|(object, _)| {
            let cluster = object.cluster_id();
            cluster.is_some_and(|id| !known.contains(id))
        });
        let others = others.filter_map(|(object, seen)| object.attached(seen));
        let mut problems = self.problems.clone();
        problems.extend(others.flat_map(|one| one.problems()));
        // Hosts that were wiped, or the wrong directory, must not pass a check.
        if self.objects.is_empty() && problems.is_empty() {
            problems.push(Problem {
                health: Health::Unknown,
                sentence: "no cluster and no CA was found".to_owned(),
            });
        }
        Fleet::new(Instant(now_ms()), clusters, authorities, problems)
    }

    /// What is wrong with the clusters of a name, and the commands that help.
    pub(crate) fn diagnose(&self, name: &str) -> Option<Vec<Finding>> {
        let mut found = None;
        for (object, seen) in &self.objects {
            if let Desired::Cluster(desired) = &object.desired
                && desired.name.as_str() == name
            {
                let findings = diagnose(desired, seen, &self.attached(&desired.id));
                found.get_or_insert_with(Vec::new).extend(findings);
            }
        }
        found
    }

    fn attached(&self, cluster: &str) -> Vec<Attached> {
        let own = self
            .objects
            .iter()
            .filter(|(object, _)| object.cluster_id() == Some(cluster));
        own.filter_map(|(object, seen)| object.attached(seen))
            .collect()
    }
}

impl Reach {
    /// As the provider reaches its hosts.
    pub(crate) fn of(context: &Arc<Context>) -> Self {
        let own = Arc::clone(context);
        Self {
            pool: context.pool.clone(),
            route: Box::new(move |node| own.target(node)),
            limit: LIMIT,
        }
    }

    /// Those of the named hosts that could not be asked.
    pub(crate) fn silent(&self, hosts: &[NodeConfig], ledgers: &Ledgers) -> Vec<Problem> {
        let problem = |node: &NodeConfig| {
            let target = (self.route)(node).map_err(|bad| bad.why);
            let why = match target.map(|target| ledgers.get(&target)) {
                Ok(Some(Err(why))) => why.clone(),
                Err(why) => why,
                Ok(_) => return None,
            };
            Some(Problem {
                health: Health::Unknown,
                sentence: format!("{} could not be asked: {why}", node.host),
            })
        };
        hosts.iter().filter_map(problem).collect()
    }

    /// Asks each of these hosts once.
    pub(crate) async fn ledgers<'a>(
        &self,
        nodes: impl Iterator<Item = &'a NodeConfig>,
        request: &ObserveRequest,
    ) -> Ledgers {
        let targets: HashSet<Target> = nodes.filter_map(|node| (self.route)(node).ok()).collect();
        let asked = targets.into_iter().map(|target| async move {
            let answer = self.ask(&target, request.clone()).await;
            (target, answer)
        });
        join_all(asked).await.into_iter().collect()
    }

    /// Looks at all objects, at each host once. A host that did not answer just now is not asked again.
    async fn observe(
        &self,
        objects: &[Arc<Object>],
        ledgers: &Ledgers,
        depth: Depth,
    ) -> Vec<Observed> {
        let mut facts: Vec<BTreeMap<NodeKey, Fact<HostFacts>>> =
            vec![BTreeMap::new(); objects.len()];
        let mut parts: HashMap<Target, Vec<Part>> = HashMap::new();
        for (index, object) in objects.iter().enumerate() {
            for (key, node) in &object.nodes {
                let Ok(key) = NodeKey::parse(key) else {
                    continue;
                };
                let target = (self.route)(node).map_err(|bad| bad.why);
                let unreachable = |target: &Target| match ledgers.get(target) {
                    Some(Err(why)) => Some(why.clone()),
                    _ => None,
                };
                let why = match &target {
                    Ok(target) => unreachable(target),
                    Err(why) => Some(why.clone()),
                };
                match (target, why) {
                    (Ok(target), None) => parts.entry(target).or_default().push(Part {
                        object: index,
                        request: object.request(&key, depth),
                        key,
                    }),
                    (_, why) => {
                        let why = why.unwrap_or_default();
                        facts[index].insert(key, Fact::Unknown(why));
                    }
                }
            }
        }
        let asked = parts.into_iter().map(|(target, parts)| async move {
            let answer = self.ask(&target, merged(&parts)).await;
            (parts, answer)
        });
        for (parts, answer) in join_all(asked).await {
            for (part, response) in split(parts, answer) {
                let (owner, _) = objects[part.object].identity();
                let fact = match response {
                    Ok(response) => Fact::Known(facts::from_response(response, &owner)),
                    Err(why) => Fact::Unknown(why),
                };
                facts[part.object].insert(part.key, fact);
            }
        }
        facts.into_iter().map(Observed::of).collect()
    }

    pub(crate) async fn ask(&self, target: &Target, request: ObserveRequest) -> Answer {
        let look = async {
            let node = self.pool.node(target).await;
            let node = node.map_err(|error| chain(&error))?;
            let answer = node.call_within(self.limit, "Observe", |mut client| async move {
                client.observe(request).await
            });
            answer.await.map_err(|error| error.to_string())
        };
        let answer = tokio::time::timeout(self.limit, look).await;
        answer.unwrap_or_else(|_| {
            Err(format!(
                "it did not answer within {} s",
                self.limit.as_secs()
            ))
        })
    }
}

/// What one object wants to know of a host.
struct Part {
    object: usize,
    key: NodeKey,
    request: ObserveRequest,
}

/// One question for all of them. What several ask for is looked at once.
fn merged(parts: &[Part]) -> ObserveRequest {
    let mut whole = ObserveRequest::default();
    for ObserveRequest {
        files,
        units,
        certificates,
        etcd,
        cas,
        ports,
        users,
        owners,
        space,
        peers,
        issuers,
        dials,
        reasons,
        listeners,
        names,
        ..
    } in parts.iter().map(|part| part.request.clone())
    {
        for file in files {
            match whole.files.iter_mut().find(|other| other.path == file.path) {
                Some(other) => other.content |= file.content,
                None => whole.files.push(file),
            }
        }
        let is_new = |one: &_| !whole.certificates.contains(one);
        let certificates: Vec<_> = certificates.into_iter().filter(is_new).collect();
        whole.certificates.extend(certificates);
        whole.etcd.extend(etcd);
        whole.cas.extend(cas);
        add(&mut whole.units, units);
        add(&mut whole.ports, ports);
        add(&mut whole.users, users);
        add(&mut whole.owners, owners);
        add(&mut whole.space, space);
        add(&mut whole.peers, peers);
        add(&mut whole.issuers, issuers);
        add(&mut whole.dials, dials);
        add(&mut whole.reasons, reasons);
        add(&mut whole.listeners, listeners);
        add(&mut whole.names, names);
    }
    whole
}

fn add<T: PartialEq>(whole: &mut Vec<T>, more: Vec<T>) {
    for one in more {
        if !whole.contains(&one) {
            whole.push(one);
        }
    }
}

/// The answer for each of them. Members and CAs come in the order in which they were asked for; everything else is found
/// by its name.
fn split(parts: Vec<Part>, answer: Answer) -> Vec<(Part, Answer)> {
    let mut answer = answer;
    let (mut etcd, mut cas) = match &mut answer {
        Ok(response) => (
            std::mem::take(&mut response.etcd).into_iter(),
            std::mem::take(&mut response.cas).into_iter(),
        ),
        Err(_) => Default::default(),
    };
    if let Ok(response) = &mut answer {
        // From several addresses, it is unclear which calls the members of which cluster.
        if response.sources.len() > 1 && parts.len() > 1 {
            response.sources.clear();
        }
    }
    let of_part = |part: Part| {
        let answer = answer.clone().map(|response| ObserveResponse {
            etcd: etcd.by_ref().take(part.request.etcd.len()).collect(),
            cas: cas.by_ref().take(part.request.cas.len()).collect(),
            ..response
        });
        (part, answer)
    };
    parts.into_iter().map(of_part).collect()
}

#[cfg(test)]
mod tests {
    use host::proto::{EtcdFact, EtcdQuery, FileQuery};

    use super::*;

    fn part(object: usize, path: &str, content: bool, members: usize) -> Part {
        let path = path.to_owned();
        Part {
            object,
            key: NodeKey::parse("1").expect("a key"),
            request: ObserveRequest {
                files: vec![FileQuery { path, content }],
                etcd: vec![EtcdQuery::default(); members],
                ..ObserveRequest::default()
            },
        }
    }

    #[test]
    fn a_host_is_asked_once_and_each_object_gets_its_own_members() {
        let parts = vec![
            part(0, "/a", false, 1),
            part(1, "/a", true, 0),
            part(2, "/b", false, 2),
        ];
        let whole = merged(&parts);
        assert_eq!(whole.files.len(), 2);
        assert!(whole.files[0].content, "one of them wants it");
        let fact = |id| EtcdFact {
            member_id: id,
            ..EtcdFact::default()
        };
        let response = ObserveResponse {
            etcd: vec![fact(1), fact(2), fact(3)],
            ..ObserveResponse::default()
        };
        let ids = |answer: Answer| {
            let etcd = answer.expect("an answer").etcd.into_iter();
            etcd.map(|fact| fact.member_id).collect::<Vec<_>>()
        };
        let answers = split(parts, Ok(response)).into_iter();
        let answers: Vec<_> = answers
            .map(|(part, answer)| (part.object, ids(answer)))
            .collect();
        assert_eq!(answers, [(0, vec![1]), (1, vec![]), (2, vec![2, 3])]);
    }
}
