//! The observation requests for the hosts of members.

mod old_members;

use std::{net::SocketAddr, time::Duration};

use futures::future::join_all;
use host::proto::{
    CertificateQuery, EtcdQuery, FileQuery, ListenerQuery, ObserveRequest, ReadRbacRequest,
    RecordedCalls,
};
pub(super) use old_members::{add_old_members, old_member};
pub(crate) use old_members::{old_member_requests, store_old_members};
use planner::{
    etcd_cluster::{
        ClusterState, Desired, Observed, Role,
        copies::are_needed,
        names,
        phases::without_data,
        preflight::Reach,
        render::{admitted, compaction_units, defragmentation_units, queries, revocation_timer},
        spec::{Trust, kept_stem},
        state::{Departure, added, election_wait, other_trusted_roots, peer_ports},
    },
    host::disk_space,
    name::NodeKey,
    observation::facts::Fact,
    release::{tools, version::security_update},
};
use runtime::diagnostics::HostError;
use tokio::time::{Instant, sleep};

use crate::remote::{
    archives::Supply,
    copies::{
        Buckets, {self},
    },
    facts::{Facts, from_response, with_records},
    hosts::{Hosts, observe_hosts},
    requests::file_queries,
};

/// The timeout for a former member that is already known to be down.
const DOWN_TIMEOUT_MS: u32 = 500;

/// The client URLs of former members that need not delay every observation of an apply.
#[derive(Default)]
pub(super) struct Departed {
    /// They are not in the member list, so their health does not count.
    removed: Vec<String>,
    /// The refresh could not reach their hosts, and they were not healthy since.
    down: Vec<String>,
}

impl Departed {
    pub(super) fn of(desired: &Desired, known: &Observed, last: &Observed) -> Self {
        let state = ClusterState::new(desired, last);
        let mut departed = Self::default();
        for former in &desired.change.former {
            let is_unreachable = matches!(known.hosts.get(&former.key), Some(Fact::Unknown(_)));
            match state.departure(former) {
                Departure::Removed => departed.removed.push(former.client_url.clone()),
                // If there are several former members, one that returns may be needed for the
                // removal of another.
                Departure::Unhealthy if is_unreachable && desired.change.former.len() == 1 => {
                    departed.down.push(former.client_url.clone());
                }
                Departure::Unhealthy | Departure::MayVote => {}
            }
        }
        departed
    }
}

/// What an observation tests in addition.
#[derive(Clone, Copy)]
struct Probes<'a> {
    departed: &'a Departed,
    /// Whether each host reaches the CA.
    ca: bool,
    /// Whether each member commits a raft entry.
    commits: bool,
}

/// Observes all hosts concurrently, and again those whose data appears lost: it may have been
/// created during the first round, or be in other directories than configured.
pub(super) async fn all(
    hosts: &Hosts,
    desired: &Desired,
    limit: Duration,
) -> (Facts, Vec<HostError>) {
    before_wave(hosts, desired, limit, false, &Departed::default()).await
}

/// Like [`all`], during a run. With `tries_ca`, each host also probes the CA.
pub(super) async fn before_wave(
    hosts: &Hosts,
    desired: &Desired,
    limit: Duration,
    tries_ca: bool,
    departed: &Departed,
) -> (Facts, Vec<HostError>) {
    let probes = Probes { departed, ca: tries_ca, commits: true };
    Box::pin(with_probes(hosts, desired, limit, probes)).await
}

/// Like [`all`], for a refresh, which disrupts no member and so need not make them write to disk.
pub(super) async fn refresh(
    hosts: &Hosts,
    desired: &Desired,
    limit: Duration,
) -> (Facts, Vec<HostError>) {
    let probes = Probes { departed: &Departed::default(), ca: true, commits: false };
    let started = Instant::now();
    let (facts, failures) = loop {
        // An unreachable host delays the result, so what counts is when the members were queried.
        let waited = started.elapsed();
        let (facts, failures) = Box::pin(with_probes(hosts, desired, limit, probes)).await;
        let observed = Observed::of(facts);
        if waited >= election_wait(desired, &observed).min(limit) {
            break (observed.hosts, failures);
        }
        sleep(Duration::from_secs(1)).await;
    };
    let mut observed = Observed::of(add_members_in_rotation(hosts, desired, facts, limit).await);
    if let Some(update) = security_update(&desired.version) {
        Supply::new(hosts, &desired.archives).add_etcd(&update, &mut observed.hosts).await;
    }
    if are_needed(&ClusterState::new(desired, &observed)) {
        Box::pin(copies::add(hosts, desired, &mut observed, Buckets::Listed)).await;
    }
    (observed.hosts, failures)
}

