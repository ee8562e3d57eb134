//! The options of an unmanaged member.

use std::collections::BTreeMap;

use model::{Attr, Diagnostics};
use semver::Version;

use super::{Options, REVERTIBLE, attributes, config::OptionsConfig, find, value::Value};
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
            milliseconds.or_else(|| duration::milliseconds(value)).map(duration::in_largest_unit)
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

/// Options that the takeover carries over or checks by other means, or whose absence neither a
/// client nor a member notices. A trailing `*` matches any suffix.
#[rustfmt::skip]
const HARMLESS: &[&str] = &[
    // Identity, addresses and files.
    "name", "data-dir", "wal-dir", "config-file", "initial-*", "discovery*", "listen-*",
    "advertise-client-urls", "cert-file", "key-file", "trusted-ca-file", "client-cert-auth",
    "client-cert-file", "client-key-file", "peer-cert-file", "peer-key-file",
    "peer-trusted-ca-file", "peer-client-cert-auth", "peer-client-cert-file",
    "peer-client-key-file", "auto-tls", "peer-auto-tls", "self-signed-cert-validity",
    // The provider chooses the safe value.
    "strict-reconfig-check", "pre-vote", "force-new-cluster", "unsafe-no-fsync",
    "compact-hash-check-enabled", "enable-v2", "v2-deprecation", "proxy*",
    // Logs and housekeeping.
    "log*", "debug", "enable-log-rotation", "enable-pprof", "max-wals", "max-snapshots",
    // Variables of wrapper scripts, which etcd ignores.
    "unsupported-arch", "version",
];

/// Values with which an option does what it does when it is not set.
const NEUTRAL: [(&str, &str); 5] = [
    ("quota-backend-bytes", "0"),
    ("auth-token", "simple"),
    ("cors", "*"),
    ("host-whitelist", "*"),
    ("tls-max-version", "TLS1.3"),
];

/// Whether a member is known to do without this option. Any other one may keep someone out, or be
/// what a client depends on.
pub(crate) fn is_harmless_to_drop(name: &str, value: &str) -> bool {
    let name = name.trim_prefix("experimental-");
    let matches = |pattern: &&str| match pattern.strip_suffix('*') {
        Some(start) => name.starts_with(start),
        None => *pattern == name,
    };
    let is_off = value.eq_ignore_ascii_case("false") && find(name).is_none();
    is_off || NEUTRAL.contains(&(name, value)) || HARMLESS.iter().chain(&REVERTIBLE).any(matches)
}

/// The options that matter, and that [`configured`] cannot preserve.
pub(crate) fn left_out(mut options: Texts, version: &Version) -> Vec<String> {
    let kept = configured(options.clone(), version).extra_options;
    options.retain(|name, value| {
        let is_attribute = attributes().any(|(_, option)| option.name == name);
        !is_attribute
            && kept.entries().all(|(kept, _)| kept != name)
            && !is_harmless_to_drop(name, value)
    });
    options.into_keys().collect()
}

/// Whether the configuration sets this option, under any of its names.
pub(crate) fn is_chosen(options: &Options, name: &str) -> bool {
    find(name).is_some_and(|option| options.chosen().any(|(chosen, _)| chosen == option.name))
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
