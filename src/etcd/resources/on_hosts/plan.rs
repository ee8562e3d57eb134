//! Plans a creation or an update: asks the planner what to observe, observes it, and copies the
//! planner's assessment.

use std::{mem::take, sync::atomic::Ordering};

use futures::future::join;
use model::{Attr, Diagnostics, Model as _, Path};
use planner::{
    consent::Consent,
    lifecycle::{
        assessment::{Assessment, Creation, Update, UpdateMode},
        check::CheckStage,
        clock,
        on_hosts::{OnHosts, OnHostsExt as _, View},
        resumption::check_resumption,
    },
    observation::{
        generation::Generation,
        observed::{Observed, Planned},
    },
};
use runtime::setup::ready;
use tf_plugin::provider::{Change, Plan};

use super::{
    Read, ResourceType, Target,
    attributes::Hosted,
    generation, identity, machines,
    observe::{probe, refuse_wrong_keys, reported_unreachable},
    open_defaults, reservation, resume,
    settings::with_settings,
    unfinished::Unfinished,
};
use crate::{
    clock::now_ms,
    context::{Setup, known_archives},
    remote::session,
};

pub(super) async fn plan<K: ResourceType>(
    setup: &Setup,
    change: Change<K::Config>,
) -> Plan<K::Config> {
    reservation::record_in_state::<K::Desired>(setup, change.prior.common());
    if !change.is_creation() {
        return plan_update::<K>(setup, &change, Prior::Stored).await;
    }
    let mut draft = PlanRequest::<K>::read(setup, &change);
    draft.plan_creation().await;
    draft.finish(change.private.clone())
}

/// Where the prior state of an update comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Prior<'a> {
    Stored,
    /// The record on the hosts of an unfinished creation.
    Rebuilt(&'a str),
}

async fn plan_update<K: ResourceType>(
    setup: &Setup,
    change: &Change<K::Config>,
    prior: Prior<'_>,
) -> Plan<K::Config> {
    let mut draft = PlanRequest::<K>::read(setup, change);
    let mut private = change.private.clone();
    match Observed::load(&private) {
        Ok(known) => {
            let known = known.unwrap_or_default();
            let for_apply = draft.plan_generation(&known, prior).await;
            // The private state is rewritten only if it changes, because Core compares its bytes.
            if for_apply != Planned::load(&private) {
                private = known.store_planned(&for_apply);
            }
        }
        Err(too_new) => {
            let summary = "The state is from a newer provider";
            draft.diagnostics.error(Path::NONE, summary, format!("{too_new}."));
        }
    }
    draft.finish(private)
}

/// A plan in progress.
struct PlanRequest<'a, K: ResourceType> {
    setup: &'a Setup,
    change: &'a Change<K::Config>,
    read: Read<K::Desired>,
    planned: K::Config,
    diagnostics: Diagnostics,
}

impl<'a, K: ResourceType> PlanRequest<'a, K> {
    /// Applies the defaults, and validates the result.
    fn read(setup: &'a Setup, change: &'a Change<K::Config>) -> Self {
        let mut planned = change.planned.clone();
        let archives = known_archives(setup);
        let stored = change.prior.common();
        let configured = change.config.common();
        planned.common_mut().nodes = configured.nodes.normalize(&stored.nodes);
        <K::Config as Hosted>::complete(change, &mut planned, &archives);
        let mut diagnostics = Diagnostics::new();
        let read = K::read(&planned, &archives, &mut diagnostics);
        let mut diagnostics = diagnostics.of_configuration().errors();
        diagnostics.extend(<K::Config as Hosted>::check(&planned, &archives));
        Self { setup, change, read, planned, diagnostics }
    }

    fn finish(self, private: Vec<u8>) -> Plan<K::Config> {
        let Self { change, planned, mut diagnostics, .. } = self;
        let found = <K::Config as Hosted>::check_plan(change, &planned);
        diagnostics.extend(if diagnostics.has_errors() { found.errors() } else { found });
        let identity = identity::of(planned.common());
        Plan { planned, private, identity, diagnostics }
    }

