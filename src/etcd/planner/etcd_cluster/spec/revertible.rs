//! The arguments that an apply from an outdated state may revert (ADR 33).

use model::Attr;
use semver::Version;

use super::config::Config;

impl Config {
    /// The configuration without the revertible arguments. Every argument that is not listed here
    /// is kept, including any that is added later.
    #[must_use]
    pub fn irreversible(&self) -> Self {
        let mut rest = self.clone();
        if let Some(version) = self.version.known().and_then(|text| Version::parse(text).ok()) {
            rest.version = format!("{}.{}", version.major, version.minor).into();
        }
        rest.restart_trigger = Attr::Null;
        rest.renew_trigger = Attr::Null;
        rest.defragmentation_hour = Attr::Null;
        rest.options.drop_revertible();
        rest
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "the names come from the schema")]
mod tests {
    use model::{Model as _, Type, Value};

    use super::*;

    #[test]
    fn only_these_arguments_are_revertible() {
        let with = |name: &str, value: Value| {
            let mut values = Config::default().to_value();
            values.set(name, value);
            Config::of(&values).irreversible()
        };
        let attributes = Config::block().attributes;
        let is_revertible = |name: &str, ty: &Type| {
            let value = match ty {
                Type::String => Value::string("a"),
                Type::Number => Value::integer(1),
                _ => Value::unknown(),
            };
            with(name, value) == with(name, Value::Null)
        };
        let revertible = attributes.iter().filter(|found| is_revertible(found.name, &found.ty));
        let mut names: Vec<_> = revertible.map(|found| found.name).collect();
        names.sort_unstable();
        assert_eq!(
            names,
            [
                "defragmentation_hour",
                "election_timeout_ms",
                "heartbeat_interval_ms",
                "renew_trigger",
                "restart_trigger",
                "snapshot_count"
            ]
        );

        let version = |text| with("version", Value::string(text));
        assert!(version("3.6.11") == version("3.6.18") && version("3.6.18") != version("3.7.5"));
        let extra = |name| with("extra_options", Value::object([(name, Value::string("1"))]));
        for name in ["log-level", "experimental-warning-apply-duration"] {
            assert_eq!(extra(name), Config::default(), "{name}");
        }
        for name in ["auth-token", "cipher-suites", "max-wals", "unknown"] {
            assert_ne!(extra(name), Config::default(), "{name}");
        }
    }
}
