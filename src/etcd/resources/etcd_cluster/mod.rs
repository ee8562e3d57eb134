//! `etcd_cluster`: a cluster on one or more hosts.

mod abandoned;
pub(crate) mod actions;
mod ca_firewalls;
mod certify;
mod config;
mod final_snapshot;
pub(crate) mod migration;
pub(crate) mod observe;
mod peer_probe;
mod questions;
mod registration;
mod restore_plan;
pub(crate) mod restored;
mod state;
mod takeover;
pub(crate) mod unused;
mod work;

use std::{sync::Arc, time::Duration};

pub(crate) use abandoned::{has_left, is_abandoned, is_being_created, remove_unfinished};
use futures::future::BoxFuture;
use host::proto::{ObserveRequest, RecordedCalls};
use model::{Attr, Diagnostics};
pub(crate) use observe::{member as member_query, old_member_requests, store_old_members};
use planner::{
    etcd_cluster::{
        Answers, ClusterState, Config, Desired, View,
        copies::has_unmanaged_data,
        preflight::version_of_data,
        render::backup_to_restore,
        state::{Upgrade, incarnation, unsaved_recovery},
        warn_if_still_full,
    },
    lifecycle::{check::CheckStage, on_hosts::OnHosts as _},
    name::NodeKey,
    observation::observed::Observed,
    release::{checksums::Archives, version::latest_version},
};
use runtime::{diagnostics::HostError, executor::Limits};
use tf_plugin::provider::Change;

use crate::{
    config::issuer_handle,
    context::Context,
    on_hosts::{
        Event, Hosted, Job, Observer, Read, ResourceType, RunResult, Target,
        deletion::is_protected, leave_command, remove_from_hosts,
    },
    remote::{
        copies::{
            Buckets, {self},
        },
        facts::Facts,
        hosts::Hosts,
    },
    restore, stored,
};

pub(crate) struct EtcdCluster;

impl Hosted for Config {
    const SCHEMA_VERSION: i64 = 1;

    fn complete(change: &Change<Self>, planned: &mut Self, archives: &Archives) {
        let Change { prior, config, private, .. } = change;
        let read = |values: &Self| config::read(values, archives, &mut Diagnostics::new()).desired;
        if let Some(before) = read(prior).filter(|_| !change.is_creation()) {
            let before = before.clone().with_previous(&before);
            let upgrade =
                Upgrade::due(&ClusterState::new(&before, &Observed::stored(private)), config);
            if upgrade != Upgrade::default() {
                upgrade.plan((prior, &before), read(planned).as_ref(), planned);
            }
        }
        planned.complete(prior, config, archives);
    }

    fn has_default_version(&self) -> bool {
        self.version.is_null() && self.release_sha256.is_null()
    }

    fn with_open_defaults(config: &Self, planned: &Self) -> Option<Self> {
        config.takes_version_from_data().then(|| Self { version: Attr::Null, ..planned.clone() })
    }

    fn check(config: &Self, archives: &Archives) -> Diagnostics {
        let mut diagnostics = config.check_pins(archives);
        diagnostics.extend(final_snapshot::check(&config.final_snapshot));
        diagnostics.extend(restore::point_in_time::check(&config.restore.or_default()));
        diagnostics
    }

    fn check_configuration(config: &Self) -> Diagnostics {
        let mut diagnostics = issuer_handle::warn(&config.issuer.or_default());
        diagnostics.extend_in(Self::RESTORE, config.restore.or_default().check());
        diagnostics.extend(restore::check(&config.restore.or_default()));
        diagnostics
    }

    fn check_removal(state: &Self) -> Diagnostics {
        final_snapshot::check_removal(&state.final_snapshot)
    }

    fn without_revertible(&self) -> Option<Self> {
        Some(self.irreversible())
    }

    fn copy_settings(&mut self, from: &Self) {
        self.common.copy_settings(&from.common);
        self.final_snapshot.clone_from(&from.final_snapshot);
    }
}

impl ResourceType for EtcdCluster {
    type Config = Config;
    type Desired = Desired;

