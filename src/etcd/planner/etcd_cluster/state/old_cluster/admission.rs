//! The checks of the old cluster that precede each join.

use std::collections::{BTreeMap, BTreeSet};

use formats::{
    endpoint::{Endpoint, has_scheme},
    etcd::etcd_request::Minor,
    pki::role::ROOT_USER,
};

use crate::{
    config::address,
    etcd_cluster::{
        change::Desired,
        refusal::BY_SNAPSHOT,
        state::{
            cluster::ClusterState,
            inputs::membership::{is_of_node, label},
            quota::{is_nearly_full, mebibytes},
        },
    },
    observation::facts::{Authentication, EtcdFact, MemberFact, TlsFault},
};

const RESTART: &str = "Then restart them one at a time";

/// Why no node may join the old cluster now.
pub(crate) fn join_obstacle(state: &ClusterState<'_>) -> Option<String> {
    let desired = state.desired;
    if !desired.migration.joins() || desired.migration.are_clients_moved {
        return None;
    }
    let mut responses = Vec::new();
    for endpoint in &desired.migration.endpoints {
        match response(state, endpoint) {
            Ok(etcd) => responses.push((endpoint.as_str(), etcd)),
            Err(why) => return Some(why),
        }
    }
    let mut each = responses.iter();
    unsupported_versions(desired, &responses)
        .or_else(|| each.find_map(|(endpoint, etcd)| unsuitable(desired, endpoint, etcd)))
        .or_else(|| other_cluster(state, &responses))
        .or_else(|| endpoint_mismatch(state, &responses))
        .or_else(|| responses.iter().find_map(|(url, etcd)| local_peer_url(state, url, etcd)))
        .or_else(|| {
            state.old_responses().find_map(|(key, endpoint, etcd)| {
                unreachable_peer(&desired.label(key), endpoint, etcd)
            })
        })
}

/// The response of a healthy voter at `endpoint`, or why there is none.
fn response<'a>(state: &'a ClusterState<'_>, endpoint: &str) -> Result<&'a EtcdFact, String> {
    let desired = state.desired;
    let all = || {
        let all = state.old_responses();
        all.filter(|(_, url, _)| *url == endpoint)
    };
    // Once a new member has joined, finishing the migration is the fastest way to end the
    // unsupported mix of versions.
    let has_started =
        state.members().into_iter().flatten().any(|member| is_of_node(desired, member));
    if !has_started
        && let Some(why) = all().find_map(|(_, _, etcd)| unsupported_authentication(endpoint, etcd))
    {
        return Err(why);
    }
    if let Some((etcd, why)) = all().find_map(|(_, _, etcd)| Some((etcd, etcd.permission.error()?)))
    {
        let hint = if desired.migration.is_plaintext() {
            "Without TLS the provider cannot authenticate, so disable authentication for the \
             migration"
        } else if etcd.presented_name == ROOT_USER {
            // etcd guarantees that root has the role root, so the member did not read the name
            // (`AuthInfoFromCtx`).
            "It ignores the certificate of root, because it runs without client-cert-auth. Set \
             that option on the old members and restart them one at a time, or run `etcdctl auth \
             disable` for the migration"
        } else {
            "Set admin_user = \"root\""
        };
        return Err(format!("the member at {endpoint} denies membership changes ({why}). {hint}"));
    }
    // The later checks need its alarms, which a response with an error lacks.
    let is_complete = |etcd: &&EtcdFact| etcd.health().is_healthy() && etcd.error.is_empty();
    if let Some(etcd) = all().map(|(_, _, etcd)| etcd).find(is_complete) {
        return Ok(etcd);
    }
    Err(match all().next() {
        None => format!("no host queried {endpoint}"),
        Some((_, _, etcd)) if etcd.reachable => {
            format!("the member at {endpoint} is not a healthy voter. Repair or remove it first")
        }
        Some((key, _, etcd)) => format!(
            "{} cannot query {endpoint}: {}. {}",
            desired.label(key),
            etcd.error,
            connection_hint(desired, etcd)
        ),
    })
}

fn connection_hint(desired: &Desired, etcd: &EtcdFact) -> String {
    match etcd.tls_fault() {
        Some(TlsFault::ClientRejected) => format!(
            "The member does not accept clients of issuer's CA. Append that CA's root to \
             trusted-ca-file of the old members, and remove client-cert-allowed-hostname. \
             {RESTART}. Clients of another CA need an etcd_client_certificate to move"
        ),
        Some(TlsFault::UnknownIssuer) => format!(
            "The CA of issuer did not sign the member's server certificate. Import the CA that \
             did. If the peers have another one, use take_over instead, or {BY_SNAPSHOT}"
        ),
        Some(TlsFault::InvalidServer) => format!(
            "The member's server certificate must be current, name that address, not be a CA \
             certificate, and use neither SHA-1 nor an RSA key below 2048 bits. Reissue it from \
             the CA of issuer, or {BY_SNAPSHOT}"
        ),
        _ if desired.migration.is_plaintext() => "Check the URL and the firewall".to_owned(),
        _ => "Check the URL and the firewall, and that issuer signs with the CA of the old members"
            .to_owned(),
    }
}

