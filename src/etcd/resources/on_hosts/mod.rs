//! The lifecycle shared by all resources on hosts: plan, read, create, update, delete and import.
//!
//! Each resource implements [`ResourceType`]. All decisions are made in the planner, through
//! [`OnHosts`].

mod attributes;
mod complete;
mod create;
mod delete;
pub(crate) mod deletion;
pub(crate) mod generation;
pub(crate) mod identity;
pub(crate) mod import;
mod joining;
mod leaving;
mod machines;
pub(crate) mod observe;
mod open_defaults;
mod plan;
mod read;
pub(crate) mod read_only;
mod reservation;
mod resume;
mod settings;
mod steps;
mod target;
mod timer_helper;
mod unfinished;
mod unsaved;
mod update;

use std::{collections::BTreeMap, marker::PhantomData, sync::Arc, time::Duration};

use parking_lot::Mutex;

pub(crate) use attributes::Hosted;
pub(crate) use delete::remove_from_hosts;
use futures::future::BoxFuture;
use host::proto::{ObserveRequest, RecordedCalls};
pub(crate) use joining::check_joining;
use model::{Diagnostic, Diagnostics, Model, Schema};
use planner::{
    consent::Consent,
    lifecycle::{
        check::CheckStage,
        leave::{self, AsOf},
        on_hosts::{OnHosts, OnHostsExt as _, View, titled},
        problems,
    },
    name::NodeKey,
    observation::{facts::Fact, holdings::Holding, observed::Observed},
    release::checksums::Archives,
};
use runtime::{
    computed::report,
    diagnostics::HostError,
    executor::{self, Ensure, Limits, Work},
};
pub(crate) use steps::{Steps, run_steps};
pub(crate) use target::{Read, Target};
use tf_plugin::provider::{Change, Current, Identity, Import, Outcome, Plan, Resource};

use crate::{
    clock::now_ms,
    context::{Context, Setup, Shared},
    remote::{
        facts::Facts,
        hosts::{Hosts, observe_hosts},
        session::{self, Locked},
    },
};

/// Timeout for observing the hosts during a change.
pub(crate) const OBSERVE_TIMEOUT: Duration = Duration::from_secs(30);

