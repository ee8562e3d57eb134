//! Plans a creation or an update: its steps, warnings and errors.

use std::sync::atomic::Ordering;

use futures::future::join;
use model::{Attr, Model as _, Path, Problems};
use planner::{
    config::reports::Reports,
    consent::Consent,
    lifecycle::{
        assessment::Update,
        check::Stage,
        clock,
        identity::name_unknown,
        on_hosts::{OnHosts, View, leave_command},
    },
    observation::{
        generation::Generation,
        observed::{Observed, Planned},
    },
};
use runtime::{computed, setup::ready};
use tf_plugin::provider::{Change, Plan};

use super::{
    Kind, Read, Target, generation, identity,
    machines::Machines,
    observe::{probe, refuse_wrong_keys},
    reservation, resume,
    settings::{Hosted as _, stores_settings},
    titled,
};
use crate::{
    clock::now_ms,
    context::{Setup, known_archives},
    remote::session,
};

pub(super) async fn plan<K: Kind>(setup: &Setup, change: Change<K::Config>) -> Plan<K::Config> {
    let mut diagnostics = Problems::new();
    let mut planned = change.planned.clone();
    let (stored, configured) = (change.prior.common(), change.config.common());
    planned.common_mut().nodes = configured.nodes.normalize(&stored.nodes);
    let archives = known_archives(setup);
    K::complete(&change, &mut planned, &archives);
    let read = K::read(&planned, &archives, &mut diagnostics);
    let mut of_state = Problems::new();
    if diagnostics.iter().any(|problem| problem.is_error_if_new) && !change.is_creation() {
        K::read(&change.prior, &archives, &mut of_state);
    }
    let mut diagnostics = diagnostics.errors_since(&of_state);
    diagnostics.extend(K::check(&planned, &archives));
    reservation::note::<K::Desired>(setup, stored);
    let mut private = change.private.clone();
    if change.is_creation() {
        let protected = reservation::check_replacement::<K::Desired>(setup, &change.private);
        if protected.has_errors() {
            diagnostics.extend(protected);
        } else {
            plan_creation::<K>(setup, &change.config, &mut planned, &read, &mut diagnostics).await;
        }
    } else {
        match Observed::load(&change.private) {
            Ok(known) => {
                let known = known.unwrap_or_default();
                let age = generation::age(stored, &known);
                // Core plans again once all values are known, but has replaced machines by then.
                let uncertain = configured.nodes.uncertain(&stored.nodes);
                let digests = generation::digests::<K>(&change.config);
                if change.config.to_value().is_wholly_known() || !uncertain.is_empty() {
                    diagnostics.extend(generation::check::<K>(&change.prior, Some(&digests), &age));
                }
                let consent =
                    plan_change::<K>(setup, &change, &known, &mut planned, &read, &mut diagnostics)
                        .await;
                generation::plan(&change.prior, &age, &mut planned);
                let digests = planned.common().generation.is_unknown().then_some(digests);
                private = known.store_planned(&private, &Planned { consent, digests });
            }
            Err(too_new) => {
                diagnostics.error(
                    Path::NONE,
                    "The state is from a newer provider",
                    format!("{too_new}."),
                );
            }
        }
    }
    let found = K::check_plan(&change, &planned);
    diagnostics.extend(if diagnostics.has_errors() { found.errors() } else { found });
    let identity = identity::of(planned.common());
    Plan { planned, private, identity, diagnostics }
}

/// The target to query, if the provider is configured. Reports invalid SSH settings.
fn target<K: Kind>(
    setup: &Setup,
    read: &Read<K::Desired>,
    desired: &K::Desired,
    diagnostics: &mut Problems,
) -> Option<Target<K::Desired>> {
    let context = ready(setup).ok()?;
    let target = Target::new(&context, &read.nodes, read.issuer.as_ref(), desired.clone());
    let target = target.map_err(|found| diagnostics.extend(found)).ok()?;
    Some(if context.has_refreshed.load(Ordering::Relaxed) { target.hurried() } else { target })
}

