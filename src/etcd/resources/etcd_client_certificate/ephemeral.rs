//! The ephemeral `etcd_client_certificate`: an in-memory key and a short-lived certificate for one
//! run.

use std::sync::Arc;

use futures::future::BoxFuture;
use host::proto::{Consumer, SignRequest};
use model::{Attr, Diagnostic, Diagnostics, Model, Partial, Schema};
use planner::{
    config::{cluster_handle::ClusterHandle, descriptions::CLUSTER_REFERENCE, duration},
    pki::common_name,
};
use rcgen::{CertificateParams, DistinguishedName, DnType, KeyPair};
use runtime::{diagnostics, setup::ready};
use tf_plugin::provider::DataSource;

use crate::{
    config::cluster_handle, context::Shared, pki::issuance, remote::hosts::Hosts,
    x509::root_certificate,
};

pub(crate) struct EphemeralCertificate(pub(crate) Arc<Shared>);

/// Issues a short-lived client certificate for use by other providers and provisioners in the same
/// run. Neither the certificate nor its private key is stored in the state or the plan, and the
/// certificate cannot be renewed.
///
/// **Note:** Every plan and every apply requests a new certificate, so the CA's active node must
/// be reachable over SSH.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub(crate) struct Config {
    #[tf(
        description = format!(
            "The cluster that the certificate grants access to. {CLUSTER_REFERENCE}"
        )
    )]
    cluster: Attr<Partial<ClusterHandle>>,
    #[tf(optional, description = common_name::DESCRIPTION)]
    common_name: Attr<String>,
    /// Lifetime of the certificate, from `1m` to `24h`. Default: `1h`.
    #[tf(optional)]
    lifetime: Attr<String>,
    /// The PEM-encoded certificate, followed by the intermediate certificate that signed it.
    #[tf(computed)]
    certificate: Attr<String>,
    /// The PEM-encoded private key.
    #[tf(computed, sensitive)]
    private_key: Attr<String>,
    /// The PEM-encoded root certificate of the cluster's CA. During a CA rotation, it has all the
    /// `trusted_roots` of the cluster.
    #[tf(computed)]
    root_certificate: Attr<String>,
}

impl DataSource<Config> for EphemeralCertificate {
    fn type_name(&self) -> &'static str {
        "etcd_client_certificate"
    }

    fn schema(&self) -> Schema {
        Config::schema()
    }

    fn validate<'a>(&'a self, config: &'a Config) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move {
            let mut diagnostics = Diagnostics::new();
            common_name::check(config.common_name.as_deref(), &mut diagnostics);
            diagnostics.extend(lifetime_s(&config.lifetime).err().unwrap_or_default());
            diagnostics
        })
    }

    fn read(&self, mut config: Config) -> BoxFuture<'_, (Option<Config>, Diagnostics)> {
        Box::pin(async move {
            if !config.unknown_inputs().is_empty() {
                config.mark_computed_unknown();
                return (Some(config), Diagnostics::new());
            }
            let diagnostics = self.issue(&mut config).await.err();
            (Some(config), diagnostics.unwrap_or_default())
        })
    }
}

impl EphemeralCertificate {
    async fn issue(&self, config: &mut Config) -> Result<(), Diagnostics> {
        let mut diagnostics = Diagnostics::new();
        let given = &config.cluster.whole();
        let read = cluster_handle::identify(given, &mut diagnostics).and_then(|cluster| {
            Some((cluster, cluster_handle::read_issuer(given, &mut diagnostics)?))
        });
        let (cluster, handle) = read.ok_or(diagnostics)?;
        let failed = |why: &str, hint: &str| {
            let summary = format!("Cannot issue a client certificate for cluster {}", cluster.name);
            Diagnostic::error(summary, diagnostics::sentence(why))
                .with_hint(diagnostics::sentence(hint))
                .at(Config::CLUSTER)
        };
        let issuer = &handle.issuer;
        let mut found = Diagnostics::default();
        let name = common_name::read(config.common_name.as_deref(), &cluster.name, &mut found);
        if found.has_errors() {
            return Err(found);
        }
        let (key, csr_pem) = new_key(&name, &cluster.client_name)
            .map_err(|error| failed(&format!("generating the private key failed: {error}"), ""))?;
        let request = SignRequest {
            ca_directory: issuer.directory.clone(),
            csr_pem,
            common_name: name,
            dns_names: vec![cluster.client_name.clone()],
            lifetime_seconds: lifetime_s(&config.lifetime)?,
            consumer: Some(Consumer { name: cluster.name.to_string(), ..Consumer::default() }),
            is_short_lived: true,
            ..SignRequest::default()
        };
        let ca = Hosts::known(&ready(&self.0.get())?, &handle.nodes)?;
        let signed = issuance::sign(&ca, &issuer.name, request).await.map_err(|error| {
            let first =
                "If this run is meant to repair the CA, first apply with -target set to the CA.";
            failed(&error.line(), format!("{} {first}", error.hint()).trim())
        })?;
        let fingerprint = issuer.fingerprint.as_deref().unwrap_or_default();
        let root = root_certificate::find(&signed.root_pem, fingerprint).ok_or_else(|| {
            let why =
                format!("CA {} no longer has the root certificate {fingerprint}", issuer.name);
            failed(&why, "restore the CA from its backup.")
        })?;
        config.certificate = signed.chain_pem.into();
        config.private_key = key.serialize_pem().into();
        config.root_certificate = given.or_default().roots_or(root).into();
        Ok(())
    }
}

/// Generates a key and its PEM-encoded certificate signing request.
fn new_key(common_name: &str, dns_name: &str) -> Result<(KeyPair, String), rcgen::Error> {
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    let mut params = CertificateParams::new([dns_name.to_owned()])?;
    params.distinguished_name = DistinguishedName::new();
    if !common_name.is_empty() {
        params.distinguished_name.push(DnType::CommonName, common_name);
    }
    let request = params.serialize_request(&key)?.pem()?;
    Ok((key, request))
}

fn lifetime_s(lifetime: &Attr<String>) -> Result<u32, Diagnostics> {
    let given = lifetime.as_deref().unwrap_or("1h");
    let seconds = duration::milliseconds(given).and_then(|ms| u32::try_from(ms / 1000).ok());
    seconds.filter(|seconds| (60..=24 * 3600).contains(seconds)).ok_or_else(|| {
        let detail = format!("\"{given}\" is not a duration between \"1m\" and \"24h\".");
        Diagnostic::error("Invalid lifetime", detail).at(Config::LIFETIME).into()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lifetime_is_between_a_minute_and_a_day() {
        let read = |text: &str| lifetime_s(&text.into()).ok();
        assert_eq!(
            ["59s", "1m", "24h", "25h", "soon"].map(read),
            [None, Some(60), Some(86_400), None, None]
        );
    }
}