async fn with_probes(
    hosts: &Hosts,
    desired: &Desired,
    limit: Duration,
    probes: Probes<'_>,
) -> (Facts, Vec<HostError>) {
    let (facts, failures) = observe_nodes(hosts, desired, limit, probes).await;
    let observed = Observed::of(facts);
    let added = added(&ClusterState::new(desired, &observed));
    if added.is_empty() {
        return (observed.hosts, failures);
    }
    // Their removal depends on their health, which the first round did not query.
    let mut desired = desired.clone();
    desired.change.former.extend(added);
    Box::pin(observe_nodes(hosts, &desired, limit, probes)).await
}

async fn observe_nodes(
    hosts: &Hosts,
    desired: &Desired,
    limit: Duration,
    probes: Probes<'_>,
) -> (Facts, Vec<HostError>) {
    let owner = names::owner(&desired.name);
    // Probing an unreachable CA takes seconds, and steps that need no certificate must not wait for
    // that.
    let issuers = if probes.ca { vec![desired.issuer.file_path()] } else { Vec::new() };
    let request = |key: &NodeKey| {
        let mut request = request(desired, key);
        request.issuers.clone_from(&issuers);
        // The first query is for the node's own member, which may have the URL of a former one.
        let mut others = request.etcd.split_off(1);
        others.retain(|query| !probes.departed.removed.contains(&query.endpoint));
        for query in &mut others {
            if probes.departed.down.contains(&query.endpoint) {
                query.timeout_ms = DOWN_TIMEOUT_MS;
            }
        }
        request.etcd.extend(others);
        for query in &mut request.etcd {
            query.lazy_alarms = !probes.commits;
        }
        if probes.commits {
            return request;
        }
        with_network(request, desired, key, |other| !hosts.has_just_failed(other))
    };
    let (facts, failures) = observe_hosts(hosts, &owner, limit, request).await;
    let mut observed = Observed::of(facts);
    let observe_again = |observed: &Observed, key: &NodeKey| {
        let mut request = request(key);
        request.files.extend(data(&observed.located(desired, key), key));
        let key = key.clone();
        let owner = &owner;
        async move {
            let response =
                tokio::time::timeout(limit, hosts.observe(&key, with_records(request))).await;
            Some(Fact::Known(from_response(response.ok()?.ok()?, owner)))
        }
    };
    for key in desired.nodes.keys() {
        if observed.is_on_other_disks(desired, key) {
            // Data that was not checked must not count as lost.
            let fact = observe_again(&observed, key)
                .await
                .unwrap_or_else(|| Fact::Unknown("it stopped responding".to_owned()));
            observed.hosts.insert(key.clone(), fact);
        }
    }
    add_old_members(hosts, desired, &mut observed, limit).await;
    // This comes last, so that no member list is newer than this observation.
    for key in without_data(&ClusterState::new(desired, &observed)) {
        if let Some(mut fact) = observe_again(&observed, key).await {
            if let (Fact::Known(now), Some(before)) = (&mut fact, observed.host(key)) {
                now.old_members.clone_from(&before.old_members);
            }
            observed.hosts.insert(key.clone(), fact);
        }
    }
    super::takeover::add_originals(hosts, desired, &mut observed, limit).await;
    let supply = Supply::new(hosts, &desired.archives);
    supply.add_tools(&[tools::STEP], &owner, &mut observed.hosts).await;
    (observed.hosts, failures)
}

