//! An external step-ca. Its provisioner can sign any name, so the password stays on the controller,
//! and each host gets a one-time token for its own certificate.

use std::{sync::Arc, time::Duration};

use formats::pki::pem;
use host::{
    Secret,
    proto::{CaQuery, ExternalCa, ObserveRequest, SignRequest},
};
use model::Attr;
use planner::{config::issuer_handle::IssuerHandle, name::NodeKey, pki::issuer::Issuer};
use provisioner::token::{self, Grant, Signer};
use runtime::diagnostics::HostError;

use crate::{clock::now_ms, remote::hosts::Hosts, x509::root_certificate};

/// The default of the step CLI.
const TOKEN_LIFETIME_S: i64 = 300;

/// Only the hosts need a route to the CA, so the controller does not wait long for it.
const DIRECT_TIMEOUT: Duration = Duration::from_secs(3);

pub(crate) struct Provisioner {
    urls: Vec<String>,
    root_fingerprint: String,
    name: String,
    password: Secret,
}

impl Provisioner {
    /// The provisioner of an external CA; `None` for a managed CA.
    pub(crate) fn of(
        issuer: &Issuer,
        handle: &Attr<IssuerHandle>,
        password: &Attr<String>,
    ) -> Result<Option<Self>, HostError> {
        if !issuer.is_external() {
            return Ok(None);
        }
        let password = password.cloned().ok_or_else(|| {
            HostError::refused(
                format!(
                    "the CA {} requires its provisioner password to sign certificates",
                    issuer.name
                ),
                "set issuer_password, and apply again.",
            )
        })?;
        Ok(Some(Self {
            urls: issuer.urls.iter().map(|url| url.trim_end_matches('/').to_owned()).collect(),
            root_fingerprint: issuer.fingerprint.clone().unwrap_or_default(),
            name: handle.member(|handle| &handle.provisioner).or_default(),
            password: Secret::new(password),
        }))
    }

    /// What the host of `key` needs to have this request signed, and no other.
    pub(super) async fn authorize(
        &self,
        hosts: &Hosts,
        key: &NodeKey,
        request: &SignRequest,
    ) -> Result<ExternalCa, HostError> {
        let signer = self.signer(hosts, key).await?;
        let csr = pem::first(pem::REQUEST, &request.csr_pem);
        let csr = csr.ok_or_else(|| self.unusable("the host's request is not PEM"))?;
        let now = now_ms() / 1000;
        let grant = Grant {
            provisioner: &self.name,
            audiences: &self.urls.iter().map(|url| format!("{url}/1.0/sign")).collect::<Vec<_>>(),
            validity_s: now..now + TOKEN_LIFETIME_S,
            root_fingerprint: &self.root_fingerprint,
            subject: &request.common_name,
            sans: &[request.dns_names.as_slice(), &request.ip_addresses].concat(),
            request: &csr,
        };
        let token =
            token::mint(&signer, &grant).ok_or_else(|| self.unusable("its key cannot sign"))?;
        Ok(ExternalCa {
            urls: self.urls.clone(),
            root_fingerprint: self.root_fingerprint.clone(),
            token,
        })
    }

    async fn signer(&self, hosts: &Hosts, key: &NodeKey) -> Result<Arc<Signer>, HostError> {
        let mut signers = hosts.context().signers.lock().await;
        let id = (self.root_fingerprint.clone(), self.name.clone(), self.password.clone());
        if let Some(signer) = signers.get(&id) {
            return Ok(Arc::clone(signer));
        }
        let encrypted = self.encrypted_key(hosts, key).await?;
        let password = self.password.clone();
        let signer =
            tokio::task::spawn_blocking(move || Signer::decrypt(&encrypted, password.expose()))
                .await;
        let signer = Arc::new(
            signer
                .unwrap_or(Err("its decryption was aborted"))
                .map_err(|why| self.unusable(why))?,
        );
        signers.insert(id, Arc::clone(&signer));
        Ok(signer)
    }

    /// Fetches the provisioner's encrypted key. step-ca publishes it to everyone, so a host learns
    /// nothing if it has to fetch it.
    async fn encrypted_key(&self, hosts: &Hosts, key: &NodeKey) -> Result<String, HostError> {
        let ask_host = |provisioner: &str| {
            let query = CaQuery {
                urls: self.urls.clone(),
                root_fingerprint: self.root_fingerprint.clone(),
                provisioner: provisioner.to_owned(),
                ..CaQuery::default()
            };
            hosts.observe(key, ObserveRequest { cas: vec![query], ..ObserveRequest::default() })
        };
        let root_pem = ask_host("").await?.cas.pop().unwrap_or_default().root_pem;
        if let Some(encrypted) = self.fetch_directly(&root_pem).await {
            return Ok(encrypted);
        }
        let fact = ask_host(&self.name).await?.cas.pop().unwrap_or_default();
        if fact.encrypted_key.is_empty() {
            Err(self.unusable(&fact.error))
        } else {
            Ok(fact.encrypted_key)
        }
    }

    async fn fetch_directly(&self, root_pem: &str) -> Option<String> {
        let root = root_certificate::find(root_pem, &self.root_fingerprint)?;
        let root = reqwest::Certificate::from_pem(root.as_bytes()).ok()?;
        let client = dns::client_builder()
            .tls_certs_only([root])
            .no_proxy()
            .timeout(DIRECT_TIMEOUT)
            .build()
            .ok()?;
        for url in &self.urls {
            if let Ok(encrypted) = provisioner::http::encrypted_key(&client, url, &self.name).await
            {
                return Some(encrypted);
            }
        }
        None
    }

    fn unusable(&self, why: &str) -> HostError {
        HostError::refused(
            format!(
                "the provisioner {} of the CA at {} cannot be used: {why}",
                self.name,
                self.urls.join(", ")
            ),
            "check issuer and issuer_password, and apply again.",
        )
    }
}

/// Fetches the root certificate of an external CA through the first host that can reach it.
pub(super) async fn root(hosts: &Hosts, issuer: &Issuer) -> Result<String, HostError> {
    let expected = issuer.fingerprint.clone().unwrap_or_default();
    let query = CaQuery {
        urls: issuer.urls.clone(),
        root_fingerprint: expected.clone(),
        ..CaQuery::default()
    };
    let mut why = "no host is reachable".to_owned();
    for key in hosts.keys() {
        let request = ObserveRequest { cas: vec![query.clone()], ..ObserveRequest::default() };
        let Ok(response) = hosts.observe(key, request).await else {
            continue;
        };
        let fact = response.cas.into_iter().next().unwrap_or_default();
        if let Some(root) = root_certificate::find(&fact.root_pem, &expected) {
            return Ok(root);
        }
        why = fact.error;
    }
    Err(HostError::refused(
        format!("cannot fetch the root certificate of CA {}: {why}", issuer.name),
        "check urls and root_fingerprint in issuer, and make sure that the hosts can reach the \
         CA's port.",
    ))
}