/// A member that was first started with etcd's defaults is listed at `localhost`, where a learner
/// on another host would look for it.
fn local_peer_url(state: &ClusterState<'_>, endpoint: &str, etcd: &EtcdFact) -> Option<String> {
    let urls: Vec<_> = etcd.own_peer_urls().iter().filter_map(|url| Endpoint::split(url)).collect();
    let listed = urls.first().filter(|_| urls.iter().all(|url| url.is_local()))?;
    let reached = Endpoint::split(endpoint)?;
    let host = reached.host;
    let is_elsewhere =
        |key| state.host(key).is_some_and(|own| !own.addresses.iter().any(|ip| ip == host));
    if reached.is_local() || !state.nodes().any(is_elsewhere) {
        return None;
    }
    let url = format!("{}://{}", listed.scheme, address::host_port(host, listed.port?));
    Some(format!(
        "the member at {endpoint} has the peer URL {} in the member list, which no other host can \
         reach. Make sure that its listen-peer-urls includes {url}, and run `etcdctl --endpoints \
         {endpoint} member update {:x} --peer-urls={url}`",
        etcd.own_peer_urls().join(", "),
        etcd.member_id
    ))
}

/// Why a learner could not connect to an old member's peer URL. Other defects of a peer certificate
/// are for etcd to judge.
fn unreachable_peer(node: &str, endpoint: &str, etcd: &EtcdFact) -> Option<String> {
    let peer = etcd.peer.observed()?;
    let restrictions = if has_scheme(endpoint, "http") {
        ""
    } else {
        ", and remove peer-cert-allowed-cn and peer-cert-allowed-hostname if the member has them"
    };
    match peer.tls_fault() {
        Some(TlsFault::UnknownIssuer) => Some(format!(
            "the CA of issuer did not sign the peer certificate of the member at {endpoint}, and \
             new members trust one CA for peers and clients. Use take_over instead, or \
             {BY_SNAPSHOT}"
        )),
        Some(TlsFault::ClientRejected) => Some(format!(
            "the member at {endpoint} rejects the peer certificates of the new members. Remove \
             peer-cert-allowed-cn and peer-cert-allowed-hostname from the old members, and add \
             the root of issuer to peer-trusted-ca-file. {RESTART}"
        )),
        Some(TlsFault::InvalidServer) => None,
        Some(TlsFault::UnusableFile) | None => (!peer.reachable).then(|| {
            format!(
                "{node} cannot query {}, the first peer URL of the member at {endpoint}: {}. {} \
                 Otherwise check the firewall{restrictions}",
                etcd.own_peer_urls().first().map_or("", String::as_str),
                peer.error,
                if_outdated(etcd.member_id)
            )
        }),
    }
}

/// A member keeps the peer URL of its first start in the member list, whatever its options say.
fn if_outdated(member_id: u64) -> String {
    format!(
        "If the member list is outdated, run `etcdctl member update {member_id:x} \
         --peer-urls=URL` with a URL in the member's listen-peer-urls that other hosts can reach."
    )
}

/// etcd's upgrade guide for 3.5 excludes clusters with authentication, whose log entries have
/// another format.
fn unsupported_authentication(endpoint: &str, etcd: &EtcdFact) -> Option<String> {
    if !etcd.linearizable || Minor::parse(&etcd.version) != Some(Minor::OLDEST_JOINED) {
        return None;
    }
    let runs = format!("the member at {endpoint} runs etcd {}", etcd.version);
    if etcd.authentication == Authentication::Enabled || etcd.permission.has_failed() {
        return Some(format!(
            "{runs} with authentication, which etcd does not support beside 3.5 members. Run \
             `etcdctl auth disable`, which keeps all users and roles but gives every client full \
             access, and enable it again once the old members are removed. To keep it enabled, \
             {BY_SNAPSHOT} instead"
        ));
    }
    (etcd.authentication != Authentication::Disabled).then(|| {
        format!("{runs}, and did not report whether authentication is enabled. Apply again")
    })
}