async fn plan_creation<K: Kind>(
    setup: &Setup,
    config: &K::Config,
    planned: &mut K::Config,
    read: &Read<K::Desired>,
    diagnostics: &mut Problems,
) {
    planned.mark_computed_unknown();
    planned.common_mut().reports.clear_drift();
    planned.common_mut().generation = i64::from(Generation::FIRST).into();
    if let Ok(context) = ready(setup) {
        diagnostics.extend(K::reserve(&context, planned));
    }
    if let Some(desired) = &read.desired {
        preview_creation::<K>(setup, config, planned, read, desired, diagnostics).await;
    }
}

async fn preview_creation<K: Kind>(
    setup: &Setup,
    config: &K::Config,
    planned: &mut K::Config,
    read: &Read<K::Desired>,
    desired: &K::Desired,
    diagnostics: &mut Problems,
) {
    K::set_derived(planned, desired);
    planned.common_mut().reports.announce(&Reports::default(), desired.announce_creation());
    let mut view = View::of(desired.clone(), Observed::default());
    if let Some(target) = target::<K>(setup, read, desired, diagnostics) {
        observe::<K>(&target, config, planned, &mut view, diagnostics).await;
    }
    diagnostics.extend(K::Desired::check(Stage::PlanCreation, &view));
}

/// Observes the hosts of a creation. Unreachable ones may be created by the same apply.
async fn observe<K: Kind>(
    target: &Target<K::Desired>,
    config: &K::Config,
    planned: &mut K::Config,
    view: &mut View<K::Desired>,
    diagnostics: &mut Problems,
) {
    let Target { hosts, desired, .. } = target;
    let owner = desired.owner();
    let request = |key: &_| K::request(desired, key, Stage::PlanCreation);
    let timed = async {
        let started_ms = now_ms();
        let facts = probe(hosts, &owner, request, diagnostics).await;
        (facts, started_ms..=now_ms())
    };
    let early = K::query_early(target, Stage::PlanCreation);
    let ((mut facts, period_ms), (answers, warnings)) = join(timed, early).await;
    resume::check_state::<K>(target, &mut facts).await;
    reservation::take_ports(hosts, &desired.claimed_ports(), diagnostics);
    // A resource that keeps its ID replaces nothing.
    if desired.id().is_empty() {
        match reservation::plan(hosts, &owner, K::Desired::WHAT, &facts, diagnostics) {
            Ok(id) => view.replaced = id,
            Err(protected) => return diagnostics.extend(protected),
        }
    }
    // As a refresh would. With create_before_destroy, the apply would otherwise resume the object
    // that it then destroys.
    if let Some(id) = &view.replaced {
        session::claim(hosts, &mut facts, &owner, id).await;
    }
    view.may_hide_deposed = !hosts.context().has_refreshed.load(Ordering::Relaxed)
        && config.to_value().is_wholly_known();
    view.observed = Observed::of(facts);
    diagnostics.extend(clock::warn(desired, &view.observed, &period_ms));
    view.answers = answers;
    diagnostics.extend(warnings);
    K::query(target, Stage::PlanCreation, view, config, planned, diagnostics).await;
    resume::check_configuration(view);
}

