//! The options of an unmanaged member.

use std::collections::BTreeMap;

use model::{Attr, Diagnostics};
use semver::Version;

use super::{Options, attributes, config::OptionsConfig, find, value::Value};
use crate::config::duration;

/// The option that serves the v3 API as JSON over HTTP. etcd enables it by default.
pub(crate) const GATEWAY: &str = "enable-grpc-gateway";

type Texts = BTreeMap<String, String>;

/// Returns the canonical spelling of a value, which `extra_options` accepts. A duration is an
/// integer of nanoseconds in a configuration file, and a flag takes a boolean in any form of Go's
/// `strconv.ParseBool`.
pub(crate) fn canonical(name: &str, value: &str) -> String {
    let spelled = match find(name).map(|option| option.value) {
        Some(Value::Bool) => match value.to_lowercase().as_str() {
            "1" | "t" | "true" => Some("true".to_owned()),
            "0" | "f" | "false" => Some("false".to_owned()),
            _ => None,
        },
        Some(Value::Duration(_)) => {
            let nanoseconds = value.parse::<u64>().ok();
            let whole = nanoseconds.filter(|nanoseconds| nanoseconds % 1_000_000 == 0);
            let milliseconds = whole.map(|nanoseconds| nanoseconds / 1_000_000);
            milliseconds.or_else(|| duration::milliseconds(value)).map(|milliseconds| {
                let units = [(3_600_000, "h"), (60_000, "m"), (1000, "s")];
                let mut units = units.into_iter();
                let (size, unit) =
                    units.find(|(size, _)| milliseconds % size == 0).unwrap_or((1, "ms"));
                format!("{}{unit}", milliseconds / size)
            })
        }
        _ => None,
    };
    spelled.unwrap_or_else(|| value.to_owned())
}

/// Adds etcd's own defaults where the provider's differ. Otherwise a takeover would, for example,
/// silently enable compaction.
pub(crate) fn with_defaults(mut options: Texts, version: &Version) -> Texts {
    // etcd treats a quota of 0 as its default.
    options.retain(|name, value| name != "quota-backend-bytes" || value != "0");
    for (name, default) in [
        ("heartbeat-interval", "100"),
        ("election-timeout", "1000"),
        ("snapshot-count", if version.minor < 6 { "100000" } else { "10000" }),
        ("auto-compaction-retention", "0"),
        (GATEWAY, "true"),
    ] {
        options.entry(name.to_owned()).or_insert_with(|| default.to_owned());
    }
    options
}

/// Whether the option only disables something that is disabled by default.
pub(crate) fn is_switched_off(name: &str, value: &str) -> bool {
    let is_off = value.eq_ignore_ascii_case("false") || value == "off";
    is_off
        && ["debug", "proxy", "enable-v2", "enable-pprof", "auto-tls", "peer-auto-tls"]
            .contains(&name)
}

/// The attributes and `extra_options` that preserve these options, as far as a configuration can.
pub(crate) fn configured(options: Texts, version: &Version) -> OptionsConfig {
    let mut options = with_defaults(options, version);
    let given = attributes().filter_map(|(attribute, option)| {
        let value = options.remove(option.name)?;
        (option.value.literal(&value).as_deref() != option.default)
            .then_some((attribute.as_str(), value))
    });
    let given = given.collect();
    options.retain(|name, value| {
        let alone = OptionsConfig {
            extra_options: [(name, value.clone())].into_iter().collect(),
            ..OptionsConfig::default()
        };
        let mut diagnostics = Diagnostics::default();
        Options::read(&alone, version, &mut diagnostics).check_usable_values(&mut diagnostics);
        !diagnostics.has_errors() && !is_switched_off(name, value)
    });
    OptionsConfig {
        attributes: given,
        extra_options: if options.is_empty() { Attr::Null } else { options.into_iter().collect() },
    }
}
