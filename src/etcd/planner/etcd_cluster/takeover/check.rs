//! Preflight checks and warnings for a takeover.

use formats::pki::role::Role;
use model::{Diagnostic, Diagnostics};
use semver::Version;

use crate::{
    config::node::NODES,
    etcd_cluster::{
        change::Desired,
        names,
        spec::{
            ClientNames,
            client_address::ClientAddress,
            config::Config,
            trust::{self, Trust},
        },
        state::{
            cluster::ClusterState,
            inputs::{
                membership::{Standing, label},
                origin::Origin,
            },
            network::port_conflict,
            quota::mebibytes,
        },
        step::Step,
        takeover::{
            credentials::{self, access_refusal, options_of_origin},
            dependents,
            find::{BY_JOINING, KEEP_URLS},
            losses::{self, Losses},
            peer_url,
            report::report,
            server_names, unconverged,
            upkeep::stale_copies,
        },
    },
    host::drop_in,
    lifecycle::{machine_change::MachineChange, on_hosts::View},
    name::NodeKey,
    observation::facts::{EtcdFact, HostFacts},
    problem::{Problem, ProblemKind},
    release::version,
};

const DAY_MS: i64 = 24 * 3_600_000;

/// The steps that the plan shows for a creation that takes over existing members.
pub(crate) fn announce(desired: &Desired) -> Vec<String> {
    let hosts = desired.nodes.keys().map(|key| desired.label(key));
    let hosts: Vec<String> = hosts.collect();
    let mut steps = vec![
        format!("install {} on {}", desired.describe_release(), hosts.join(", ")),
        "copy the members' existing certificates".to_owned(),
    ];
    if desired.converges() {
        steps.push(
            "restart each member once with its data, one at a time, the leader last".to_owned(),
        );
        steps.push(format!(
            "issue additional certificates from {} for each member",
            desired.issuer.name
        ));
    } else {
        steps.push("adopt the running members without restarting them".to_owned());
    }
    let retired = desired.adoption.retired.iter().cloned();
    steps.extend(retired.map(|(node, job)| Step::RetireJob { node, job }.to_string()));
    steps
}

/// Refuses unsupported members and partial clusters, and reports what will change for each member.
pub(crate) fn check(_: &View<Desired>, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = state.desired;
    if desired.trust != Trust::PreviousTool {
        return;
    }
    // A host that has a manifest was checked before it was prepared.
    for key in state.nodes().filter(|key| state.manifest(key).is_none()) {
        let Some(host) = state.host(key) else {
            continue;
        };
        let refusal = match Origin::find(desired, key, host) {
            Ok(origin) => path_conflict(desired, key, host)
                .or_else(|| unit_conflict(desired, key, host, &origin))
                .or_else(|| obstacle(desired, host, &origin))
                .or_else(|| other_peer_url(desired, key, host, &origin))
                .or_else(|| other_file_system(desired, key, host, &origin)),
            Err(Diagnostic { cause: why, hint, .. }) => Some((why, hint)),
        };
        if let Some((why, hint)) = refusal {
            report_refusal(desired, key, &why, &hint, diagnostics);
        }
    }
    if !diagnostics.has_errors() {
        check_all_members_listed(state, diagnostics);
    }
    if !diagnostics.has_errors() && desired.converges() {
        check_side_effects(state, diagnostics);
    }
    if !diagnostics.has_errors() {
        report(state, diagnostics);
    }
}

