//! Converts a configuration or state to the planner's desired state.

use model::{Path, Problems, Value};
use planner::{
    etcd_cluster as cluster,
    etcd_cluster::{Config, Desired, Directories, Restore, names},
    name::Name,
    options::{self, EtcdOption},
    release::{checksums::Archives, version},
};
use runtime::{
    config::nodes::{self, Nodes},
    values::{integer, record, text, text_map, texts},
};
use semver::Version;
use tf_plugin::provider::Change;

use super::schema;
use crate::{config::issuer_handle, on_hosts::Read, x509::root_certificate};

/// The attribute that names the backup from which the data was restored.
pub(super) const RESTORED: &str = "restored_from";

/// Checksums of release archives by architecture.
const PINS: &str = "release_sha256";

/// Attributes that must be known before steps can be planned.
fn required_for_planning() -> impl Iterator<Item = &'static str> {
    let own = [
        "name",
        "version",
        "client_port",
        "peer_port",
        "metrics_port",
        "metrics_address",
        "certificate_revocation",
        "verify_client_name",
        "client_admission",
        "bin_dir",
        "config_dir",
        "certificate_dir",
        "certificate_domain",
        "http_gateway",
        "password_only_clients",
        "defragmentation_hour",
        "data_dir",
        "wal_dir",
        "server_sans",
        "certificate_lifetime",
        "renewal_timers",
        "renew_trigger",
        "restart_trigger",
        "trusted_roots",
        "admin_user",
        "user",
        "restore",
        "take_over",
        "converge",
        "retire",
        "accept_losses",
        "take_over_credentials",
        "join_endpoints",
        "clients_moved",
        "plaintext_client_port",
    ];
    let options = options::attributes().map(|(attribute, _)| attribute);
    own.into_iter().chain(options).chain(["extra_options"])
}

/// Reads a configuration, plan or state.
pub(super) fn read(
    values: &Value,
    archives: &Archives,
    diagnostics: &mut Problems,
) -> Read<Desired> {
    let nodes = nodes::read(values.get("nodes"), diagnostics);
    let has_bad_nodes = diagnostics.has_errors();
    let issuer = issuer_handle::read(values.get("issuer"), diagnostics);
    let has_bad_parts = diagnostics.has_errors();
    let is_unknown = (nodes.is_unknown && !has_bad_nodes)
        || required_for_planning().any(|name| !values.get(name).is_wholly_known());
    if is_unknown {
        return Read {
            nodes,
            issuer,
            desired: None,
        };
    }
    let mut bad_numbers = Problems::new();
    let config = Config {
        archives: archives.clone().of_cluster(text_map(values, PINS)),
        ..config(values, &nodes, &mut bad_numbers)
    };
    let has_bad_parts = has_bad_parts || bad_numbers.has_errors();
    diagnostics.extend(bad_numbers);
    let mut problems = Problems::default();
    // Everything else can be validated before the issuer is known.
    let known = issuer.as_ref().map(|handle| handle.issuer.clone());
    let signer = known.unwrap_or_else(issuer_handle::anonymous);
    let desired = Desired::read(&config, signer, &mut problems)
        .filter(|_| issuer.is_some() && !has_bad_parts)
        .map(|mut desired| {
            desired.id = text(values, "id").unwrap_or_default();
            desired.record = record(values, &schema::attributes());
            desired
        });
    if has_bad_nodes {
        problems.leave_out_named(&["nodes"]);
    }
    diagnostics.extend(problems);
    Read {
        nodes,
        issuer,
        desired,
    }
}

/// Attributes that determine the steps and are known only after apply.
pub(super) fn unknown(values: &Value) -> Vec<&'static str> {
    let others = required_for_planning().filter(|name| !values.get(name).is_wholly_known());
    let mut issuer = values.get("issuer").plain().clone();
    issuer.set("root_fingerprint", Value::Null);
    let mut unknown = Vec::new();
    for (name, value) in [("nodes", values.get("nodes")), ("issuer", &issuer)] {
        if !value.is_wholly_known() {
            unknown.push(name);
        }
    }
    unknown.extend(others);
    unknown
}

