//! Validates the options that the user configured, and renders them for a member's configuration
//! file.

use std::collections::BTreeMap;

use model::{AttributeName, Diagnostics, Model as _, Path};
use semver::Version;

use super::{
    EtcdOption, NUMBER, OPTIONS, Source, attributes,
    config::{OptionAttributes, OptionsConfig},
    find, quote,
    timing::MIN_HEARTBEATS,
};
use crate::config::suggestion::nearest;

/// A cluster's non-default options by name, as literals of the configuration file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Options(BTreeMap<&'static str, String>);

impl Options {
    /// Validates the option attributes and `extra_options`, and collects their diagnostics.
    pub(crate) fn read(
        config: &OptionsConfig,
        version: &Version,
        diagnostics: &mut Diagnostics,
    ) -> Self {
        let mut options = Self::default();
        let already = diagnostics.0.len();
        for (attribute, option) in attributes() {
            if let Some(text) = config.attributes.get(attribute) {
                options.validate_and_set(
                    option,
                    attribute.into(),
                    attribute.as_str(),
                    text,
                    diagnostics,
                );
            }
        }
        let mut taken = BTreeMap::new();
        for (name, text) in config.extra_options.entries() {
            if name == "feature-gates" {
                for gate in text.split(',') {
                    let (gate, text) = gate.split_once('=').unwrap_or((gate, ""));
                    options.validate_and_set_extra(
                        name,
                        gate.trim(),
                        text.trim(),
                        version,
                        &mut taken,
                        diagnostics,
                    );
                }
            } else {
                options.validate_and_set_extra(name, name, text, version, &mut taken, diagnostics);
            }
        }
        // Check combinations only if each value is known and valid.
        if diagnostics.0.len() == already && config.attributes.unknown_inputs().is_empty() {
            options.check_combinations(&config.attributes, diagnostics);
        }
        options
    }

