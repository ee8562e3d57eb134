//! The `etcd_step_ca` resource: a certificate authority with optional standby nodes.

mod config;
mod consumers;
mod observe;
mod origin;
mod restore;
mod work;

use std::{sync::Arc, time::Duration};

use futures::future::BoxFuture;
use host::proto::ObserveRequest;
use model::{Attr, Diagnostic, Diagnostics};
use planner::{
    backup::RestoreConfig,
    etcd_step_ca::{Config, Desired, refuse_former_host},
    lifecycle::{
        check::CheckStage,
        on_hosts::{OnHostsExt as _, View},
    },
    name::NodeKey,
    observation::observed::Observed,
    release::{
        checksums::Archives,
        tools::{STEP, STEP_CA},
    },
};
use runtime::{diagnostics::HostError, executor::Limits};
use tf_plugin::provider::Change;

use crate::{
    clock,
    config::issuer_handle,
    context::Context,
    on_hosts::{
        Hosted, Job, Observer, Read, ResourceType, RunResult, Target, check_joining,
        remove_from_hosts, resume_or_abandon,
    },
    pki::authorities,
    remote::{archives::Supply, facts::Facts, hosts::observe_hosts},
};

pub(crate) struct EtcdStepCa;

impl Hosted for Config {
    fn complete(change: &Change<Self>, planned: &mut Self, _: &Archives) {
        planned.complete(&change.prior, &change.config);
        planned.plan_stable_serials(&change.prior, &Observed::stored(&change.private));
    }

    fn check_configuration(config: &Self) -> Diagnostics {
        let mut diagnostics = Diagnostics::new();
        issuer_handle::check_fingerprint(
            Self::RESTORE,
            &config.restore.or_default().root_fingerprint,
            &mut diagnostics,
        );
        let restore = RestoreConfig::from(config.restore.or_default());
        diagnostics.extend_in(Self::RESTORE, restore.check());
        diagnostics.extend(crate::restore::check(&restore));
        diagnostics
    }

    fn check_removal(state: &Self) -> Diagnostics {
        let Some(unit) = state.take_over_unit.cloned() else {
            return Diagnostics::new();
        };
        let detail = format!(
            "{unit} stays stopped, so the previous tool's certificates are no longer renewed. Its \
             keys stay on the hosts, even with delete_data."
        );
        let hint = format!(
            "To return to that CA, run `systemctl enable --now {unit}` on its former active host \
             after the destroy."
        );
        Diagnostic::warning("Destroying the CA does not restart the one that it took over", detail)
            .with_hint(hint)
            .into()
    }
}

impl ResourceType for EtcdStepCa {
    type Config = Config;
    type Desired = Desired;

    const KEPT_DATA_NOTE: &'static str = " It contains the root's private key, which gives access \
                                          to everything that still trusts this CA.";

    fn read(values: &Config, archives: &Archives, diagnostics: &mut Diagnostics) -> Read<Desired> {
        config::read(values, archives, diagnostics)
    }

    fn reserve(context: &Context, planned: &Config) -> Diagnostics {
        if let Some(name) = planned.common.name.known()
            && planned.generates_root()
        {
            context.note_generated_root(name);
        }
        Diagnostics::new()
    }

    /// The fingerprint is unknown until the root exists.
    fn set_derived(state: &mut Config, desired: Option<&Desired>) {
        let Some(desired) = desired else {
            state.issuer = Attr::unknown();
            state.urls = Attr::unknown();
            return;
        };
        let mut handle = desired.issuer();
        // Only a plan changes this, because consumers rely on the provisioners that its apply adds.
        if let Some(issuer) = state.issuer.known() {
            handle.keeps_serials = issuer.stable_serial_numbers.is_true();
        }
        state.urls = handle.urls.iter().cloned().collect();
        let issuer = issuer_handle::value(&handle, &desired.provisioner, &state.common.nodes);
        state.issuer = issuer.into();
    }