    fn read(values: &Config, archives: &Archives, diagnostics: &mut Diagnostics) -> Read<Desired> {
        config::read(values, archives, diagnostics)
    }

    fn reserve(context: &Context, planned: &Config) -> Diagnostics {
        unused::note(context, planned);
        restored::note(context, planned);
        Diagnostics::new()
    }

    fn choose(view: &View, planned: &mut Config) -> bool {
        let version = version_of_data(view);
        planned.version = version.clone().unwrap_or_else(latest_version).to_string().into();
        version.is_some()
    }

    /// Only plans call this, so it can forget what a recreation restores again.
    fn set_derived(state: &mut Config, desired: Option<&Desired>) {
        let Some(desired) = desired else {
            state.members = Attr::unknown();
            state.endpoints = Attr::unknown();
            state.endpoints_joined = Attr::unknown();
            state.client_certificate = Attr::unknown();
            state.cluster = Attr::unknown();
            return;
        };
        if desired.change.predecessor.is_some() {
            state.expect_restore();
        }
        state::set_derived(state, desired);
    }

    /// Also sets the derived attributes, which are missing after an import.
    fn set_observed(state: &mut Config, desired: &Desired, observed: &Observed, by: Observer) {
        match by {
            Observer::Apply { archives } if state.release_sha256.is_unknown() => {
                state.release_sha256 = archives.into_iter().collect();
            }
            Observer::Apply { .. } => {}
            // A refresh rewrites these values, and a plan does not.
            Observer::Refresh => {
                state.incarnation = Attr::unknown();
                if stored::lacks_certificate_names(state) {
                    state.cluster = Attr::Null;
                }
            }
        }
        state::set_derived(state, desired);
        state.certificate_scope = desired.certificate_scope.clone().into();
        if state.incarnation.is_unknown() {
            let number = i64::from(incarnation(desired, observed));
            state.incarnation = Some(number).filter(|number| *number > 1).into();
            // With the source of an earlier recovery, the incarnations since would count as drills.
            if let Some(restored) =
                unsaved_recovery(desired, observed).and_then(|found| found.restored)
            {
                state.restored_from = restored.backup.into();
            }
        }
        if state.restored_from.is_unknown() {
            let restore = desired.restore.as_ref();
            state.restored_from = restore.map(|_| backup_to_restore(desired, observed)).into();
        }
    }

