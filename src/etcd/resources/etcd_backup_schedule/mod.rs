//! The `etcd_backup_schedule` resource: backups by systemd timers on a cluster's hosts.

mod config;
mod work;

use async_trait::async_trait;
use host::proto::{FileQuery, ObserveRequest};
use model::{AttributeName, Model as _, Path, Problems, Schema, Value};
use planner::{
    backup::{delta::progress_file, record_file},
    etcd_backup_schedule::{
        Config, Desired, Step, View, delta_service, observed_paths, plan, service, timers,
    },
    lifecycle::{check::Stage, on_hosts::OnHosts as _},
    name::NodeKey,
    observation::observed::Observed,
    release::checksums::Archives,
};
use runtime::{
    diagnostics::HostError,
    executor::{Ensure, Limits},
};
use tf_plugin::provider::Change;

use crate::on_hosts::{
    Job, Kind, Read, RunResult, Steps, Target, check_joining, observe::probe, run_steps,
};

pub(crate) struct EtcdBackupSchedule;

#[async_trait]
impl Kind for EtcdBackupSchedule {
    type Desired = Desired;

    const DERIVED: &'static [&'static str] = &[Config::LOCATION.as_str()];

    const POSSIBLE_EFFECT: &'static str = "take a backup";

    // Otherwise its timer and credentials would stay on hosts, in no state.
    const ROLLS_BACK_CREATION: bool = true;

    fn schema() -> Schema {
        Config::schema()
    }

    fn read(values: &Value, _archives: &Archives, diagnostics: &mut Problems) -> Read<Desired> {
        config::read(&Config::from_value(values, diagnostics), diagnostics)
    }

    fn unknown(values: &Value) -> Vec<&'static str> {
        let unknown = Config::of(values).unknown_inputs().into_iter();
        unknown.map(AttributeName::as_str).collect()
    }

    fn complete(change: &Change, planned: &mut Value, _archives: &Archives) {
        let mut config = Config::of(planned);
        config::complete(&Config::of(&change.config), &mut config);
        *planned = config.to_value();
    }

    fn check(values: &Value, _archives: &Archives) -> Problems {
        config::check(&Config::of(values))
    }

    fn check_write_only(config: &Value) -> Problems {
        config::check_write_only(&Config::of(config))
    }

    fn set_derived(state: &mut Value, desired: &Desired) {
        let mut config = Config::of(state);
        config.location = desired.location().into();
        *state = config.to_value();
    }

    fn request(desired: &Desired, key: &NodeKey, _stage: Stage) -> ObserveRequest {
        let records = [record_file(&desired.name), progress_file(&desired.name)];
        let files = observed_paths(desired, key)
            .into_iter()
            .map(|path| FileQuery {
                content: records.contains(&path),
                path,
            });
        ObserveRequest {
            files: files.collect(),
            units: timers(desired, key),
            owners: vec![desired.owner()],
            ..ObserveRequest::default()
        }
    }

    async fn query(
        target: &Target<Desired>,
        stage: Stage,
        view: &mut View,
        _config: &Value,
        diagnostics: &mut Problems,
    ) {
        check_joining::<Self>(target, view, diagnostics).await;
        let (Some(before), configured) = (&view.before, &view.desired) else {
            return;
        };
        let needs_other_paths =
            |key| observed_paths(before, key) != observed_paths(configured, key);
        if configured.nodes.keys().any(needs_other_paths) {
            let request = |key: &_| Self::request(configured, key, stage);
            // The refresh has reported hosts that cannot be reached.
            let facts = probe(
                &target.hosts,
                &configured.owner(),
                request,
                &mut Problems::new(),
            )
            .await;
            view.answers = Observed::of(facts);
        }
    }

    async fn run(job: Job<'_, Desired>, limits: Limits) -> RunResult {
        run_steps::<Self>(job, limits).await
    }

    async fn after_removal(target: &Target<Desired>) -> Problems {
        let (cluster, location) = (&target.desired.cluster.name, target.desired.location());
        let mut diagnostics = Problems::new();
        diagnostics.warning(
            Path::NONE,
            format!("Backups of cluster {cluster} are kept"),
            format!(
                "They remain in {location}, and no new backups will be taken. Delete them when \
                 you no longer need them."
            ),
        );
        diagnostics
    }
}

#[async_trait]
impl Steps for EtcdBackupSchedule {
    type Step = Step;

    fn plan(desired: &Desired, observed: &Observed) -> (Vec<Step>, Vec<String>) {
        plan(desired, observed)
    }

    fn node(step: &Step) -> &NodeKey {
        step.node()
    }

    fn is_claim(step: &Step) -> bool {
        matches!(step, Step::ClaimCreation { .. })
    }

    async fn take(job: &Job<'_, Desired>, step: &Step) -> Result<Ensure, HostError> {
        match step {
            Step::Install { node } => work::install(job, &Config::of(job.config), node).await,
            Step::TakeBackup { node } => work::run(job, node, &service(&job.desired.name)).await,
            Step::SaveDelta { node } => {
                work::run(job, node, &delta_service(&job.desired.name)).await
            }
            Step::ClaimCreation { node } => job.claim(node).await,
        }
    }
}
