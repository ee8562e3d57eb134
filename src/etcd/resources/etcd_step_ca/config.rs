//! Converts a configuration or a state to the planner's types.

use model::{Path, Problems, Value};
use planner::{
    etcd_step_ca::{Config, Desired},
    release::checksums::Archives,
};
use runtime::{
    config::nodes,
    values::{integer, record, text, texts},
};

use crate::{on_hosts::Read, x509::ca_certificate};

use super::{origin, schema};

/// Attributes that must be known before anything can be planned.
const REQUIRED_FOR_PLANNING: [&str; 18] = [
    "certificate_domain",
    "restore",
    "name",
    "active_node",
    "standbys_renew",
    "may_issue",
    "port",
    "instance",
    "provisioner_name",
    "min_lifetime",
    "default_lifetime",
    "max_lifetime",
    "parent_root",
    "signed_chain",
    "import_certificate",
    "import_certificate_file",
    "import_key_file",
    "take_over_unit",
];

/// The attributes that affect the plan and are known only after apply.
pub(super) fn unknown(values: &Value) -> Vec<&'static str> {
    std::iter::once("nodes")
        .chain(REQUIRED_FOR_PLANNING)
        .filter(|name| !values.get(name).is_wholly_known())
        .collect()
}

/// Reads a configuration, plan or state.
pub(super) fn read(
    values: &Value,
    archives: &Archives,
    diagnostics: &mut Problems,
) -> Read<Desired> {
    let nodes = nodes::read(values.get("nodes"), diagnostics);
    let has_bad_nodes = diagnostics.has_errors();
    let is_unknown = (nodes.is_unknown && !has_bad_nodes)
        || REQUIRED_FOR_PLANNING
            .iter()
            .any(|name| !values.get(name).is_wholly_known());
    if is_unknown {
        return Read {
            nodes,
            issuer: None,
            desired: None,
        };
    }
    let mut bad_numbers = Problems::new();
    let may_issue = values.get("may_issue");
    let clusters = may_issue.as_map().into_iter().flatten();
    let mut problems = Problems::default();
    let config = Config {
        name: text(values, "name").unwrap_or_default(),
        instance: text(values, "instance"),
        nodes: nodes.entries.clone(),
        active_node: text(values, "active_node").unwrap_or_default(),
        standbys_renew: values.get("standbys_renew").as_bool() == Some(true),
        may_issue: clusters
            .map(|(cluster, _)| (cluster.clone(), texts(may_issue, cluster)))
            .collect(),
        port: integer(
            values.get("port"),
            Path::attribute("port"),
            &mut bad_numbers,
        ),
        provisioner: text(values, "provisioner_name"),
        min_lifetime: text(values, "min_lifetime"),
        default_lifetime: text(values, "default_lifetime"),
        max_lifetime: text(values, "max_lifetime"),
        origin: origin::read(values, &mut problems),
        certificate_domain: text(values, "certificate_domain"),
        previous_unit: text(values, "take_over_unit"),
        restore: text(values.get("restore"), "from"),
        archives: archives.clone(),
    };
    let has_bad_parts = has_bad_nodes || bad_numbers.has_errors();
    diagnostics.extend(bad_numbers);
    let desired = Desired::read(&config, &mut problems).map(|mut desired| {
        desired.id = text(values, "id").unwrap_or_default();
        desired.root_fingerprint = text(values, "root_fingerprint");
        let root = text(values, "root_certificate").unwrap_or_default();
        desired.root = ca_certificate::parse(&root, "").and_then(|mut found| found.pop());
        desired.record = record(values, &schema::attributes());
        desired
    });
    if has_bad_nodes {
        problems.leave_out_named(&["nodes", "active_node"]);
    }
    diagnostics.extend(problems);
    Read {
        nodes,
        issuer: None,
        desired: desired.filter(|_| !has_bad_parts),
    }
}

#[cfg(test)]
mod tests {
    use model::Number;

    use super::*;

    #[test]
    fn rejects_a_fractional_port_instead_of_using_the_default() {
        let node = Value::object([("host", Value::string("10.0.1.10"))]);
        let mut config = Value::object([
            ("name", Value::string("main")),
            ("nodes", Value::object([("1", node)])),
            ("active_node", Value::string("1")),
        ]);
        let parse = |config: &Value| {
            let mut diagnostics = Problems::new();
            let port = read(config, &Archives::default(), &mut diagnostics)
                .desired
                .map(|desired| desired.port);
            (port, diagnostics.iter().count())
        };
        assert_eq!(parse(&config), (Some(9000), 0));
        for text in ["9000.7", "99999999999999999999"] {
            let number = Number::parse(text).expect("a number");
            config.set("port", Value::Number(number));
            assert_eq!(parse(&config), (None, 1), "{text}");
        }
    }
}
