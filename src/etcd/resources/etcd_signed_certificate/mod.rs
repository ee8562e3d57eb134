//! The `etcd_signed_certificate` resource: a client certificate for a certificate signing request.

mod csr;

use std::sync::Arc;

use formats::pki::serial::Serial;
use futures::future::BoxFuture;
use host::proto::SignRequest;
use model::{Diagnostic, Diagnostics, Model as _, Schema};
use planner::{
    etcd_signed_certificate::{Config, Issued, READY, REVOKED, Schedule},
    name::Name,
    pki::revocation::is_enabled,
};
use runtime::{diagnostics, session::new_id, setup::ready};
use tf_plugin::provider::{Change, Current, Outcome, Plan, Resource};

use crate::{
    clock::now_ms,
    config::{cluster_handle, issuer_handle::Handle},
    context::Shared,
    pki::{issuance, revocation},
    remote::hosts::Hosts,
    x509::{ca_certificate, root_certificate},
};

pub(crate) struct EtcdSignedCertificate(pub(crate) Arc<Shared>);

/// A validated configuration.
struct Order {
    cluster: Name,
    ca: Handle,
    request: SignRequest,
}

/// Reads a configuration, which must be known.
fn order(config: &Config) -> Result<Order, Diagnostics> {
    let handle = &config.cluster;
    let mut found = Diagnostics::new();
    let cluster = cluster_handle::identify(handle, &mut found);
    let read = cluster
        .and_then(|cluster| Some((cluster, cluster_handle::read_issuer(handle, &mut found)?)));
    let (cluster, ca) = read.ok_or(found)?;
    let mut diagnostics = Diagnostics::default();
    let desired = config.read(&cluster.name, &ca.issuer, &mut diagnostics);
    let desired = desired.ok_or(diagnostics)?;
    let request = SignRequest {
        ca_directory: ca.issuer.directory.clone(),
        csr_pem: csr::read(&config.csr.or_default())?,
        common_name: desired.common_name,
        dns_names: vec![cluster.client_name],
        lifetime_seconds: desired.lifetime_s,
        is_short_lived: true,
        ignores_requested_names: true,
        ..SignRequest::default()
    };
    Ok(Order { cluster: cluster.name, ca, request })
}

impl EtcdSignedCertificate {
    /// Without `serial`, the certificate gets a new number.
    async fn issue(
        &self,
        mut state: Config,
        serial: Option<Serial>,
    ) -> Result<Outcome<Config>, Diagnostics> {
        let Order { cluster, ca, mut request } = order(&state)?;
        let id = state.id.cloned().unwrap_or_else(new_id);
        request.serial = serial.map_or_else(new_id, |serial| serial.to_string());
        let failed = |why: &str, hint: &str| {
            let summary = format!("Cannot sign a client certificate for cluster {cluster}");

            Diagnostic::error(summary, diagnostics::sentence(why))
                .with_hint(diagnostics::sentence(hint))
                .at(Config::CLUSTER)
        };
        let name = &ca.issuer.name;
        let hosts = Hosts::known(&ready(&self.0.get())?, &ca.nodes)?;
        let signed = issuance::sign(&hosts, name, request)
            .await
            .map_err(|error| failed(&error.line(), &error.hint()))?;
        let fingerprint = ca.issuer.fingerprint.as_deref().unwrap_or_default();
        let root = root_certificate::find(&signed.root_pem, fingerprint).ok_or_else(|| {
            let why = format!("CA {name} no longer has the root certificate {fingerprint}");
            failed(&why, "restore the CA from its backup.")
        })?;
        let chain = ca_certificate::parse(&signed.chain_pem, "").unwrap_or_default();
        let begins_ms = chain.iter().map(|one| one.not_before_ms).max();
        let ends_ms = chain.iter().map(|one| one.not_after_ms).min();
        let schedule = Schedule::of(begins_ms.unwrap_or_default(), ends_ms.unwrap_or_default());
        if schedule.status(now_ms()) != READY {
            let why =
                format!("a new certificate of CA {name} would expire at {}", schedule.expires_at);
            let hint = "renew the CA's intermediate, or correct the clock of its host.";
            return Err(failed(&why, hint).into());
        }
        let chain: String = chain.into_iter().map(|one| one.pem).collect();
        state.id = id.into();
        state.issued = Issued {
            certificate: chain.into(),
            root_certificate: state.cluster.or_default().roots_or(root).into(),
            expires_at: schedule.expires_at.into(),
            renew_at: schedule.renew_at.into(),
            status: READY.into(),
        };
        Ok(Outcome::new(state, Vec::new(), Diagnostics::new()))
    }

    /// Reissues the certificate under its number. With other names, it gets a new number, and the
    /// previous one is revoked.
    async fn reissue(&self, change: &Change<Config>) -> Result<Outcome<Config>, Diagnostics> {
        let Change { prior, planned, .. } = change;
        if !withdraws(change) {
            let is_revoked = prior.issued.status.as_deref() == Some(REVOKED);
            return self.issue(planned.clone(), serial(prior).filter(|_| !is_revoked)).await;
        }
        let mut outcome = self.issue(planned.clone(), None).await?;
        // The previous certificate is valid only for the previous cluster, which may be gone.
        let has_other_cluster =
            prior.cluster.or_default().client_name != planned.cluster.or_default().client_name;
        let cluster = if has_other_cluster { &prior.cluster } else { &planned.cluster };
        let (context, serials) = (ready(&self.0.get())?, serial(prior).into_iter().collect());
        outcome.diagnostics =
            revocation::revoke(&context, cluster, serials, has_other_cluster).await?;
        Ok(outcome)
    }
}

