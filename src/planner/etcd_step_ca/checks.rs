//! All checks of a CA, each with the moments at which it runs.

use super::{
    admission::admit, change::refuse, desired::Desired, machine::check_machines,
    observed::Observed, render::file as unit_file, root::other_root, warnings::warnings,
};
use crate::{
    check::{self, CREATIONS, Check, Stage, row},
    creation, on_hosts,
    problem::Problems,
};

/// All that is known when something is decided about a CA.
pub type View = on_hosts::View<Desired>;

/// What stands against a CA at this moment, and what a person should know of it.
pub(super) fn check(stage: Stage, view: &View) -> Problems {
    check::run(&CHECKS, stage, view)
}

const CHECKS: [Check<View>; 12] = [
    row(&[Stage::PlanChange], |view, problems| {
        if let Some(before) = &view.before {
            refuse(before, &view.wanted, problems);
        }
    }),
    row(CREATIONS, |view, problems| {
        admit(&view.wanted, &view.seen, view.own_id(), problems);
    }),
    row(CREATIONS, on_hosts::warn_resumed),
    row(CREATIONS, |view, problems| {
        earlier(&view.wanted, &view.seen, problems);
    }),
    // New nodes of a CA that exists.
    row(&[Stage::Change], |view, problems| {
        let mut new = view.wanted.clone();
        new.nodes.retain(|key, _| view.joining.contains(key));
        admit(&new, &view.seen, Some(&view.wanted.id), problems);
    }),
    // Taken for gone, it would be made anew, and no client would trust the new one.
    row(&[Stage::Read, Stage::Removal], forgotten),
    row(&[Stage::Read, Stage::Change], on_hosts::refuse_another),
    // A destroy must get past it.
    row(&[Stage::Read], |view, problems| {
        if let Some((summary, detail)) = other_root(&view.wanted, &view.seen) {
            problems.warning(&[], summary, detail);
        }
    }),
    row(&[Stage::Change], |view, problems| {
        if let Some((summary, detail)) = other_root(&view.wanted, &view.seen) {
            problems.error(&[], summary, detail);
        }
    }),
    // A plan looks behind those hosts alone that are reached otherwise.
    row(&[Stage::PlanChange], |view, problems| {
        if view.is_rerouted {
            check_machines(&view.wanted, &view.seen, &view.known, problems);
        }
    }),
    row(&[Stage::Change], |view, problems| {
        check_machines(&view.wanted, &view.seen, &view.known, problems);
    }),
    row(&[Stage::Read], |view, problems| {
        warnings(&view.wanted, &view.seen, problems);
    }),
];

/// What an earlier creation with other settings left. Nothing has certificates from a CA that is in no state, so
/// nothing in another one is of value.
fn earlier(desired: &Desired, observed: &Observed, problems: &mut Problems) {
    let name = &desired.name;
    for (key, fact) in &observed.hosts {
        let Some(host) = fact.known() else { continue };
        let other = host.journal.as_ref();
        let Some(journal) = other.filter(|journal| journal.fingerprint != desired.fingerprint())
        else {
            continue;
        };
        let consumers = host.ca.as_ref().map(|ca| ca.consumers.join(", "));
        let called = desired.called(key);
        match consumers.filter(|consumers| !consumers.is_empty()) {
            Some(consumers) => problems.error(
                &["name"],
                format!("An earlier creation of CA {name} is in use"),
                format!(
                    "{} began it on {called} with other settings and did not finish it, and {consumers} \
                     has certificates from it. Set those again and apply: then it is completed. Nothing \
                     was changed.",
                    journal.by
                ),
            ),
            None => problems.warning(
                &["name"],
                format!("What an earlier creation of CA {name} left is removed first"),
                format!(
                    "{} began it on {called} with other settings and did not finish it. No certificates \
                     from it are in use. Its keys are kept in /etc/deleted there.",
                    journal.by
                ),
            ),
        }
    }
}

/// A host with this very CA and a ledger that does not know it.
fn forgotten(view: &View, problems: &mut Problems) {
    let Some(root) = &view.wanted.root_fingerprint else {
        return;
    };
    let is_it = |host: &crate::facts::HostFacts| {
        let ca = host.ca.as_ref();
        let is_there = ca.is_some_and(|ca| ca.root_fingerprint == *root);
        // Keys alone were put back from a backup.
        let has_unit = host.files.contains_key(&unit_file(&view.wanted).path);
        host.owner.is_none() && host.journal.is_none() && is_there && has_unit
    };
    let mut hosts = view.seen.hosts.iter();
    if let Some((key, _)) = hosts.find(|(_, fact)| fact.known().is_some_and(is_it)) {
        let what = format!("CA {}", view.wanted.name);
        creation::forgotten(&what, &view.wanted.nodes[key].host, "", problems);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_step_ca::fixture::{config, host, read, seen};

    fn told(stage: Stage, change: impl Fn(&mut View, &mut crate::facts::HostFacts)) -> Vec<String> {
        let desired = read(&config());
        let mut host = host(&desired);
        let root = host.ca.as_ref().map(|ca| ca.root_fingerprint.clone());
        let mut view = View::of(desired, Observed::default());
        view.wanted.root_fingerprint = root;
        change(&mut view, &mut host);
        view.seen = seen(host);
        let problems = check(stage, &view).0.into_iter();
        problems.map(|problem| problem.summary).collect()
    }

    #[test]
    fn only_the_very_ca_of_the_state_is_worked_on() {
        let stages = [Stage::Read, Stage::Change, Stage::Removal];
        for stage in stages {
            assert_eq!(told(stage, |_, _| {}), Vec::<String>::new());
        }
        let forgotten = stages.map(|stage| told(stage, |_, host| host.owner = None).len());
        assert_eq!(forgotten, [1, 0, 1]);
        let theirs = |view: &mut View, _: &mut _| view.wanted.id = "another".to_owned();
        assert_eq!(stages.map(|stage| told(stage, theirs).len()), [1, 1, 0]);
        let new_root =
            |view: &mut View, _: &mut _| view.wanted.root_fingerprint = Some("f00d".to_owned());
        assert_eq!(
            told(Stage::Change, new_root),
            ["The CA on 1 (10.0.1.10) has another root"]
        );
        assert_eq!(
            told(Stage::Read, new_root),
            ["The CA on 1 (10.0.1.10) has another root"]
        );
    }
}