/// Queries members again that an unfinished CA rotation or takeover has moved to other roots. The
/// plan that resumes it needs their member list.
async fn add_members_in_rotation(
    hosts: &Hosts,
    desired: &Desired,
    facts: Facts,
    limit: Duration,
) -> Facts {
    let mut observed = Observed::of(facts);
    // Such members no longer accept the previous tool's certificates.
    let with_issuer = desired.with(|next| {
        next.trust = Trust::Issuer;
        next.change.ends_takeover = false;
    });
    let queries = desired.nodes.keys().filter_map(|key| {
        let query = EtcdQuery {
            ca_path: other_trusted_roots(desired, &observed, key)?.to_owned(),
            ..member(&with_issuer, key)
        };
        let request = ObserveRequest { etcd: vec![query], ..ObserveRequest::default() };
        Some(async move { (key, tokio::time::timeout(limit, hosts.observe(key, request)).await) })
    });
    let queries: Vec<_> = queries.collect();
    for (key, response) in join_all(queries).await {
        if let Ok(Ok(response)) = response
            && let Some(Fact::Known(host)) = observed.hosts.get_mut(key)
        {
            host.etcd_in_rotation = from_response(response, "").etcd.filter(|etcd| etcd.reachable);
        }
    }
    observed.hosts
}

/// The first round of [`refresh`], and what an `etcd_rbac` reads.
pub(super) fn recorded_calls(desired: &Desired, key: &NodeKey) -> RecordedCalls {
    let mut observe = with_network(request(desired, key), desired, key, |_| true);
    observe.issuers = vec![desired.issuer.file_path()];
    observe.etcd.iter_mut().for_each(|query| query.lazy_alarms = true);
    // Listing all processes would reveal the settings of every etcd on the host, so a takeover
    // stays unknown.
    observe.all_processes = false;
    let users = ReadRbacRequest { etcd: Some(member(desired, key)) };
    RecordedCalls {
        observe: Some(observe),
        read_rbac: desired.admin_user.is_some().then_some(users),
    }
}

/// How the helper on a node's host reaches its member.
pub(crate) fn member(desired: &Desired, key: &NodeKey) -> EtcdQuery {
    if desired.change.ends_takeover {
        let before = desired.with(|next| {
            next.trust = Trust::PreviousTool;
            next.change.ends_takeover = false;
        });
        return member(&before, key);
    }
    let stem = match desired.trust {
        // Members that have not converged yet accept no other certificate.
        Trust::PreviousTool => kept_stem(&desired.name, key, Role::Server),
        Trust::Issuer | Trust::Both => desired.certificate_stem(key, Role::Client.as_str()),
    };
    if desired.trust != Trust::Issuer {
        // The previous tool's certificates are only certain to be valid for the name that clients
        // use.
        return EtcdQuery {
            endpoint: desired.client_url(&desired.nodes[key]),
            ca_path: desired.trusted_path(),
            certificate_path: format!("{stem}.crt"),
            key_path: format!("{stem}.key"),
            // This copy exists only where the member rejects its server certificate, or another one
            // was named.
            preferred_stem: if desired.trust == Trust::PreviousTool {
                kept_stem(&desired.name, key, Role::Client)
            } else {
                String::new()
            },
            ..EtcdQuery::default()
        };
    }
    EtcdQuery {
        endpoint: desired.local_endpoint(&desired.nodes[key]),
        ca_path: desired.verification_path(),
        certificate_path: format!("{stem}.crt"),
        key_path: format!("{stem}.key"),
        server_name: admitted(desired, Role::Server),
        configuration_path: desired.configuration_path(key),
        former_endpoint: desired
            .change
            .former_places
            .get(key)
            .map_or_default(|former| former.endpoint.clone()),
        ..EtcdQuery::default()
    }
}

/// Like [`member`], for a member on another host.
pub(super) fn remote_member(desired: &Desired, key: &NodeKey, endpoint: String) -> EtcdQuery {
    EtcdQuery {
        endpoint,
        configuration_path: String::new(),
        former_endpoint: String::new(),
        ..member(desired, key)
    }
}

/// How the helper on a node's host reaches departing members, and those that a forced new cluster
/// would exclude.
fn other_member_queries(desired: &Desired, key: &NodeKey) -> Vec<EtcdQuery> {
    let former = desired.change.former.iter().map(|former| former.client_url.clone());
    let exceptions = desired.change.exceptions.iter().flat_map(|exceptions| &exceptions.without);
    let left = exceptions.filter(|other| *other != key);
    let left = left.map(|other| desired.client_url(&desired.nodes[other]));
    let query = |endpoint| remote_member(desired, key, endpoint);
    former.chain(left).map(query).collect()
}

