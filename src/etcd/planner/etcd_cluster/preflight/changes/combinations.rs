//! Changes to an existing cluster, and combinations of changes, that are refused at plan time.

use model::Diagnostics;

use crate::{
    config::{common::Common, node::NODES},
    etcd_cluster::{
        change::Desired,
        preflight::changes::{membership, readdress},
        spec::config::Config,
        takeover,
    },
};

/// Compares the prior configuration with the new one and reports unsupported changes.
pub(crate) fn refuse(prior: &Desired, desired: &Desired, diagnostics: &mut Diagnostics) {
    if prior.name != desired.name {
        diagnostics
            .error(
                Common::NAME,
                "The name cannot change",
                format!(
                    "The name is part of every unit, path and certificate of cluster {}.",
                    prior.name
                ),
            )
            .hint(format!(
                "Set name = \"{}\" again, or create a second cluster and migrate the data.",
                prior.name
            ));
    }
    if prior.certificate_domain != desired.certificate_domain {
        diagnostics
            .error(
                Config::CERTIFICATE_DOMAIN,
                "certificate_domain cannot change",
                "It is part of the name that members require of each other and of every client. \
                 Nothing was changed.",
            )
            .hint("Restore the previous value, or create a second cluster and migrate the data.");
    }
    for (attribute, path) in prior.directories.differences_from(&desired.directories) {
        diagnostics
            .error(
                attribute,
                format!("{attribute} cannot change"),
                format!(
                    "Units, timers and clients refer to the files in {path}. Nothing was changed."
                ),
            )
            .hint("Restore that value.");
    }
    membership::check(prior, desired, diagnostics);
    readdress::check(prior, desired, diagnostics);

    takeover::refuse(prior, desired, diagnostics);
    if prior.issuer.name != desired.issuer.name {
        check_ca_rotation(prior, desired, diagnostics);
    }
}

/// A CA rotation restarts each member twice, so it cannot be combined with other changes.
fn check_ca_rotation(prior: &Desired, desired: &Desired, diagnostics: &mut Diagnostics) {
    let old = &prior.issuer.name;
    let new = &desired.issuer.name;
    let others = [
        (Config::VERSION, prior.version != desired.version),
        (NODES, prior.nodes != desired.nodes),
        (Config::CLIENT_PORT, prior.client_port != desired.client_port),
        (Config::PEER_PORT, prior.peer_port != desired.peer_port),
        (Config::USER, prior.user != desired.user),
        (Config::RESTORE, desired.has_new_restore()),
    ];
    let hint = format!(
        "Apply the CA rotation from {old} to {new} on its own, then apply this change. Nothing \
         was changed."
    );
    diagnostics.reject_combined_changes("the CA", &hint, others);
    if desired.trusted_roots.is_set() {
        return;
    }
    diagnostics
        .warning(
            Config::ISSUER,
            format!("Cluster {} will rotate its CA from {old} to {new}", prior.name),
            format!(
                "Clients on other hosts are rejected until they have the root certificate of \
                 {new} and client certificates from it. An etcd_client_certificate receives both \
                 at the end of this apply. To avoid the interruption, first apply trusted_roots \
                 with the roots of both CAs."
            ),
        )
        .hint(format!(
            "If {new} is only a placeholder, such as a value from Terragrunt's mock_outputs, \
             apply the unit of the CA {old} first. A refused destroy removes that unit's outputs, \
             and an apply restores them."
        ));
}

#[cfg(test)]
mod tests;
