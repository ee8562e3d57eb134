//! `etcd_cluster`: a cluster on one or more hosts.

mod abandoned;
pub(crate) mod actions;
mod ca_firewalls;
mod certify;
mod config;
mod final_snapshot;
pub(crate) mod migration;
mod observe;
mod peer_probe;
mod questions;
mod restore_plan;
pub(crate) mod restored;
mod state;
mod takeover;
pub(crate) mod unused;
mod work;

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use host::proto::ObserveRequest;
use model::{Attr, AttributeName, Model as _, Problems, Schema, Value, field::Field as _};
use planner::{
    etcd_cluster::{Answers, Config, Desired, View, names},
    lifecycle::{check::Stage, on_hosts::OnHosts as _},
    name::NodeKey,
    observation::observed::Observed,
    release::checksums::Archives,
};
use runtime::{diagnostics::HostError, executor::Limits};
use tf_plugin::provider::Change;

pub(crate) use abandoned::{has_left, is_abandoned, remove_unfinished};

use crate::{
    config::issuer_handle,
    context::Context,
    on_hosts::{Job, Kind, Read, RunResult, Target},
    remote::{facts::Facts, hosts::Hosts},
    restore,
};

pub(crate) struct EtcdCluster;

fn edit(values: &mut Value, change: impl FnOnce(&mut Config)) {
    let mut config = Config::of(values);
    change(&mut config);
    *values = config.to_value();
}

#[async_trait]
impl Kind for EtcdCluster {
    type Desired = Desired;

