//! Rendered files that are missing, edited or out of date.

use std::collections::{BTreeMap, BTreeSet};

use formats::{
    etcd::{configuration::Configuration, member::may_have_read},
    pki::revocation::OPTIONS,
};

use crate::{
    config::node::Node,
    etcd_cluster::{
        change::Desired,
        findings::{Finding, Remedy, drifted, requested},
        names,
        render::{
            compaction,
            files::{self, InitialState, effective, significant_lines},
            gateway::GatewayFiles,
            layout::Part,
            revocation,
        },
        spec::trust::roots_path,
    },
    host::{
        layout::Layout,
        loaded,
        managed::Managed,
        rendered_file::{RenderedFile, sha256},
    },
    name::NodeKey,
    observation::facts::{FileFact, HostFacts, UnitFact},
    options::{found::GATEWAY, is_for_first_start},
};

pub(super) fn written(
    desired: &Desired,
    layout: &Layout<Part>,
    key: &NodeKey,
    host: &HostFacts,
    bootstrapped: bool,
    found: &mut Vec<Finding>,
) {
    let node = &desired.nodes[key];
    let unit = host.units.get(&names::unit(&desired.name, key));
    for file in layout.files(Part::MemberFiles) {
        if is_new_timer(desired, host, &file.path) {
            found.push(requested(Remedy::Write));
            continue;
        }
        let Some(fact) = host.files.get(&file.path) else {
            // The options that the member read from the deleted file are unknown.
            let needs_restart = !file.unit && bootstrapped && unit.is_some_and(UnitFact::is_up);
            let remedy = if needs_restart { Remedy::WriteAndRestart } else { Remedy::Write };
            found.push(drifted(format!("{} is missing", file.path), remedy));
            continue;
        };
        if file.unit {
            let is_up = bootstrapped && unit.is_some_and(UnitFact::is_up);
            found.extend(unit_file(file, fact, is_up));
        } else {
            let differences =
                || differences(fact.content.as_deref(), fact.is_edited(), desired, key, node);
            found.extend(configuration(file, fact, unit, bootstrapped, differences));
        }
        // Only systemd reads a unit, and it runs as root.
        let managed = Managed::rendered(file);
        let managed = if file.unit { managed.or_stricter(0) } else { managed };
        found.extend(managed.access(fact).map(|sentence| drifted(sentence, Remedy::Write)));
    }
    let mut obsolete = layout.differences_by_path(Part::MemberFiles, host);
    if obsolete.any(|(path, _)| host.files[path].owner == names::owner(&desired.name)) {
        found.push(requested(Remedy::Write));
    }
}

/// Whether the file at `path` is a unit that a cluster may lack because it is older, and the host
/// has never had it. That is not drift.
fn is_new_timer(desired: &Desired, host: &HostFacts, path: &str) -> bool {
    let mut units = compaction::files(desired).into_iter().chain(revocation::files(desired));
    !host.files.contains_key(path)
        && !host.deleted.iter().any(|deleted| deleted == path)
        && units.any(|unit| unit.path == path)
}

/// `is_up` is whether the member of a bootstrapped cluster is running. If so, a version change is
/// written immediately before the restart that applies it.
fn unit_file(file: &RenderedFile, fact: &FileFact, is_up: bool) -> Option<Finding> {
    if fact.is_edited() {
        return Some(drifted(format!("{} was edited", file.path), Remedy::Write));
    }
    let content = fact.content.as_deref().unwrap_or_default();
    let binary = |unit: &str| {
        let line = unit
            .lines()
            .find(|line| line.starts_with("ExecStart=") && line.contains(" --config-file="));
        line.map(str::to_owned)
    };
    let remedy = if is_up && binary(content) != binary(&file.content) {
        Remedy::WriteAndRestart
    } else {
        Remedy::Write
    };
    (significant_lines(content) != significant_lines(&file.content)).then(|| requested(remedy))
}