    /// Accepts an option under any of its names. `key` is its key in `extra_options`.
    fn validate_and_set_extra<'a>(
        &mut self,
        key: &'a str,
        name: &str,
        text: &str,
        version: &Version,
        taken: &mut BTreeMap<&'static str, &'a str>,
        diagnostics: &mut Diagnostics,
    ) {
        let place = OptionsConfig::EXTRA_OPTIONS.key(key);
        let Some(option) = find(name) else {
            diagnostics.error(place, "Unknown option", unknown(name, version));
            return;
        };
        let why = match option.source {
            Source::Attribute(attribute) => format!("use {attribute}"),
            Source::Provider => option.about.to_owned(),
            Source::Extra => {
                if option.name_in(version).is_none() {
                    let since = option.names.iter().position(Option::is_some).unwrap_or(0) + 5;
                    let detail = format!(
                        "etcd {version} does not support {name}, which was added in 3.{since}."
                    );
                    diagnostics.error(place, "Option requires a later etcd version", detail);
                    return;
                }
                if let Some(other) = taken.insert(option.name, key) {
                    let detail = format!("{other} and {key} both set {}.", option.name);
                    diagnostics.error(place, "Duplicate option", detail);
                    return;
                }
                return self.validate_and_set(option, place, key, text, diagnostics);
            }
        };
        let detail = format!("{name}: {why}.");
        diagnostics.error(place, "Option is set by the provider", detail);
    }

    fn validate_and_set(
        &mut self,
        option: &'static EtcdOption,
        place: Path,
        name: &str,
        text: &str,
        diagnostics: &mut Diagnostics,
    ) {
        let Some(literal) = option.value.literal(text) else {
            let expected = option.value.describe();
            let detail = format!("{name} = \"{text}\" is not {expected}. {}", option.about);
            diagnostics.error(place, "Invalid value", detail);
            return;
        };
        // The limits of `extra_options` are checked only for new values, because existing clusters
        // may predate them.
        let limits = match option.source {
            Source::Attribute(_) => option.value,
            Source::Extra | Source::Provider => NUMBER,
        };
        if let Some(limit) = limits.violated_limit(&literal) {
            let default = option.default.map_or_else(String::new, |default| {
                format!(" Remove it to use the default, {default}.")
            });
            let detail = format!("{literal} is not allowed: the value must be {limit}.{default}");
            diagnostics.error(place, "Value out of range", detail);
            return;
        }
        self.set(option.name, literal);
    }

    /// Checks the constraints between options, and etcd's recommendations.
    fn check_combinations(&self, given: &OptionAttributes, diagnostics: &mut Diagnostics) {
        let heartbeat = self.number("heartbeat-interval");
        let election = self.number("election-timeout");
        if given.has_timing() && election < MIN_HEARTBEATS * heartbeat {
            diagnostics.error(
                attribute_of("election-timeout"),
                "Election timeout too short",
                format!(
                    "election_timeout_ms is {election}. With a heartbeat interval of {heartbeat} \
                     ms, etcd does not start unless it is at least {} (five heartbeats).",
                    MIN_HEARTBEATS * heartbeat
                ),
            );
        }
        let retention = self.get("auto-compaction-retention").trim_matches('"');
        if self.get("auto-compaction-mode") == "revision" && retention.parse::<u32>().is_err() {
            diagnostics.error(
                attribute_of("auto-compaction-retention"),
                "Invalid value",
                format!(
                    "In mode \"revision\", the retention must be a number of revisions, not \
                     \"{retention}\"."
                ),
            );
        }
        if self.number("quota-backend-bytes") > 8 << 30 {
            diagnostics.warning(
                attribute_of("quota-backend-bytes"),
                "Large quota",
                "etcd recommends at most 8 GiB, because restarts and restores read the whole \
                 database.",
            );
        }
    }

    /// Sets an option to a literal of the configuration file. Panics if there is no such option.
    pub fn set(&mut self, name: &str, literal: impl Into<String>) {
        let option = find(name).expect("an option of the table");
        let literal = literal.into();
        // Words are quoted, but their defaults are not.
        if [literal.as_str(), literal.trim_matches('"')].map(Some).contains(&option.default) {
            self.0.remove(option.name);
        } else {
            self.0.insert(option.name, literal);
        }
    }

    /// The options that differ from the defaults.
    pub(super) fn chosen(&self) -> impl Iterator<Item = (&'static str, &str)> {
        self.0.iter().map(|(name, literal)| (*name, literal.as_str()))
    }

    /// An option's literal in the configuration file; empty if etcd's own default applies.
    pub(crate) fn get(&self, name: &str) -> &str {
        let default = || find(name).and_then(|option| option.default);
        let chosen = self.0.get(name).map(String::as_str);
        chosen.or_else(default).unwrap_or_default()
    }

    /// The value of a numeric option.
    pub fn number(&self, name: &str) -> u64 {
        self.get(name).parse().unwrap_or_default()
    }

    /// The names and values in a version's configuration file. `own` has those that are derived
    /// from the cluster.
    pub(crate) fn configuration_entries(
        &self,
        version: &Version,
        own: &[(&'static str, String)],
    ) -> Vec<(String, String)> {
        let mut lines = Vec::new();
        let mut gates = Vec::new();
        let mut last = BTreeMap::new();
        for option in OPTIONS {
            let own = own.iter().find(|(name, _)| *name == option.name);
            let chosen = self.0.get(option.name);
            let value = own.map(|(_, value)| value.as_str());
            let value = value.or_else(|| chosen.map(String::as_str));
            let (Some(value), Some(name)) = (value.or(option.default), option.name_in(version))
            else {
                continue;
            };
            if option.is_gate() && name == option.name {
                gates.push(format!("{name}={value}"));
            } else if option.source == Source::Extra && chosen.is_some() {
                last.insert(name.to_owned(), value.to_owned());
            } else {
                lines.push((name.to_owned(), value.to_owned()));
            }
        }
        if !gates.is_empty() {
            gates.sort();
            lines.push(("feature-gates".to_owned(), quote(&gates.join(","))));
        }
        lines.extend(last);
        lines
    }
}

/// Panics unless the option has its own attribute.
pub(crate) fn attribute_of(name: &str) -> AttributeName {
    let found = attributes().find(|(_, option)| option.name == name);
    found.expect("an option with an attribute").0
}

fn unknown(name: &str, version: &Version) -> String {
    let near = nearest(name, OPTIONS.iter().map(|option| option.name));
    let hint = near.map_or_else(String::new, |near| format!(" Did you mean {near}?"));
    format!("\"{name}\" is not an option of etcd {version}, which would silently ignore it.{hint}")
}
