//! The facts that a forecast plans from: those of the refresh, and those expected once a stage has
//! converged.
//!
//! `ClusterState::after` covers the steps within one walk of the table. The next stage has another
//! configuration, and derives its findings from these facts. An apply observes the hosts instead,
//! so no safety decision depends on them.

use formats::{
    etcd::quorum::Quorum,
    pki::role::Role,
    unit_state::{ActiveState, LoadState, UnitFileState},
};
use semver::Version;

use crate::{
    etcd_cluster::{
        change::{Desired, nodes::joining},
        findings::Findings,
        names,
        phases::members::reconnect::disconnected_members,
        render::files::{InitialState, files, fingerprint},
        spec::restore::Restored,
        state::{
            cluster::ClusterState,
            inputs::{
                manifest::{Manifest, NotedFields},
                membership::{Standing, standing, unknown_members},
                versions::running,
            },
        },
    },
    host::rendered_file::sha256,
    lifecycle::on_hosts::View,
    name::NodeKey,
    observation::{
        facts::{
            CheckResult, EtcdFact, Fact, FileFact, FileKind, HostFacts, MemberFact, OwnerFact,
            UnitFact,
        },
        observed::Observed,
    },
};

/// The leader's ID in expected facts. It matches no member, because any may lead by then.
const ANY_LEADER: u64 = u64::MAX;

/// The facts of the refresh, without those that a plan must not depend on.
pub(crate) fn forecast_facts(view: &View<Desired>) -> Observed {
    let change = &view.desired.change;
    let mut observed = if change.former_issuer.is_some() || change.ends_takeover {
        // The apply queries members as a client of the configured CA.
        view.observed.with_members_in_rotation().without_leader()
    } else {
        view.observed.without_leader()
    };
    if let Some(before) = &view.before {
        // A host that is created in the same apply has nothing yet.
        for key in joining(before, &view.desired).nodes.keys() {
            if !view.joining.contains(key) {
                observed.hosts.insert(key.clone(), Fact::Known(HostFacts::default()));
            }
        }
    }
    observed
}

/// The nodes that a stage brings to its configuration. Without a CA, those are the ones with valid
/// certificates.
pub(crate) fn converging_nodes<'a>(stage: &'a Desired, observed: &Observed) -> Vec<&'a NodeKey> {
    if stage.has_outgoing_issuer() {
        return Findings::without_ca(&ClusterState::new(stage, observed)).nodes().collect();
    }
    stage.nodes.keys().filter(|key| observed.host(key).is_some()).collect()
}

/// The same facts as a client of the next CA observes them, while all members still depend on the
/// former one.
pub(crate) fn rejected(stage: &Desired, observed: &Observed) -> Observed {
    let mut observed = observed.clone();
    for (key, fact) in &mut observed.hosts {
        if let Fact::Known(host) = fact {
            host.etcd = None;
            mark_certificates(stage, key, host, true);
        }
    }
    observed
}

/// The same facts, if the members of `nodes` were healthy voters and former members had left.
pub(crate) fn serving(stage: &Desired, observed: &Observed, nodes: &[&NodeKey]) -> Observed {
    let entries = member_entries(stage, observed, nodes);
    let listed = entries.iter().map(|(_, entry)| entry);
    let members: Vec<MemberFact> =
        listed.chain(unknown_members(stage, observed)).cloned().collect();
    let mut expected = observed.clone();
    expected.hosts.retain(|key, _| stage.nodes.contains_key(key));
    for (key, fact) in &mut expected.hosts {
        let Fact::Known(host) = fact else { continue };
        let is_serving = nodes.contains(&key) || observed.is_healthy(key);
        let entry = if is_serving { entries.iter().find(|(node, _)| *node == key) } else { None };
        let version = running(stage, observed, key).unwrap_or_else(|| stage.version.clone());
        host.etcd = entry.map(|(_, entry)| healthy(entry.id, &version, &members));
    }
    expected
}

/// The facts once the members of `nodes` are healthy voters that run with the configuration of
/// `stage`.
pub(crate) fn converged(stage: &Desired, observed: &Observed, nodes: &[&NodeKey]) -> Observed {
    let mut expected = serving(stage, observed, nodes);
    for key in nodes {
        if let Some(Fact::Known(host)) = expected.hosts.get_mut(*key) {
            write_files(stage, key, host);
            start_member(stage, key, host);
            mark_certificates(stage, key, host, stage.has_outgoing_issuer());
        }
    }
    expected
}

/// The facts once the members that have lost their addresses are a quorum again (ADR 34). They have
/// yet to restart without their proxies, and the former members are still listed. `None` unless the
/// member list can be inferred, and that quorum is certain.
pub(crate) fn reconnected(stage: &Desired, observed: &Observed) -> Option<Observed> {
    let cluster = ClusterState::new(stage, observed);
    let with_data: Vec<&NodeKey> = cluster.nodes().filter(|key| cluster.has_data(key)).collect();
    let former = &stage.change.former;
    // A node without data, or with the peer URL of a former member, needs a removal by an ID that
    // is not known yet.
    let is_inferable = stage.nodes.iter().all(|(key, node)| {
        let is_replaced = former.iter().any(|former| former.key == *key);
        let is_listed = former.iter().any(|former| former.peer_url == stage.peer_url(node));
        !is_listed && is_replaced != with_data.contains(&key)
    });
    let has_quorum = Quorum::of(with_data.len() + former.len()).is_met_by(with_data.len());
    if disconnected_members(&cluster).is_empty() || !is_inferable || !has_quorum {
        return None;
    }
    let mut expected = converged(stage, observed, &with_data);
    let former = former.iter().zip(1..).map(|(former, id)| MemberFact {
        id,
        name: names::member(&stage.name, &former.key),
        peer_urls: vec![former.peer_url.clone()],
        is_learner: false,
        has_served: true,
    });
    for (key, fact) in &mut expected.hosts {
        let Fact::Known(host) = fact else { continue };
        if let Some(etcd) = &mut host.etcd {
            etcd.members.extend(former.clone());
        }
        if let Some(before) = observed.host(key) {
            host.owner.clone_from(&before.owner);
            host.files.clone_from(&before.files);
        }
    }
    Some(expected)
}