/// The provider-side behaviour that is specific to one resource type.
pub(crate) trait ResourceType: Sized + Send + Sync + 'static {
    /// Its attributes.
    type Config: Hosted;

    /// Its validated configuration.
    type Desired: OnHosts;

    /// A note about the data that a deletion moves aside.
    const KEPT_DATA_NOTE: &'static str = "";

    /// Whether a failed creation is removed from the hosts again. Only for a resource that holds no
    /// data.
    const ROLLS_BACK_CREATION: bool = false;

    /// Reads a configuration, plan or state.
    fn read(
        values: &Self::Config,
        archives: &Archives,
        diagnostics: &mut Diagnostics,
    ) -> Read<Self::Desired>;

    /// Refuses an apply before its first change, if a step lacks a secret.
    fn require_secrets(
        _config: &Self::Config,
        _view: &View<Self::Desired>,
    ) -> Result<(), Diagnostic> {
        Ok(())
    }

    /// Records a planned creation for the other resources of this run, even if some of its values
    /// are unknown.
    fn reserve(_context: &Context, _planned: &Self::Config) -> Diagnostics {
        Diagnostics::new()
    }

    /// Sets the attributes that are derived from the configuration alone. Without one, they are
    /// known only after apply.
    fn set_derived(state: &mut Self::Config, desired: Option<&Self::Desired>);

    /// Sets the observed attributes other than `drift` and `status`. Those that could not be
    /// observed keep their values.
    fn set_observed(state: &mut Self::Config, desired: &Self::Desired, _: &Observed, _: Observer) {
        Self::set_derived(state, Some(desired));
    }

    /// The observation request for a node's host.
    fn request(desired: &Self::Desired, key: &NodeKey, stage: CheckStage) -> ObserveRequest;

    /// The calls that the read-only login makes on a node's host.
    fn recorded_calls(desired: &Self::Desired, key: &NodeKey) -> RecordedCalls {
        RecordedCalls {
            observe: Some(Self::request(desired, key, CheckStage::Read)),
            read_rbac: None,
        }
    }

    /// Observes all hosts concurrently.
    fn observe(
        target: &Target<Self::Desired>,
        stage: CheckStage,
        limit: Duration,
    ) -> BoxFuture<'_, (Facts, Vec<HostError>)> {
        Box::pin(async move {
            let desired = &target.desired;
            let request = |key: &NodeKey| Self::request(desired, key, stage);
            let owner = desired.owner();
            observe_hosts(&target.hosts, &owner, limit, request).await
        })
    }

    /// Sets the defaults that [`Hosted::with_open_defaults`] has left open. Returns `false` if the
    /// observations do not determine them, and they have fallback values.
    fn choose(_view: &View<Self::Desired>, _planned: &mut Self::Config) -> bool {
        true
    }

    /// Adds to the facts of hosts that a refresh could not observe with the previous settings.
    fn complete_probed<'a>(
        _hosts: &'a Hosts,
        _desired: &'a Self::Desired,
        _probed: &'a mut Observed,
    ) -> BoxFuture<'a, ()> {
        Box::pin(async move {})
    }

    /// Runs the queries before a creation that need no facts, concurrently with the observation of
    /// its hosts. The plan of a removal runs them if the resource is on none of its hosts.
    fn query_early(
        _target: &Target<Self::Desired>,
        _stage: CheckStage,
    ) -> BoxFuture<'_, (<Self::Desired as OnHosts>::Answers, Diagnostics)> {
        Box::pin(
            async move { (<Self::Desired as OnHosts>::Answers::default(), Diagnostics::new()) },
        )
    }

    /// Runs this resource's additional queries before a creation or the plan of a change, and sets
    /// the planned attributes that depend on them.
    fn query<'a>(
        target: &'a Target<Self::Desired>,
        stage: CheckStage,
        view: &'a mut View<Self::Desired>,
        config: &'a Self::Config,
        planned: &'a mut Self::Config,
        diagnostics: &'a mut Diagnostics,
    ) -> BoxFuture<'a, ()>;

    /// Performs steps on the hosts until none is left.
    fn run(job: Job<'_, Self>, limits: Limits) -> BoxFuture<'_, RunResult>;

    /// What the user can do after a failed creation.
    fn failed_creation_hint(desired: &Self::Desired) -> String {
        resume_or_abandon(desired)
    }

    /// Whether nothing depends on a finished creation, so that any state may resume it.
    fn is_unused(_target: &Target<Self::Desired>) -> BoxFuture<'_, bool> {
        Box::pin(async move { false })
    }

    /// Passes what a refresh knows on to the resources that depend on this one, or takes it from
    /// them.
    fn after_refresh(_context: &Context, _state: &Self::Config, _observed: &mut Observed) {}

    /// Settles what becomes of the certificates after the steps of an update. `before` has the
    /// facts of its start. `observed` has those of its end, and all that is known of certificates.
    fn after_update<'a>(
        _target: &'a Target<Self::Desired>,
        _change: &'a Change<Self::Config>,
        _observed: &'a mut Observed,
    ) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move { Diagnostics::new() })
    }

    /// Checks a planned removal.
    fn plan_removal<'a>(
        _context: &'a Arc<Context>,
        _target: &'a Target<Self::Desired>,
        _state: &'a Self::Config,
    ) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move { Diagnostics::new() })
    }

    /// Removes the resource, and returns the warnings.
    fn remove<'a>(
        target: &'a Target<Self::Desired>,
        state: &'a Self::Config,
        _known: &'a Observed,
    ) -> BoxFuture<'a, Result<Diagnostics, Diagnostics>> {
        Box::pin(remove_from_hosts::<Self>(target, state, Diagnostics::new()))
    }

    /// Whether a resource that is on none of its hosts may run on others, as after a move whose
    /// state was not saved. It then stays in the state.
    fn may_have_moved(_target: &Target<Self::Desired>) -> BoxFuture<'_, bool> {
        Box::pin(async move { false })
    }

    /// Updates what is recorded about the resource outside of its hosts, as at a CA or in a bucket.
    fn notify<'a>(
        _target: &'a Target<Self::Desired>,
        _event: Event<'a, Self>,
    ) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move { Diagnostics::new() })
    }
}