    /// A different root is never adopted.
    fn set_observed(state: &mut Config, desired: &Desired, observed: &Observed, by: Observer) {
        // The active node may not have received the keys from another node yet.
        let keys = std::iter::once(&desired.active).chain(desired.nodes.keys());
        let hosts = keys.filter_map(|key| observed.host(key)?.ca.as_ref());
        let found = hosts.into_iter().find(|ca| {
            let known = desired.root_fingerprint.as_ref();
            ca.present && known.is_none_or(|known| *known == ca.root_fingerprint)
        });
        if let Some(ca) = found {
            state.root_certificate = ca.root_pem.clone().into();
            state.root_fingerprint = ca.root_fingerprint.clone().into();
            if state.intermediate_csr.known().is_none() {
                let request = Some(ca.request_pem.as_str()).filter(|pem| !pem.is_empty());
                state.intermediate_csr = request.into();
            }
            let desired =
                Desired { root_fingerprint: Some(ca.root_fingerprint.clone()), ..desired.clone() };
            let is_imported = matches!(by, Observer::Refresh) && state.issuer.known().is_none();
            Self::set_derived(state, Some(&desired));
            if is_imported && let Some(issuer) = state.issuer.known_mut() {
                issuer.stable_serial_numbers =
                    (!ca.has_outdated_provisioners).then_some(true).into();
            }
        }
    }

    fn observe(
        target: &Target<Desired>,
        stage: CheckStage,
        limit: Duration,
    ) -> BoxFuture<'_, (Facts, Vec<HostError>)> {
        Box::pin(async move {
            let Target { hosts, desired, .. } = target;
            let owner = desired.owner();
            let request = |key: &NodeKey| Self::request(desired, key, stage);
            let (mut facts, failures) = observe_hosts(hosts, &owner, limit, request).await;
            let supply = Supply::new(hosts, &desired.archives);
            supply.add_tools(&[STEP_CA, STEP], &owner, &mut facts).await;
            (facts, failures)
        })
    }

    fn request(desired: &Desired, key: &NodeKey, stage: CheckStage) -> ObserveRequest {
        let mut request = observe::request(desired);
        if *key == desired.active
            && matches!(stage, CheckStage::PlanCreation | CheckStage::Creation)
        {
            observe::add_import(desired, &mut request);
        }
        request
    }

    fn query<'a>(
        target: &'a Target<Desired>,
        stage: CheckStage,
        view: &'a mut View<Desired>,
        config: &'a Config,
        _planned: &'a mut Config,
        diagnostics: &'a mut Diagnostics,
    ) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            authorities::note(target.hosts.context(), &view.desired);
            view.answers.now_ms = Some(clock::now_ms());
            if stage == CheckStage::PlanCreation {
                diagnostics.extend(origin::check_import(view, config));
            }
            let new_hosts = match stage {
                CheckStage::PlanCreation => view.observed.hosts.clone(),
                _ => check_joining::<Self>(target, view, diagnostics).await,
            };
            let accepts_earlier =
                stage != CheckStage::PlanCreation || target.desired.restore.is_some();
            Supply::new(&target.hosts, &target.desired.archives)
                .require_tools(&[STEP_CA, STEP], &new_hosts, accepts_earlier, diagnostics)
                .await;
            let mut with_new_hosts = view.clone();
            with_new_hosts.observed.hosts.extend(new_hosts);
            refuse_former_host(&with_new_hosts, diagnostics);
            if stage != CheckStage::Creation {
                diagnostics.extend(restore::announce(view, config).await);
            }
        })
    }

    fn run(job: Job<'_, Self>, limits: Limits) -> BoxFuture<'_, RunResult> {
        Box::pin(work::run(job, limits))
    }

    fn is_unused(target: &Target<Desired>) -> BoxFuture<'_, bool> {
        Box::pin(consumers::are_unfinished(target))
    }

    fn failed_creation_hint(desired: &Desired) -> String {
        let next = resume_or_abandon(desired);
        let Some(previous) = &desired.previous_unit else {
            return next;
        };
        format!(
            "{next}\nIf {previous} has already been stopped, no certificate is renewed now. To \
             return to it, run on {}\n  sudo systemctl disable --now {}; sudo systemctl enable \
             --now {previous}",
            desired.label(&desired.active),
            planner::etcd_step_ca::unit(desired.instance.as_ref())
        )
    }

    fn plan_removal<'a>(
        context: &'a Arc<Context>,
        target: &'a Target<Desired>,
        _state: &'a Config,
    ) -> BoxFuture<'a, Diagnostics> {
        Box::pin(consumers::check(context, target))
    }

    fn remove<'a>(
        target: &'a Target<Desired>,
        state: &'a Config,
        _known: &'a Observed,
    ) -> BoxFuture<'a, Result<Diagnostics, Diagnostics>> {
        Box::pin(async move {
            let warnings = consumers::release(target.hosts.context(), target).await?;
            remove_from_hosts::<Self>(target, state, warnings).await
        })
    }
}
