//! Certificate issuance. The CA may be down for a long time, so only steps that need a signature
//! wait for it.

use futures::future::try_join_all;
use host::proto::ObserveRequest;
use planner::{
    etcd_cluster::{
        Desired, Observed, Role, names, {self as cluster},
    },
    name::NodeKey,
    observation::holdings::Holding,
};
use runtime::{diagnostics::HostError, executor::Ensure};

use super::ClusterWork;
use crate::{
    etcd_cluster::certify::order,
    pki::{
        external::Provisioner,
        issuance::{
            Order, {self},
        },
    },
    remote::{hosts::Hosts, requests},
};

/// Verifies that members serve the certificates in their files. etcd reloads the files at each
/// handshake.
///
/// # Errors
/// A member serves an old certificate, or none.
pub(super) async fn verify_served(
    hosts: &Hosts,
    desired: &Desired,
    observed: &Observed,
) -> Result<(), HostError> {
    let keys = desired.nodes.keys().filter(|key| observed.host(key).is_some());
    let shown = keys.map(|key| async move {
        let request = ObserveRequest {
            shown: cluster::phases::tls_ports(desired, key).to_vec(),
            ..ObserveRequest::default()
        };
        Ok::<_, HostError>((key, hosts.observe(key, request).await?.shown))
    });
    for (key, shown) in try_join_all(shown).await? {
        let shown = shown.into_iter().collect();
        let state = cluster::ClusterState::new(desired, observed);
        if let Some(port) = cluster::phases::stale_port(&state, key, &shown) {
            let unit = names::unit(&desired.name, key);
            return Err(HostError::refused(
                format!("{} does not serve its new certificate at {port}", desired.label(key)),
                requests::journal(&unit, &hosts.target(key).host),
            ));
        }
    }
    Ok(())
}

impl ClusterWork<'_> {
    /// Issues a certificate. If the CA fails and other steps can run without it, the step is
    /// deferred.
    pub(super) async fn issue(&self, key: &NodeKey, role: Role) -> Result<Ensure, HostError> {
        let last = self.last_observed.lock().clone();
        if self.run.lock().defers_signing(self.desired, &last) {
            return Ok(Ensure::NotNeeded);
        }
        let sources = last.host(key).map(|host| host.sources.clone());
        let sources = sources.unwrap_or_default();
        let desired = self.current_configuration(key);
        let path = desired.certificate_stem(key, role.as_str()) + ".crt";
        let present =
            last.host(key).and_then(|host| Holding::of(key, host.certificates.get(&path)?));
        let is_revoked = present.as_ref().is_some_and(|one| last.revoked().contains(&one.serial));
        let order = Order {
            current: present.filter(|_| !is_revoked),
            // A running member could not do without its key until the CA has signed.
            replaces_key: is_revoked && self.state().absent().contains(&key),
            external_ca: Provisioner::of(
                &self.desired.issuer,
                &self.job.config.issuer,
                &self.job.config.issuer_password,
            )?,
            ..order(&desired, key, role, &sources)
        };
        let signed = issuance::obtain(self.hosts, &self.job.target.ca, key, order).await;
        if let Err(error @ HostError::Ca { .. }) = &signed {
            self.run.lock().lose_ca();
            if self.run.lock().defers_signing(self.desired, &last) {
                tracing::warn!(
                    node = %key, error = %error.line(), "certificate issuance is waiting for the CA"
                );
                return Ok(Ensure::NotNeeded);
            }
        }
        let signed = signed?;
        self.job.record_unsaved_certificates(key).await;
        issuance::install(self.hosts, key, signed).await
    }

    /// Reads the root certificate from a member, so that the CA is needed only for signing.
    pub(super) async fn find_root(&self) -> Result<String, HostError> {
        let path = self.desired.issuer.root_path();
        let last = self.last_observed.lock().clone();
        let has_root = |key: &&NodeKey| {
            let host = last.host(key);
            host.is_some_and(|host| host.files.contains_key(&path))
        };
        for key in self.desired.nodes.keys().filter(has_root) {
            if let Some(root) = issuance::known_root(self.hosts, &self.desired.issuer, key).await {
                return Ok(root);
            }
        }
        issuance::root(self.hosts, &self.job.target.ca, &self.desired.issuer).await
    }
}
