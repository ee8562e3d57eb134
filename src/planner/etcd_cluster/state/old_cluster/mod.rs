//! The members of the cluster that a migration joins, as their client API shows them. Nothing else is known about them.

use std::collections::BTreeSet;

use formats::quorum::Quorum;

use crate::{
    etcd_cluster::{
        change::Desired,
        names,
        state::{
            membership::{Standing, is_of_node, label, old_members, standing},
            quota::{is_nearly_full, mebibytes},
        },
    },
    name::NodeKey,
    observation::{
        facts::{EtcdFact, HostFacts, MemberFact},
        observed::Observed,
    },
    release::version,
};

/// Whether the old members must be queried: a migration is in progress, and they are not known to have left.
pub fn may_have_old_members(desired: &Desired, observed: &Observed) -> bool {
    let is_unknown = observed.members().is_none();
    desired.is_migrating() && (is_unknown || !old_members(desired, observed).is_empty())
}

/// Whether any old member has left the member list, which ends the chance of a rollback.
pub(crate) fn is_removal_started(desired: &Desired, observed: &Observed) -> bool {
    old_members(desired, observed).len() < desired.migration.endpoints.len()
}

/// Whether clients can have moved: all nodes are voters, or a quorum of them is and old members are being removed.
pub(crate) fn has_joined(desired: &Desired, observed: &Observed) -> bool {
    let is_voter = |key: &&NodeKey| matches!(standing(desired, observed, key), Standing::Voter(_));
    let (nodes, voters) = (
        desired.nodes.len(),
        desired.nodes.keys().filter(is_voter).count(),
    );
    voters == nodes
        || (is_removal_started(desired, observed) && Quorum::of(nodes).is_met_by(voters))
}

/// Whether the default `data_dir` on a host is left as it is, because an old member may use it and no new one does. Some
/// releases of 3.4 do not start unless their data directory has the mode 0700.
pub(crate) fn spares_home(desired: &Desired, host: &HostFacts) -> bool {
    let is_foreign = host
        .files
        .get(names::HOME)
        .is_some_and(|home| !home.is_created);
    desired.migration.joins() && is_foreign && attribute_in_home(desired).is_none()
}

/// The first of `data_dir` and `wal_dir` that is in the default `data_dir`.
pub(crate) fn attribute_in_home(desired: &Desired) -> Option<&'static str> {
    let is_inside = |path: &str| format!("{path}/").starts_with(&format!("{}/", names::HOME));
    let mut disks = desired.disks.by_attribute();
    disks
        .find(|(_, path)| is_inside(path))
        .map(|(attribute, _)| attribute)
}

/// A healthy old member that can receive membership requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OldPeer {
    /// The node whose host reached it.
    pub via: NodeKey,
    /// Its client URL.
    pub endpoint: String,
    /// Its ID in the member list.
    pub member_id: u64,
    /// Whether it is the leader.
    pub leads: bool,
}

/// A healthy old member, preferably the leader.
pub fn old_peer(observed: &Observed) -> Option<OldPeer> {
    let responses = observed.old_responses();
    let peers = responses
        .filter(|(_, _, etcd)| observed.is_serving_voter(etcd))
        .map(|(via, endpoint, etcd)| OldPeer {
            via: via.clone(),
            endpoint: endpoint.to_owned(),
            member_id: etcd.member_id,
            leads: etcd.leader_id == etcd.member_id,
        });
    peers.min_by_key(|peer| !peer.leads)
}

/// One sentence for each old member that is not known to be healthy.
pub(crate) fn unhealthy(desired: &Desired, observed: &Observed) -> Vec<String> {
    let old = old_members(desired, observed).into_iter();
    old.filter(|member| observed.serving_old_member(member.id).is_none())
        .map(|member| format!("old {} is not known to be healthy", label(member)))
        .collect()
}

/// Why no node may join the old cluster now.
pub(crate) fn join_obstacle(desired: &Desired, observed: &Observed) -> Option<String> {
    if !desired.migration.joins() || desired.migration.are_clients_moved {
        return None;
    }
    let mut responses = Vec::new();
    for endpoint in &desired.migration.endpoints {
        match response(desired, observed, endpoint) {
            Ok(etcd) => responses.push((endpoint.as_str(), etcd)),
            Err(why) => return Some(why),
        }
    }
    let mut each = responses.iter();
    each.find_map(|(endpoint, etcd)| unsuitable(desired, endpoint, etcd))
        .or_else(|| other_cluster(desired, observed, &responses))
        .or_else(|| mismatch(desired, observed, &responses))
}

