//! The `etcd_client_certificate` resource: client certificates on hosts that use a cluster.

mod config;
mod ephemeral;
mod reload;
mod withdraw;
mod work;

pub(crate) use ephemeral::EphemeralCertificate;
use futures::future::BoxFuture;
use host::proto::{CertificateQuery, ObserveRequest};
use model::{Attr, Diagnostics, Model as _};
use planner::{
    etcd_client_certificate::{
        Config, Desired, Step, View, plan, queries, renewing, unannounced_reload, units,
    },
    etcd_cluster::is_scope,
    lifecycle::{check::CheckStage, on_hosts::OnHostsExt as _},
    name::NodeKey,
    observation::observed::Observed,
    release::checksums::Archives,
};
use runtime::{
    diagnostics::HostError,
    executor::{Ensure, Error, Limits},
};
use tf_plugin::provider::Change;

use crate::{
    context::Context,
    on_hosts::{
        Hosted, Job, Read, ResourceType, RunResult, Steps, Target, check_joining, import, run_steps,
    },
    pki::revocation,
    remote::requests::file_queries,
};

pub(crate) struct EtcdClientCertificate;

impl Hosted for Config {
    fn complete(change: &Change<Self>, planned: &mut Self, _archives: &Archives) {
        planned.complete(&change.config);
    }

    fn check(config: &Self, _archives: &Archives) -> Diagnostics {
        config.check_cluster()
    }

    /// It must be possible to turn off the revocation while all hosts are down.
    fn copy_settings(&mut self, from: &Self) {
        self.common.copy_settings(&from.common);
        self.revoke_on_destroy.clone_from(&from.revoke_on_destroy);
    }

    fn check_removal(state: &Self) -> Diagnostics {
        revocation::announce(&state.revoke_on_destroy, &state.cluster)
    }
}

impl ResourceType for EtcdClientCertificate {
    type Config = Config;
    type Desired = Desired;

    fn read(values: &Config, _archives: &Archives, diagnostics: &mut Diagnostics) -> Read<Desired> {
        config::read(values, diagnostics)
    }

    fn reserve(context: &Context, planned: &Config) -> Diagnostics {
        config::reserve_paths(context, planned)
    }

    fn set_derived(state: &mut Config, desired: Option<&Desired>) {
        if desired.is_some() {
            state.set_apiserver_flags();
        } else {
            state.apiserver_flags = Attr::unknown();
        }
    }

    fn request(desired: &Desired, _key: &NodeKey, _stage: CheckStage) -> ObserveRequest {
        let issuer = &desired.issuer;
        ObserveRequest {
            files: file_queries(queries(desired)),
            certificates: vec![
                CertificateQuery { path: desired.ca_file.clone(), ..CertificateQuery::default() },
                CertificateQuery {
                    path: desired.certificate_file.clone(),
                    key_path: desired.key_file.clone(),
                    root_path: issuer.root_path(),
                    root_fingerprint: issuer.fingerprint.clone().unwrap_or_default(),
                },
            ],
            units: units(desired),
            users: vec![desired.user.clone()],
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
            if stage == CheckStage::PlanCreation {
                diagnostics.extend(config::check_password(&view.desired, config));
            }
            if matches!(stage, CheckStage::PlanCreation | CheckStage::Creation)
                && view.replaced.is_none()
            {
                view.replaced = inherited_id(view);
                view.desired.is_changed = view.replaced.is_some();
            }
            check_joining::<Self>(target, view, diagnostics).await;
        })
    }

    fn run(job: Job<'_, Self>, limits: Limits) -> BoxFuture<'_, RunResult> {
        if let Some(reason) = unannounced_reload(&job.view) {
            let blocked = RunResult::of(Err(Error::Blocked(vec![reason])), job.view.observed);
            return Box::pin(async move { blocked });
        }
        let desired = Desired { replaced: renewing(&job.view).replaced, ..job.desired.clone() };
        Box::pin(async move {
            // Shortens the lifetime of the whole job to that of `desired`.
            let mut job = job;
            job.desired = &desired;
            run_steps::<Self>(job, limits).await
        })
    }

    fn after_refresh(context: &Context, state: &Config, observed: &mut Observed) {
        observed.is_cluster_disposable =
            context.is_disposable(&state.cluster.or_default().id.or_default());
    }

    fn after_update<'a>(
        target: &'a Target<Desired>,
        change: &'a Change<Config>,
        observed: &'a mut Observed,
    ) -> BoxFuture<'a, Diagnostics> {
        Box::pin(withdraw::after_update(target, change, observed))
    }

    fn remove<'a>(
        target: &'a Target<Desired>,
        state: &'a Config,
        known: &'a Observed,
    ) -> BoxFuture<'a, Result<Diagnostics, Diagnostics>> {
        Box::pin(withdraw::remove(target, state, known))
    }
}

/// The ID of the certificate that the hosts have from before a recovery without the state. Only a
/// cluster that was restored from another has its client name and a different ID. The creation
/// adopts that certificate, so that its services keep their files.
fn inherited_id(view: &View) -> Option<String> {
    let cluster = &view.desired.cluster;
    let hosts = view.desired.nodes.keys().filter_map(|key| view.observed.host(key));
    let inherited = hosts.filter_map(|host| host.owner.as_ref()).find(|owner| {
        let values = import::recorded(&Config::schema(), &owner.id, &owner.manifest);
        let handle = values.map_or_default(|values| Config::of(&values).cluster.or_default());
        let is_scoped = cluster.client_name.split('.').next().is_some_and(is_scope);
        is_scoped
            && handle.client_name.known() == Some(&cluster.client_name)
            && handle.id.known().is_some_and(|id| *id != cluster.id)
    });
    inherited.map(|owner| owner.id.clone())
}

impl Steps for EtcdClientCertificate {
    type Step = Step;

    fn plan(desired: &Desired, observed: &Observed) -> (Vec<Step>, Vec<String>) {
        plan(desired, observed)
    }

    fn lane(desired: &Desired, step: &Step) -> String {
        desired.reload_unit.clone().unwrap_or_else(|| step.node().to_string())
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
                Step::Install { node, precedes_reload } => {
                    work::install(job, node, *precedes_reload).await
                }
                Step::Reload { node, unit, is_resumed } => {
                    reload::run(job, node, unit, *is_resumed).await
                }
                Step::Issue { node } => work::issue(job, node).await,
                Step::ClaimCreation { node } => job.claim(node).await,
            }
        })
    }
}