/// Refuses changes that must wait until all members have converged, and rechecks the members before
/// they converge.
pub(crate) fn check_change(
    view: &View<Desired>,
    state: &ClusterState<'_>,
    diagnostics: &mut Diagnostics,
) {
    let Some(before) = &view.before else { return };
    let desired = state.desired;
    server_names::warn(before, state, diagnostics);
    if before.nodes.keys().all(|key| state.origin(key).is_none()) {
        return;
    }
    let changes = [
        (Config::TAKE_OVER, before.trust != desired.trust),
        (NODES, !before.nodes.keys().eq(state.nodes())),
        (Config::CLIENT_PORT, before.client_port != desired.client_port),
        (Config::PEER_PORT, before.peer_port != desired.peer_port),
        // While the cluster is only adopted, `version` may follow an upgrade by the previous tool.
        (
            Config::VERSION,
            before.version.minor != desired.version.minor && !state.is_only_adopted(),
        ),
        (Config::RENEW_TRIGGER, desired.change.is_renewed),
        (Config::RESTART_TRIGGER, desired.change.is_restart_requested),
        (Config::RESTORE, desired.has_new_restore()),
    ];
    for (attribute, _) in changes.into_iter().filter(|(_, changes)| *changes) {
        diagnostics
            .error(
                attribute,
                format!("{attribute} cannot change while another tool manages members"),
                "Some members have not converged yet. Nothing was changed.",
            )
            .hint("First apply converge = \"now\" on its own, then make this change.");
    }
    if diagnostics.has_errors() || !desired.converges() || !state.is_only_adopted() {
        return;
    }
    // The previous tool may have changed the members since the adoption.
    for key in state.nodes() {
        let Some((host, origin)) = state.host(key).zip(state.origin(key)) else {
            continue;
        };
        // A member that is merely down is reported as unhealthy.
        let runs_etcd = host.processes.observed().is_some_and(|all| !all.is_empty());
        let refusal = if runs_etcd { Origin::find(desired, key, host).err() } else { None };
        let refusal = refusal.map(|Diagnostic { cause: why, hint, .. }| (why, hint));
        // The helper queries the member with the copies. The apply renews them, and stops no member
        // before it has an answer.
        let awaits_copies = state.member(key).is_none() && !stale_copies(state, key).is_empty();
        let mut refusal = refusal.or_else(|| unit_conflict(desired, key, host, &origin));
        if refusal.is_none() && !awaits_copies {
            refusal = obstacle(desired, host, &origin)
                .or_else(|| other_peer_url(desired, key, host, &origin));
        }
        if let Some((why, hint)) = refusal {
            report_refusal(desired, key, &why, &hint, diagnostics);
        }
    }
    check_all_members_listed(state, diagnostics);
    check_side_effects(state, diagnostics);
}

/// Refuses to converge members if neighbouring services or clients would be harmed.
fn check_side_effects(state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let mut lost = Losses::new();
    for member in unconverged::members(state) {
        let key = member.key;
        let unit = &member.origin.unit;
        port_conflict::refuse_enabled(state, key, Some(unit), diagnostics);
        // For a member that is adopted already, the check of the change has newer facts.
        if state.desired.client_address == ClientAddress::All && state.manifest(key).is_none() {
            port_conflict::refuse_listening(state, key, Some(unit), diagnostics);
        }
        if let Some(process) = member.process {
            dependents::refuse(state.desired, key, process, diagnostics);
        }
        lost.extend(member.losses);
    }
    losses::refuse(state.desired, &lost, diagnostics);
}

/// Detects a certificate or key of the previous tool at a path that this provider writes.
fn path_conflict(desired: &Desired, key: &NodeKey, host: &HostFacts) -> Option<(String, String)> {
    if host.owner.is_some() {
        return None;
    }
    let own = Role::ALL.map(|role| desired.certificate_stem(key, role.as_str()));
    let kept = Role::ALL.map(|role| trust::stem(&desired.name, key, role));
    let path = own.iter().chain(&kept).find_map(|stem| {
        let fact = host.certificates.get(&format!("{stem}.crt"))?;
        let ending = if fact.present { "crt" } else { "key" };
        (fact.present || !fact.key_user.is_empty()).then(|| format!("{stem}.{ending}"))
    })?;
    Some((
        format!("{path} belongs to another tool, and this provider needs that path"),
        "Choose another cluster name or node key, or move the file aside if nothing uses it."
            .to_owned(),
    ))
}

