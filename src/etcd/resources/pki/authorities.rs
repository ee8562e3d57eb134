//! The certificates of a CA and its parents, whose name constraints its clusters must satisfy.
//! `issuer` cannot carry them, because users write that object by hand for an external CA.

use std::time::Duration;

use host::proto::{FileQuery, ObserveRequest};
use planner::{
    etcd_step_ca::{Config, Desired},
    lifecycle::on_hosts::owner,
    pki::{certificate::Certificate, issuer::Issuer},
};
use tokio::time::timeout;

use crate::{context::Context, remote::hosts::Hosts, x509::ca_certificate::parse};

const TIMEOUT: Duration = Duration::from_secs(20);

/// Remembers what the plan of a CA configures. Core plans its clusters afterwards.
pub(crate) fn note(context: &Context, ca: &Desired) {
    let certificates = ca.origin.certificates().map(|(_, certificate)| certificate).chain(&ca.root);
    context.authorities.lock().insert(ca.issuer().urls, certificates.cloned().collect());
}

/// The certificates that this run has planned for a CA; `None` if the CA belongs to another
/// configuration.
pub(crate) fn planned(context: &Context, issuer: &Issuer) -> Option<Vec<Certificate>> {
    context.authorities.lock().get(&issuer.urls).cloned()
}

/// The certificates on the CA's first host. If they are unknown, step-ca still enforces the
/// constraints of its own certificates.
pub(crate) async fn installed(ca: &Hosts, issuer: &Issuer) -> Option<Vec<Certificate>> {
    let request = ObserveRequest {
        owners: vec![owner::<Desired>(&issuer.name)],
        files: vec![FileQuery {
            path: format!("{}/certs/intermediate_ca.crt", issuer.directory),
            content: true,
        }],
        ..ObserveRequest::default()
    };
    let key = ca.keys().next()?;
    let response = timeout(TIMEOUT, ca.observe(key, request)).await.ok()?.ok()?;
    let parse_json = |text: &str| serde_json::from_str::<serde_json::Value>(text).ok();
    let records = response
        .owners
        .iter()
        .filter_map(|ca| parse_json(parse_json(&ca.manifest)?["record"].as_str()?));
    let configured = records.flat_map(|record| {
        [Config::SIGNED_CHAIN, Config::PARENT_ROOT]
            .map(|name| record[name.as_str()].as_str().map(str::to_owned))
    });
    let texts = response.files.into_iter().map(|file| file.content).chain(configured);
    let mut certificates: Vec<_> = texts.filter_map(|text| parse(&text?, "")).flatten().collect();
    certificates.dedup();
    Some(certificates)
}
