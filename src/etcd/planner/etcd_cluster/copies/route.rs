//! The steps that recover a cluster from one copy, with the commands and the block to paste.

use std::fmt::Write as _;

use formats::backup::{BucketCopy, Decryption, S3};
use formats::terminal::printable;
use planning::config::{hcl::quoted, shell::quote};

use super::{Copies, DataCopy, Place};
use crate::{
    etcd_cluster::{
        names,
        spec::{restore::DiskSource, trust::Trust},
        state::{
            cluster::ClusterState, hosts::unmanaged::nodes_with_orphaned_data,
            network::reachability::has_lost_client_address,
        },
    },
    lifecycle::{leave, on_hosts::OnHosts as _},
    name::{Name, NodeKey},
};

/// One part of the recovery instructions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Instruction {
    /// A paragraph. The steps after it are numbered from 1.
    Note(String),
    Step(String),
    /// A line that is not wrapped, such as a command. That runs on the controller, unless its step
    /// names a host.
    Run(String),
    /// A command that runs as it is after `ssh HOST`.
    OnHost {
        host: String,
        command: String,
    },
    /// The lines of a `restore` block.
    Block(Vec<String>),
    Apply,
}

use Instruction::{Apply, Block, Note, OnHost, Run, Step};

/// Renders the instructions. Commands and blocks are indented, so that the CLI does not wrap them.
pub(super) fn render(all: &[Instruction], cli: &str, ssh: &dyn Fn(&str) -> String) -> String {
    let mut lines = Vec::new();
    let mut number = 0;
    for instruction in all {
        match instruction {
            Note(text) => {
                number = 0;
                lines.extend((!lines.is_empty()).then(String::new));
                lines.push(text.clone());
            }
            Step(text) => {
                number += 1;
                lines.push(format!("{number}. {text}"));
            }
            Run(command) => lines.push(format!("     {command}")),
            OnHost { host, command } => lines.push(format!("     {} {command}", ssh(host))),
            Block(block) => {
                lines.extend(block.iter().map(|line| format!("     {line}").trim_end().to_owned()));
            }
            Apply => {
                number += 1;
                lines.push(format!("{number}. Run `{cli} apply`."));
            }
        }
    }
    lines.iter().map(|line| printable(line)).collect::<Vec<_>>().join("\n")
}

/// The command that lists the backups in a bucket, with their revisions.
pub fn recover_command(cluster: impl std::fmt::Display, s3: Option<&S3>) -> String {
    let mut command = format!("terraform-provider-etcd recover {}", quote(&cluster.to_string()));
    let Some(s3) = s3 else { return command + " --bucket BUCKET" };
    let flags = [
        ("bucket", Some(s3.bucket.as_str())),
        ("prefix", Some(s3.prefix.as_str()).filter(|prefix| !prefix.is_empty())),
        ("region", Some(s3.region.as_str())),
        ("endpoint", s3.endpoint.as_deref()),
        ("path-style", unusual_path_style(s3)),
        ("ca-file", s3.ca_pem.is_some().then_some(BUCKET_CA_FILE)),
    ];
    for (flag, value) in flags {
        if let Some(value) = value {
            let _ = write!(command, " --{flag} {}", quote(value));
        }
    }
    command
}

/// The placeholder file name for the schedule's `ca_certificate`.
const BUCKET_CA_FILE: &str = "bucket-ca.pem";

fn unusual_path_style(s3: &S3) -> Option<&'static str> {
    (s3.path_style != s3.endpoint.is_some()).then_some(if s3.path_style { "true" } else { "false" })
}

/// The instructions for a cluster in which a majority of the members still have their data.
pub(super) fn restart(state: &ClusterState<'_>, members: &[&NodeKey]) -> Vec<Instruction> {
    let mut all = vec![Note(format!(
        "{} of {} members have their data, which is a quorum. No recovery is needed.",
        members.len(),
        state.desired.nodes.len()
    ))];
    all.extend(nodes_with_orphaned_data(state).into_iter().flat_map(|key| discard(state, key)));
    all.extend(state.nodes().filter(|key| has_lost_client_address(state, key)).map(|key| {
        Step(format!(
            "Give the host of {} its address for clients again, or change or remove the node's \
             `client_address`. Its member cannot start without that.",
            state.desired.label(key)
        ))
    }));
    all.push(Apply);
    all.push(Step(format!(
        "If a member does not start because its data is damaged, stop its unit, move the contents \
         of its data directory aside, and run `terraform-provider-etcd doctor {}` again.",
        state.desired.name
    )));
    all
}

