//! Derives steps, drift and status from the findings.

use model::{Diagnostic, Path};

use super::{
    desired::{Desired, Tagged},
    findings::{Finding, Wait, findings, modified_file, removal_step},
    observed::Observed,
    step::Step,
};

/// The steps of an apply, and whatever blocks them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// In execution order. [`wave`](super::wave) selects those that may run now.
    pub steps: Vec<Step>,
    /// Unreachable services that the apply needs.
    pub waits: Vec<Wait>,
    /// Errors that the user must resolve.
    pub refusals: Vec<Diagnostic>,
    pub warnings: Vec<Diagnostic>,
}

impl Plan {
    /// The reasons why the apply cannot finish, as sentence fragments.
    pub fn blocked(&self) -> Vec<String> {
        let refusals = self
            .refusals
            .iter()
            .map(|diagnostic| format!("{}: {}", diagnostic.summary, diagnostic.detail()));
        let waits = self.waits.iter().map(|wait| wait.reason.clone());
        waits.chain(refusals).collect()
    }

    /// The attribute of the first blocker.
    pub fn blocked_at(&self) -> Option<&Path> {
        let refusals = self.refusals.iter().map(|diagnostic| &diagnostic.path);
        self.waits.iter().map(|wait| &wait.place).chain(refusals).next()
    }
}

/// Plans the steps from `observed` to `desired`. The plan is empty when they match.
pub fn plan(desired: &Desired, observed: &Observed) -> Plan {
    let mut plan = Plan::default();
    for finding in findings(desired, observed) {
        for step in finding.steps {
            if !plan.steps.contains(&step) {
                plan.steps.push(step);
            }
        }
        // One outage can block several steps. Report it once.
        let is_new = |wait: &Wait| !plan.waits.iter().any(|known| known.reason == wait.reason);
        if let Some(wait) = finding.waits.filter(is_new) {
            plan.waits.push(wait);
        }
        for (found, list) in
            [(finding.refusal, &mut plan.refusals), (finding.warning, &mut plan.warnings)]
        {
            // A diagnostic that applies to several nodes is reported only for the first one.
            let is_new = |found: &Diagnostic| {
                let is_same =
                    |known: &Diagnostic| known.path == found.path && known.summary == found.summary;
                !list.iter().any(is_same)
            };
            list.extend(found.filter(is_new));
        }
    }
    plan.steps.sort_by_key(Step::stage);
    plan
}

/// Sorted descriptions of what changed since the last apply. An outage is never drift.
pub fn drift(desired: &Desired, observed: &Observed) -> Vec<String> {
    let found = findings(desired, observed).into_iter();
    let mut sentences: Vec<String> = found.filter_map(|finding| finding.drift).collect();
    sentences.sort();
    sentences.dedup();
    sentences
}

/// `ready`, or a description of the most important finding.
pub fn status(desired: &Desired, observed: &Observed) -> String {
    let found = findings(desired, observed);
    let first = |text: fn(&Finding) -> Option<String>| found.iter().find_map(text);
    first(|finding| finding.drift.clone())
        .or_else(|| first(|finding| Some(finding.waits.as_ref()?.reason.clone())))
        .or_else(|| first(|finding| Some(finding.refusal.as_ref()?.detail().clone())))
        .or_else(|| {
            first(|finding| if finding.affects_status { finding.outage.clone() } else { None })
        })
        .or_else(|| first(|finding| Some(format!("not done yet: {}", finding.steps.first()?))))
        .unwrap_or_else(|| "ready".to_owned())
}

/// The `change_plan` of a create, before anything is observed.
pub fn describe_creation(desired: &Desired) -> Vec<String> {
    sentences(&plan(desired, &Observed::default()).steps)
}

/// Formats steps for `change_plan`.
pub fn sentences(steps: &[Step]) -> Vec<String> {
    steps.iter().map(ToString::to_string).collect()
}

/// The steps of a destroy, which removes only owned files. Tags are kept, because other clusters
/// may install from them.
pub fn plan_removal(observed: &Observed) -> Vec<Step> {
    let files = observed.recorded.files.iter().filter(|file| file.is_owned);
    let local = observed.recorded.local.iter().filter(|local| local.is_owned);
    let local = local.map(|local| Step::RemoveLocal { path: local.path.clone() });
    let files = files.filter_map(|file| removal_step(observed, file));
    files.chain(local).collect()
}

/// Describes the files that a destroy keeps because something else has overwritten them.
pub fn kept_modified_files(observed: &Observed) -> Vec<String> {
    let files = observed.recorded.files.iter().filter(|file| file.is_owned);
    files.filter_map(|file| modified_file(observed, file)).collect()
}

/// The files to look up on one storage of one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Query {
    pub storage: String,
    pub node: String,
    /// As `iso/NAME`.
    pub volumes: Vec<String>,
}

/// The storage queries that cover the desired and the recorded files.
pub fn queries(desired: &Desired, observed: &Observed) -> Vec<Query> {
    let mut queries: Vec<Query> = Vec::new();
    let mut check = |storage: &str, node: &str, volume: &str| {
        let known = queries.iter_mut().find(|query| query.storage == storage && query.node == node);
        match known {
            Some(query) if query.volumes.iter().any(|known| known == volume) => {}
            Some(query) => query.volumes.push(volume.to_owned()),
            None => queries.push(Query {
                storage: storage.to_owned(),
                node: node.to_owned(),
                volumes: vec![volume.to_owned()],
            }),
        }
    };
    for target in &desired.targets {
        for node in &target.nodes {
            check(&target.storage, node, &desired.volume());
            for file in &observed.recorded.files {
                if file.is_shared && file.storage == target.storage {
                    check(&target.storage, node, &file.volume);
                }
            }
        }
    }
    for file in &observed.recorded.files {
        check(&file.storage, &file.node, &file.volume);
    }
    queries
}

/// The tags to observe.
pub fn tags(desired: &Desired) -> Vec<Tagged> {
    let installer = desired.installer.as_ref().map(|installer| &installer.place);
    let artifact = desired.artifact.as_ref();
    installer.into_iter().chain(artifact).cloned().collect()
}

#[cfg(test)]
mod random;
#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
