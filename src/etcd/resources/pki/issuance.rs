//! Issues certificates to a CA's consumers. The consumer's host creates the request, and the CA's
//! host signs it.

use std::time::Duration;

use host::{
    proto::{
        CaQuery, Consumer, CreateCertificateRequestRequest, FileQuery, InstallCertificateRequest,
        ObserveRequest, SignRequest, SignResponse,
    },
    rpc,
};
use planner::{
    etcd_cluster::render::{CERTIFICATE_MODE, Subject},
    name::{Name, NodeKey},
    observation::holdings::{Holding, Identity},
    pki::issuer::Issuer,
};
use runtime::{diagnostics::HostError, executor::Ensure, session::new_id};

use crate::{
    pki::external::{
        Provisioner, {self},
    },
    remote::{hosts::Hosts, requests::ensured},
    x509::root_certificate,
};

/// The root certificate from a consumer's host, or `None` if it is missing or has a different
/// fingerprint.
pub(crate) async fn known_root(hosts: &Hosts, issuer: &Issuer, key: &NodeKey) -> Option<String> {
    let query = FileQuery { path: issuer.root_path(), content: true };
    let request = ObserveRequest { files: vec![query], ..ObserveRequest::default() };
    let response = hosts.observe(key, request).await.ok()?;
    let pem = response.files.into_iter().next()?.content?;
    root_certificate::find(&pem, issuer.fingerprint.as_deref()?)
}

/// Fetches the issuer's root certificate and verifies its fingerprint. `hosts` are the consumer's
/// hosts.
pub(crate) async fn root(hosts: &Hosts, ca: &Hosts, issuer: &Issuer) -> Result<String, HostError> {
    if issuer.is_external() {
        return external::root(hosts, issuer).await;
    }
    let expected = issuer.fingerprint.clone().unwrap_or_default();
    let query = CaQuery {
        directory: issuer.directory.clone(),
        port: issuer.port.into(),
        ..CaQuery::default()
    };
    let mut last = None;
    for key in ca.keys() {
        let request = ObserveRequest { cas: vec![query.clone()], ..ObserveRequest::default() };
        let fact = match ca.observe(key, request).await {
            Ok(response) => response.cas.into_iter().next().unwrap_or_default(),
            Err(error) => {
                last = Some(of_ca(ca, key, &issuer.name, error));
                continue;
            }
        };
        if !fact.present {
            continue;
        }
        if let Some(root) = root_certificate::find(&fact.root_pem, &expected) {
            return Ok(root);
        }
        return Err(HostError::refused(
            format!(
                "CA {} on {} has root fingerprint {}, but issuer expects {expected}",
                issuer.name,
                ca.target(key).host,
                fact.root_fingerprint
            ),
            "plan again. If the error persists, the CA was replaced with a different one.",
        ));
    }
    Err(last.unwrap_or_else(|| {
        HostError::refused(
            format!("no host of CA {} has the CA's files", issuer.name),
            "apply the CA first.",
        )
    }))
}

/// Wraps a failure of a CA node, so that it is not attributed to the consumer's node with the same
/// key.
pub(crate) fn of_ca(ca: &Hosts, key: &NodeKey, name: &Name, error: HostError) -> HostError {
    let retry = ca.retry(&error);
    HostError::Ca {
        place: format!("CA {name} on {}", ca.target(key).host),
        source: Box::new(error),
        retry,
    }
}

/// A certificate to issue.
pub(crate) struct Order<'a> {
    /// The owner's name in the host's ledger, and its ID.
    pub(crate) owner: (String, &'a str),
    pub(crate) path: String,
    pub(crate) key_path: String,
    pub(crate) user: &'a str,
    pub(crate) group: &'a str,
    pub(crate) key_mode: u32,
    pub(crate) subject: Subject,
    pub(crate) lifetime_s: u32,
    pub(crate) issuer: &'a Issuer,
    /// The consumer for which the CA signs.
    pub(crate) consumer: Consumer,
    /// Whether the provider chooses the serial number.
    pub(crate) has_stable_serial: bool,
    /// The certificate that it replaces, unless that is revoked. With the same key and names, it
    /// keeps that one's serial number.
    pub(crate) current: Option<Holding>,
    /// The key on the host may have been copied while it had a revoked certificate.
    pub(crate) replaces_key: bool,
    /// How to reach an external CA.
    pub(crate) external_ca: Option<Provisioner>,
}