/// The response of a healthy voter at `endpoint`, or why there is none.
fn response<'a>(
    desired: &Desired,
    observed: &'a Observed,
    endpoint: &str,
) -> Result<&'a EtcdFact, String> {
    let all = || {
        let all = observed.old_responses();
        all.filter(|(_, url, _)| *url == endpoint)
    };
    if let Some((_, _, etcd)) = all().find(|(_, _, etcd)| !etcd.denied.is_empty()) {
        let hint = if desired.migration.is_plaintext() {
            "Without TLS the provider cannot authenticate, so disable authentication for the migration"
        } else {
            "Set admin_user = \"root\""
        };
        return Err(format!(
            "the member at {endpoint} denies membership changes ({}). {hint}",
            etcd.denied
        ));
    }
    let is_healthy = |etcd: &&EtcdFact| {
        etcd.linearizable && !etcd.is_learner && etcd.leader_id != 0 && etcd.error.is_empty()
    };
    if let Some(etcd) = all().map(|(_, _, etcd)| etcd).find(is_healthy) {
        return Ok(etcd);
    }
    Err(match all().next() {
        None => format!("no host queried {endpoint}"),
        Some((_, _, etcd)) if etcd.reachable => {
            format!("the member at {endpoint} is not a healthy voter. Repair or remove it first")
        }
        Some((key, _, etcd)) => format!(
            "{} cannot query {endpoint}: {}. Check the URL and the firewall{}",
            desired.label(key),
            etcd.error,
            if desired.migration.is_plaintext() {
                ""
            } else {
                ", and that issuer signs with the CA of the old members"
            }
        ),
    })
}

fn unsuitable(desired: &Desired, endpoint: &str, etcd: &EtcdFact) -> Option<String> {
    // No release of 3.4 is supported, but 3.5 can run beside it, as in an upgrade.
    let needed = version::plain(&etcd.version)
        .filter(|runs| runs.major == 3 && runs.minor >= 4)
        .map(|runs| runs.minor.max(5));
    let runs = format!("the member at {endpoint} runs etcd {}", etcd.version);
    match needed {
        None => return Some(format!("{runs}, but learners need at least 3.4")),
        Some(minor) if minor != desired.version.minor => {
            return Some(format!(
                "{runs}. Set version to a 3.{minor} release, and change it after the migration"
            ));
        }
        Some(_) => {}
    }
    if let Some((_, kind)) = etcd.alarms.first() {
        return Some(format!(
            "the member at {endpoint} reports the alarm {kind}. Resolve it first"
        ));
    }
    // A new member that exceeds its quota would raise the alarm for the whole cluster.
    is_nearly_full(desired, etcd.database_size_bytes).then(|| {
        format!(
            "the database at {endpoint} has {}, which is too close to the quota of {} or above it. \
             Raise quota_backend_bytes",
            mebibytes(etcd.database_size_bytes),
            mebibytes(desired.quota_bytes())
        )
    })
}

fn other_cluster(
    desired: &Desired,
    observed: &Observed,
    responses: &[(&str, &EtcdFact)],
) -> Option<String> {
    let (first, cluster) = responses.first()?;
    let is_other = |etcd: &EtcdFact| etcd.cluster_id != cluster.cluster_id;
    if let Some((other, _)) = responses.iter().find(|(_, etcd)| is_other(etcd)) {
        return Some(format!(
            "{first} and {other} belong to different clusters. Correct join_endpoints"
        ));
    }
    let keys = || desired.nodes.keys();
    if let Some(key) = keys().find(|key| observed.member(key).is_some_and(is_other)) {
        return Some(format!(
            "{first} and {} belong to different clusters. Correct join_endpoints",
            desired.label(key)
        ));
    }
    let mut listed = observed.members().into_iter().flatten();
    match listed.find(|member| is_of_node(desired, member)) {
        Some(member) if !observed.bootstrapped() => Some(format!(
            "{} has the peer URL of a node. Choose another peer_port",
            label(member)
        )),
        Some(_) => None,
        // If the old cluster was recreated, that data may be the only copy.
        None => keys().find(|key| observed.has_data(desired, key)).map(|key| {
            format!(
                "{} has data, but the cluster at {first} lists none of the nodes. If a destroy was \
                 interrupted, run it again",
                desired.label(key)
            )
        }),
    }
}

/// Checks that the endpoints and the old entries of the member list correspond one to one.
fn mismatch(
    desired: &Desired,
    observed: &Observed,
    responses: &[(&str, &EtcdFact)],
) -> Option<String> {
    let old = old_members(desired, observed);
    let mut ids = BTreeSet::new();
    for (endpoint, etcd) in responses {
        if !ids.insert(etcd.member_id) || old.iter().all(|member| member.id != etcd.member_id) {
            return Some(format!(
                "{endpoint} does not lead to a further old member. List exactly one URL for each in \
                 join_endpoints, and no load balancer"
            ));
        }
    }
    if let Some(member) = old.iter().find(|member| !ids.contains(&member.id)) {
        return Some(format!(
            "{} is in the member list, but at none of join_endpoints. Add its client URL, or remove \
             it with `etcdctl member remove {:x}`",
            label(member),
            member.id
        ));
    }
    let is_plaintext = desired.migration.is_plaintext();
    let differs = |member: &&&MemberFact| {
        let mut urls = member.peer_urls.iter();
        urls.any(|url| url.starts_with("http://") != is_plaintext)
    };
    old.iter().find(differs).map(|member| {
        format!(
            "the peer URL of {} has another scheme than join_endpoints. The old members must use TLS \
             for both peers and clients, or for neither",
            label(member)
        )
    })
}