/// The steps for one of the `copies`.
pub(super) fn from(state: &ClusterState<'_>, copies: &Copies, copy: &DataCopy) -> Vec<Instruction> {
    let mut all = match &copy.place {
        Place::Member(key) => force_new_cluster(state, copies, key, copy),
        Place::Bucket(bucket) => restore(state, copies, "latest", Some(bucket)),
        Place::Directory { key, .. } | Place::SetAside { key, .. } => {
            let revision = copy.database.as_ref().map(|database| database.revision);
            restore(state, copies, &DiskSource { key: key.clone(), revision }.to_string(), None)
        }
        Place::Unreachable(_) | Place::Selected => return Vec::new(),
    };
    all.push(Apply);
    all.push(Step("Remove the block, and apply again.".to_owned()));
    if matches!(copy.place, Place::Member(_)) && leaves_lost_nodes_out(state) {
        all.push(Step(
            "Give the clients certificates from the cluster's issuer, remove `take_over`, and \
             apply. Then add the nodes again, with new hosts."
                .to_owned(),
        ));
    }
    all
}

/// While `take_over` is set, a new host would have no certificate that the members accept.
fn leaves_lost_nodes_out(state: &ClusterState<'_>) -> bool {
    state.desired.trust == Trust::PreviousTool && !unreachable(state).is_empty()
}

fn force_new_cluster(
    state: &ClusterState<'_>,
    copies: &Copies,
    source: &NodeKey,
    copy: &DataCopy,
) -> Vec<Instruction> {
    // These copies must be moved aside, or their nodes would count as members that may return.
    let must_move_aside = |other: &&DataCopy| match &other.place {
        Place::Member(_) => {
            other.revision.known().is_none() || other.incarnation < copy.incarnation
        }
        Place::Directory { key, .. } => {
            let lacks_log = other.database.as_ref().is_some_and(|own| !own.log_error.is_empty());
            lacks_log || nodes_with_orphaned_data(state).contains(&key)
        }
        _ => false,
    };
    let others = copies.all.iter().filter(must_move_aside).filter_map(DataCopy::node);
    let mut all: Vec<Instruction> = others.flat_map(|key| discard(state, key)).collect();
    let lost = unreachable(state);
    if leaves_lost_nodes_out(state) {
        all.push(Step(format!(
            "Remove {} from `nodes`, because no member can be added while `take_over` is set.",
            nodes(&lost)
        )));
    } else {
        all.extend(new_hosts(&lost));
    }
    let revision = copy.revision.known().unwrap_or_default();
    let mut arguments = vec![
        ("from", quoted(&format!("member:{source}"))),
        (
            "trigger",
            quoted(&format!("incarnation {} lost quorum at revision {revision}", copies.current)),
        ),
    ];
    if !lost.is_empty() {
        arguments.push(("gone_nodes", list(&lost)));
    }
    all.extend(block(&state.desired.name, &arguments, None));
    all
}

/// Extends `trigger` until it starts a restore, which a configured or used one does not.
fn unused(state: &ClusterState<'_>, mut trigger: String) -> String {
    let is_taken = |trigger: &str| {
        state.desired.restore_trigger() == Some(trigger) || state.is_used_trigger(trigger)
    };
    while is_taken(&trigger) {
        trigger += " again";
    }
    trigger
}

fn restore(
    state: &ClusterState<'_>,
    copies: &Copies,
    from: &str,
    bucket: Option<&BucketCopy>,
) -> Vec<Instruction> {
    let desired = state.desired;
    let is_installed = |key: &&NodeKey| state.host(key).is_some_and(|host| desired.is_on(host));
    let installed: Vec<&NodeKey> = state.nodes().filter(is_installed).collect();
    let mut all = Vec::new();
    let mut arguments = vec![("from", quoted(from))];
    if bucket.is_some() && installed.len() == desired.nodes.len() {
        let reached = copies.all.iter().filter_map(|copy| copy.revision.known()).max();
        let trigger = format!(
            "incarnation {} lost its data at revision {}",
            copies.current,
            reached.unwrap_or_default()
        );
        arguments.push(("trigger", quoted(&unused(state, trigger))));
    } else {
        if !installed.is_empty() {
            all.push(Step(
                "Remove the cluster from the hosts that still have it, so that they cannot serve \
                 beside the restored one. Their data is moved aside, and their nodes then count \
                 as gone, although they keep their hosts:"
                    .to_owned(),
            ));
        }
        all.extend(installed.into_iter().map(|key| OnHost {
            host: desired.nodes[key].host.clone(),
            command: leave::command(
                &names::owner(&desired.name),
                &desired.id,
                state.as_observed(key),
            ),
        }));
        if desired.trust == Trust::PreviousTool {
            all.push(Step(
                "Remove `take_over`, `converge`, `retire` and `accept_losses`. The restored \
                 members accept only certificates from the cluster's issuer."
                    .to_owned(),
            ));
        }
        let lost = unreachable(state);
        all.extend(new_hosts(&lost));
        if !lost.is_empty() {
            arguments.push(("gone_nodes", list(&state.nodes().collect::<Vec<_>>())));
        }
        if desired.restore.is_some() {
            arguments.push((
                "confirm_recovery",
                quoted(&format!("incarnation {} is lost", copies.current)),
            ));
        }
    }
    all.extend(block(&desired.name, &arguments, bucket));
    all
}