/// Generates the key if it is missing, and has the CA sign the certificate for [`install`].
pub(crate) async fn obtain(
    hosts: &Hosts,
    ca: &Hosts,
    key: &NodeKey,
    order: Order<'_>,
) -> Result<InstallCertificateRequest, HostError> {
    let (owner, id) = order.owner;
    let expected = order.subject;
    let request = CreateCertificateRequestRequest {
        owner: owner.clone(),
        id: id.to_owned(),
        key_path: order.key_path.clone(),
        user: order.user.to_owned(),
        group: order.group.to_owned(),
        mode: order.key_mode,
        common_name: expected.common_name.clone(),
        dns_names: expected.dns_names.clone(),
        ip_addresses: expected.ip_addresses.clone(),
        replaces_key: order.replaces_key,
    };
    let csr = hosts
        .call(key, "CreateCertificateRequest", rpc!(create_certificate_request, request))
        .await?;
    let identity = Identity::of(&expected.common_name, &expected.dns_names);
    let holding = identity.filter(|_| order.has_stable_serial).map(|identity| {
        Holding::next(id, key, identity, csr.key_fingerprint, order.current, random_u32())
    });
    // It is recorded first, because an installation that seems to fail may have succeeded.
    let issued = &hosts.context().issued;
    issued.lock().entry(id.to_owned()).or_default().extend(holding.clone());
    let mut request = SignRequest {
        ca_directory: order.issuer.directory.clone(),
        ca_port: order.issuer.port.into(),
        csr_pem: csr.csr_pem,
        common_name: expected.common_name,
        dns_names: expected.dns_names,
        ip_addresses: expected.ip_addresses,
        lifetime_seconds: order.lifetime_s,
        consumer: Some(order.consumer),
        is_short_lived: holding.is_some() && !order.issuer.keeps_serials,
        serial: holding.map_or_default(|holding| holding.serial.to_string()),
        ..SignRequest::default()
    };
    let name = &order.issuer.name;
    let signed = if let Some(provisioner) = &order.external_ca {
        request.external_ca = Some(provisioner.authorize(hosts, key, &request).await?);
        let signed = hosts.call(key, "Sign", rpc!(sign, request));
        signed.await.map_err(|error| HostError::Ca {
            place: format!("CA {name}"),
            retry: hosts.retry(&error),
            source: Box::new(error),
        })?
    } else {
        sign(ca, name, request).await?
    };
    Ok(InstallCertificateRequest {
        owner,
        id: id.to_owned(),
        path: order.path,
        key_path: order.key_path,
        chain_pem: signed.chain_pem,
        user: order.user.to_owned(),
        group: order.group.to_owned(),
        mode: CERTIFICATE_MODE,
    })
}

fn random_u32() -> u32 {
    u32::from_str_radix(&new_id()[..8], 16).expect("an ID is hexadecimal")
}

pub(crate) async fn install(
    hosts: &Hosts,
    key: &NodeKey,
    request: InstallCertificateRequest,
) -> Result<Ensure, HostError> {
    let installed =
        hosts.call(key, "InstallCertificate", rpc!(install_certificate, request)).await?;
    Ok(ensured(installed.outcome()))
}

/// How long to wait for the other nodes of a CA after one has signed.
pub(crate) const STANDBY_GRACE: Duration = Duration::from_secs(2);

/// Sends the request to all nodes of the CA concurrently. The active node signs it, and the
/// standbys record the consumer for a later failover.
pub(crate) async fn sign(
    ca: &Hosts,
    name: &Name,
    request: SignRequest,
) -> Result<SignResponse, HostError> {
    let answers = ca.call_all(STANDBY_GRACE, |key| {
        let request = request.clone();
        ca.call(key, "Sign", rpc!(sign, request))
    });
    let mut failed = None;
    for (key, answer) in answers.await {
        match answer {
            Ok(signed) => return Ok(signed),
            // A standby's refusal must not hide the active node's error.
            Err(error) if failed.is_some() && error.is_standby() => {}
            Err(error) => failed = Some(of_ca(ca, key, name, error)),
        }
    }
    Err(failed.unwrap_or_else(|| {
        HostError::refused(
            "issuer has no nodes",
            "set issuer to the issuer attribute of an etcd_step_ca. If the cluster uses an \
             external CA, use the etcd_client_certificate resource or the step CLI.",
        )
    }))
}
