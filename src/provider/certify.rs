//! Certificates for consumers of a CA: the request from their host, the signature from the CA's.

use std::time::Duration;

use host::proto::{
    CaQuery, Consumer, CreateCertificateRequestRequest, FileQuery, ForeignCa,
    InstallCertificateRequest, ObserveRequest, SignRequest, SignResponse,
};
use planner::{
    etcd_cluster::{CERTIFICATE_MODE, Subject},
    issuer::Issuer,
    name::{Name, NodeKey},
};

use crate::{
    common::ensured,
    executor::Ensure,
    hosts::{Hosts, soon},
    report::HostError,
    root_certificate,
};

/// The root certificate as a host of a consumer has it; none if it is not there or has another fingerprint.
pub(crate) async fn known_root(hosts: &Hosts, issuer: &Issuer, key: &NodeKey) -> Option<String> {
    let query = FileQuery {
        path: issuer.root_path(),
        content: true,
    };
    let request = ObserveRequest {
        files: vec![query],
        ..ObserveRequest::default()
    };
    let response = hosts.observe(key, request).await.ok()?;
    let pem = response.files.into_iter().next()?.content?;
    root_certificate::find(&pem, issuer.fingerprint.as_deref()?)
}

/// The root certificate of a CA that others run, as the first of these hosts gets it from there.
async fn foreign_root(hosts: &Hosts, issuer: &Issuer) -> Result<String, HostError> {
    let wanted = issuer.fingerprint.clone().unwrap_or_default();
    let query = CaQuery {
        urls: issuer.urls.clone(),
        root_fingerprint: wanted.clone(),
        ..CaQuery::default()
    };
    let mut why = "no host answers".to_owned();
    for key in hosts.keys() {
        let request = ObserveRequest {
            cas: vec![query.clone()],
            ..ObserveRequest::default()
        };
        let Ok(response) = hosts.observe(key, request).await else {
            continue;
        };
        let fact = response.cas.into_iter().next().unwrap_or_default();
        if let Some(root) = root_certificate::find(&fact.root_pem, &wanted) {
            return Ok(root);
        }
        why = fact.error;
    }
    Err(HostError::Refused {
        why: format!("the root of the CA {} is not known: {why}", issuer.name),
        hint: "see that urls and root_fingerprint of the issuer are right, and open its port to the hosts."
            .to_owned(),
    })
}

/// The root certificate of the issuer, from a host of the CA, checked against the fingerprint. `hosts` are those of its
/// consumer.
pub(crate) async fn root(hosts: &Hosts, ca: &Hosts, issuer: &Issuer) -> Result<String, HostError> {
    if issuer.is_foreign() {
        return foreign_root(hosts, issuer).await;
    }
    let wanted = issuer.fingerprint.clone().unwrap_or_default();
    let query = CaQuery {
        directory: issuer.directory.clone(),
        port: issuer.port.into(),
        ..CaQuery::default()
    };
    let mut last = None;
    for key in ca.keys() {
        let request = ObserveRequest {
            cas: vec![query.clone()],
            ..ObserveRequest::default()
        };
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
        if let Some(root) = root_certificate::find(&fact.root_pem, &wanted) {
            return Ok(root);
        }
        return Err(HostError::Refused {
            why: format!(
                "the CA {} on {} has the root {}, and the issuer says {wanted}",
                issuer.name,
                ca.target(key).host,
                fact.root_fingerprint
            ),
            hint: "run plan again; if the error persists, the CA was replaced by another one."
                .to_owned(),
        });
    }
    Err(last.unwrap_or_else(|| HostError::Refused {
        why: format!("no host of the CA {} has its files", issuer.name),
        hint: "apply the CA first.".to_owned(),
    }))
}

/// A failure of a node of the CA, not to be taken for one of the node of the same key here.
pub(crate) fn of_ca(ca: &Hosts, key: &NodeKey, name: &Name, error: HostError) -> HostError {
    let retry = ca.retry(&error);
    HostError::Ca {
        place: format!("the CA {name} on {}", ca.target(key).host),
        source: Box::new(error),
        retry,
    }
}