fn config(values: &Value, nodes: &Nodes, diagnostics: &mut Problems) -> Config {
    let mut number = |name| integer(values.get(name), Path::attribute(name), diagnostics);
    let option = |(name, option): (&'static str, &EtcdOption)| {
        let given = if option.is_number() {
            number(name).map(|number| number.to_string())
        } else {
            text(values, name)
        };
        Some((name, given?))
    };
    let options = options::attributes().filter_map(option).collect();
    Config {
        name: text(values, "name").unwrap_or_default(),
        version: text(values, "version"),
        nodes: nodes.entries.clone(),
        client_port: number("client_port"),
        peer_port: number("peer_port"),
        metrics_port: number("metrics_port"),
        plaintext_client_port: number("plaintext_client_port"),
        metrics_address: text(values, "metrics_address"),
        http_gateway: values.get("http_gateway").as_bool(),
        password_only_clients: values.get("password_only_clients").as_bool(),
        client_admission: text(values, "client_admission"),
        verify_client_name: values.get("verify_client_name").as_bool(),
        certificate_revocation: values.get("certificate_revocation").as_bool(),
        defragmentation_hour: number("defragmentation_hour"),
        data_dir: text(values, "data_dir"),
        wal_dir: text(values, "wal_dir"),
        options,
        extra_options: text_map(values, "extra_options"),
        server_sans: texts(values, "server_sans"),
        certificate_lifetime: text(values, "certificate_lifetime"),
        renewal_timers: values.get("renewal_timers").as_bool(),
        renew_trigger: text(values, "renew_trigger"),
        restart_trigger: text(values, "restart_trigger"),
        trusted_roots: root_certificate::trusted(values, diagnostics),
        certificate_domain: text(values, "certificate_domain"),
        directories: Directories::of(
            values.get("bin_dir").as_str(),
            values.get("config_dir").as_str(),
            values.get("certificate_dir").as_str(),
        ),
        certificate_scope: text(values, "certificate_scope"),
        admin_user: text(values, "admin_user"),
        user: text(values, "user"),
        archives: Archives::default(),
        restore: restore(values),
        takes_over: values.get("take_over").as_bool() == Some(true),
        converge: text(values, "converge"),
        retire: texts(values, "retire"),
        accept_losses: texts(values, "accept_losses"),
        take_over_credentials: credentials(values.get("take_over_credentials")),
        join_endpoints: (!values.get("join_endpoints").is_null())
            .then(|| texts(values, "join_endpoints")),
        clients_moved: values.get("clients_moved").as_bool(),
    }
}

/// The paths of the certificate and the key.
fn credentials(object: &Value) -> Option<[String; 2]> {
    object.as_map().filter(|_| object.is_wholly_known())?;
    Some(["certificate_file", "key_file"].map(|name| text(object, name).unwrap_or_default()))
}

/// The requested restore, pinned to the backup that the plan selected, if any.
fn restore(values: &Value) -> Option<Restore> {
    let block = values.get("restore");
    block.as_map()?;
    Some(Restore {
        from: text(values, RESTORED).or_else(|| text(block, "from"))?,
        trigger: text(block, "trigger"),
        lost_nodes: texts(block, "gone_nodes"),
        scope: None,
    })
}

/// Clears the selected backup when a new restore is triggered, so that the plan selects one again.
fn forget_backup(change: &Change, planned: &mut Value) {
    let trigger = |values: &Value| text(values.get("restore"), "trigger");
    let desired = trigger(planned);
    let is_unknown =
        planned.get("restore").is_unknown() || planned.get("restore").get("trigger").is_unknown();
    let gone = texts(planned.get("restore"), "gone_nodes");
    let mut nodes = change.prior.get("nodes").as_map().into_iter().flatten();
    let may_be_recreated = nodes.all(|(key, _)| gone.contains(key))
        && planned.get("nodes") != change.prior.get("nodes");
    if change.prior.is_null()
        || may_be_recreated
        || is_unknown
        || (desired.is_some() && desired != trigger(&change.prior))
    {
        planned.set(RESTORED, Value::unknown());
    }
}