/// New members must have the minor version of the old ones. No release of 3.4 is supported, but 3.5
/// can run beside it.
fn unsupported_versions(desired: &Desired, responses: &[(&str, &EtcdFact)]) -> Option<String> {
    let mut needed = BTreeMap::new();
    for (endpoint, etcd) in responses {
        let runs = format!("the member at {endpoint} runs etcd {}", etcd.version);
        let Some(minor) =
            Minor::parse(&etcd.version).filter(|minor| *minor >= Minor::OLDEST_JOINED)
        else {
            return Some(format!(
                "{runs}, but learners need at least 3.4. Upgrade the old members first, or \
                 {BY_SNAPSHOT}"
            ));
        };
        if !etcd.downgrade_target.is_empty() {
            return Some(format!(
                "{runs}, and a downgrade to {} is in progress. Finish it, or run `etcdctl \
                 downgrade cancel`",
                etcd.downgrade_target
            ));
        }
        needed.entry(minor.0.max(Minor::OLDEST_JOINED.0 + 1)).or_insert(runs);
    }
    let (minor, runs) = needed.pop_first()?;
    if let Some((_, other)) = needed.pop_last() {
        return Some(format!(
            "{runs}, but {other}. Bring the old members to one minor version first"
        ));
    }
    (minor != desired.version.minor).then(|| {
        format!("{runs}. Set version to a 3.{minor} release, and change it after the migration")
    })
}

fn unsuitable(desired: &Desired, endpoint: &str, etcd: &EtcdFact) -> Option<String> {
    if let Some((_, kind)) = etcd.alarms.first() {
        return Some(format!(
            "the member at {endpoint} reports the alarm {kind}. Resolve it first"
        ));
    }
    // A new member that exceeds its quota would raise the alarm for the whole cluster.
    is_nearly_full(desired, etcd.database_size_bytes).then(|| {
        format!(
            "the database at {endpoint} has {}, which is too close to the quota of {} or above \
             it. Raise quota_backend_bytes",
            mebibytes(etcd.database_size_bytes),
            mebibytes(desired.quota_bytes())
        )
    })
}

fn other_cluster(state: &ClusterState<'_>, responses: &[(&str, &EtcdFact)]) -> Option<String> {
    let desired = state.desired;
    let (first, cluster) = responses.first()?;
    let is_other_cluster = |etcd: &EtcdFact| etcd.cluster_id != cluster.cluster_id;
    if let Some((other, _)) = responses.iter().find(|(_, etcd)| is_other_cluster(etcd)) {
        return Some(format!(
            "{first} and {other} belong to different clusters. Correct join_endpoints"
        ));
    }
    let keys = || state.nodes();
    if let Some(key) = keys().find(|key| state.member(key).is_some_and(is_other_cluster)) {
        return Some(format!(
            "{first} and {} belong to different clusters. Correct join_endpoints",
            desired.label(key)
        ));
    }
    let mut listed = state.members().into_iter().flatten();
    match listed.find(|member| is_of_node(desired, member)) {
        Some(member) if !state.is_bootstrapped() => {
            Some(format!("{} has the peer URL of a node. Choose another peer_port", label(member)))
        }
        Some(_) => None,
        // If the old cluster was recreated, that data may be the only copy.
        None => keys().find(|key| state.has_data(key)).map(|key| {
            format!(
                "{} has data, but the cluster at {first} lists none of the nodes. If a destroy \
                 was interrupted, run it again",
                desired.label(key)
            )
        }),
    }
}

/// Checks that the endpoints and the old entries of the member list correspond one to one.
fn endpoint_mismatch(state: &ClusterState<'_>, responses: &[(&str, &EtcdFact)]) -> Option<String> {
    let old = state.old_members();
    let mut ids = BTreeSet::new();
    for (endpoint, etcd) in responses {
        if !ids.insert(etcd.member_id) || old.iter().all(|member| member.id != etcd.member_id) {
            return Some(format!(
                "{endpoint} does not lead to a further old member. List exactly one URL for each \
                 in join_endpoints, and no load balancer"
            ));
        }
    }
    if let Some(member) = old.iter().find(|member| !ids.contains(&member.id)) {
        return Some(format!(
            "{} is in the member list, but at none of join_endpoints. Add its client URL, or \
             remove it with `etcdctl member remove {:x}`",
            label(member),
            member.id
        ));
    }
    let is_plaintext = state.desired.migration.is_plaintext();
    let differs = |member: &&&MemberFact| {
        let mut urls = member.peer_urls.iter();
        urls.any(|url| has_scheme(url, "http") != is_plaintext)
    };
    old.iter().find(differs).map(|member| {
        format!(
            "the peer URL of {} has another scheme than join_endpoints. {} The old members must \
             use TLS for both peers and clients, or for neither",
            label(member),
            if_outdated(member.id)
        )
    })
}