/// Detects a member whose entry in the member list lacks the node's peer URL.
fn other_peer_url(
    desired: &Desired,
    key: &NodeKey,
    host: &HostFacts,
    origin: &Origin,
) -> Option<(String, String)> {
    let url = desired.peer_url(&desired.nodes[key]);
    let etcd = host.etcd.as_ref()?;
    let listed = etcd.own_peer_urls();
    if listed.is_empty() || listed.contains(&url) {
        return None;
    }
    let options = options_of_origin(origin, host)?;
    let Some(listed) = peer_url::working(&options, etcd) else {
        let right = if peer_url::listens_at(&options, &url) {
            url
        } else {
            peer_url::suggestion(&options)?
        };
        return Some(peer_url::correction(&options, etcd, &right));
    };
    let why = format!("the member list has the peer URL {listed}, but the node has {url}");
    Some((why, KEEP_URLS.to_owned()))
}

/// Detects data that cannot be renamed into the member's new directory.
fn other_file_system(
    desired: &Desired,
    key: &NodeKey,
    host: &HostFacts,
    origin: &Origin,
) -> Option<(String, String)> {
    let from = &origin.data;
    let to = desired.paths(key).data;
    (!host.space(from)?.is_same_mount(host.space(&to)?)?).then(|| {
        (
            format!(
                "{from} and {to} are on different file systems, and the data is moved rather than \
                 copied"
            ),
            "Set data_dir to a directory on the data's file system that only root can write to."
                .to_owned(),
        )
    })
}

fn report_refusal(
    desired: &Desired,
    key: &NodeKey,
    why: &str,
    hint: &str,
    diagnostics: &mut Diagnostics,
) {
    let host = &desired.nodes[key].host;
    diagnostics
        .error(
            NODES.key(key.as_str()),
            format!("The etcd member on {host} cannot be taken over"),
            format!("For node \"{key}\", {why}. Nothing was changed."),
        )
        .hint(hint);
}

/// Detects a drop-in or a used port that conflicts with the new unit of a member.
fn unit_conflict(
    desired: &Desired,
    key: &NodeKey,
    host: &HostFacts,
    origin: &Origin,
) -> Option<(String, String)> {
    let unit = host.units.get(&names::unit(&desired.name, key));
    if let Some(drop_in) = unit.map_or_default(drop_in::own).first() {
        let hint = format!("Remove {drop_in}, and plan again.");
        return Some((
            format!(
                "the drop-in {drop_in} would also apply to the new unit, which has the same name \
                 as the current one"
            ),
            hint,
        ));
    }
    let is_taken = |port: &u16| {
        host.ports.get(port).is_some_and(|fact| {
            !fact.claimed_by.is_empty() || (fact.listening && fact.unit != origin.unit)
        })
    };
    if let Some(port) = desired.metrics_port.filter(is_taken) {
        return Some((
            format!("port {port} is already in use"),
            "Choose another metrics_port.".to_owned(),
        ));
    }
    None
}

/// Why an adopted member cannot converge. An apply checks this again, because its plan may not have
/// reached the member.
pub(crate) fn why_unsuitable(state: &ClusterState<'_>, key: &NodeKey) -> Option<String> {
    let is_known =
        state.is_only_adopted() && state.is_bootstrapped() && stale_copies(state, key).is_empty();
    if !is_known {
        return None;
    }
    let host = state.host(key)?;
    let origin = state.origin(key)?;
    obstacle(state.desired, host, &origin).map(|(why, _)| why)
}

/// The reason why a member cannot be taken over in its current state, and a hint.
fn obstacle(desired: &Desired, host: &HostFacts, origin: &Origin) -> Option<(String, String)> {
    let queried = options_of_origin(origin, host).zip(host.etcd.as_ref());
    if let Some(refusal) = queried.and_then(|(options, etcd)| access_refusal(&options, etcd)) {
        return Some(refusal);
    }
    let Some(etcd) = host.etcd.as_ref().filter(|etcd| etcd.reachable) else {
        let why = host.etcd.as_ref().map_or("the member was not queried", |etcd| &etcd.error);
        let hint = credentials::hint(origin);
        return Some((format!("{} does not respond: {why}", origin.unit), hint));
    };
    if !etcd.linearizable {
        let hint = "Bring a majority of the members back first.".to_owned();
        return Some((format!("{} has no quorum", origin.unit), hint));
    }
    version_mismatch(desired, etcd).or_else(|| {
        let size = etcd.database_size_bytes;
        let quota = desired.quota_bytes();
        (size >= quota).then(|| {
            let why = format!(
                "the database is {}, but the quota would be {}",
                mebibytes(size),
                mebibytes(quota)
            );
            (why, "Set quota_backend_bytes to the cluster's current quota.".to_owned())
        })
    })
}