/// Plans the defaults of version, user and checksums.
pub(super) fn complete(change: &Change, planned: &mut Value, archives: &Archives) {
    if planned.get("version").is_null() {
        let version = version::default_version().to_string();
        planned.set("version", Value::string(version));
    }
    forget_backup(change, planned);
    let is_new = change.prior.is_null();
    if is_new && planned.get("user").is_null() {
        planned.set("user", dedicated_user(planned.get("name")));
    }
    let prior = change.prior.get("version");
    let is_other_version = !is_new && prior != planned.get("version");
    if change.config.get(PINS).is_null() {
        let pins = if is_other_version {
            Value::unknown()
        } else {
            corrected(planned, archives)
        };
        planned.set(PINS, pins);
    }
    if is_new && planned.get(PINS).is_null() {
        planned.set(PINS, Value::unknown());
    }
}

/// The default user of a new cluster's members; null if the cluster's name is invalid.
fn dedicated_user(name: &Value) -> Value {
    if name.is_unknown() {
        return Value::unknown();
    }
    let name = name.as_str().and_then(|name| Name::parse(name).ok());
    name.map_or(Value::Null, |name| Value::string(names::user(&name)))
}

/// The configured version, if it is known.
fn version(values: &Value) -> Option<Version> {
    if values.get("version").is_null() {
        return Some(version::default_version());
    }
    Version::parse(&text(values, "version")?).ok()
}

/// Validates the configured archive checksums.
pub(super) fn check_pins(config: &Value, archives: &Archives) -> Problems {
    let mut problems = Problems::default();
    if let Some(version) = version(config) {
        cluster::check_pins(&text_map(config, PINS), &version, archives, &mut problems);
    }
    problems
}

/// Replaces checksums that came from a mirror with those that the provider now knows.
fn corrected(values: &Value, archives: &Archives) -> Value {
    let (pins, Some(version)) = (text_map(values, PINS), version(values)) else {
        return values.get(PINS).clone();
    };
    if pins.is_empty() {
        return values.get(PINS).clone();
    }
    let corrected = cluster::corrected(pins, &version, archives).into_iter();
    Value::Map(
        corrected
            .map(|(name, sha256)| (name, Value::string(sha256)))
            .collect(),
    )
}

#[cfg(test)]
mod tests {
    use model::Number;

    use super::*;

    fn config(changes: &[(&str, Value)]) -> Value {
        let node = Value::object([("host", Value::string("10.0.1.11"))]);
        let mut config = Value::object([
            ("name", Value::string("k8s")),
            ("nodes", Value::object([("1", node)])),
            ("issuer", Value::unknown()),
        ]);
        for (name, value) in changes {
            config.set(name, value.clone());
        }
        config
    }

    fn messages(config: &Value) -> Vec<String> {
        let mut diagnostics = Problems::new();
        let read = read(config, &Archives::default(), &mut diagnostics);
        assert!(read.desired.is_none(), "the issuer is not known");
        let line = |found: &model::Problem| {
            format!("{}: {}", found.path.clone().in_source(), found.detail())
        };
        diagnostics.iter().map(line).collect()
    }

    #[test]
    fn lists_attributes_known_only_after_apply() {
        assert_eq!(unknown(&config(&[])), ["issuer"]);
        let issuer = Value::object([("root_fingerprint", Value::unknown())]);
        let later = config(&[
            ("heartbeat_interval_ms", Value::unknown()),
            ("nodes", Value::object([("1", Value::unknown())])),
            ("issuer", issuer),
        ]);
        assert_eq!(unknown(&later), ["nodes", "heartbeat_interval_ms"]);
    }

    #[test]
    fn rejects_fractional_and_out_of_range_numbers() {
        let number = |text: &str| Value::Number(Number::parse(text).expect("a number"));
        assert_eq!(messages(&config(&[])), Vec::<String>::new());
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
                messages(&config(&[(attribute, number("5379.5"))])),
                [format!(
                    "{attribute}: The value must be a whole number, but 5379.5 has a fractional part."
                )]
            );
            assert_eq!(
                messages(&config(&[(attribute, number("99999999999999999999"))])),
                [format!(
                    "{attribute}: The value must be a whole number, but 99999999999999999999 is out of range."
                )]
            );
        }
        assert_eq!(
            messages(&config(&[("client_port", number("2379.0"))])),
            Vec::<String>::new()
        );
    }
}
