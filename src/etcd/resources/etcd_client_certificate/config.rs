//! Converts a configuration or a state to the planner's types.

use model::{Path, Problem, Problems, Value};
use planner::{
    etcd_client_certificate::{Cluster, Config, Desired, default_paths},
    pki::{common_name, trusted_roots},
};
use runtime::{
    config::nodes::{self, Nodes},
    values::{record, text, texts},
};

use super::schema;
use crate::{
    config::cluster_handle,
    context::{Context, When},
    on_hosts::Read,
    x509::root_certificate,
};

/// Attributes for the files, in the order of [`default_paths`].
const PATHS: [&str; 3] = ["ca_file", "certificate_file", "key_file"];

/// Attributes that must be known before anything can be planned.
const REQUIRED_FOR_PLANNING: [&str; 16] = [
    "name",
    "cluster",
    "user",
    "group",
    "key_mode",
    "common_name",
    "sans",
    "certificate_lifetime",
    "renewal_timers",
    "renew_trigger",
    "revoke_on_destroy",
    "trusted_roots",
    "ca_file",
    "certificate_file",
    "key_file",
    "reload_unit",
];

/// The attributes that affect the plan and are known only after apply.
pub(super) fn unknown(values: &Value) -> Vec<&'static str> {
    let names = std::iter::once("nodes").chain(REQUIRED_FOR_PLANNING);
    names
        .filter(|name| !values.get(name).is_wholly_known())
        .collect()
}

/// Plans the default paths.
pub(super) fn complete(config: &Value, planned: &mut Value) {
    let cluster = planned.get("cluster").get("name").clone();
    let paths = cluster.as_str().map(default_paths);
    for (index, name) in PATHS.into_iter().enumerate() {
        let given = planned.get(name);
        if config.get(name).is_null() && (given.is_null() || given.is_unknown()) {
            let path = paths.as_ref().map(|paths| Value::string(&paths[index]));
            planned.set(name, path.unwrap_or_else(Value::unknown));
        }
    }
}

/// Reserves the files of a planned creation. The hosts cannot detect a conflict between two creations in the same plan.
pub(super) fn reserve_paths(context: &Context, planned: &Value, nodes: &Nodes) -> Problems {
    let mut conflicts = Vec::new();
    for attribute in PATHS {
        let Some(path) = text(planned, attribute) else {
            continue;
        };
        for node in nodes.entries.values() {
            // The same address can lead to different machines.
            let route = format!("{} {:?} {:?}", node.host, node.port, node.ssh_profile);
            if !context.names.take(When::Planned, &path, [route.as_str()]) {
                let error = Problem::error(format!("Two certificates use {path} on {}", node.host), "Another new etcd_client_certificate in this configuration has the same path on this host. The default \
                     paths contain only the cluster's name.").with_hint("Give each certificate on a host its own ca_file, \
                     certificate_file and key_file.");
                conflicts.push(error.at(Path::attribute(attribute)));
            }
        }
    }
    // The hint covers all of them.
    let first = conflicts.into_iter().next();
    first.map_or_else(Problems::new, Problems::from)
}

/// Reads a configuration, plan or state.
pub(super) fn read(values: &Value, diagnostics: &mut Problems) -> Read<Desired> {
    let nodes = nodes::read(values.get("nodes"), diagnostics);
    let cluster = values.get("cluster");
    let issuer = cluster_handle::read_issuer(cluster, diagnostics);
    let is_invalid = diagnostics.has_errors();
    let is_known = !nodes.is_unknown && unknown(values).is_empty();
    let known = match (&issuer, is_known) {
        (Some(issuer), true) => cluster_handle::identify(cluster, diagnostics).map(|cluster| {
            let cluster = Cluster {
                name: cluster.name,
                id: cluster.id,
                client_name: cluster.client_name,
            };
            (cluster, issuer)
        }),
        _ => None,
    };
    if known.is_none() {
        diagnostics.extend(check_common_name(values));
    }
    let desired = known.and_then(|(cluster, issuer)| {
        let mut problems = Problems::default();
        let config = config(values, &nodes, &cluster, diagnostics);
        let desired = Desired::read(&config, cluster, issuer.issuer.clone(), &mut problems);
        if is_invalid {
            problems.leave_out_named(&["nodes"]);
        }
        diagnostics.extend(problems);
        desired.filter(|_| !is_invalid).map(|desired| Desired {
            id: text(values, "id").unwrap_or_default(),
            record: record(values, &schema::attributes()),
            ..desired
        })
    });
    Read {
        nodes,
        issuer,
        desired,
    }
}