/// A takeover may only raise the patch version. A minor upgrade has its own procedure.
fn version_mismatch(desired: &Desired, etcd: &EtcdFact) -> Option<(String, String)> {
    let runs = Version::parse(&etcd.version).ok();
    let Some((runs, line)) = runs.and_then(|runs| Some((runs.clone(), version::line(&runs)?)))
    else {
        let why = format!(
            "the member runs etcd {}, but this provider supports only {}",
            etcd.version,
            version::supported_lines()
        );
        let hint = format!(
            "{BY_JOINING} That works from 3.4. Otherwise upgrade all members to 3.5 with the \
             previous tool."
        );
        return Some((why, hint));
    };
    let now = (runs.minor, runs.patch);
    let target = (desired.version.minor, desired.version.patch);
    if now.0 == target.0 && now.1 <= target.1 {
        return None;
    }
    let same = line.newest_version().max(runs.clone());
    let hint =
        format!("Set version = \"{same}\". You can change the minor version after the takeover.");
    Some((format!("the member runs etcd {runs}, but version is {}", desired.version), hint))
}

/// Refuses a partial takeover, which would leave some members under the previous tool.
fn check_all_members_listed(state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let others: Vec<String> = state.unknown_members().into_iter().map(label).collect();
    if !others.is_empty() {
        diagnostics
            .error(
                NODES,
                "The cluster has members that are not in nodes",
                format!(
                    "A takeover must include every member, but there is no node for {}. Nothing \
                     was changed.",
                    others.join(", ")
                ),
            )
            .hint(
                "Add a node for each member, or remove those that you do not need with `etcdctl \
                 member remove`.",
            );
    } else if state.desired.nodes.len() == 2 {
        diagnostics
            .error(
                NODES,
                "A cluster of two members cannot be taken over",
                "The cluster would lose quorum while either member restarts. Nothing was changed.",
            )
            .hint(format!(
                "{BY_JOINING} Alternatively, add a third member with the previous tool."
            ));
    }
    for (key, node) in &state.desired.nodes {
        let (why, hint) = match state.standing(key) {
            Standing::Voter(_) | Standing::Unknown => continue,
            Standing::Learner(_) => {
                ("is a learner", "Promote it with `etcdctl member promote`, or remove it.")
            }
            Standing::Absent => (
                "is a member of another cluster",
                "Remove its node, and declare that cluster separately.",
            ),
        };
        diagnostics
            .error(
                NODES.key(key.as_str()),
                format!("The etcd member on {} cannot be taken over with the others", node.host),
                format!("It {why}. Nothing was changed."),
            )
            .hint(hint);
    }
}

/// How many days before its expiry a kept certificate causes a warning.
const EXPIRY_WARNING_DAYS: i64 = 30;

/// Kept certificates that expire soon. Only the previous tool can renew their originals.
pub(crate) fn expiring_certificates(state: &ClusterState<'_>) -> Option<Problem> {
    let desired = state.desired;
    if desired.trust != Trust::PreviousTool {
        return None;
    }
    let of_node = |key| {
        let host = state.host(key)?;
        let ends = Role::ALL.into_iter().filter_map(|role| {
            let path = format!("{}.crt", trust::stem(&desired.name, key, role));
            let fact = host.certificates.get(&path).filter(|fact| fact.present)?;
            Some((fact.not_after_ms - host.now_ms) / DAY_MS)
        });
        Some((ends.min()?, key))
    };
    let first = state.nodes().filter_map(of_node).min();
    first.filter(|(days, _)| *days <= EXPIRY_WARNING_DAYS).map(|(days, key)| {
        let text = format!("certificates of the previous tool expire in {days} days");
        Problem::new(ProblemKind::KeptCertificateExpires, text)
            .at(Config::TAKE_OVER)
            .detail(format!(
                "The first to expire is on {}, and this provider does not renew it.",
                desired.label(key)
            ))
            .hint(format!(
                "Before then, converge the cluster if you have not yet, configure all clients to \
                 also trust the CA {}, remove take_over, and apply.",
                desired.issuer.name
            ))
    })
}

