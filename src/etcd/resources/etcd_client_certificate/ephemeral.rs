//! The ephemeral `etcd_client_certificate`: an in-memory key and a short-lived certificate for one
//! run.

use std::sync::Arc;

use async_trait::async_trait;
use host::proto::{Consumer, SignRequest};
use model::{Attribute, Block, Path, Problem, Problems, Schema, Type, Value};
use planner::{config::duration, pki::common_name};
use rcgen::{CertificateParams, DistinguishedName, DnType, KeyPair};
use runtime::{
    computed, config::attributes::CLUSTER_REFERENCE, diagnostics, setup::ready, values::text,
};
use tf_plugin::provider::DataSource;

use super::{config::check_common_name, schema};
use crate::{
    config::{cluster_handle, cluster_type::handle_type},
    context::Shared,
    pki::issuance,
    remote::hosts::Hosts,
    x509::root_certificate,
};

pub(crate) struct EphemeralCertificate(pub(crate) Arc<Shared>);

#[async_trait]
impl DataSource for EphemeralCertificate {
    fn type_name(&self) -> &'static str {
        "etcd_client_certificate"
    }

    fn schema(&self) -> Schema {
        let pem = |name, description| Attribute::computed(name, Type::String, description);
        let attributes = vec![
            Attribute::required(
                "cluster",
                handle_type(),
                &format!("The cluster that the certificate grants access to. {CLUSTER_REFERENCE}"),
            ),
            schema::common_name(),
            Attribute::optional(
                "lifetime",
                Type::String,
                "Lifetime of the certificate, from `1m` to `24h`. Default: `1h`.",
            ),
            pem(
                "certificate",
                "The PEM-encoded certificate, followed by the intermediate certificate that \
                 signed it.",
            ),
            pem("private_key", "The PEM-encoded private key.").sensitive(),
            pem(
                "root_certificate",
                "The PEM-encoded root certificate of the cluster's CA.",
            ),
        ];
        let description = "Issues a short-lived client certificate for use by other providers and provisioners \
             in the same run. Neither the certificate nor its private key is stored in the state \
             or the plan, and the certificate cannot be renewed.\n\n~> **Note:** Every plan and \
             every apply requests a new certificate, so the CA's active node must be reachable \
             over SSH.";
        Schema {
            version: 0,
            block: Block {
                description: description.to_owned(),
                attributes,
                blocks: Vec::new(),
            },
        }
    }

    async fn validate(&self, config: &Value) -> Problems {
        let mut diagnostics = check_common_name(config);
        diagnostics.extend(lifetime_s(config).err().unwrap_or_default());
        diagnostics
    }

    async fn read(&self, mut config: Value) -> (Value, Problems) {
        if !config.is_wholly_known() {
            computed::unknown(
                &mut config,
                &["certificate", "private_key", "root_certificate"],
            );
            return (config, Problems::new());
        }
        let diagnostics = self.issue(&mut config).await.err();
        (config, diagnostics.unwrap_or_default())
    }
}

impl EphemeralCertificate {
    async fn issue(&self, config: &mut Value) -> Result<(), Problems> {
        let mut diagnostics = Problems::new();
        let given = config.get("cluster");
        let read = cluster_handle::identify(given, &mut diagnostics).and_then(|cluster| {
            Some((
                cluster,
                cluster_handle::read_issuer(given, &mut diagnostics)?,
            ))
        });
        let (cluster, handle) = read.ok_or(diagnostics)?;
        let failed = |why: &str, hint: &str| {
            let summary = format!(
                "Cannot issue a client certificate for cluster {}",
                cluster.name
            );
            Problem::error(summary, diagnostics::sentence(why))
                .with_hint(diagnostics::sentence(hint))
                .at(Path::attribute("cluster"))
        };
        let (issuer, mut problems) = (&handle.issuer, Problems::default());
        let name = common_name::read(
            config.get("common_name").as_str(),
            &cluster.name,
            &mut problems,
        );
        if problems.has_errors() {
            return Err(problems);
        }
        let (key, csr_pem) = new_key(&name, &cluster.client_name)
            .map_err(|error| failed(&format!("generating the private key failed: {error}"), ""))?;
        let request = SignRequest {
            ca_directory: issuer.directory.clone(),
            csr_pem,
            common_name: name,
            dns_names: vec![cluster.client_name.clone()],
            lifetime_seconds: lifetime_s(config)?,
            consumer: Some(Consumer {
                name: cluster.name.to_string(),
                ..Consumer::default()
            }),
            is_short_lived: true,
            ..SignRequest::default()
        };
        let ca = Hosts::known(&ready(&self.0.get())?, &handle.nodes)?;
        let signed = issuance::sign(&ca, &issuer.name, request)
            .await
            .map_err(|error| {
                let first = "If this run is meant to repair the CA, first apply with -target set to the \
                     CA.";
                failed(&error.line(), format!("{} {first}", error.hint()).trim())
            })?;
        let fingerprint = issuer.fingerprint.as_deref().unwrap_or_default();
        let root = root_certificate::find(&signed.root_pem, fingerprint).ok_or_else(|| {
            let why = format!(
                "CA {} no longer has the root certificate {fingerprint}",
                issuer.name
            );
            failed(&why, "restore the CA from its backup.")
        })?;
        config.set("certificate", Value::string(signed.chain_pem));
        config.set("private_key", Value::string(key.serialize_pem()));
        config.set("root_certificate", Value::string(root));
        Ok(())
    }
}

/// Generates a key and its PEM-encoded certificate signing request.
fn new_key(common_name: &str, dns_name: &str) -> Result<(KeyPair, String), rcgen::Error> {
    let key = KeyPair::generate()?;
    let mut params = CertificateParams::new([dns_name.to_owned()])?;
    params.distinguished_name = DistinguishedName::new();
    if !common_name.is_empty() {
        params
            .distinguished_name
            .push(DnType::CommonName, common_name);
    }
    let request = params.serialize_request(&key)?.pem()?;
    Ok((key, request))
}

fn lifetime_s(config: &Value) -> Result<u32, Problems> {
    let given = text(config, "lifetime").unwrap_or_else(|| "1h".to_owned());
    let seconds = duration::milliseconds(&given).and_then(|ms| u32::try_from(ms / 1000).ok());
    seconds
        .filter(|seconds| (60..=24 * 3600).contains(seconds))
        .ok_or_else(|| {
            let detail = format!("\"{given}\" is not a duration between \"1m\" and \"24h\".");
            Problem::error("Invalid lifetime", detail)
                .at(Path::attribute("lifetime"))
                .into()
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lifetime_is_between_a_minute_and_a_day() {
        let read = |text| lifetime_s(&Value::object([("lifetime", Value::string(text))])).ok();
        assert_eq!(
            ["59s", "1m", "24h", "25h", "soon"].map(read),
            [None, Some(60), Some(86_400), None, None]
        );
    }
}
