//! Which changes of an existing cluster are refused at plan, and the way to them.

use crate::{
    etcd_cluster::{
        change::Desired,
        preflight::{membership, readdress},
        takeover,
    },
    problem::Problems,
};

/// Compares what is with what is configured; collects what this release does not do.
pub(crate) fn refuse(prior: &Desired, wanted: &Desired, problems: &mut Problems) {
    if prior.name != wanted.name {
        problems.error(
            &["name"],
            "The name cannot change",
            format!(
                "The name is part of every unit, path and certificate of cluster {}.\nHint: Set \
                 name = \"{}\" again, or create a second cluster and migrate the data.",
                prior.name, prior.name
            ),
        );
    }
    membership::check(prior, wanted, problems);
    readdress::check(prior, wanted, problems);

    takeover::refuse(prior, wanted, problems);
    if prior.issuer.name != wanted.issuer.name {
        other_ca(prior, wanted, problems);
    }
}

/// Going to another CA takes two restarts of each member, so nothing else is done by the way.
fn other_ca(prior: &Desired, wanted: &Desired, problems: &mut Problems) {
    let (is, should) = (&prior.issuer.name, &wanted.issuer.name);
    let others = [
        ("version", prior.version != wanted.version),
        ("nodes", prior.nodes != wanted.nodes),
        ("client_port", prior.client_port != wanted.client_port),
        ("peer_port", prior.peer_port != wanted.peer_port),
        ("user", prior.user != wanted.user),
        ("restore", wanted.has_new_restore()),
    ];
    let way = format!(
        "Apply the CA rotation from {is} to {should} on its own, then apply this change. Nothing \
         was changed."
    );
    problems.refuse_together("the CA", &way, others);
    if wanted.trusted_roots.is_set() {
        return;
    }
    problems.warning(
        &["issuer"],
        format!(
            "Cluster {} will rotate its CA from {is} to {should}",
            prior.name
        ),
        format!(
            "Clients on other hosts are rejected until they have the root certificate of {should} \
             and client certificates from it. An etcd_client_certificate receives both at the end \
             of this apply. To avoid the interruption, first apply trusted_roots with the roots \
             of both CAs.\nHint: If {should} is only a placeholder, such as a value from \
             Terragrunt's mock_outputs, apply the unit of the CA {is} first. A refused destroy \
             removes that unit's outputs, and an apply restores them."
        ),
    );
}

#[cfg(test)]
mod tests;
