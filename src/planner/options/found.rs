//! The options of an unmanaged member.

use std::collections::BTreeMap;

use semver::Version;

use super::{Options, attributes};
use crate::problem::Problems;

/// The option that serves the v3 API as JSON over HTTP. etcd enables it by default.
pub(crate) const GATEWAY: &str = "enable-grpc-gateway";

type Texts = BTreeMap<String, String>;

/// Adds etcd's own defaults where the provider's differ. Otherwise a takeover would, for example,
/// silently enable compaction.
pub(crate) fn with_defaults(mut options: Texts, version: &Version) -> Texts {
    // etcd treats a quota of 0 as its default.
    options.retain(|name, value| name != "quota-backend-bytes" || value != "0");
    for (name, default) in [
        ("heartbeat-interval", "100"),
        ("election-timeout", "1000"),
        (
            "snapshot-count",
            if version.minor < 6 { "100000" } else { "10000" },
        ),
        ("auto-compaction-retention", "0"),
        (GATEWAY, "true"),
    ] {
        options
            .entry(name.to_owned())
            .or_insert_with(|| default.to_owned());
    }
    options
}

/// Whether the option only disables something that is disabled by default.
pub(crate) fn is_switched_off(name: &str, value: &str) -> bool {
    let is_off = value.eq_ignore_ascii_case("false") || value == "off";
    is_off
        && [
            "debug",
            "proxy",
            "enable-v2",
            "enable-pprof",
            "auto-tls",
            "peer-auto-tls",
        ]
        .contains(&name)
}

/// The attributes and `extra_options` that preserve these options, as far as a configuration can.
pub(crate) fn configured(
    options: Texts,
    version: &Version,
) -> (BTreeMap<&'static str, String>, Texts) {
    let mut options = with_defaults(options, version);
    let given = attributes().filter_map(|(attribute, option)| {
        let value = options.remove(option.name)?;
        (option.value.literal(&value).as_deref() != option.default).then_some((attribute, value))
    });
    let given = given.collect();
    for value in options.values_mut().filter(|value| value.starts_with('[')) {
        value.retain(|letter| !"[]'\" ".contains(letter));
    }
    options.retain(|name, value| {
        let (alone, mut problems) = ([(name.clone(), value.clone())].into(), Problems::default());
        Options::read(&BTreeMap::new(), &alone, version, &mut problems).check_use(&mut problems);
        !problems.has_errors() && !is_switched_off(name, value)
    });
    (given, options)
}
