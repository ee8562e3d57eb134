//! Reports how the previous tool's members differ from the configuration, and which of its jobs
//! still run.

use std::collections::BTreeSet;

use model::Diagnostics;

use crate::{
    etcd_cluster::{
        change::Desired,
        names,
        render::files::effective,
        spec::{config::Config, trust::Trust},
        state::{cluster::ClusterState, inputs::origin::Origin},
        takeover::{
            dependents,
            losses::{self, Losses},
            options::options_of,
            unconverged,
        },
    },
    name::NodeKey,
    observation::facts::Process,
    options::found::{is_switched_off, with_defaults},
};

/// Reports the differences as warnings, so that the plan stays empty.
pub(crate) fn report(state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    if state.desired.trust == Trust::PreviousTool {
        members(state, diagnostics);
        v2_keys(state, diagnostics);
        jobs(state, diagnostics);
    }
}

fn members(state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = state.desired;
    let name = &desired.name;
    let issuer = &desired.issuer.name;
    let mut lines = Vec::new();
    let mut options = BTreeSet::new();
    let mut lost = Losses::new();
    let mut merged = None;
    for found in unconverged::members(state) {
        let key = found.key;
        let process = found.process;
        lines.push(member(desired, key, &found.origin, process));
        lost.extend(found.losses);
        if let [peers, clients] = &found.origin.roots[..] {
            merged.get_or_insert_with(|| {
                format!(
                    "Both ports then trust {peers} and {clients}. If those are different CAs, \
                     every client can then act as a peer, which bypasses RBAC: restrict port {} \
                     to the members until take_over is removed.",
                    desired.peer_port
                )
            });
        }
        if let Some(process) = process {
            let dependents = dependents::list(desired, key, process).into_iter();
            lines.extend(dependents.map(|clause| {
                format!("{}: {clause}, which blocks converging.", desired.label(key))
            }));
        }
        options.extend(process.into_iter().flat_map(|process| differences(desired, key, process)));
        let other = state.member(key).filter(|etcd| etcd.version != desired.version.to_string());
        options.extend(
            other.map(|etcd| format!("version from {} to {}", etcd.version, desired.version)),
        );
    }
    let accepted = format!(
        "until take_over is removed, the members accept every certificate from {issuer}, \
         including those of its other clusters and their clients."
    );
    if lines.is_empty() {
        if state.is_bootstrapped() {
            let detail = format!(
                "The certificates of the previous tool do not contain the cluster name. As a \
                 result, {accepted}"
            );
            let hint = "Do not share that CA with untrusted clusters.";
            diagnostics
                .warning(
                    Config::TAKE_OVER,
                    format!("Cluster {name} does not check names in certificates"),
                    detail,
                )
                .hint(hint);
        }
        return;
    }
    if !options.is_empty() {
        lines.push(format!("Options that change: {}.", Vec::from_iter(options).join("; ")));
    }
    lines.extend(lost.values().map(|description| format!("The members lose {description}.")));
    lines.push(format!(
        "Each member is restarted once, one at a time with the leader last, and then runs as the \
         user {}. Data, advertised URLs and certificates do not change. From then on, {accepted}",
        desired.user
    ));
    lines.extend(merged);
    let summary = if desired.converges() || (state.is_bootstrapped() && !state.is_only_adopted()) {
        format!("Cluster {name} takes over members from another tool")
    } else {
        lines.insert(
            0,
            format!(
                "The members accept certificates from {issuer} only if it took over their CA. \
                 Setting converge = \"now\", or changing an option or the version, has these \
                 effects:"
            ),
        );
        format!("Members of {name} still run as the previous tool configured them")
    };
    diagnostics.warning(Config::TAKE_OVER, summary, lines.join("\n"));
}

/// Describes what happens to a member's unit, data and files.
fn member(desired: &Desired, key: &NodeKey, origin: &Origin, process: Option<&Process>) -> String {
    let change = |current: &str, target: String| {
        if current == target {
            format!("{current} is kept")
        } else {
            format!("{current} becomes {target}")
        }
    };
    let mut parts = vec![
        change(&origin.unit, names::unit(&desired.name, key)),
        change(&origin.data, desired.paths(key).data),
    ];
    if let Some(process) = process {
        let files =
            [std::slice::from_ref(&process.executable), &process.environment_files].concat();
        parts.push(format!("the member stops using {}", files.join(" and ")));
        parts.extend(
            (!process.is_enabled)
                .then(|| "and it is enabled to start at boot (currently disabled)".to_owned()),
        );
    }
    format!("{}: {}.", desired.label(key), parts.join(", "))
}

/// Warns about keys of the v2 API. They are reported even if the v2 API is disabled, because it can
/// be enabled again until the members converge.
fn v2_keys(state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let mut processes = unconverged::members(state).into_iter().filter_map(|found| found.process);
    if processes.any(|process| process.has_v2_keys) {
        diagnostics
            .warning(
                Config::TAKE_OVER,
                format!("Cluster {} stores keys of the v2 API", state.desired.name),
                "They are in no backup, a restore drops them, and they block an upgrade to etcd \
                 3.6. Deleted ones count until etcd has truncated its write-ahead log.",
            )
            .hint(
                "If you need them, copy them to v3 keys before the members converge, with \
                 enable-v2 set. See \"v2 API data\" in the guide \"Upgrade etcd\".",
            );
    }
}

fn jobs(state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let mut lines = Vec::new();
    for key in state.nodes() {
        let jobs = state.host(key).into_iter().flat_map(|host| &host.jobs);
        let jobs = jobs.filter(|job| !state.desired.adoption.retires(key, job));
        lines.extend(jobs.map(|job| format!("  \"{key}: {job}\",")));
    }
    if !lines.is_empty() {
        let detail = format!(
            "These jobs keep running, and may also serve other clusters:\n{}",
            lines.join("\n")
        );
        let hint = "To disable a job, copy its line into retire = [...]. Keep a backup job until \
                    an etcd_backup_schedule replaces it.";
        diagnostics
            .warning(
                Config::TAKE_OVER,
                format!("Other tools run jobs on the hosts of {}", state.desired.name),
                detail,
            )
            .hint(hint);
    }
}

/// Describes the options whose current values differ from the configuration.
fn differences(desired: &Desired, key: &NodeKey, process: &Process) -> Vec<String> {
    let configured = effective(desired, key, &desired.nodes[key]);
    let is_managed_option = |name: &str| {
        name.contains("url")
            || name.contains("ca-file")
            || name.contains("cert")
            || name.contains("key-file")
            || name.starts_with("initial-")
            || name.starts_with("log")
            || ["name", "data-dir", "config-file", "force-new-cluster"].contains(&name)
    };
    let options =
        with_defaults(options_of(process), &desired.version).into_iter().filter(|(name, _)| {
            // Clients may depend on the listen addresses, and security on the allowed names.
            !is_managed_option(name) || name.starts_with("listen-") || name.contains("allowed-")
        });
    let differs = |(name, current): (String, String)| match losses::target(&configured, &name) {
        Some(target) if losses::is_same(&target, &current) => None,
        Some(target) => Some(format!("{name} from {current} to {target}")),
        None if is_switched_off(&name, &current) => None,
        None => Some(format!("{name} from {current} to its default")),
    };
    options.filter_map(differs).collect()
}