/// Refuses changes that are impossible while members use the certificates of the previous tool.
pub(crate) fn refuse(prior: &Desired, desired: &Desired, diagnostics: &mut Diagnostics) {
    let place = Config::TAKE_OVER;
    if prior.trust != Trust::PreviousTool {
        if desired.trust == Trust::PreviousTool {
            diagnostics
                .error(
                    place,
                    "This provider already manages the cluster",
                    "take_over applies only to members that another tool manages. Nothing was \
                     changed.",
                )
                .hint("Remove take_over.");
        }
        return;
    }
    let name = &prior.name;
    if desired.trust == Trust::PreviousTool {
        refuse_while_adopted(prior, desired, diagnostics);
        return;
    }
    let others = [
        (Config::ISSUER, prior.issuer.name != desired.issuer.name),
        (Config::VERSION, prior.version != desired.version),
        (NODES, prior.nodes != desired.nodes),
        (Config::USER, prior.user != desired.user),
    ];
    let hint = "First apply the removal of take_over on its own, then make this change. Nothing \
                was changed.";
    diagnostics.reject_combined_changes("take_over", hint, others);
    let (cause, hint) = match desired.client_names {
        ClientNames::Verified => (
            "After this apply, members accept only certificates from that CA that have the \
             cluster's client name.",
            "Before you apply, add its root certificate to every client's trust bundle and give \
             each client a certificate from it, for example with etcd_client_certificate.",
        ),
        ClientNames::Any => (
            "After this apply, members accept only certificates from that CA. If it took over the \
             previous tool's CA, and that CA also signed the server certificates, clients need no \
             change.",
            "Check that server_sans has every additional name that clients connect to.",
        ),
    };
    let summary =
        format!("Members of {name} will switch to certificates from {}", desired.issuer.name);
    diagnostics.warning(place, summary, cause).hint(hint);
}

/// Refuses the changes that need new certificates while `take_over` stays set.
fn refuse_while_adopted(prior: &Desired, desired: &Desired, diagnostics: &mut Diagnostics) {
    let name = &prior.name;
    if prior.issuer.name != desired.issuer.name {
        diagnostics
            .error(
                Config::ISSUER,
                "The CA cannot change while take_over is set",
                format!(
                    "The members of {name} still present certificates of the previous tool. \
                     Nothing was changed."
                ),
            )
            .hint("Remove take_over and apply, then change the CA.");
    }
    let is_readdressed = desired.nodes.iter().any(|(key, node)| {
        prior.nodes.get(key).is_some_and(|was| {
            was.host == node.host
                && (was.addresses() != node.addresses() || was.advertised() != node.advertised())
        })
    });
    for (attribute, _) in [(Config::USER, prior.user != desired.user), (NODES, is_readdressed)]
        .into_iter()
        .filter(|(_, changes)| *changes)
    {
        diagnostics
            .error(
                attribute,
                "The user and addresses cannot change while take_over is set",
                "The certificates of the previous tool are tied to the current user and \
                 addresses. Nothing was changed.",
            )
            .hint("Remove take_over and apply, then make this change.");
    }
    let joins = desired.nodes.iter().find(|(key, node)| {
        let before = prior.nodes.get(key);
        before.is_none_or(|before| !MachineChange::between_nodes(before, node).keeps_host)
    });
    if let Some((key, _)) = joins {
        diagnostics
            .error(
                NODES.key(key.as_str()),
                "A member cannot be added while take_over is set",
                format!(
                    "The members of {name} still present certificates of the previous tool, and a \
                     new member would have none. Nothing was changed."
                ),
            )
            .hint(format!(
                "Configure clients to also trust the CA {}, remove take_over, and apply. Then add \
                 this node.",
                desired.issuer.name
            ));
    }
}
