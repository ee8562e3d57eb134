//! Validates a configuration or a state, as far as the planner cannot.

use model::{Diagnostic, Diagnostics, Model as _};
use planner::{
    config::{
        common::{Common, record},
        node::{self, check_sans},
    },
    etcd_client_certificate::{Cluster, Config, Desired},
    pki::{common_name, renewal::read_lifetime},
};

use crate::{
    config::cluster_handle,
    context::{Context, When},
    on_hosts::Read,
    x509::root_certificate,
};

/// Reserves the files of a planned creation. The hosts cannot detect a conflict between two
/// creations in the same plan.
pub(super) fn reserve_paths(context: &Context, planned: &Config) -> Diagnostics {
    let mut conflicts = Vec::new();
    for (attribute, path) in planned.paths() {
        let Some(path) = path.known() else {
            continue;
        };
        for node in planned.common.nodes.values() {
            // The same address can lead to different machines.
            let route = format!("{} {:?} {:?}", node.host, node.port, node.ssh_profile);
            if !context.names.reserve(When::Planned, path, [route.as_str()]) {
                let error = Diagnostic::error(
                    format!("Two certificates use {path} on {}", node.host),
                    "Another new etcd_client_certificate in this configuration has the same path \
                     on this host. The default paths contain only the cluster's name.",
                )
                .with_hint(
                    "Give each certificate on a host its own ca_file, certificate_file and \
                     key_file.",
                );
                conflicts.push(error.at(attribute));
            }
        }
    }
    // Only the first conflict is reported, because its hint covers all of them.
    let first = conflicts.into_iter().next();
    first.map_or_else(Diagnostics::new, Diagnostics::from)
}

/// Reads a configuration, plan or state.
pub(super) fn read(config: &Config, diagnostics: &mut Diagnostics) -> Read<Desired> {
    let nodes = config.common.nodes.clone();
    diagnostics.extend(nodes.check());
    let cluster = &config.cluster;
    let issuer = cluster_handle::read_issuer(cluster, diagnostics);
    let is_invalid = diagnostics.has_errors();
    let is_known = !nodes.is_unknown && config.unknown_inputs().is_empty();
    let known = match (&issuer, is_known) {
        (Some(issuer), true) => cluster_handle::identify(cluster, diagnostics).map(|cluster| {
            let cluster =
                Cluster { name: cluster.name, id: cluster.id, client_name: cluster.client_name };
            (cluster, issuer)
        }),
        _ => None,
    };
    if known.is_none() {
        common_name::check(config.common_name.as_deref(), diagnostics);
        if !is_invalid && !nodes.is_unknown {
            node::resolve(&nodes, diagnostics);
        }
        check_sans(&Config::SANS.into(), &config.sans.to_vec(), diagnostics);
        read_lifetime(config.certificate_lifetime.as_deref(), diagnostics);
        root_certificate::trusted(&config.trusted_roots, Config::TRUSTED_ROOTS, diagnostics);
        diagnostics.extend_known(config.check_without_cluster(), &config.to_value());
    }
    let desired = known.and_then(|(cluster, issuer)| {
        let mut found = Diagnostics::default();
        let roots = root_certificate::trusted(&config.roots(), Config::TRUSTED_ROOTS, diagnostics);
        let desired = Desired::read(config, cluster, issuer.issuer.clone(), roots, &mut found);
        if is_invalid {
            found.remove_at_attributes(&[Common::NODES]);
        }
        diagnostics.extend(found);
        if is_invalid {
            return None;
        }
        desired.map(|desired| Desired {
            id: config.common.id.or_default(),
            record: record(config),
            ..desired
        })
    });
    Read { unknown: config.unknown_inputs(), nodes, issuer, desired }
}

/// Checks that a creation has the password that an external CA needs.
pub(super) fn check_password(desired: &Desired, config: &Config) -> Diagnostics {
    if !desired.issuer.is_external() || !config.issuer_password.is_null() {
        return Diagnostics::new();
    }
    let detail = "The cluster uses an external step-ca. Set issuer_password to the password of \
                  its provisioner.";
    Diagnostic::error("issuer_password is required", detail).at(Config::ISSUER_PASSWORD).into()
}