    const DERIVED: &'static [&'static str] = &[
        Config::MEMBERS.as_str(),
        Config::ENDPOINTS.as_str(),
        Config::ENDPOINTS_JOINED.as_str(),
        Config::CLIENT_CERTIFICATE.as_str(),
        Config::CLUSTER.as_str(),
    ];

    const POSSIBLE_EFFECT: &'static str = "restart the members, one at a time";

    fn schema() -> Schema {
        Config::schema()
    }

    fn read(values: &Value, archives: &Archives, diagnostics: &mut Problems) -> Read<Desired> {
        config::read(
            &Config::from_value(values, diagnostics),
            archives,
            diagnostics,
        )
    }

    fn unknown(values: &Value) -> Vec<&'static str> {
        Config::of(values)
            .unknown()
            .into_iter()
            .map(AttributeName::as_str)
            .collect()
    }

    fn complete(change: &Change, planned: &mut Value, archives: &Archives) {
        let (prior, config) = (Config::of(&change.prior), Config::of(&change.config));
        edit(planned, |planned| {
            planned.complete(&prior, &config, archives)
        });
    }

    fn check(values: &Value, archives: &Archives) -> Problems {
        let config = Config::of(values);
        let mut problems = config.check_pins(archives);
        problems.extend(final_snapshot::check(&config.final_snapshot));
        problems.extend(restore::point_in_time::check(&config.restore.or_default()));
        problems
    }

    fn check_change(prior: &Value, planned: &Value) -> Problems {
        restore::check_change(
            &Config::of(prior).restore.or_default(),
            &Config::of(planned).restore.or_default(),
        )
    }

    fn reserve(context: &Context, planned: &Value, _read: &Read<Desired>) -> Problems {
        let planned = &Config::of(planned);
        unused::note(context, planned);
        restored::note(context, planned);
        Problems::new()
    }

    fn set_derived(state: &mut Value, desired: &Desired) {
        edit(state, |state| state::set_derived(state, desired));
    }

    fn drop_outdated(state: &mut Value) {
        if state::is_outdated(&Config::of(state)) {
            edit(state, |state| state.cluster = Attr::Null);
        }
    }

    fn set_observed(state: &mut Value, desired: &Desired, observed: &Observed) {
        edit(state, |state| state::set_observed(state, desired, observed));
    }

    fn request(desired: &Desired, key: &NodeKey, stage: Stage) -> ObserveRequest {
        match stage {
            Stage::PlanCreation | Stage::Creation | Stage::PlanJoin => observe::first(desired, key),
            _ => observe::request(desired, key),
        }
    }

    async fn observe(
        target: &Target<Desired>,
        stage: Stage,
        limit: Duration,
    ) -> (Facts, Vec<HostError>) {
        let (mut facts, failures) = if stage == Stage::Read {
            observe::refresh(&target.hosts, &target.desired, limit).await
        } else {
            observe::all(&target.hosts, &target.desired, limit, false).await
        };
        if stage == Stage::Change {
            peer_probe::add(&target.hosts, &target.desired, &mut facts).await;
        }
        ca_firewalls::add(&target.ca, &mut facts).await;
        (facts, failures)
    }

    async fn query_early(target: &Target<Desired>, stage: Stage) -> (Answers, Problems) {
        questions::query_ca(target, stage).await
    }

    async fn query(
        target: &Target<Desired>,
        stage: Stage,
        view: &mut View,
        config: &Value,
        diagnostics: &mut Problems,
    ) {
        let config = &Config::of(config);
        questions::query(target, stage, view, diagnostics).await;
        takeover::query(target, stage, view).await;
        migration::query(target, stage, view).await;
        migration::note_cutover(target.hosts.context(), &view.desired);
        restore_plan::query(stage, view, config, diagnostics).await;
        let is_forced = view
            .desired
            .restore
            .as_ref()
            .is_some_and(|restore| restore.source_member().is_some());
        if view.answers.backup.is_some() && !is_forced {
            restored::note(target.hosts.context(), config);
        }
    }

    fn set_answered(planned: &mut Value, view: &View) {
        if let Some((name, _)) = &view.answers.backup
            && !view.answers.is_backup_moving
        {
            edit(planned, |planned| {
                planned.restored_from = name.as_str().into()
            });
        }
    }

    async fn run(job: Job<'_, Desired>, limits: Limits) -> RunResult {
        work::run(job, limits, None).await
    }

    fn failed_creation_hint(desired: &Desired) -> String {
        if desired.issuer.is_external() {
            return format!(
                "What was created stays on the hosts, and the next apply continues from there. To abandon the \
                 cluster, run on each host\n  {}",
                names::leave_command(&desired.owner(), &desired.id)
            );
        }
        format!(
            "What was created stays on the hosts, and the next apply continues from there. To abandon the \
             cluster, destroy its CA if no other cluster uses it, which also removes this unfinished cluster. \
             Otherwise, run on each host\n  {}\nand remove {} from {}/consumers.json on the CA host.",
            names::leave_command(&desired.owner(), &desired.id),
            desired.name,
            desired.issuer.directory
        )
    }

    /// The name may still be registered to a creation that was just removed, and the CA would then refuse to sign.
    async fn release_registration(target: &Target<Desired>, view: &View, id: &str) {
        let registered = view.answers.registered.as_ref();
        let Some(former) = registered.filter(|known| known.id != id) else {
            return;
        };
        let former = target.desired.with(|next| next.id.clone_from(&former.id));
        for kept in certify::forget(&target.ca, &former).await.iter() {
            tracing::warn!(
                error = kept.detail(),
                "the CA still lists an earlier cluster with this name"
            );
        }
    }

    fn check_removal(state: &Value) -> Problems {
        final_snapshot::check_removal(&Config::of(state).final_snapshot)
    }

    async fn plan_removal(_context: &Arc<Context>, target: &Target<Desired>) -> Problems {
        if !target.desired.is_migrating() {
            return Problems::new();
        }
        migration::plan_withdrawal(target).await
    }

    async fn before_removal(
        context: &Arc<Context>,
        target: &Target<Desired>,
        state: &Value,
    ) -> Result<Problems, Problems> {
        if target.desired.is_migrating() {
            // The old members keep the data, so no final snapshot is needed.
            return migration::withdraw(context, target, &Config::of(state)).await;
        }
        final_snapshot::take(target, &Config::of(state).final_snapshot, state).await
    }

    /// A previous CA must forget the cluster's name. A CA on new hosts may have been restored from a backup that lacks
    /// it.
    async fn after_change(
        context: &Arc<Context>,
        target: &Target<Desired>,
        prior: &Value,
    ) -> Problems {
        let Some(handle) =
            issuer_handle::read(&Config::of(prior).issuer.encode(), &mut Problems::new())
        else {
            return Problems::new();
        };
        if handle.issuer == target.desired.issuer {
            return Problems::new();
        }
        if target.desired.change.former_issuer.is_none() {
            return certify::enter(&target.ca, &target.desired).await;
        }
        match Hosts::known(context, &handle.nodes) {
            Ok(ca) => {
                let desired = target.desired.with(|next| next.issuer = handle.issuer);
                certify::forget(&ca, &desired).await
            }
            Err(diagnostics) => diagnostics,
        }
    }

    async fn after_removal(target: &Target<Desired>) -> Problems {
        certify::forget(&target.ca, &target.desired).await
    }
}
