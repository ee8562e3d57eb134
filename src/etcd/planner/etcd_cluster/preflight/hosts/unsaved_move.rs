//! A cluster that runs on other hosts than its state lists.
//!
//! An apply moves all members, and its state is not saved. The hosts in the state are then empty,
//! as after a reinstallation. A restore there would start a second cluster, whose marker stops the
//! backups of the first. Only the CA's register, which each move updates, leads to the new hosts.

use model::Diagnostics;
use planning::text::ADDRESS;

use crate::{
    config::node::NODES,
    etcd_cluster::{change::Desired, preflight::hosts::registration::Registered},
};

/// Refuses to treat a cluster as lost while it may run on the other hosts in its registration.
/// Returns whether it did.
pub(crate) fn refuses(
    desired: &Desired,
    registered: &Registered,
    diagnostics: &mut Diagnostics,
) -> bool {
    let is_lost = registered.survivors.is_empty() && registered.is_declared_lost(desired);
    if !registered.has_other_hosts(desired) || is_lost {
        return false;
    }
    let name = &desired.name;
    let issuer = &desired.issuer;
    let hosts = [&registered.survivors[..], &registered.unreachable].concat();
    let finding =
        if registered.survivors.is_empty() { "which are unreachable" } else { "where SSH answers" };
    diagnostics
        .error(
            NODES,
            format!("Cluster {name} has moved to hosts that are not in this state"),
            format!(
                "The CA {} has registered it on {}, {finding}. Either this is an old copy of the \
                 state, or the result of an apply was not saved. Nothing was changed.",
                issuer.name,
                hosts.join(", ")
            ),
        )
        .hint(format!(
            "Use the current state. If there is none, put those hosts into nodes, remove any new \
             restore block, and run `tofu state rm ADDRESS` and `tofu import ADDRESS {name}@{}`. \
             {ADDRESS}\nIf those hosts \
             are lost too, keep them powered off, and restore a backup of it with gone_nodes = \
             {:?}. If other machines have their addresses now, remove {name} from \
             {}/consumers.json on {}.",
            hosts.join(","),
            registered.nodes,
            issuer.directory,
            registered.host
        ));
    true
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::{fixture::desired, spec::restore::Restore};

    #[test]
    fn only_unreachable_hosts_can_be_declared_lost() {
        let (cluster, hosts) = (desired(1), vec!["10.0.2.1".to_owned()]);
        let nodes = vec!["1".to_owned()];
        let restore = Restore { lost_nodes: nodes.clone(), ..Restore::default() };
        let declared = cluster.with(|next| next.restore = Some(restore));
        let refusals = |registered: Registered| {
            [&cluster, &declared]
                .map(|desired| refuses(desired, &registered, &mut Diagnostics::new()))
        };
        let own = Registered { id: cluster.id.clone(), nodes, ..Registered::default() };
        assert_eq!(refusals(own.clone()), [false, false]);
        assert_eq!(refusals(Registered { survivors: hosts.clone(), ..own.clone() }), [true, true]);
        assert_eq!(refusals(Registered { unreachable: hosts, ..own }), [true, false]);
    }
}
