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
                "The name is part of every unit, path and certificate of {}. Make a new cluster \
                 beside it and move the data, or set name = \"{}\" again.",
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
        "Apply the change from {is} to {should} alone, and this one after it. Nothing was changed."
    );
    problems.refuse_together("the CA", &way, others);
    if wanted.trusted_roots.is_set() {
        return;
    }
    problems.warning(
        &["issuer"],
        format!("Cluster {} goes from the CA {is} to {should}", prior.name),
        format!(
            "Clients on other hosts are refused until they have the root of {should} and certificates from it; an \
             etcd_client_certificate gets both at the end of this apply. To refuse none, first apply trusted_roots with \
             the roots of both CAs.\nHint: If {should} only stands \
             for the CA, as mock_outputs do, apply the unit of the CA {is} first: a destroy that was refused takes its \
             outputs away, and an apply brings them back."
        ),
    );
}

#[cfg(test)]
mod tests;
