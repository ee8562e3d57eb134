//! The `etcd_backup_schedule` resource: backups by systemd timers on a cluster's hosts.

mod config;
mod secrets;
mod work;

use formats::{backup::talos::credentials, digest::sha256, pki::pem};
use futures::future::BoxFuture;
use host::proto::{CertificateQuery, ObserveRequest};
use model::{Attr, Diagnostic, Diagnostics};
use planner::{
    config::secrets::Missing,
    etcd_backup_schedule::{
        Config, Desired, Step, View, delta_service, needs_other_paths, plan, queries,
        secrets::{missing_for_creation, require},
        service, signs_certificate, timers, updates,
    },
    lifecycle::{
        check::CheckStage,
        on_hosts::{OnHosts as _, OnHostsExt as _},
    },
    name::NodeKey,
    observation::observed::Observed,
    release::checksums::Archives,
};
use runtime::{
    diagnostics::HostError,
    executor::{Ensure, Limits},
};
use tf_plugin::provider::Change;

use crate::{
    backup::{access, talos},
    on_hosts::{
        Event, Hosted, Job, Read, ResourceType, RunResult, Steps, Target, check_joining,
        observe::probe, run_steps,
    },
    remote::requests::file_queries,
};

pub(crate) struct EtcdBackupSchedule;

impl Hosted for Config {
    fn complete(change: &Change<Self>, planned: &mut Self, _archives: &Archives) {
        config::complete(&change.config, planned);
    }

    fn check(values: &Self, _archives: &Archives) -> Diagnostics {
        config::check(values)
    }

    fn check_configuration(config: &Self) -> Diagnostics {
        config.check_access_keys()
    }

    /// Only steps need the write-only attributes.
    fn check_plan(change: &Change<Self>, planned: &Self) -> Diagnostics {
        if planned.common.reports.change_plan == change.prior.common.reports.change_plan {
            return Diagnostics::new();
        }
        let mut found = config::check_write_only(&change.config);
        // Otherwise `query` knows which secrets the hosts lack.
        let are_hosts_unknown =
            change.is_creation() || planned.common.reports.change_plan.is_unknown();
        if are_hosts_unknown && !found.has_errors() {
            found.extend(missing_for_creation(&change.config).warning());
        }
        // Core plans an update before a destroy, so drift alone must not fail for lack of secrets.
        if change.planned == change.prior {
            found.set_severity(model::Severity::Warning);
        }
        found
    }
}

impl ResourceType for EtcdBackupSchedule {
    type Config = Config;
    type Desired = Desired;

    // Otherwise its timer and credentials would stay on hosts, in no state.
    const ROLLS_BACK_CREATION: bool = true;

    fn read(values: &Config, _archives: &Archives, diagnostics: &mut Diagnostics) -> Read<Desired> {
        config::read(values, diagnostics)
    }

    fn require_secrets(config: &Config, view: &View) -> Result<(), Diagnostic> {
        if signs_certificate(view) {
            talos::authority(&config.talos.or_default())?;
        }
        config::require_secrets(config, view, &updates(view))
    }

    fn set_derived(state: &mut Config, desired: Option<&Desired>) {
        state.location = desired.map_or_else(Attr::unknown, |desired| desired.location().into());
        if let Some(desired) = desired {
            state.set_defaults(desired.defaults);
        }
    }

    fn request(desired: &Desired, key: &NodeKey, _stage: CheckStage) -> ObserveRequest {
        let certificates = desired.cluster.talos.iter().map(|talos| {
            let root = pem::first(pem::CERTIFICATE, &talos.root_pem).unwrap_or_default();
            let files = credentials(&desired.name);
            CertificateQuery {
                path: files.certificate_file,
                key_path: files.key_file,
                root_path: files.ca_file,
                root_fingerprint: sha256(&root),
            }
        });
        ObserveRequest {
            certificates: certificates.collect(),
            files: file_queries(queries(desired, key)),
            units: timers(desired, key),
            owners: vec![desired.owner()],
            ..ObserveRequest::default()
        }
    }

    fn query<'a>(
        target: &'a Target<Desired>,
        stage: CheckStage,
        view: &'a mut View,
        config: &'a Config,
        _planned: &'a mut Config,
        diagnostics: &'a mut Diagnostics,
    ) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            check_joining::<Self>(target, view, diagnostics).await;
            if signs_certificate(view) {
                diagnostics.extend(talos::warn_without_key(&config.talos));
            }
            if stage == CheckStage::PlanChange
                && let Err(refusal) = require(config, view, &updates(view))
            {
                diagnostics.push(Missing::to_plan_warning(&refusal));
            }
            if needs_other_paths(view) {
                let configured = &view.desired;
                let request = |key: &_| Self::request(configured, key, stage);
                // The refresh has reported hosts that cannot be reached.
                let facts =
                    probe(&target.hosts, &configured.owner(), request, &mut Diagnostics::new())
                        .await;
                view.answers = Some(Observed::of(facts));
            }
        })
    }

    fn run(job: Job<'_, Self>, limits: Limits) -> BoxFuture<'_, RunResult> {
        Box::pin(run_steps::<Self>(job, limits))
    }

    fn may_have_moved(target: &Target<Desired>) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let hosts = target.desired.nodes().values().map(|node| &node.host).collect();
            target.hosts.context().in_state.has_moved(&target.desired.cluster.id, &hosts)
        })
    }

    fn notify<'a>(
        target: &'a Target<Desired>,
        event: Event<'a, Self>,
    ) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move {
            let Target { hosts, desired, .. } = target;
            let subject = &desired.cluster;
            let location = desired.location();
            match event {
                // Writes the marker that stops a CA's former hosts. After a failure, a timer does.
                Event::GenerationRecorded
                    if subject.ca_directory.is_some() && desired.s3.is_some() =>
                {
                    access::save(hosts, hosts.keys().collect(), &subject.name, &subject.id).await;
                    Diagnostics::new()
                }
                Event::Removed => {
                    let detail = format!(
                        "They remain in {location}. The timers that took and expired them are gone."
                    );
                    Diagnostic::warning(format!("Backups of {} are kept", subject.label()), detail)
                        .into()
                }
                _ => Diagnostics::new(),
            }
        })
    }
}

impl Steps for EtcdBackupSchedule {
    type Step = Step;

    fn plan(desired: &Desired, observed: &Observed) -> (Vec<Step>, Vec<String>) {
        plan(desired, observed)
    }

    fn wave(steps: &[Step]) -> Vec<Step> {
        planner::etcd_backup_schedule::wave(steps)
    }

    fn lane(_desired: &Desired, step: &Step) -> String {
        step.node().to_string()
    }

    fn is_claim(step: &Step) -> bool {
        matches!(step, Step::ClaimCreation { .. })
    }

    fn take<'a>(
        job: &'a Job<'a, Self>,
        step: &'a Step,
    ) -> BoxFuture<'a, Result<Ensure, HostError>> {
        Box::pin(async move {
            match step {
                Step::Install { node, secrets } => work::install(job, node, secrets).await,
                Step::Certify { node } => work::certify(job, node).await,
                Step::TakeBackup { node, verifies_secrets } => {
                    let taken = work::run(job, node, &service(&job.desired.name)).await?;
                    if *verifies_secrets {
                        work::record_verification(job, node).await?;
                    }
                    Ok(taken)
                }
                Step::SaveDelta { node } => {
                    work::run(job, node, &delta_service(&job.desired.name)).await
                }
                Step::ClaimCreation { node } => job.claim(node).await,
            }
        })
    }
}