/// A point in the life of a resource.
pub(crate) enum Event<'a, K: ResourceType> {
    /// The creation has its ID, and has written nothing yet.
    Creating {
        view: &'a View<K::Desired>,
        id: &'a str,
    },
    /// The steps of an update are complete.
    Changed {
        prior: &'a Read<K::Desired>,
    },
    GenerationRecorded,
    /// It was destroyed, or a refresh has found it on none of its hosts.
    Removed,
}

/// The operation that made the observation that a state stores.
pub(crate) enum Observer {
    Refresh,
    Apply { archives: BTreeMap<String, String> },
}

/// The hint after a failed creation: how to resume it, and how to abandon it.
pub(crate) fn resume_or_abandon(desired: &impl OnHosts) -> String {
    format!(
        "What was created stays on the hosts, and the next apply continues from there. It is not \
         in the state, so no destroy removes it. To abandon it, run on each host\n  {}",
        leave_command(desired)
    )
}

/// The command that removes a resource from a host, unless a later apply uses that host.
pub(crate) fn leave_command(desired: &impl OnHosts) -> String {
    leave::command(&desired.owner(), desired.id(), AsOf(now_ms()))
}

/// A change that holds the locks of its hosts.
pub(crate) struct Job<'a, K: ResourceType> {
    pub(crate) target: &'a Target<K::Desired>,
    /// Includes the ID, which the target may lack.
    pub(crate) desired: &'a K::Desired,
    pub(crate) locked: &'a Locked<'a>,
    /// The hosts that the resource is removed from after this job.
    pub(crate) leaving: Option<&'a Hosts>,
    pub(crate) view: View<K::Desired>,
    /// The configuration, which is the only source of write-only values.
    pub(crate) config: &'a K::Config,
    /// The disruptions that the plan announced; `None` for a creation, which is unrestricted.
    pub(crate) announced: Option<Consent>,
    /// The warnings of the steps, which are reported whether or not the job succeeds.
    pub(crate) warnings: &'a Mutex<Diagnostics>,
    /// Whether another update follows in the same apply.
    pub(crate) is_partial: bool,
}

impl<K: ResourceType> Job<'_, K> {
    /// Closes the journal of its creation on the host of a node.
    pub(crate) async fn claim(&self, key: &NodeKey) -> Result<Ensure, HostError> {
        let owner = self.desired.owner();
        let id = self.desired.id();
        session::clear(&self.target.hosts, key, &owner, id).await
    }
}

type RunError = executor::Error<String, HostError>;

/// The result of a run.
pub(crate) struct RunResult {
    pub(crate) result: Result<(), RunError>,
    pub(crate) observed: Observed,
    /// The resource may already hold data, so its creation must be resumed and never repeated.
    pub(crate) exists: bool,
    /// Enough members were started that this may have become true since the last observation.
    pub(crate) has_started: bool,
    /// The checksums of the release archives, by architecture.
    pub(crate) archives: BTreeMap<String, String>,
    /// The generation that the hosts have recorded.
    pub(crate) generation: Option<u32>,
    /// `observed` has taken over the holdings of the prior state, except those that were revoked.
    pub(crate) has_all_holdings: bool,
}