    async fn plan_creation(&mut self) {
        let setup = self.setup;
        let planned = &mut self.planned;
        let protected = reservation::check_replacement::<K::Desired>(setup, &self.change.private);
        if protected.has_errors() {
            return self.diagnostics.extend(protected);
        }
        planned.mark_computed_unknown();
        planned.common_mut().reports.clear_drift();
        if let Ok(context) = ready(setup) {
            self.diagnostics.extend(K::reserve(&context, planned));
        }
        let Some(mut creation) = self.read.desired.clone().map(Creation::of) else { return };
        self.planned.common_mut().generation = i64::from(Generation::FIRST).into();
        if let Some(chosen) = Box::pin(self.with_chosen_defaults(&creation.view.desired)).await {
            creation.view.desired = chosen;
        }
        if let Some(resumed) = self.observe_creation(&mut creation.view).await {
            (self.planned, self.diagnostics) = resumed;
            return;
        }
        let assessment = creation.assess(take(&mut self.diagnostics));
        self.use_assessment(assessment);
    }

    /// The configuration with the open defaults that the apply is expected to choose.
    async fn with_chosen_defaults(&mut self, desired: &K::Desired) -> Option<K::Desired> {
        let config = &self.change.config;
        let mut values = K::Config::with_open_defaults(config, &self.planned)?;
        let context = ready(self.setup).ok()?;
        let issuer = self.read.issuer.as_ref();
        let target = Target::new(&context, &self.read.nodes, issuer, desired.clone()).ok()?;
        let target = target.with_brief_attempts();
        let stage = CheckStage::PlanCreation;
        let request = |key: &_| K::request(desired, key, stage);
        let facts = probe(&target.hosts, &desired.owner(), request, &mut Diagnostics::new()).await;
        if !open_defaults::choose::<K>(&target, stage, facts, config, &mut values).await {
            return None;
        }
        let mut found = Diagnostics::new();
        let chosen = K::read(&values, &known_archives(self.setup), &mut found).desired;
        self.diagnostics.extend(found.of_configuration().errors());
        chosen
    }

    /// Plans an update and the generation that it records. Returns what its apply needs.
    async fn plan_generation(&mut self, known: &Observed, source: Prior<'_>) -> Planned {
        let Change { prior, config, .. } = self.change;
        let age = generation::age(prior.common(), known);
        // Core plans again once all values are known, but has replaced machines by then.
        let uncertain = config.common().nodes.uncertain(&prior.common().nodes);
        let digests = generation::digests::<K>(config);
        if config.to_value().is_wholly_known() || !uncertain.is_empty() {
            self.diagnostics.extend(generation::check::<K>(prior, Some(&digests), &age));
        }
        let consent = self.plan_change(known, source).await;
        generation::plan(prior, &age, &mut self.planned);
        let digests = self.planned.common().generation.is_unknown().then_some(digests);
        let unsaved_record = match source {
            Prior::Stored => None,
            Prior::Rebuilt(record) => Some(record.to_owned()),
        };
        Planned { consent, digests, unsaved_record }
    }

    /// Returns the disruptions that the plan announces.
    async fn plan_change(&mut self, known: &Observed, source: Prior<'_>) -> Consent {
        let update = self.observe_machines(known).await;
        let mut mode = update.mode();
        match &mut mode {
            UpdateMode::Unknown(_) => K::set_derived(&mut self.planned, None),
            UpdateMode::Recreation(creation) => {
                self.observe_creation(&mut creation.view).await;
            }
            UpdateMode::InPlace(view) => self.observe_change(view).await,
        }
        self.planned.common_mut().reports.clear_drift();
        let differs = self.planned != self.change.prior;
        let mut assessment = update.assess(&mode, differs, take(&mut self.diagnostics));
        // Core plans again during the apply, and rejects a value that differs from the first plan.
        // Only a stored state keeps the facts the same in between.
        if source != Prior::Stored {
            assessment.defer::<K::Desired>(&self.change.prior.common().name.or_default());
            self.planned.common_mut().problems = Attr::unknown();
        }
        self.use_assessment(assessment)
    }

    fn use_assessment(&mut self, assessment: Assessment) -> Consent {
        assessment.report(&mut self.planned.common_mut().reports);
        self.diagnostics = assessment.diagnostics;
        assessment.consent
    }

    async fn observe_machines(&mut self, known: &Observed) -> Update<K::Desired> {
        let Self { setup, change, read, planned, diagnostics } = self;
        if let Ok(context) = ready(setup) {
            refuse_wrong_keys(&context, &read.nodes, diagnostics);
        }
        let mut corrected = change.prior.clone();
        let machines =
            machines::observe::<K>(setup, &mut corrected, known, read, diagnostics).await;
        let may_repeat_plan = !machines.pending.is_empty()
            && ready(setup).is_ok_and(|context| context.may_repeat_plan(&read.nodes));
        Update {
            machines,
            before: K::read(&corrected, &known_archives(setup), &mut Diagnostics::new()).desired,
            desired: read.desired.clone().ok_or_else(|| read.unknown.clone()),
            prior: change.prior.common().clone(),
            configured: change.config.common().clone(),
            refreshed: known.clone(),
            changes_settings: with_settings(&change.prior, planned) != change.prior,
            may_repeat_plan,
        }
    }