fn configuration(
    file: &RenderedFile,
    fact: &FileFact,
    unit: Option<&UnitFact>,
    bootstrapped: bool,
    differences: impl FnOnce() -> Vec<String>,
) -> Option<Finding> {
    if sha256(file.content.as_bytes()) == fact.sha256 {
        return None;
    }
    let differences = differences();
    let differs = !differences.is_empty();
    // A stopped member reads the file when it starts.
    let needs_restart = differs && bootstrapped && unit.is_some_and(|unit| has_read(unit, fact));
    let remedy = if needs_restart { Remedy::WriteAndRestart } else { Remedy::Write };
    if fact.is_edited() {
        let detail = match (&fact.content, differs) {
            (None, _) => "was edited and is no longer a text file".to_owned(),
            (Some(_), false) => "was edited, no option differs".to_owned(),
            (Some(_), true) => format!("was edited: {}", differences.join(", ")),
        };
        return Some(drifted(format!("{} {detail}", file.path), remedy));
    }
    let state = |text| Configuration::parse(text).get("initial-cluster-state");
    let state_differs = state(fact.content.as_deref().unwrap_or_default()) != state(&file.content);
    let lacks_crl = OPTIONS.iter().any(|option| {
        let has_option = |text| Configuration::parse(text).get(option).is_some();
        has_option(&file.content) && !has_option(fact.content.as_deref().unwrap_or_default())
    });
    (differs || state_differs || lacks_crl).then(|| requested(remedy))
}

/// Whether the member may be running with the file's current contents.
fn has_read(unit: &UnitFact, fact: &FileFact) -> bool {
    unit.is_up() && (!fact.is_edited() || may_have_read(unit.active_since_ms, fact.modified_ms))
}

/// Why a member must be restarted although its files may be intact now (see [`loaded`]).
pub(super) fn loaded_edit(desired: &Desired, key: &NodeKey, host: &HostFacts) -> Option<Finding> {
    let name = names::unit(&desired.name, key);
    let path = desired.configuration_path(key);
    let options = host.units.get(&name)?.loaded_edits.get(&path).and_then(|text| {
        let found = differences(text.as_deref(), true, desired, key, &desired.nodes[key]);
        (!found.is_empty())
            .then(|| format!("{name} has loaded an edited {path}: {}", found.join(", ")))
    });
    let sentence = options.or_else(|| {
        let mut paths = vec![desired.trusted_path()];
        paths.extend(GatewayFiles::in_use(desired, key).map(|files| files.anchors));
        paths.extend(desired.is_password_only.then(|| desired.token_key_path(key)));
        // A restart would load a file again that the plan does not observe and repair.
        paths.retain(|path| host.files.contains_key(path) || host.deleted.contains(path));
        paths.retain(|path| edited_kept_roots(desired, host).as_ref() != Some(path));
        loaded::drift(&files::unit_file(desired, key, InitialState::Existing), &name, &paths, host)
    })?;
    Some(drifted(sentence, Remedy::Restart))
}

/// The roots that a takeover has copied, if they were edited. That is not drift, because the
/// originals that a repair needs may be gone.
pub(crate) fn edited_kept_roots(desired: &Desired, host: &HostFacts) -> Option<String> {
    let path = roots_path(&desired.name);
    host.files.get(&path)?.is_edited().then_some(path)
}

/// Describes each option that differs from the configuration.
fn differences(
    text: Option<&str>,
    is_edited: bool,
    desired: &Desired,
    key: &NodeKey,
    node: &Node,
) -> Vec<String> {
    let text = text.unwrap_or_default();
    let mut actual = unquoted(Configuration::parse(text).literals);
    actual.retain(|name, _| !is_for_first_start(name));
    let expected = unquoted(effective(desired, key, node));
    let mut names: BTreeSet<&String> = actual.keys().chain(expected.keys()).collect();
    if desired.adoption.keeps_gateway && !is_edited {
        // The file may lack the gateway option, and a provider upgrade must not restart members.
        names.retain(|name| *name != GATEWAY);
    }
    if !is_edited {
        // The restart that enables the CRL can wait, so it has a finding of its own.
        names.retain(|name| !OPTIONS.contains(&name.as_str()) || actual.contains_key(*name));
    }
    names
        .into_iter()
        .filter_map(|name| match (actual.get(name), expected.get(name)) {
            (Some(is), Some(should)) if is != should => {
                Some(format!("{name} is {is}, expected {should}"))
            }
            (Some(is), None) => Some(format!("{name} is {is}, expected to be unset")),
            (None, Some(should)) => Some(format!("{name} is missing, expected {should}")),
            _ => None,
        })
        .collect()
}

/// Unquotes values, so that quoted and unquoted forms compare equal.
fn unquoted(options: BTreeMap<String, impl AsRef<str>>) -> BTreeMap<String, String> {
    let unquote = |value: &str| serde_json::from_str(value).unwrap_or_else(|_| value.to_owned());
    options.into_iter().map(|(name, value)| (name, unquote(value.as_ref()))).collect()
}