fn discard(state: &ClusterState<'_>, key: &NodeKey) -> [Instruction; 2] {
    let desired = state.desired;
    let owner = names::owner(&desired.name);
    let command = if nodes_with_orphaned_data(state).contains(&key) {
        Run(leave::unless_managed(&owner, &desired.paths(key).move_aside_command()))
    } else {
        let command = leave::command(&owner, &desired.id, state.as_observed(key));
        OnHost { host: desired.nodes[key].host.clone(), command }
    };
    [Step(format!("Move the data of {} aside, as root on that host:", desired.label(key))), command]
}

pub(super) fn unreachable<'a>(state: &ClusterState<'a>) -> Vec<&'a NodeKey> {
    state.nodes().filter(|key| state.host(key).is_none()).collect()
}

fn new_hosts(lost: &[&NodeKey]) -> Option<Instruction> {
    let subject = match lost {
        [] => return None,
        [_] => format!("{} a new host", nodes(lost)),
        _ => format!("{} new hosts", nodes(lost)),
    };
    Some(Step(format!(
        "Give {subject} in `nodes`, and record the host keys. Set `forget_unreachable = true` on \
         each client certificate whose host is lost."
    )))
}

fn nodes(keys: &[&NodeKey]) -> String {
    planning::text::node_list(keys.iter().map(|key| key.as_str()))
}

fn list(keys: &[&NodeKey]) -> String {
    let keys: Vec<String> = keys.iter().map(|key| quoted(key.as_str())).collect();
    format!("[{}]", keys.join(", "))
}

fn block(
    cluster: &Name,
    arguments: &[(&str, String)],
    bucket: Option<&BucketCopy>,
) -> [Instruction; 2] {
    let mut step =
        format!("Add this block to cluster {cluster}, in place of any other `restore` block");
    let mut arguments = arguments.to_vec();
    let mut nested = Vec::new();
    if let Some(BucketCopy { s3, decryption, .. }) = bucket {
        step += ". The bucket's credentials come from the AWS credential chain";
        match decryption {
            Decryption::Identity => {
                step +=
                    ", and identity.txt holds the private key of one of the schedule's recipients";
                arguments.push(("identity", "file(\"identity.txt\")".to_owned()));
            }
            Decryption::Passphrase => {
                step += ", and passphrase.txt holds the schedule's passphrase";
                arguments.push(("passphrase", "file(\"passphrase.txt\")".to_owned()));
            }
            Decryption::Kms { region, endpoint } => {
                arguments.extend((*region != s3.region).then(|| ("kms_region", quoted(region))));
                arguments.extend(endpoint.as_deref().map(|url| ("kms_endpoint", quoted(url))));
            }
        }
        let settings = [
            ("bucket", Some(quoted(&s3.bucket))),
            ("prefix", (!s3.prefix.is_empty()).then(|| quoted(&s3.prefix))),
            ("region", Some(quoted(&s3.region))),
            ("endpoint", s3.endpoint.as_deref().map(quoted)),
            ("path_style", unusual_path_style(s3).map(str::to_owned)),
            ("ca_certificate", s3.ca_pem.is_some().then(|| format!("file(\"{BUCKET_CA_FILE}\")"))),
        ];
        let settings: Vec<_> =
            settings.into_iter().filter_map(|(name, value)| Some((name, value?))).collect();
        nested.extend([String::new(), "  s3 {".to_owned()]);
        nested.extend(aligned("    ", &settings));
        nested.push("  }".to_owned());
    }
    let mut lines = vec!["restore {".to_owned()];
    lines.extend(aligned("  ", &arguments));
    lines.extend(nested);
    lines.push("}".to_owned());
    [Step(step + ":"), Block(lines)]
}

/// Aligns the arguments as `tofu fmt` does.
fn aligned(indent: &str, arguments: &[(&str, String)]) -> Vec<String> {
    let width = arguments.iter().map(|(name, _)| name.len()).max().unwrap_or_default();
    arguments.iter().map(|(name, value)| format!("{indent}{name:width$} = {value}")).collect()
}
