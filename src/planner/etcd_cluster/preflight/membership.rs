//! Changes of `nodes` that are refused.

use formats::quorum::Quorum;

use crate::{
    etcd_cluster::change::{
        Desired,
        former::Former,
        nodes::{forces_new_cluster, former_members, joining, moved, moves},
    },
    lifecycle::on_hosts::OnHosts as _,
    name::NodeKey,
    problem::Problems,
};

/// Refuses changes of membership that would cost the cluster, or that cannot be carried out.
pub(crate) fn check(before: &Desired, wanted: &Desired, problems: &mut Problems) {
    let (former, joining) = (former_members(before, wanted), joining(before, wanted));
    let moves = moves(before, wanted);
    let stays = before.nodes.len() - former.len();
    if stays == 0 && moves.len() < 2 {
        problems.error(
            &["nodes"],
            "No member would stay",
            "The new host gets its data from a member that stays. Add it as one more node, and apply; then take the former node \
             away. Nothing was changed.",
        );
        return;
    }
    let is_restored = wanted.restore_trigger().is_some()
        && wanted.restore_trigger() != before.restore_trigger()
        && !forces_new_cluster(before, wanted);
    if let Some(gone) = former.first().filter(|_| is_restored) {
        problems.error(
            &["restore"],
            "Members leave by an apply of their own",
            format!(
                "Node \"{}\" leaves, and would keep its old data while the others get that of the backup. Restore \
                 first, with all nodes as they were; name those whose hosts are lost in gone_nodes. Nothing was changed.",
                gone.key
            ),
        );
    }
    let exchanged = former.len().min(joining.nodes.len());
    let spare = Quorum::of(before.nodes.len()).fault_tolerance();
    let is_named = |key: &NodeKey| wanted.nodes[key].machine.is_some();
    let are_there = moves.len() == exchanged && moves.iter().all(is_named);
    if exchanged > spare.max(1) && !are_there && !forces_new_cluster(before, wanted) {
        problems.error(
            &["nodes"],
            format!("{exchanged} members would be exchanged at once"),
            format!(
                "A cluster of {} can lose {spare}, and the machines that they are on may be replaced by this very run. \
                 Exchange one at a time, each with an apply of its own. Or, if the former machines stay until a later apply, \
                 give these nodes machine, the ids of their new ones: then they move one after the other. \
                 Nothing was changed.",
                before.nodes.len()
            ),
        );
    }
    let only_moved = moved(before, wanted, &moves);
    if moves.len() > 1 && only_moved.is_other(wanted) && !forces_new_cluster(before, wanted) {
        problems.error(
            &["nodes"],
            "Members move by an apply of their own",
            format!(
                "{} members go to other machines, one after the other, and something else would change too. Apply one, then \
                 the other. Nothing was changed.",
                moves.len()
            ),
        );
    }
    for (key, node) in &joining.nodes {
        let on_its_host = |former: &&Former| {
            let was = &before.nodes[&former.key];
            was.address == node.address || was.host == node.host
        };
        if let Some(former) = former.iter().find(on_its_host) {
            problems.error(
                &["nodes", key.as_str()],
                format!("Node \"{}\" cannot be renamed", former.key),
                format!(
                    "Its key is part of names and paths on {} for life. Call it \"{}\" again. Nothing was changed.",
                    node.host, former.key
                ),
            );
        }
    }
}
