//! The files of the read-only login, their drift and their step (see [`formats::report`]).

use std::collections::BTreeMap;

use formats::{
    report::{Record, command},
    system_user,
};
use model::{Diagnostic, Diagnostics};
use planning::text::by_cause;

use crate::{
    config::common::Common,
    host::{
        item::Item,
        managed::Managed,
        rendered_file::{RenderedFile, sha256},
    },
    lifecycle::on_hosts::{OnHosts, OnHostsExt as _},
    name::NodeKey,
    observation::{
        facts::{HostFacts, LoginFiles},
        observed::Observed,
    },
    problem::{Problem, ProblemKind},
};

const MODE: u32 = 0o440;

/// The record and the sudo rule of a resource.
pub fn paths(owner: &str) -> [String; 2] {
    [Record::path(owner), format!("/etc/sudoers.d/etcd-report-{}", owner.replace('/', "-"))]
}

/// The files for `user`, with the encoded calls of a refresh.
pub fn files(owner: &str, user: &str, calls: &[u8]) -> Vec<RenderedFile> {
    let record = serde_json::to_string(&Record::new(user, calls)).expect("a record serializes");
    // sudo matches all arguments, so the user cannot run any other command of the helper.
    let rule = format!(
        "# Written by terraform-provider-etcd.\n\"{user}\" ALL=(root) NOPASSWD: {}\n",
        command()
    );
    let contents = [record].into_iter().chain((user != "root").then_some(rule));
    let file = |(path, content)| RenderedFile { mode: MODE, ..RenderedFile::public(path, content) };
    paths(owner).into_iter().zip(contents).map(file).collect()
}

/// Installs `files` with the helper that reads them, and removes the others.
pub fn items(owner: &str, files: Vec<RenderedFile>) -> Vec<Item> {
    let helper = (!files.is_empty()).then_some(Item::TimerHelper);
    let unused = paths(owner).into_iter().skip(files.len()).map(Item::Absent);
    helper.into_iter().chain(files.into_iter().map(Item::File)).chain(unused).collect()
}

impl LoginFiles {
    /// Moves the login's files out of the host's other facts, because an apply writes them after
    /// its last observation.
    pub fn take(host: &mut HostFacts, owner: &str) -> Self {
        let mut found = Self::default();
        for path in paths(owner) {
            found
                .faults
                .extend(Managed::of_root(&path, MODE).or_stricter(0).drift_if_created(host));
            let managed = host.files.remove(&path).filter(|file| !file.owner.is_empty());
            found.digests.to_mut().extend(managed.map(|file| file.sha256));
            host.deleted.remove(&path);
        }
        found
    }

    /// Adds a fault if the files are intact, but from another configuration or provider version.
    pub fn compare(&mut self, files: &[RenderedFile]) {
        let expected: Vec<_> = files.iter().map(|file| sha256(file.content.as_bytes())).collect();
        if self.is_current() && self.digests.observed().is_some_and(|found| *found != expected) {
            self.faults.push("the read-only login is out of date".to_owned());
        }
    }
}

pub fn check(config: &Common) -> Diagnostics {
    let invalid = config.read_only_user.known().filter(|user| !system_user::is_name(user));
    let error = invalid.map(|user| {
        let detail = format!(
            "{user:?} is not a user name such as \"drift\". To grant no access, remove it."
        );
        Diagnostic::error("Invalid read_only_user", detail).at(Common::READ_ONLY_USER)
    });
    Diagnostics(error.into_iter().collect())
}

pub(super) fn drift<D: OnHosts>(desired: &D, observed: &Observed) -> Vec<Problem> {
    let mut problems = Vec::new();
    for key in observed.hosts.keys() {
        let faults = observed.host(key).into_iter().flat_map(|host| &host.read_only_login.faults);
        for fault in faults {
            let sentence = format!("{}: {fault}", desired.label(key));
            problems.push(Problem::drift(ProblemKind::Drift, sentence));
        }
    }
    problems
}

/// The announced step. It comes after all others.
pub(super) fn step(prior: &Common, configured: &Common, has_drift: bool) -> Option<String> {
    let user = &configured.read_only_user;
    (has_drift || *user != prior.read_only_user).then(|| match user.known() {
        Some(user) => format!("let {user} run etcd-node report on each host; nothing restarts"),
        None => "remove the read-only login from each host".to_owned(),
    })
}

/// The warning about hosts on which the apply has admitted a user that does not exist.
pub fn missing_user(user: &str, hosts: &[&str]) -> Option<Diagnostic> {
    (!hosts.is_empty()).then(|| {
        let summary = format!("The user {user} does not exist on {}", hosts.join(", "));
        let detail = "Until it does, plans and `status` with the read-only login report this \
                      resource as unknown.";
        let hint = "Create the user there, as in step 1 of the guide \"Plan without root\". No \
                    further apply is needed.";
        Diagnostic::warning(summary, detail).with_hint(hint).at(Common::READ_ONLY_USER)
    })
}

/// The problem that replaces all others of a resource if a reachable host has not reported that
/// resource. Partial facts would make that host look dead.
pub fn unknown<'a>(
    unreported: &BTreeMap<NodeKey, String>,
    host: impl Fn(&NodeKey) -> &'a str,
) -> Option<Problem> {
    let causes = by_cause(unreported.iter().map(|(key, why)| (host(key), why)), |why| why);
    let (hosts, why) = causes.first()?;
    let sentence = format!("the read-only login could not observe {}: {why}", hosts.join(", "));
    Some(Problem::new(ProblemKind::NotReported, sentence))
}
