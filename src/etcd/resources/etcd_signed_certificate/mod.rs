//! The `etcd_signed_certificate` resource: a client certificate for a certificate signing request.

mod csr;
mod schema;

use std::sync::Arc;

use async_trait::async_trait;
use host::proto::SignRequest;
use model::{Path, Problem, Problems, Schema, Value};
use planner::{
    etcd_signed_certificate::{Config, READY, Schedule},
    name::Name,
};
use runtime::{computed, diagnostics, session::new_id, setup::ready, values::text};
use tf_plugin::provider::{Change, Current, Outcome, Plan, Resource};

use crate::{
    clock::now_ms,
    config::{cluster_handle, issuer_handle::Handle},
    context::Shared,
    lifecycle::outcome::{created, deleted},
    pki::{issuance, revocation},
    remote::hosts::Hosts,
    x509::{ca_certificate, root_certificate},
};

/// The attributes that change when the certificate is reissued.
const ISSUED: [&str; 5] = [
    "certificate",
    "root_certificate",
    "expires_at",
    "renew_at",
    "status",
];

pub(crate) struct EtcdSignedCertificate(pub(crate) Arc<Shared>);

/// A validated configuration.
struct Order {
    cluster: Name,
    ca: Handle,
    request: SignRequest,
}

fn config(values: &Value) -> Config {
    Config {
        common_name: text(values, "common_name"),
        certificate_lifetime: text(values, "certificate_lifetime"),
    }
}

/// Reads a configuration, which must be known.
fn order(values: &Value) -> Result<Order, Problems> {
    let (handle, mut found) = (values.get("cluster"), Problems::new());
    let cluster = cluster_handle::identify(handle, &mut found);
    let read = cluster
        .and_then(|cluster| Some((cluster, cluster_handle::read_issuer(handle, &mut found)?)));
    let (cluster, ca) = read.ok_or(found)?;
    let mut problems = Problems::default();
    let desired = config(values).read(&cluster.name, &ca.issuer, &mut problems);
    let desired = desired.ok_or_else(|| problems)?;
    let request = SignRequest {
        ca_directory: ca.issuer.directory.clone(),
        csr_pem: csr::read(&text(values, "csr").unwrap_or_default())?,
        common_name: desired.common_name,
        dns_names: vec![cluster.client_name],
        lifetime_seconds: desired.lifetime_s,
        is_short_lived: true,
        ignores_requested_names: true,
        ..SignRequest::default()
    };
    Ok(Order {
        cluster: cluster.name,
        ca,
        request,
    })
}

/// The values that determine the certificate. Other changes of the cluster do not affect it.
fn inputs(values: &Value) -> [&Value; 6] {
    let cluster = values.get("cluster");
    [
        values.get("csr"),
        values.get("common_name"),
        values.get("certificate_lifetime"),
        values.get("renew_trigger"),
        cluster.get("client_name"),
        cluster.get("issuer").get("root_fingerprint"),
    ]
}

fn outcome(state: Value, diagnostics: Problems) -> Outcome {
    Outcome {
        state,
        private: Vec::new(),
        identity: Value::Null,
        diagnostics,
    }
}

impl EtcdSignedCertificate {
    async fn issue(&self, mut state: Value) -> Result<Outcome, Problems> {
        let Order {
            cluster,
            ca,
            mut request,
        } = order(&state)?;
        let id = text(&state, "id").unwrap_or_else(new_id);
        request.serial = planner::revocation::serial(&id).unwrap_or_default();
        let failed = |why: &str, hint: &str| {
            let summary = format!("Cannot sign a client certificate for cluster {cluster}");

            Problem::error(summary, diagnostics::sentence(why))
                .with_hint(diagnostics::sentence(hint))
                .at(Path::attribute("cluster"))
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
            let why = format!(
                "a new certificate of CA {name} would expire at {}",
                schedule.expires_at
            );
            let hint = "renew the CA's intermediate, or correct the clock of its host.";
            return Err(failed(&why, hint).into());
        }
        let chain: String = chain.into_iter().map(|one| one.pem).collect();
        for (attribute, value) in [
            ("id", id),
            ("certificate", chain),
            ("root_certificate", root),
            ("expires_at", schedule.expires_at),
            ("renew_at", schedule.renew_at),
            ("status", READY.to_owned()),
        ] {
            state.set(attribute, Value::string(value));
        }
        Ok(outcome(state, Problems::new()))
    }
}

#[async_trait]
impl Resource for EtcdSignedCertificate {
    fn type_name(&self) -> &'static str {
        "etcd_signed_certificate"
    }

    fn schema(&self) -> Schema {
        schema::schema()
    }

    async fn validate(&self, values: &Value) -> Problems {
        let mut problems = Problems::default();
        config(values).check(&mut problems);
        let mut found = problems;
        if let Some(Err(error)) = values.get("csr").as_str().map(csr::read) {
            found.push(error);
        }
        found
    }

    /// Only the refresh reads the clock, so that the plan is the same when the apply repeats it.
    async fn read(&self, mut current: Current) -> Outcome {
        let schedule = Schedule {
            renew_at: text(&current.state, "renew_at").unwrap_or_default(),
            expires_at: text(&current.state, "expires_at").unwrap_or_default(),
        };
        let status = Value::string(schedule.status(now_ms()));
        current.state.set("status", status);
        Outcome::unchanged(current, Problems::new())
    }

    async fn plan(&self, change: Change) -> Plan {
        let (prior, mut planned) = (&change.prior, change.planned);
        if prior.is_null() {
            computed::unknown(&mut planned, &["id"]);
        }
        if prior.get("status").as_str() != Some(READY) || inputs(prior) != inputs(&planned) {
            computed::unknown(&mut planned, &ISSUED);
        }
        let is_known = change.config.is_wholly_known();
        let refused = is_known.then(|| order(&change.config).err()).flatten();
        let mut found = refused.unwrap_or_default();
        found.extend(revocation::check_cluster(&change.config));
        Plan {
            planned,
            private: change.private,
            identity: change.identity,
            diagnostics: found,
        }
    }

    async fn create(&self, change: Change) -> Outcome {
        created(self.issue(change.planned).await)
    }

    async fn update(&self, change: Change) -> Outcome {
        if change.planned.is_wholly_known() {
            return outcome(change.planned, Problems::new());
        }
        let result = self.issue(change.planned).await;
        result.unwrap_or_else(|diagnostics| outcome(change.prior, diagnostics))
    }

    async fn plan_delete(&self, current: Current) -> (Vec<u8>, Problems) {
        (current.private, revocation::announce(&current.state))
    }

    async fn delete(&self, current: Current) -> Outcome {
        let result = match ready(&self.0.get()) {
            Ok(context) => revocation::revoke(&context, &current.state).await,
            Err(diagnostics) => Err(diagnostics),
        };
        deleted(current, result)
    }
}