/// Queries whether the member left by an earlier creation was started and has a leader.
pub(super) fn leftover(reach: &Reach) -> ObserveRequest {
    ObserveRequest {
        files: vec![FileQuery { path: reach.wal.clone(), content: false }],
        etcd: vec![EtcdQuery {
            endpoint: reach.endpoint.clone(),
            ca_path: reach.ca_path.clone(),
            certificate_path: format!("{}.crt", reach.client_stem),
            key_path: format!("{}.key", reach.client_stem),
            ..EtcdQuery::default()
        }],
        ..ObserveRequest::default()
    }
}

/// The request before a creation. It also probes peer connectivity, since no member is listening
/// yet that the probe could disturb.
pub(super) fn before_creation(desired: &Desired, key: &NodeKey) -> ObserveRequest {
    ObserveRequest {
        dials: peer_ports(desired, key),
        firewall_address: desired.nodes[key].address.to_string(),
        ..request(desired, key)
    }
}

/// Diagnoses a member that does not start: its log, and whether its host can reach the peers.
pub(super) fn diagnose_start(desired: &Desired, key: &NodeKey) -> ObserveRequest {
    let unit = names::unit(&desired.name, key);
    ObserveRequest {
        units: vec![unit.clone()],
        reasons: vec![unit],
        names: desired.advertised_names(key),
        dials: peer_ports(desired, key),
        firewall_address: desired.nodes[key].address.to_string(),
        ..ObserveRequest::default()
    }
}

/// Queries whether a member that is starting serves its peers yet.
pub(super) fn peer_port(desired: &Desired, key: &NodeKey) -> ObserveRequest {
    let own = SocketAddr::from((desired.nodes[key].address, desired.peer_port));
    let endpoint = format!("https://{own}");
    ObserveRequest {
        units: vec![names::unit(&desired.name, key)],
        peer_ports: vec![EtcdQuery { endpoint, timeout_ms: 1000, ..as_peer(desired, key) }],
        ..ObserveRequest::default()
    }
}

/// The credentials with which the member of a node connects to its peers.
fn as_peer(desired: &Desired, key: &NodeKey) -> EtcdQuery {
    let stem = match desired.trust {
        Trust::PreviousTool => kept_stem(&desired.name, key, Role::Peer),
        Trust::Issuer | Trust::Both => desired.certificate_stem(key, Role::Peer.as_str()),
    };
    EtcdQuery {
        ca_path: desired.trusted_path(),
        certificate_path: format!("{stem}.crt"),
        key_path: format!("{stem}.key"),
        ..EtcdQuery::default()
    }
}

/// Queries whether a host is drained.
pub(super) fn drain(desired: &Desired, key: &NodeKey) -> ObserveRequest {
    let units = vec![names::unit(&desired.name, key), names::DRAIN_UNIT.to_owned()];
    ObserveRequest { units, ..ObserveRequest::default() }
}

/// Queries the existence and permissions of files, and a user's account.
pub(super) fn access(paths: Vec<String>, user: &str) -> ObserveRequest {
    let query = |path| FileQuery { path, content: false };
    ObserveRequest {
        files: paths.into_iter().map(query).collect(),
        users: vec![user.to_owned()],
        ..ObserveRequest::default()
    }
}

/// Queries whether the members' new ports are free, and whether their names resolve.
pub(super) fn ports_and_names(desired: &Desired, key: &NodeKey) -> ObserveRequest {
    ObserveRequest {
        ports: desired.ports().into_iter().map(u32::from).collect(),
        listeners: vec![listeners(desired, key)],
        names: desired.advertised_names(key),
        firewall_address: desired.nodes[key].address.to_string(),
        ..ObserveRequest::default()
    }
}

/// Queries whether a member's directories exist and contain its data.
pub(super) fn data(desired: &Desired, key: &NodeKey) -> Vec<FileQuery> {
    let paths = desired.paths(key);
    let all = paths.contents().into_iter().chain(paths.directories());
    all.map(|path| FileQuery { path, content: false }).collect()
}

/// Where the member of a node listens for clients and peers.
fn listeners(desired: &Desired, key: &NodeKey) -> ListenerQuery {
    let node = &desired.nodes[key];
    let for_clients = desired.client_address.of(node).into_iter();
    let for_clients = for_clients.map(|address| (address, desired.client_port));
    let addresses = for_clients.chain([(node.address, desired.peer_port)]);
    ListenerQuery {
        owner: names::owner(&desired.name),
        unit: names::unit(&desired.name, key),
        addresses: addresses.map(|address| SocketAddr::from(address).to_string()).collect(),
    }
}

