//! Converts a configuration or a state to the planner's types.

use model::{Diagnostics, Model as _};
use planner::{
    config::common::{Common, record},
    etcd_step_ca::{Config, Desired},
    release::checksums::Archives,
};

use super::origin;
use crate::{on_hosts::Read, x509::ca_certificate};

/// Reads a configuration, plan or state.
pub(super) fn read(
    config: &Config,
    archives: &Archives,
    diagnostics: &mut Diagnostics,
) -> Read<Desired> {
    let nodes = &config.common.nodes;
    let bad_nodes = nodes.check();
    let has_bad_nodes = bad_nodes.has_errors();
    diagnostics.extend(bad_nodes);
    let mut unknown = config.unknown_inputs();
    unknown.retain(|name| *name != Common::NODES || !has_bad_nodes);
    let mut found = Diagnostics::new();
    let certificates = origin::parse(config, &mut found);
    let mut desired = Desired::read(config, &certificates, archives, &mut found);
    if has_bad_nodes {
        found.remove_at_attributes(&[Common::NODES, Config::ACTIVE_NODE]);
    }
    if unknown.is_empty() {
        diagnostics.extend(found);
    } else {
        diagnostics.extend_known(found, &config.to_value());
        desired = None;
    }
    if diagnostics.has_errors() {
        desired = None;
    }
    let root = ca_certificate::parse(&config.root_certificate.or_default(), "");
    Read {
        unknown: config.unknown_inputs(),
        nodes: nodes.clone(),
        issuer: None,
        desired: desired.map(|desired| Desired {
            root: root.and_then(|mut found| found.pop()),
            record: record(config),
            ..desired
        }),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use model::{Number, Value};
    use planner::config::node::NodeConfig;

    use super::*;

    #[test]
    fn rejects_a_fractional_port_instead_of_using_the_default() {
        let node = NodeConfig { host: "10.0.1.10".to_owned(), ..NodeConfig::default() };
        let mut config = Config { active_node: "1".into(), ..Config::default() };
        config.common.name = "main".into();
        config.common.nodes = [("1".to_owned(), node)].into_iter().collect();
        let parse = |port: Value| {
            let (mut attributes, mut diagnostics) = (BTreeMap::new(), Diagnostics::new());
            config.write(&mut attributes);
            attributes.insert(Config::PORT.to_string(), port);
            let config = Config::from_value(&Value::Map(attributes), &mut diagnostics);
            let port = read(&config, &Archives::default(), &mut diagnostics)
                .desired
                .map(|desired| desired.port);
            (port, diagnostics.iter().count())
        };
        assert_eq!(parse(Value::Null), (Some(9000), 0));
        for text in ["9000.7", "99999999999999999999"] {
            let number = Number::parse(text).expect("a number");
            assert_eq!(parse(Value::Number(number)), (None, 1), "{text}");
        }
    }
}