/// Observes what the plan of an update needs, and copies the planner's assessment. Returns the
/// disruptions that it announces.
async fn plan_change<K: Kind>(
    setup: &Setup,
    change: &Change<K::Config>,
    known: &Observed,
    planned: &mut K::Config,
    read: &Read<K::Desired>,
    diagnostics: &mut Problems,
) -> Consent {
    let prior = &change.prior;
    let stores_settings = stores_settings(prior, planned);
    let machines = match ready(setup) {
        Ok(context) => {
            refuse_wrong_keys(&context, &read.nodes, diagnostics);
            Machines::<K>::observe(&context, prior, known, read, diagnostics).await
        }
        Err(_) => Machines::unchanged(prior, known),
    };
    let before = K::read(&machines.prior, &known_archives(setup), &mut Problems::new()).desired;
    if let Some(before) = &before {
        let mut uncertain = change.config.common().nodes.uncertain(&prior.common().nodes);
        // The previous machine still answers, so Core has yet to replace it.
        let doomed = machines.pending.iter().filter(|key| machines.probed[*key].known().is_some());
        uncertain.extend(doomed.map(ToString::to_string));
        let unknown = change.config.common().nodes.unknown_identities(&prior.common().nodes);
        diagnostics.extend(name_unknown(before.check_machine_loss(&uncertain, known), &unknown));
    }
    // Also while inputs are unknown: Core plans again during the apply, and compares the results.
    planned.common_mut().reports.clear_drift();
    let Some(desired) = &read.desired else {
        K::mark_derived_unknown(planned);
        let reports = &mut planned.common_mut().reports;
        (reports.change_plan, reports.status) = (Attr::unknown(), Attr::unknown());
        let what = titled::<K::Desired>(&prior.common().name.or_default());
        let unknown = K::unknown(planned);
        computed::warn_unannounced(&what, K::POSSIBLE_EFFECT, &unknown, diagnostics);
        return Consent::default();
    };
    let recreated = |desired: &K::Desired| before.as_ref()?.recreated(desired, &machines.known);
    let recreated = recreated(desired).and_then(|_| {
        K::expect_recreation(planned);
        recreated(&K::read(planned, &known_archives(setup), &mut Problems::new()).desired?)
    });
    if let Some(desired) = &recreated {
        diagnostics
            .warning(
                Path::NONE,
                format!(
                    "{}: the previous hosts must stay off",
                    titled::<K::Desired>(desired.name().as_str())
                ),
                "One that returns would serve its old data to clients. Its later backups do not \
                 count, and it stops uploading them if its helper is from 0.5.0 or later.",
            )
            .hint(format!(
                "Erase their disks, or run this on each before it reaches the network:\n  {}",
                leave_command(&desired.owner(), desired.id())
            ));
        planned.common_mut().reports.status = Attr::unknown();
        preview_creation::<K>(setup, &change.config, planned, read, desired, diagnostics).await;
        return Consent::default();
    }
    let configured = match &before {
        Some(before) => desired.clone().succeeding(before),
        None => desired.clone(),
    };
    let forgets_unreachable = planned.common().forget_unreachable.is_true();
    let mut view = View {
        before,
        known: machines.known,
        connection_changed: !machines.probed.is_empty(),
        // Core also plans an update before a destroy, which can succeed only with this setting.
        stores_settings_only: stores_settings || forgets_unreachable,
        ..View::of(configured, known.clone())
    };
    if let Some(target) = target::<K>(setup, read, &view.desired, diagnostics) {
        view.observed.hosts.extend(machines.probed);
        let former = view.before.as_ref().map(OnHosts::claimed_ports);
        let mut ports = view.desired.claimed_ports();
        ports.retain(|(_, port)| {
            let mut former = former.iter().flatten();
            !former.any(|(_, former)| former == port)
        });
        reservation::take_ports(&target.hosts, &ports, diagnostics);
        K::query(&target, Stage::PlanChange, &mut view, &change.config, planned, diagnostics).await;
    }
    K::set_derived(planned, desired);
    let reports = &prior.common().reports;
    let update = Update {
        view,
        pending: machines.pending,
        has_drift: reports.has_drift(),
        changes_state: planned != prior,
        forgets_unreachable,
        problems: std::mem::take(diagnostics),
    };
    let assessment = update.assess();
    *diagnostics = assessment.problems;
    let planned = &mut planned.common_mut().reports;
    if let Some(steps) = assessment.steps {
        planned.announce(reports, steps);
    }
    if assessment.are_steps_open {
        planned.change_plan = Attr::unknown();
    }
    if assessment.is_status_unknown {
        planned.status = Attr::unknown();
    }
    assessment.consent
}