/// Queries everything that drift, plan and status are derived from.
pub(super) fn request(desired: &Desired, key: &NodeKey) -> ObserveRequest {
    let renewals = Role::ALL.map(|role| names::renewal(&desired.name, role.as_str()));
    let renewals =
        renewals.iter().flat_map(|stem| [format!("{stem}.timer"), format!("{stem}.service")]);
    let [compaction, _] = compaction_units(&desired.name);
    let [defragmentation, _] = defragmentation_units(&desired.name);
    let others = desired.nodes.iter().filter(|(other, _)| *other != key);
    let (dials, firewall_address) = if desired.change.former_places.is_empty() {
        (Vec::new(), String::new())
    } else {
        (peer_ports(desired, key), desired.nodes[key].address.to_string())
    };
    ObserveRequest {
        dials,
        firewall_address,
        names: desired.advertised_names(key),
        reasons: vec![names::unit(&desired.name, key)],
        listeners: vec![listeners(desired, key)],
        files: file_queries(queries(desired, key)),
        peers: others.map(|(_, node)| node.address.to_string()).collect(),
        units: std::iter::once(names::unit(&desired.name, key))
            .chain(renewals)
            .chain([names::DRAIN_UNIT.to_owned(), compaction])
            .chain(revocation_timer(desired))
            .chain(desired.defragmentation_hour.map(|_| defragmentation))
            .collect(),
        certificates: certificate_queries(desired, key),
        etcd: std::iter::once(member(desired, key))
            .chain(other_member_queries(desired, key))
            .collect(),
        all_processes: desired.trust == Trust::PreviousTool,
        ports: desired.ports().into_iter().map(u32::from).collect(),
        users: vec![desired.user.clone()],
        owners: vec![names::owner(&desired.name)],
        space: desired
            .disks
            .by_attribute()
            .map(|(_, path)| path)
            .chain([disk_space::BINARIES.0, desired.disks.home()])
            .map(str::to_owned)
            .chain(desired.disks.paths_of_rename(&desired.name, key))
            .collect(),
        ..ObserveRequest::default()
    }
}

/// Adds the probes of who answers where, which a refresh and `status` report. A link counts only if
/// both of its hosts are observed, so a node that is not `is_probed` saves the wait for a dead one.
pub(crate) fn with_network(
    mut request: ObserveRequest,
    desired: &Desired,
    key: &NodeKey,
    is_probed: impl Fn(&NodeKey) -> bool,
) -> ObserveRequest {
    for (_, node) in desired.nodes.iter().filter(|(other, _)| *other != key && is_probed(other)) {
        request
            .handshakes
            .push(EtcdQuery { endpoint: desired.peer_url(node), ..as_peer(desired, key) });
        if node.client_advertise.as_ref().is_some_and(|name| request.names.contains(name)) {
            let query = remote_member(desired, key, desired.client_url(node));
            request.handshakes.push(EtcdQuery { server_name: String::new(), ..query });
        }
    }
    request
}

fn certificate_queries(desired: &Desired, key: &NodeKey) -> Vec<CertificateQuery> {
    let mut certificates = Role::ALL
        .map(|role| {
            let stem = desired.certificate_stem(key, role.as_str());
            CertificateQuery {
                path: format!("{stem}.crt"),
                key_path: format!("{stem}.key"),
                root_path: desired.issuer.root_path(),
                root_fingerprint: desired.issuer.fingerprint.clone().unwrap_or_default(),
            }
        })
        .to_vec();
    certificates
        .push(CertificateQuery { path: desired.issuer.root_path(), ..CertificateQuery::default() });
    if desired.trust != Trust::Issuer {
        certificates
            .push(CertificateQuery { path: desired.trusted_path(), ..CertificateQuery::default() });
        certificates.extend(Role::ALL.map(|role| {
            let stem = kept_stem(&desired.name, key, role);
            CertificateQuery {
                path: format!("{stem}.crt"),
                key_path: format!("{stem}.key"),
                ..CertificateQuery::default()
            }
        }));
    }
    certificates
}