/// A certificate that a host needs.
pub(crate) struct Order<'a> {
    /// Owner in the ledger of the host, and its uid.
    pub(crate) owner: (String, &'a str),
    pub(crate) path: String,
    pub(crate) key_path: String,
    pub(crate) user: &'a str,
    pub(crate) group: &'a str,
    pub(crate) key_mode: u32,
    pub(crate) subject: Subject,
    pub(crate) lifetime_s: u32,
    pub(crate) issuer: &'a Issuer,
    /// What the CA signs for.
    pub(crate) consumer: Consumer,
    /// How it is asked if others run it.
    pub(crate) foreign: Option<ForeignCa>,
}

/// Makes the key if there is none, has the CA sign, and puts the certificate in place.
pub(crate) async fn issue(
    hosts: &Hosts,
    ca: &Hosts,
    key: &NodeKey,
    order: Order<'_>,
) -> Result<Ensure, HostError> {
    let (owner, id) = order.owner;
    let wanted = order.subject;
    let request = CreateCertificateRequestRequest {
        owner: owner.clone(),
        id: id.to_owned(),
        key_path: order.key_path.clone(),
        user: order.user.to_owned(),
        group: order.group.to_owned(),
        mode: order.key_mode,
        common_name: wanted.common_name.clone(),
        dns_names: wanted.dns_names.clone(),
        ip_addresses: wanted.ip_addresses.clone(),
    };
    let csr = hosts
        .call(key, "CreateCertificateRequest", |mut client| async move {
            client.create_certificate_request(request).await
        })
        .await?;
    let request = SignRequest {
        ca_directory: order.issuer.directory.clone(),
        ca_port: order.issuer.port.into(),
        csr_pem: csr.csr_pem,
        common_name: wanted.common_name,
        dns_names: wanted.dns_names,
        ip_addresses: wanted.ip_addresses,
        lifetime_seconds: order.lifetime_s,
        consumer: Some(order.consumer),
        foreign: order.foreign,
        is_short_lived: false,
    };
    let name = &order.issuer.name;
    let signed = if request.foreign.is_some() {
        let signed = hosts.call(key, "Sign", |mut client| async move {
            client.sign(request).await
        });
        signed.await.map_err(|error| HostError::Ca {
            place: format!("the CA {name}"),
            retry: hosts.retry(&error),
            source: Box::new(error),
        })?
    } else {
        sign(ca, name, request).await?
    };
    let request = InstallCertificateRequest {
        owner,
        id: id.to_owned(),
        path: order.path,
        key_path: order.key_path,
        chain_pem: signed.chain_pem,
        user: order.user.to_owned(),
        group: order.group.to_owned(),
        mode: CERTIFICATE_MODE,
    };
    let installed = hosts
        .call(key, "InstallCertificate", |mut client| async move {
            client.install_certificate(request).await
        })
        .await?;
    Ok(ensured(installed.outcome()))
}

/// How long the other nodes of a CA are waited for when one has signed.
pub(crate) const OTHERS: Duration = Duration::from_secs(2);

/// Asks all hosts of the CA side by side: the active one signs, and the others learn the consumer, should they take
/// over.
pub(crate) async fn sign(
    ca: &Hosts,
    name: &Name,
    request: SignRequest,
) -> Result<SignResponse, HostError> {
    let asked = ca.keys().map(|key| {
        let request = request.clone();
        let signed = ca.call(key, "Sign", |mut client| async move {
            client.sign(request).await
        });
        async move { (key, signed.await) }
    });
    let mut failed = None;
    for (key, answer) in soon(asked, |(_, answer)| answer.is_ok(), OTHERS).await {
        match answer {
            Ok(signed) => return Ok(signed),
            // That one stands by says nothing of why the active one did not sign.
            Err(error) if failed.is_some() && error.is_standby() => {}
            Err(error) => failed = Some(of_ca(ca, key, name, error)),
        }
    }
    Err(failed.unwrap_or_else(|| HostError::Refused {
        why: "the issuer names no host".to_owned(),
        hint: "give issuer the attribute issuer of an etcd_step_ca. For clients of a cluster whose CA others run, make \
               certificates with the step CLI."
            .to_owned(),
    }))
}
