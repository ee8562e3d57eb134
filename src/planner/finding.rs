//! What is not as it should be on hosts, each with the step that mends it. Drift and plan are made from one list, so
//! every sentence has a step.

use crate::{
    access::{PUBLIC, shut},
    facts::{Fact, HostFacts, UnitFact},
    name::NodeKey,
    observed::Observed,
    on_hosts::{OnHosts, View},
    rendered::{RenderedFile, sha256},
};

/// Something on a host that is not as it should be.
pub(crate) struct Finding<S> {
    /// Without the node in front; empty for what is no drift but work that is wanted.
    pub(crate) sentence: String,
    pub(crate) step: S,
}

/// Steps from what was seen to the configuration, in order, and what is waited on.
pub(crate) fn plan<D: OnHosts, S: PartialEq>(
    desired: &D,
    seen: &Observed,
    find: impl Fn(&NodeKey, &HostFacts) -> Vec<Finding<S>>,
) -> (Vec<S>, Vec<String>) {
    let (mut steps, mut blocked) = (Vec::new(), Vec::new());
    for key in desired.nodes().keys() {
        match seen.hosts.get(key) {
            Some(Fact::Known(host)) => {
                for finding in find(key, host) {
                    if !steps.contains(&finding.step) {
                        steps.push(finding.step);
                    }
                }
            }
            Some(Fact::Unknown(why)) => {
                blocked.push(format!("{} is unreachable: {why}", desired.called(key)));
            }
            None => blocked.push(format!("{} was not looked at", desired.called(key))),
        }
    }
    (steps, blocked)
}

/// What a plan takes the hosts for: that of a new node was not refreshed, and has nothing yet.
pub(crate) fn with_new_hosts<D: OnHosts>(view: &View<D>) -> Observed {
    let mut seen = view.seen.clone();
    for key in view
        .before
        .iter()
        .flat_map(|before| view.wanted.joining(before))
    {
        let bare = || Fact::Known(HostFacts::default());
        seen.hosts.entry(key).or_insert_with(bare);
    }
    seen
}

/// What differs on hosts that were seen, sorted, one fact each.
pub(crate) fn drift<D: OnHosts, S>(
    desired: &D,
    seen: &Observed,
    find: impl Fn(&NodeKey, &HostFacts) -> Vec<Finding<S>>,
) -> Vec<String> {
    let mut sentences = Vec::new();
    for key in desired.nodes().keys() {
        let found = seen.host(key).map(|host| find(key, host));
        let found = found.into_iter().flatten().map(|finding| finding.sentence);
        let found = found.filter(|sentence| !sentence.is_empty());
        sentences.extend(found.map(|sentence| format!("{}: {sentence}", desired.called(key))));
    }
    sentences.sort();
    sentences.dedup();
    sentences
}

/// What is wrong with directories, files and timers that an apply writes, in sentences; an empty one for a file that
/// only the configuration has changed.
pub(crate) fn of_files(
    host: &HostFacts,
    directories: &[&str],
    files: &[RenderedFile],
    units: &[String],
) -> Vec<String> {
    let mut found = Vec::new();
    for path in directories {
        let fact = host.files.get(*path);
        found.extend(fact.and_then(|fact| shut(path, fact, PUBLIC)));
    }
    if host.timer_helper == Some(false) {
        found.push("the program that timers run is missing or does not start".to_owned());
    }
    for file in files {
        match host.files.get(&file.path) {
            None => found.push(format!("{} is missing", file.path)),
            Some(fact) if fact.sha256 == sha256(file.content.as_bytes()) => {}
            Some(fact) if fact.is_edited() => found.push(format!("{} was edited", file.path)),
            Some(_) => found.push(String::new()),
        }
    }
    for unit in units {
        let fact = host.units.get(unit);
        if let Some(fault) = fact.and_then(UnitFact::timer_fault) {
            found.push(format!("{unit} {fault}"));
        } else if !fact.is_some_and(|fact| fact.is_enabled() && fact.is_up()) {
            let state = fact.map_or("missing", |fact| &fact.active_state);
            found.push(format!("{unit} is {state}, or does not start at boot"));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::{bare, running};

    #[test]
    fn an_active_timer_that_cannot_fire_is_drift() {
        let drift = |load_state: &str, is_elapsed| {
            let timer = UnitFact {
                load_state: load_state.to_owned(),
                is_elapsed,
                ..running()
            };
            let mut host = bare();
            host.units.insert("a.timer".to_owned(), timer);
            of_files(&host, &[], &[], &["a.timer".to_owned()]).concat()
        };
        assert_eq!(drift("loaded", false), "");
        assert_eq!(drift("loaded", true), "a.timer has no next run");
        assert_eq!(
            drift("bad-setting", false),
            "a.timer is not loaded (bad-setting)"
        );
    }
}