    fn complete_probed<'a>(
        hosts: &'a Hosts,
        desired: &'a Desired,
        probed: &'a mut Observed,
    ) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            if has_unmanaged_data(desired, probed) {
                Box::pin(copies::add(hosts, desired, probed, Buckets::Skipped)).await;
            }
        })
    }

    fn request(desired: &Desired, key: &NodeKey, stage: CheckStage) -> ObserveRequest {
        match stage {
            CheckStage::PlanCreation | CheckStage::Creation | CheckStage::PlanJoin => {
                observe::before_creation(desired, key)
            }
            CheckStage::Departure => observe::drain(desired, key),
            _ => observe::request(desired, key),
        }
    }

    fn recorded_calls(desired: &Desired, key: &NodeKey) -> RecordedCalls {
        observe::recorded_calls(desired, key)
    }

    fn observe(
        target: &Target<Desired>,
        stage: CheckStage,
        limit: Duration,
    ) -> BoxFuture<'_, (Facts, Vec<HostError>)> {
        Box::pin(async move {
            let (mut facts, failures) = if stage == CheckStage::Read {
                observe::refresh(&target.hosts, &target.desired, limit).await
            } else {
                observe::all(&target.hosts, &target.desired, limit).await
            };
            if stage == CheckStage::Change {
                peer_probe::add(&target.hosts, &target.desired, &mut facts).await;
            }
            ca_firewalls::add(&target.ca, &mut facts).await;
            (facts, failures)
        })
    }

    fn may_have_moved(target: &Target<Desired>) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let (answers, _) = Self::query_early(target, CheckStage::Read).await;
            let has_moved = answers.may_have_moved(&target.desired);
            if has_moved {
                target.hosts.context().in_state.note_move(&target.desired.id);
            }
            has_moved
        })
    }

    fn query_early(
        target: &Target<Desired>,
        stage: CheckStage,
    ) -> BoxFuture<'_, (Answers, Diagnostics)> {
        Box::pin(questions::query_ca(target, stage))
    }

    fn query<'a>(
        target: &'a Target<Desired>,
        stage: CheckStage,
        view: &'a mut View,
        config: &'a Config,
        planned: &'a mut Config,
        diagnostics: &'a mut Diagnostics,
    ) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            questions::query(target, stage, view, diagnostics).await;
            view.answers.is_data_dir_unset = config.data_dir.is_null();
            let issuer = &view.desired.issuer;
            view.answers.is_root_new = !issuer.is_external()
                && target.hosts.context().generates_root(issuer.name.as_str());
            takeover::query(target, stage, view).await;
            migration::query(target, stage, view).await;
            migration::note_cutover(target.hosts.context(), &view.desired);
            restore_plan::query(&target.hosts, stage, view, config, diagnostics).await;
            let is_forced = view
                .desired
                .restore
                .as_ref()
                .is_some_and(|restore| restore.source_member().is_some());
            if view.answers.backup.is_some() && !is_forced {
                restored::note(target.hosts.context(), config);
            }
            if let Some((name, _)) = &view.answers.backup
                && !view.answers.is_backup_unpinned
            {
                planned.restored_from = name.as_str().into();
            }
        })
    }

    fn run(job: Job<'_, Self>, limits: Limits) -> BoxFuture<'_, RunResult> {
        Box::pin(work::run(job, limits, None))
    }

    fn failed_creation_hint(desired: &Desired) -> String {
        let command = leave_command(desired);
        if desired.issuer.is_external() {
            return format!(
                "What was created stays on the hosts, and the next apply continues from there. To \
                 abandon the cluster, run on each host\n  {command}"
            );
        }
        format!(
            "What was created stays on the hosts, and the next apply continues from there. To \
             abandon the cluster, destroy its CA if no other cluster uses it, which also removes \
             this unfinished cluster. Otherwise, run on each host\n  {command}\nand remove {} \
             from {}/consumers.json on the CA host.",
            desired.name, desired.issuer.directory
        )
    }

    fn plan_removal<'a>(
        _context: &'a Arc<Context>,
        target: &'a Target<Desired>,
        state: &'a Config,
    ) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move {
            if target.desired.is_migrating() {
                return migration::plan_withdrawal(target).await;
            }
            // A read-only plan is applied by another job, with its own credentials.
            if target.hosts.keys().any(|key| target.hosts.target(key).profile.is_read_only) {
                return Diagnostics::new();
            }
            final_snapshot::check_credentials(state, &target.desired).await
        })
    }

    fn remove<'a>(
        target: &'a Target<Desired>,
        state: &'a Config,
        _known: &'a Observed,
    ) -> BoxFuture<'a, Result<Diagnostics, Diagnostics>> {
        Box::pin(async move {
            let warnings = if target.desired.is_migrating() {
                // The old members keep the data, so no final snapshot is needed.
                migration::withdraw(target.hosts.context(), target, state).await?
            } else {
                final_snapshot::take(target, state).await?
            };
            remove_from_hosts::<Self>(target, state, warnings).await
        })
    }

    fn after_refresh(context: &Context, state: &Config, observed: &mut Observed) {
        let common = &state.common;
        context.revoked.lock().insert(common.id.or_default(), observed.revoked());
        if !is_protected(&common.deletion_protection) && common.forget_unreachable.is_true() {
            context.note_disposable(&common.id.or_default());
        }
    }

    fn after_update<'a>(
        target: &'a Target<Desired>,
        _change: &'a Change<Config>,
        observed: &'a mut Observed,
    ) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move { warn_if_still_full(&target.desired, observed) })
    }

    fn notify<'a>(
        target: &'a Target<Desired>,
        event: Event<'a, Self>,
    ) -> BoxFuture<'a, Diagnostics> {
        Box::pin(registration::follow(target, event))
    }
}