    async fn observe_change(&mut self, view: &mut View<K::Desired>) {
        if let Some(target) = self.target(&view.desired) {
            let Self { change, planned, diagnostics, .. } = self;
            view.reported_unreachable = reported_unreachable(&target.hosts);
            reservation::reserve_ports(&target.hosts, view, diagnostics);
            K::query(&target, CheckStage::PlanChange, view, &change.config, planned, diagnostics)
                .await;
        }
        if let Some(desired) = &self.read.desired {
            K::set_derived(&mut self.planned, Some(desired));
        }
    }

    /// Unreachable hosts may be created by the same apply. Returns the whole plan if an unfinished
    /// creation is resumed as an update.
    async fn observe_creation(
        &mut self,
        view: &mut View<K::Desired>,
    ) -> Option<(K::Config, Diagnostics)> {
        K::set_derived(&mut self.planned, Some(&view.desired));
        let target @ Target { hosts, desired, .. } = &self.target(&view.desired)?;
        let Self { setup, change, planned, diagnostics, .. } = self;
        let owner = desired.owner();
        let request = |key: &_| K::request(desired, key, CheckStage::PlanCreation);
        let timed = async {
            let started_ms = now_ms();
            (probe(hosts, &owner, request, diagnostics).await, started_ms..=now_ms())
        };
        let early = K::query_early(target, CheckStage::PlanCreation);
        let ((mut facts, period_ms), (answers, warnings)) = join(timed, early).await;
        resume::check_state::<K>(target, &mut facts).await;
        reservation::reserve_ports(hosts, view, diagnostics);
        // A resource that keeps its ID replaces nothing.
        if desired.id().is_empty() {
            match reservation::reserve_planned_name(
                hosts,
                &owner,
                K::Desired::WHAT,
                &facts,
                diagnostics,
            ) {
                Ok(id) => view.replaced = id,
                Err(protected) => {
                    diagnostics.extend(protected);
                    return None;
                }
            }
        }
        // Close the journal, as a refresh would. With create_before_destroy, the apply would
        // otherwise resume the object that it then destroys.
        if let Some(id) = &view.replaced {
            session::claim(hosts, &mut facts, &owner, id).await;
        }
        if !diagnostics.has_errors()
            && let Some(unfinished) = Unfinished::<K>::find(setup, change, &facts).await
        {
            let plan = unfinished.plan(setup, target).await;
            return Some((plan.planned, plan.diagnostics));
        }
        view.may_hide_deposed = !hosts.context().has_refreshed.load(Ordering::Relaxed)
            && change.config.to_value().is_wholly_known();
        view.observed = Observed::of(facts);
        view.answers = answers;
        diagnostics.extend(clock::warn(desired, &view.observed, &period_ms));
        diagnostics.extend(warnings);
        K::query(target, CheckStage::PlanCreation, view, &change.config, planned, diagnostics)
            .await;
        resume::check_configuration(view);
        None
    }

    /// The target to query, if the provider is configured. Reports invalid SSH settings.
    fn target(&mut self, desired: &K::Desired) -> Option<Target<K::Desired>> {
        let context = ready(self.setup).ok()?;
        let read = &self.read;
        let target = Target::new(&context, &read.nodes, read.issuer.as_ref(), desired.clone());
        let target = target.map_err(|found| self.diagnostics.extend(found)).ok()?;
        Some(if context.has_refreshed.load(Ordering::Relaxed) {
            target.with_brief_attempts()
        } else {
            target
        })
    }
}

impl<K: ResourceType> Unfinished<K> {
    pub(super) async fn plan(&self, setup: &Setup, target: &Target<K::Desired>) -> Plan<K::Config> {
        let state_name = &target.hosts.context().state_name;
        let mut diagnostics = check_resumption(&target.desired, &self.journal, state_name);
        if !diagnostics.has_errors() {
            diagnostics.extend(self.diagnostics.clone());
        }
        let mut plan =
            Box::pin(plan_update::<K>(setup, &self.change, Prior::Rebuilt(&self.record))).await;
        if !diagnostics.has_errors() {
            diagnostics.extend(plan.diagnostics);
        }
        plan.diagnostics = diagnostics;
        plan
    }
}