/// The private state while the cluster can be destroyed with its hosts down.
const DISPOSABLE: &[u8] = br#"{"is_cluster_disposable":true}"#;

/// The serial number of the certificate in a state, and of all earlier ones with its names.
fn serial(state: &Config) -> Option<Serial> {
    let chain = ca_certificate::parse(&state.issued.certificate.or_default(), "");
    let of_certificate = chain.and_then(|chain| chain.first()?.serial);
    of_certificate.or_else(|| Serial::parse(state.id.as_deref()?))
}

fn withdraws(change: &Change<Config>) -> bool {
    is_enabled(&change.planned.revoke_on_destroy) && change.planned.is_renamed(&change.prior)
}

impl Resource<Config> for EtcdSignedCertificate {
    fn type_name(&self) -> &'static str {
        "etcd_signed_certificate"
    }

    fn schema(&self) -> Schema {
        Config::schema()
    }

    fn validate<'a>(&'a self, config: &'a Config) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move {
            let mut diagnostics = Diagnostics::default();
            config.check(&mut diagnostics);
            if let Some(Err(error)) = config.csr.as_deref().map(csr::read) {
                diagnostics.push(error);
            }
            diagnostics
        })
    }

    /// Only the refresh reads the clock, so that the plan is the same when the apply repeats it.
    fn read(&self, mut current: Current<Config>) -> BoxFuture<'_, Outcome<Config>> {
        Box::pin(async move {
            let run = ready(&self.0.get()).ok();
            let cluster = current.state.cluster.or_default().id.or_default();
            let revocation = run.as_ref().zip(serial(&current.state));
            let is_revoked =
                revocation.is_some_and(|(run, serial)| run.is_revoked(&cluster, serial));
            let issued = &mut current.state.issued;
            let schedule = Schedule {
                renew_at: issued.renew_at.or_default(),
                expires_at: issued.expires_at.or_default(),
            };
            issued.status = if is_revoked { REVOKED } else { schedule.status(now_ms()) }.into();
            let is_disposable = run.is_some_and(|run| run.is_disposable(&cluster));
            current.private = if is_disposable { DISPOSABLE.to_vec() } else { Vec::new() };
            Outcome::unchanged(current, Diagnostics::new())
        })
    }

    fn plan(&self, mut change: Change<Config>) -> BoxFuture<'_, Plan<Config>> {
        Box::pin(async move {
            // A request that is only written differently keeps its certificate.
            let request = |config: &Config| csr::read(config.csr.known()?).ok();
            if request(&change.prior).is_some_and(|was| request(&change.planned) == Some(was)) {
                change.planned.csr.clone_from(&change.prior.csr);
            }
            if change.is_creation() {
                change.planned.mark_computed_unknown();
            } else if !change.planned.keeps_certificate(&change.prior) {
                change.planned.issued.mark_computed_unknown();
            }
            let config = &change.config;
            let is_known = config.unknown_inputs().is_empty();
            let refused = is_known.then(|| order(config).err()).flatten();
            let mut found = refused.unwrap_or_default();
            if withdraws(&change) {
                found.warning(
                    Config::COMMON_NAME,
                    "The previous certificate will be revoked",
                    "Its holder is rejected until it has loaded the new certificate. The cluster \
                     closes its client connections, and other clients reconnect.",
                );
            }
            Plan {
                planned: change.planned,
                private: change.private,
                identity: change.identity,
                diagnostics: found,
            }
        })
    }

    fn create(&self, change: Change<Config>) -> BoxFuture<'_, Outcome<Config>> {
        Box::pin(async move {
            let result = self.issue(change.planned, None).await;
            result.unwrap_or_else(Outcome::absent)
        })
    }

    fn update(&self, change: Change<Config>) -> BoxFuture<'_, Outcome<Config>> {
        Box::pin(async move {
            if change.planned.to_value().is_wholly_known() {
                return Outcome::new(change.planned, Vec::new(), Diagnostics::new());
            }
            let result = self.reissue(&change).await;
            result.unwrap_or_else(|diagnostics| Outcome::new(change.prior, Vec::new(), diagnostics))
        })
    }

    fn plan_delete(&self, current: Current<Config>) -> BoxFuture<'_, (Vec<u8>, Diagnostics)> {
        Box::pin(async move {
            let state = current.state;
            (current.private, revocation::announce(&state.revoke_on_destroy, &state.cluster))
        })
    }

    fn delete(&self, current: Current<Config>) -> BoxFuture<'_, Outcome<Config>> {
        Box::pin(async move {
            let state = &current.state;
            if !is_enabled(&state.revoke_on_destroy) {
                return Outcome::absent(Diagnostics::new());
            }
            let revoked = async {
                let (context, serials) =
                    (ready(&self.0.get())?, serial(state).into_iter().collect());
                let is_disposable = current.private == DISPOSABLE;
                revocation::revoke(&context, &state.cluster, serials, is_disposable).await
            };
            match revoked.await {
                Ok(warnings) => Outcome::absent(warnings),
                Err(errors) => Outcome::unchanged(current, errors),
            }
        })
    }
}