/// Validates `common_name` as far as that is possible without the cluster.
pub(super) fn check_common_name(values: &Value) -> Problems {
    let mut problems = Problems::default();
    if let Some(name) = values.get("common_name").as_str() {
        common_name::check(name, &mut problems);
    }
    problems
}

fn config(values: &Value, nodes: &Nodes, cluster: &Cluster, diagnostics: &mut Problems) -> Config {
    let text = |name| text(values, name);
    let [ca_file, certificate_file, key_file] = default_paths(cluster.name.as_str());
    Config {
        name: text("name").unwrap_or_default(),
        nodes: nodes.entries.clone(),
        user: text("user"),
        group: text("group"),
        key_mode: text("key_mode"),
        common_name: text("common_name"),
        sans: texts(values, "sans"),
        certificate_lifetime: text("certificate_lifetime"),
        renewal_timers: values.get("renewal_timers").as_bool(),
        revoke_on_destroy: values.get("revoke_on_destroy").as_bool(),
        renew_trigger: text("renew_trigger"),
        trusted_roots: root_certificate::trusted(values, diagnostics),
        ca_file: text("ca_file").unwrap_or(ca_file),
        certificate_file: text("certificate_file").unwrap_or(certificate_file),
        key_file: text("key_file").unwrap_or(key_file),
        reload_unit: text("reload_unit"),
    }
}

/// Checks that a creation has the password that an external CA needs.
pub(super) fn check_password(desired: &Desired, config: &Value) -> Problems {
    if !desired.issuer.is_external() || !config.get("issuer_password").is_null() {
        return Problems::new();
    }
    let detail = "The cluster uses an external step-ca. Set issuer_password to the password of its provisioner.";
    Problem::error("issuer_password is required", detail)
        .at(Path::attribute("issuer_password"))
        .into()
}

/// Warns if the cluster is prepared for a CA rotation but this client is not.
pub(super) fn check_roots(values: &Value) -> Problems {
    let members = values.get("cluster").get("members").as_map();
    let mut files = members
        .into_iter()
        .flatten()
        .filter_map(|(_, member)| text(member.get("client_certificate"), "ca_file"));
    if !values.get("trusted_roots").is_null()
        || !files.any(|file| file.ends_with(trusted_roots::FILE_END))
    {
        return Problems::new();
    }
    let detail = "When the cluster's issuer changes, this client will reject the members until it has \
         loaded the new root. Set trusted_roots = etcd_cluster.NAME.trusted_roots on this \
         resource.";
    Problem::warning(
        "The cluster sets trusted_roots, but this client certificate does not",
        detail,
    )
    .at(Path::attribute("cluster"))
    .into()
}

/// Refuses names that the cluster's name constraints would reject (ADR 21).
pub(super) fn check_sans(values: &Value) -> Problems {
    let has_gateway = values.get("cluster").get("http_gateway").as_bool() == Some(true);
    if !has_gateway || texts(values, "sans").is_empty() {
        return Problems::new();
    }
    let detail = "Members with the HTTP gateway reject a certificate that has additional names. Remove sans. \
         If this certificate is in use, apply that before you set http_gateway on the cluster.";
    Problem::error("sans cannot be used with http_gateway", detail)
        .at(Path::attribute("sans"))
        .into()
}

/// The flags that connect a kube-apiserver to the cluster.
pub(super) fn apiserver_flags(state: &Value) -> Value {
    let members = state.get("cluster").get("members").as_map();
    let urls = members.into_iter().flat_map(|members| members.values());
    let urls: Vec<&str> = urls
        .filter_map(|member| member.get("client_url").as_str())
        .collect();
    let flag = |name: &str, value: &str| format!("--etcd-{name}={value}");
    let [ca, certificate, key] = PATHS.map(|name| text(state, name).unwrap_or_default());
    Value::strings([
        flag("servers", &urls.join(",")),
        flag("cafile", &ca),
        flag("certfile", &certificate),
        flag("keyfile", &key),
    ])
}