impl RunResult {
    /// The result of a run that leaves no data if it fails, and records no archives.
    pub(crate) fn of(result: Result<(), RunError>, observed: Observed) -> Self {
        let archives = BTreeMap::new();
        Self {
            result,
            observed,
            exists: false,
            has_started: false,
            archives,
            generation: None,
            has_all_holdings: false,
        }
    }
}

/// Runs a resource's work, and converts the steps in an error to text.
pub(crate) async fn run<W: Work<Error = HostError>>(
    work: &W,
    limits: Limits,
) -> Result<(), RunError> {
    let done = executor::run(work, limits).await;
    done.map(|_| ()).map_err(executor::Error::into_text)
}

/// Observes all hosts. Also returns the first error of a host that could not be observed.
pub(crate) async fn observe_all<K: ResourceType>(
    hosts: &Hosts,
    desired: &K::Desired,
    locked: &Locked<'_>,
) -> Result<(Observed, Option<HostError>), HostError> {
    let owner = desired.owner();
    let request = |key: &NodeKey| K::request(desired, key, CheckStage::Change);
    let observe = || observe_hosts(hosts, &owner, OBSERVE_TIMEOUT, request);
    let (facts, failures) = locked.observe(observe).await?;

    let unobserved = facts.values().find_map(|fact| match fact {
        Fact::Unknown(why) => Some(why.clone()),
        Fact::Known(_) => None,
    });
    let failure = failures.into_iter().next().or_else(|| unobserved.map(HostError::NotYet));
    Ok((Observed::of(facts), failure))
}

/// Completes an apply.
async fn finish<K: ResourceType>(
    setup: &Setup,
    change: &Change<K::Config>,
    mut outcome: Outcome<K::Config>,
) -> Outcome<K::Config> {
    read_only::record::<K>(setup, change, &mut outcome).await;
    if let Setup::Ready(context) = setup {
        // A failed update must not forget the certificates that it has issued either.
        let id = outcome.state.as_ref().map(|state| state.common().id.or_default());
        let issued = take_issued(context, &id.unwrap_or_default());
        if !issued.is_empty() {
            let mut known = Observed::stored(&outcome.private);
            known.holdings.extend(issued);
            outcome.private = known.store();
        }
    }
    outcome
}

fn take_issued(context: &Context, id: &str) -> Vec<Holding> {
    context.issued.lock().remove(id).unwrap_or_default()
}

/// Sets all attributes that follow from an observation.
fn record<K: ResourceType>(
    state: &mut K::Config,
    desired: &K::Desired,
    observed: &Observed,
    by: Observer,
) {
    K::set_observed(state, desired, observed, by);
    let diagnosis = problems::diagnose(desired, observed);
    report(&mut state.common_mut().reports, &diagnosis.drift(), &diagnosis.status);
    let problems = diagnosis.problems_attribute();
    state.common_mut().problems =
        problems.iter().map(|sentence| host::sanitize(sentence)).collect();
}

/// The state after a run.
fn outcome_of_run<K: ResourceType>(
    change: &Change<K::Config>,
    desired: &K::Desired,
    run_result: RunResult,
    diagnostics: Diagnostics,
) -> Outcome<K::Config> {
    let mut known = Observed::stored(&change.private);
    if run_result.has_all_holdings {
        known.forget_certificates();
    }
    let mut observed = run_result.observed.with_last_known_machines(&known);
    observed.hosts = session::without_journal(observed.hosts, desired.id());
    let mut values = change.planned.clone();
    let common = values.common_mut();
    common.id = desired.id().into();
    if let Some(number) = run_result.generation
        && common.generation.is_unknown()
    {
        common.generation = i64::from(number).into();
    }
    if common.reports.change_plan.is_unknown() {
        common.reports.change_plan = change.prior.common().reports.change_plan.clone();
    }
    record::<K>(&mut values, desired, &observed, Observer::Apply { archives: run_result.archives });
    values.common_mut().reports.clear_drift();
    // An update observes less than the refresh before it, whose problems it therefore keeps.
    let refreshed = &change.planned.common().problems;
    if !refreshed.is_unknown() {
        values.common_mut().problems.clone_from(refreshed);
    }
    identity::present(values, observed.store(), diagnostics)
}

