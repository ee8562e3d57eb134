//! Installs and checks the files of the read-only login (see [`formats::report`]).

use std::collections::BTreeMap;

use futures::future::join_all;
use host::proto::ObserveRequest;
use model::{Diagnostic, Diagnostics, Severity};
use planner::{
    host::rendered_file::RenderedFile,
    lifecycle::{
        on_hosts::{OnHosts as _, OnHostsExt as _},
        read_only,
    },
    name::NodeKey,
    observation::{
        facts::{Fact, HostFacts, LoginFiles},
        observed::Observed,
    },
};
use prost::Message as _;
use runtime::{diagnostics::ToDiagnostic as _, setup::ready};
use tf_plugin::provider::{Change, Outcome};

use super::{ResourceType, Target, attributes::Hosted as _, settings::with_settings};
use crate::{
    context::Setup,
    remote::{
        facts::{Facts, with_records},
        hosts::Hosts,
        requests::{ensure, ensure_request},
    },
};

fn files<K: ResourceType>(
    state: &K::Config,
    desired: &K::Desired,
    key: &NodeKey,
) -> Vec<RenderedFile> {
    let Some(user) = state.common().read_only_user.known() else { return Vec::new() };
    let mut calls = K::recorded_calls(desired, key);
    calls.observe = calls.observe.map(with_records);
    read_only::files(&desired.owner(), user, &calls.encode_to_vec())
}

/// The observed hosts that have the resource.
fn installed(facts: &mut Facts) -> impl Iterator<Item = (&NodeKey, &mut HostFacts)> {
    facts.iter_mut().filter_map(|(key, fact)| match fact {
        Fact::Known(host) if host.owner.is_some() => Some((key, host)),
        _ => None,
    })
}

/// The files that the apply of a state has left on each node's host. A host that was down then
/// still has the earlier ones.
#[derive(Clone)]
pub(crate) struct ExpectedLogin(BTreeMap<NodeKey, Vec<RenderedFile>>);

impl ExpectedLogin {
    pub(crate) fn of<K: ResourceType>(state: &K::Config, desired: &K::Desired) -> Self {
        let applied = desired.clone().with_previous(desired);
        let keys = applied.nodes().keys();
        Self(keys.map(|key| (key.clone(), files::<K>(state, &applied, key))).collect())
    }

    /// Completes the facts of an observation.
    pub(crate) fn compare(&self, facts: &mut Facts) {
        for (key, host) in installed(facts) {
            host.read_only_login.compare(self.0.get(key).map_or(&[], Vec::as_slice));
        }
    }
}

/// Any change of the resource may change what its refresh observes.
fn is_due<K: ResourceType>(Change { prior, planned, private, .. }: &Change<K::Config>) -> bool {
    let is_used = [prior, planned].iter().any(|values| !values.common().read_only_user.is_null());
    (is_used && with_settings(prior, planned) != *planned)
        || installed(&mut Observed::stored(private).hosts)
            .any(|(_, host)| !host.read_only_login.is_current())
}

/// Records on the hosts the calls that a refresh of the new state will make. A host that is down
/// has drift on its return.
pub(super) async fn record<K: ResourceType>(
    setup: &Setup,
    change: &Change<K::Config>,
    outcome: &mut Outcome<K::Config>,
) {
    // A failed step must not keep the former user's access open.
    let has_failed = outcome.diagnostics.has_errors();
    let [was, now] = [&change.prior, &change.planned].map(|values| &values.common().read_only_user);
    let is_due = if has_failed { !was.is_null() && was != now } else { is_due::<K>(change) };
    if !is_due {
        return;
    }
    let Some(state) = &outcome.state else { return };
    let Ok(target) = ready(setup).and_then(|context| Target::read::<K>(&context, state)) else {
        return;
    };
    let hosts = &target.hosts;
    let desired = &target.desired.clone().with_previous(&target.desired);
    let mut observed = Observed::stored(&outcome.private);
    let mut writes = Vec::new();
    for (key, host) in
        installed(&mut observed.hosts).filter(|(key, _)| desired.nodes().contains_key(*key))
    {
        let files = if has_failed { Vec::new() } else { files::<K>(state, desired, key) };
        let items = read_only::items(&desired.owner(), files);
        writes.push(async move {
            let written = ensure(hosts, key, ensure_request(desired, items, None)).await;
            written.map(|_| host.read_only_login = LoginFiles::default())
        });
    }
    let errors = join_all(writes).await.into_iter().filter_map(Result::err);
    let mut diagnostics = Diagnostics(
        errors.map(|error| error.diagnostic("The read-only login was not updated")).collect(),
    );
    if change.is_creation() {
        // An error would taint the resource. The next plan has the step.
        diagnostics.set_severity(Severity::Warning);
    }
    if !has_failed && let Some(user) = now.known() {
        diagnostics.0.extend(check_user(hosts, &observed, user).await);
    }
    outcome.private = observed.store();
    outcome.diagnostics.extend(diagnostics);
}

/// Warns about the reachable hosts that lack `user`.
async fn check_user(hosts: &Hosts, observed: &Observed, user: &str) -> Option<Diagnostic> {
    let reachable = hosts.keys().filter(|key| observed.host(key).is_some());
    let lookups = reachable.map(|key| async move {
        let request = ObserveRequest { users: vec![user.to_owned()], ..ObserveRequest::default() };
        let response = hosts.observe(key, request).await.ok()?;
        let is_missing = response.users.iter().any(|found| !found.present);
        is_missing.then_some(hosts.target(key).host.as_str())
    });
    let lacking: Vec<&str> = join_all(lookups).await.into_iter().flatten().collect();
    read_only::missing_user(user, &lacking)
}
