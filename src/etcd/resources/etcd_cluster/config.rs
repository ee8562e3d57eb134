//! Converts a configuration or state to the planner's desired state.

use model::{Diagnostics, Model as _};
use planner::{
    config::common::{Common, record},
    etcd_cluster::{Config, Desired},
    release::checksums::Archives,
};

use crate::{config::issuer_handle, on_hosts::Read, x509::root_certificate};

/// Reads a configuration, plan or state. `diagnostics` has the diagnostics of its decoding.
pub(super) fn read(
    config: &Config,
    archives: &Archives,
    diagnostics: &mut Diagnostics,
) -> Read<Desired> {
    let nodes = config.common.nodes.clone();
    let of_nodes = nodes.check();
    let has_bad_nodes = of_nodes.has_errors();
    diagnostics.extend(of_nodes);
    let issuer = issuer_handle::read(&config.issuer, diagnostics);
    let near_misses = config.final_snapshot.or_default().storage().near_misses();
    diagnostics.extend_in(Config::FINAL_SNAPSHOT, near_misses);
    let is_unknown = (nodes.is_unknown && !has_bad_nodes)
        || config.unknown_inputs().iter().any(|name| *name != Common::NODES);
    if is_unknown {
        diagnostics.extend_known(validate_partly(config, archives), &config.to_value());
        return Read { unknown: config.unknown(), nodes, issuer, desired: None };
    }
    let roots =
        root_certificate::trusted(&config.trusted_roots, Config::TRUSTED_ROOTS, diagnostics);
    let is_complete = issuer.is_some() && !diagnostics.has_errors();
    let mut found = Diagnostics::default();
    // Everything else can be validated before the issuer is known.
    let known = issuer.as_ref().map(|handle| handle.issuer.clone());
    let signer = known.unwrap_or_else(issuer_handle::anonymous);
    let desired = match Desired::read(config, signer, roots, archives, &mut found) {
        Some(mut desired) if is_complete => {
            desired.id = config.common.id.or_default();
            desired.record = record(config);
            Some(desired)
        }
        _ => None,
    };
    if has_bad_nodes {
        found.remove_at_attributes(&[Common::NODES]);
    }
    diagnostics.extend(found);
    Read { unknown: config.unknown(), nodes, issuer, desired }
}

/// Validates a configuration with unknown values, as far as that needs no issuer.
fn validate_partly(config: &Config, archives: &Archives) -> Diagnostics {
    let mut found = Diagnostics::new();
    let roots = root_certificate::trusted(&config.trusted_roots, Config::TRUSTED_ROOTS, &mut found);
    Desired::read(config, issuer_handle::anonymous(), roots, archives, &mut found);
    found
}

#[cfg(test)]
mod tests {
    use model::{Attr, Number, Value, field::Field as _};
    use planner::config::{issuer_handle::IssuerHandle, node::NodeConfig, nodes::Nodes};

    use super::*;

    fn config() -> Config {
        let node = NodeConfig { host: "10.0.1.11".to_owned(), ..NodeConfig::default() };
        Config {
            issuer: Attr::unknown(),
            common: Common {
                name: "k8s".into(),
                nodes: [("1".to_owned(), node)].into_iter().collect(),
                ..Common::default()
            },
            ..Config::default()
        }
    }

    /// The problems of a configuration with values that a model cannot hold.
    #[allow(clippy::disallowed_methods, reason = "no model can hold these values")]
    fn messages(changes: &[(&str, Value)]) -> Vec<String> {
        let mut values = config().to_value();
        for (name, value) in changes {
            values.set(name, value.clone());
        }
        let mut diagnostics = Diagnostics::new();
        let config = Config::from_value(&values, &mut diagnostics);
        let read = read(&config, &Archives::default(), &mut diagnostics);
        assert!(read.desired.is_none(), "the issuer is not known");
        let line = |found: &model::Diagnostic| {
            format!("{}: {}", found.path.clone().nearest_in_source(), found.detail())
        };
        diagnostics.iter().map(line).collect()
    }

    #[test]
    fn lists_attributes_known_only_after_apply() {
        assert_eq!(config().unknown(), [Config::ISSUER]);
        let mut later = config();
        later.options.attributes =
            [("heartbeat_interval_ms", Attr::unknown())].into_iter().collect();
        let nodes = Value::object([("1", Value::unknown())]);
        later.common.nodes = Nodes::decode(&nodes, &mut Diagnostics::new());
        later.issuer = Attr::Known(IssuerHandle {
            root_fingerprint: Attr::unknown(),
            ..IssuerHandle::default()
        });
        let names: Vec<_> = later.unknown().iter().map(|name| name.as_str()).collect();
        assert_eq!(names, ["nodes", "heartbeat_interval_ms"]);
    }

    #[test]
    fn rejects_fractional_and_out_of_range_numbers() {
        let number = |text: &str| Value::Number(Number::parse(text).expect("a number"));
        assert_eq!(messages(&[]), Vec::<String>::new());
        for attribute in [
            "client_port",
            "peer_port",
            "metrics_port",
            "defragmentation_hour",
            "heartbeat_interval_ms",
            "election_timeout_ms",
            "snapshot_count",
            "quota_backend_bytes",
        ] {
            assert_eq!(
                messages(&[(attribute, number("5379.5"))]),
                [format!(
                    "{attribute}: The value must be a whole number, but 5379.5 has a fractional \
                     part."
                )]
            );
            assert_eq!(
                messages(&[(attribute, number("99999999999999999999"))]),
                [format!(
                    "{attribute}: The value must be a whole number, but 99999999999999999999 is \
                     out of range."
                )]
            );
        }
        assert_eq!(messages(&[("client_port", number("2379.0"))]), Vec::<String>::new());
    }
}
