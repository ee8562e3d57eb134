//! Changes of `nodes` that are refused.

use formats::etcd::quorum::Quorum;
use model::Diagnostics;

use crate::{
    config::node::NODES,
    etcd_cluster::{
        change::{
            Desired,
            former::Former,
            nodes::{forces_new_cluster, former_members, joining, moved, moves},
        },
        spec::config::Config,
    },
    lifecycle::{machine_change::MachineChange, on_hosts::OnHostsExt as _},
    name::NodeKey,
};

/// Refuses membership changes that would endanger the cluster or cannot be performed.
pub(crate) fn check(before: &Desired, desired: &Desired, diagnostics: &mut Diagnostics) {
    let former = former_members(before, desired);
    let joining = joining(before, desired);
    let moves = moves(before, desired);
    let stays = before.nodes.len() - former.len();
    if stays == 0 && moves.len() < 2 {
        diagnostics
            .error(
                NODES,
                "No existing member would remain",
                "A new member replicates its data from an existing one. Nothing was changed.",
            )
            .hint("Add the new host as an additional node and apply. Then remove the old node.");
        return;
    }
    let is_restored = desired.restore_trigger().is_some()
        && desired.restore_trigger() != before.restore_trigger()
        && !forces_new_cluster(before, desired);
    if is_restored && let Some(removed) = former.first() {
        diagnostics
            .error(
                Config::RESTORE,
                "Members cannot be removed during a restore",
                format!(
                    "Node \"{}\" would be removed and keep its old data while the others are \
                     restored from the backup. Nothing was changed.",
                    removed.key
                ),
            )
            .hint(
                "Restore first with nodes unchanged, and list the nodes whose hosts are lost in \
                 gone_nodes.",
            );
    }
    let replaced = former.len().min(joining.nodes.len());
    let tolerance = Quorum::of(before.nodes.len()).fault_tolerance();
    let is_named = |key: &NodeKey| desired.nodes[key].machine.is_some();
    let are_machines_named = moves.len() == replaced && moves.iter().all(is_named);
    if replaced > tolerance.max(1) && !are_machines_named && !forces_new_cluster(before, desired) {
        diagnostics
            .error(
                NODES,
                format!("{replaced} members would be replaced at once"),
                format!(
                    "A cluster of {} members tolerates the loss of {tolerance}, and this apply \
                     might destroy the old machines. Nothing was changed.",
                    before.nodes.len()
                ),
            )
            .hint(
                "Replace one member per apply. Alternatively, if the old machines keep running \
                 until a later apply, set machine in these nodes to the IDs of the new machines. \
                 The members then move one at a time, unless they keep their advertised names.",
            );
    }
    let only_moved = moved(before, desired, &moves);
    if moves.len() > 1 && only_moved.differs_from(desired) && !forces_new_cluster(before, desired) {
        diagnostics
            .error(
                NODES,
                "Moving several members requires a separate apply",
                format!(
                    "{} members would move to other machines, and the configuration has other \
                     changes too. Nothing was changed.",
                    moves.len()
                ),
            )
            .hint("Apply the moves and the other changes separately.");
    }
    for (key, node) in &joining.nodes {
        let on_its_host = |former: &&Former| {
            MachineChange::between_nodes(&before.nodes[&former.key], node).keeps_host
        };
        if let Some(former) = former.iter().find(on_its_host) {
            diagnostics
                .error(
                    NODES.key(key.as_str()),
                    format!("Node \"{}\" cannot be renamed", former.key),
                    format!(
                        "The node key is a permanent part of unit names and paths on {}. Nothing \
                         was changed.",
                        node.host
                    ),
                )
                .hint(format!("Change the key back to \"{}\".", former.key));
        }
    }
}