/// Implements Core's resource interface for a [`ResourceType`].
pub(crate) struct HostResource<K> {
    shared: Arc<Shared>,
    kind: PhantomData<fn() -> K>,
}

impl<K: ResourceType> HostResource<K> {
    pub(crate) fn new(shared: Arc<Shared>) -> Self {
        Self { shared, kind: PhantomData }
    }
}

impl<K: ResourceType> Resource<K::Config> for HostResource<K> {
    fn type_name(&self) -> &'static str {
        K::Desired::KIND
    }

    fn schema(&self) -> Schema {
        Schema { version: K::Config::SCHEMA_VERSION, ..K::Config::schema() }
    }

    fn upgrade(
        &self,
        version: i64,
        raw: serde_json::Value,
    ) -> BoxFuture<'_, Result<K::Config, Diagnostics>> {
        let values = if version < K::Config::SCHEMA_VERSION {
            crate::stored::arguments(&raw, &K::Config::block().ty())
        } else {
            Err(format!("A newer provider has written it, with schema version {version}."))
        };
        let summary = format!("Cannot read the state of {}", K::Desired::KIND);
        let state = values.map(|values| K::Config::of(&values));
        Box::pin(async move { state.map_err(|why| Diagnostic::error(summary, why).into()) })
    }

    fn identity(&self) -> Option<Identity> {
        Some(Identity::of::<identity::Identity>())
    }

    fn validate<'a>(&'a self, config: &'a K::Config) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move {
            let mut diagnostics = Diagnostics::new();
            let archives = Archives::default();
            K::read(config, &archives, &mut diagnostics);
            let mut diagnostics = diagnostics.of_configuration();
            diagnostics.extend(<K::Config as Hosted>::check(config, &archives));
            diagnostics.extend(<K::Config as Hosted>::check_configuration(config));
            diagnostics.extend(config.common().timeouts.check());
            diagnostics.extend(planner::lifecycle::read_only::check(config.common()));
            diagnostics
        })
    }

    fn read(&self, current: Current<K::Config>) -> BoxFuture<'_, Outcome<K::Config>> {
        Box::pin(async move { read::read::<K>(&self.shared.get(), current).await })
    }

    fn plan(&self, change: Change<K::Config>) -> BoxFuture<'_, Plan<K::Config>> {
        Box::pin(async move { plan::plan::<K>(&self.shared.get(), change).await })
    }

    fn plan_delete(&self, current: Current<K::Config>) -> BoxFuture<'_, (Vec<u8>, Diagnostics)> {
        Box::pin(async move {
            let diagnostics = delete::plan::<K>(&self.shared.get(), &current).await;
            (current.private, diagnostics)
        })
    }

    fn create(&self, change: Change<K::Config>) -> BoxFuture<'_, Outcome<K::Config>> {
        Box::pin(async move {
            let setup = self.shared.get();
            finish::<K>(&setup, &change, complete::create::<K>(&setup, &change).await).await
        })
    }

    fn update(&self, change: Change<K::Config>) -> BoxFuture<'_, Outcome<K::Config>> {
        Box::pin(async move {
            let setup = self.shared.get();
            finish::<K>(&setup, &change, update::update::<K>(&setup, change.clone()).await).await
        })
    }

    fn delete(&self, current: Current<K::Config>) -> BoxFuture<'_, Outcome<K::Config>> {
        Box::pin(async move { delete::delete::<K>(&self.shared.get(), current).await })
    }

    fn import(&self, desired: Import) -> BoxFuture<'_, Outcome<K::Config>> {
        Box::pin(
            async move { import::import(&self.shared.get(), K::Desired::KIND, &desired).await },
        )
    }
}