/// The nodes' entries in the member list. An ID that is not known yet gets a placeholder, which no
/// step shows.
fn member_entries<'a>(
    stage: &'a Desired,
    observed: &Observed,
    voters: &[&NodeKey],
) -> Vec<(&'a NodeKey, MemberFact)> {
    let entry = |((key, node), number): ((&'a NodeKey, _), u64)| {
        let voter = |id| MemberFact {
            id,
            name: names::member(&stage.name, key),
            peer_urls: vec![stage.peer_url(node)],
            is_learner: false,
            has_served: true,
        };
        let may_have_data = observed.host(key).is_none() || observed.has_data(stage, key);
        let entry = match (standing(stage, observed, key), voters.contains(&key)) {
            (Standing::Voter(entry) | Standing::Learner(entry), true) => voter(entry.id),
            (Standing::Voter(entry) | Standing::Learner(entry), false) => entry.clone(),
            (Standing::Absent | Standing::Unknown, true) => voter(ANY_LEADER - number),
            (Standing::Unknown, false) if may_have_data => voter(ANY_LEADER - number),
            (Standing::Absent | Standing::Unknown, false) => return None,
        };
        Some((key, entry))
    };
    stage.nodes.iter().zip(1..).filter_map(entry).collect()
}

fn healthy(member_id: u64, version: &Version, members: &[MemberFact]) -> EtcdFact {
    let minor = Version::new(version.major, version.minor, 0).to_string();
    EtcdFact {
        reachable: true,
        linearizable: true,
        member_id,
        leader_id: ANY_LEADER,
        members: members.to_vec(),
        version: version.to_string(),
        cluster_version: minor.clone(),
        storage_version: minor,
        ..EtcdFact::default()
    }
}

fn write_files(stage: &Desired, key: &NodeKey, host: &mut HostFacts) {
    let owner = names::owner(&stage.name);
    for file in files(stage, key, &stage.nodes[key], InitialState::Existing) {
        let hash = sha256(file.content.as_bytes());
        let fact = FileFact {
            sha256: hash.clone(),
            recorded_sha256: hash,
            content: Some(file.content),
            mode: file.mode,
            user: file.user.to_owned(),
            group: file.group.to_owned(),
            owner: owner.clone(),
            ..FileFact::default()
        };
        host.files.insert(file.path, fact);
    }
    let paths = stage.paths(key);
    for path in paths.directories().into_iter().chain(paths.contents()) {
        let fact = FileFact {
            kind: FileKind::Directory,
            mode: 0o700,
            user: stage.user.clone(),
            group: names::GROUP.to_owned(),
            owner: owner.clone(),
            populated: true,
            ..FileFact::default()
        };
        host.files.insert(path, fact);
    }
    host.files.remove(&names::joining(&stage.name, key));
}

fn start_member(stage: &Desired, key: &NodeKey, host: &mut HostFacts) {
    let unit = UnitFact {
        load_state: LoadState::Loaded,
        active_state: ActiveState::Active,
        unit_file_state: UnitFileState::Enabled,
        user: stage.user.clone(),
        runs_as: stage.user.clone(),
        ..UnitFact::default()
    };
    host.units.insert(names::unit(&stage.name, key), unit);
    if let Some(etcd) = &mut host.etcd {
        *etcd = healthy(etcd.member_id, &stage.version, &etcd.members);
    }
    let restored = stage.restore.as_ref().map(|restore| Restored {
        is_done: true,
        ..Restored::begin(Some(restore), restore.from.clone(), 0)
    });
    let noted = NotedFields {
        started_with: fingerprint(stage, key, &stage.nodes[key]),
        checks_revocation: stage.checks_revocation,
        restart_trigger: stage.restart_trigger.clone(),
        bootstrapped: true,
        restored,
        ..NotedFields::default()
    };
    host.owner = Some(OwnerFact {
        id: stage.id.clone(),
        manifest: Manifest::new(stage, key, &noted).to_json(),
    });
}

/// Sets the result of verifying a member's certificates against the CA that the cluster ends up
/// with.
fn mark_certificates(stage: &Desired, key: &NodeKey, host: &mut HostFacts, is_from_former: bool) {
    for role in Role::ALL {
        let stem = stage.certificate_stem(key, role.as_str());
        if let Some(fact) = host.certificates.get_mut(&format!("{stem}.crt")) {
            fact.chain = if is_from_former {
                CheckResult::Failed("issued by the former CA".to_owned())
            } else {
                CheckResult::Passed
            };
        }
    }
}
