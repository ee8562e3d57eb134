//! Validates a CSR and has the local step-ca sign it.

use std::{
    path::Path,
    time::{Duration, Instant},
};

use formats::pki::{ca::Manifest, serial::Serial};
use provisioner::{
    http::reason,
    token::{self, Grant, Signer},
};
use rcgen::KeyPair;
use reqwest::StatusCode;
use serde_json::{Value as Json, json};

use super::{
    PROVISIONER_KEY, ROOT,
    client::{loopback, text},
    configuration::Configuration,
    consumers, csr, external,
    response::Signed,
    short_lived,
};
use crate::{
    clock,
    failure::{Failed, chain},
    files::root::Root,
    pki::{
        certificate,
        credential::{self, Credential, Entitlement},
        x509,
    },
    proto::{SignRequest, SignResponse, failure::Kind},
    secret::Secret,
    state::ledger::Ledger,
};

/// How long to retry while step-ca is starting.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(5);
/// The helper uses a token immediately, on the host that minted it.
const TOKEN_LIFETIME_S: i64 = 10;

const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Fails for a damaged key, which must not be copied to a standby. A missing key passes, because it
/// is regenerated.
pub(crate) fn test_provisioner_key(place: &Path) -> Result<(), String> {
    if place.join(PROVISIONER_KEY).exists() && provisioner_key(place).is_err() {
        return Err(format!(
            "{PROVISIONER_KEY} is damaged; without a standby, delete it and apply"
        ));
    }
    Ok(())
}

/// The provisioner's private key; it never leaves this host.
pub(super) fn provisioner_key(place: &Path) -> Result<KeyPair, Failed> {
    let unavailable = |why: String| {
        let shown = place.display().to_string();
        Failed::new(Kind::CaUnavailable, &shown, format!("there is no usable CA in {shown}: {why}"))
    };
    let pem = input::read(place.join(PROVISIONER_KEY), input::SMALL_FILE_BYTES)
        .map(Secret::new)
        .map_err(|error| unavailable(error.to_string()))?;
    let pem = std::str::from_utf8(pem.expose()).map_err(|error| unavailable(error.to_string()))?;
    KeyPair::from_pem(pem).map_err(|error| unavailable(error.to_string()))
}

pub(crate) async fn sign(root: &Root, request: SignRequest) -> Result<SignResponse, Failed> {
    if let Some(external_ca) = &request.external_ca {
        return external::sign(&request, external_ca).await;
    }
    if request.is_short_lived {
        if !request.ignores_requested_names {
            csr::check(&request)?;
        }
        check_active(root, &request.ca_directory)?;
        return short_lived::sign(&root.checked_path(&request.ca_directory)?, &request);
    }
    // Validation and registration block on locks and the disk.
    let prepared = tokio::task::spawn_blocking({
        let root = root.clone();
        let request = request.clone();
        move || prepare(&root, &request)
    });
    let prepared = prepared.await.map_err(|error| {
        Failed::internal("Sign", format!("preparing the signing request was aborted: {error}"))
    })??;
    if request.common_name.is_empty() && request.serial.is_empty() {
        // step-ca takes the common name from the token's subject, which must not be empty.
        return short_lived::sign(&root.checked_path(&request.ca_directory)?, &request);
    }
    let (client, url) = loopback(&prepared.configuration, request.ca_port, &prepared.root_pem)?;
    let signed = post(&client, &url, &request, &prepared).await?;
    Ok(SignResponse { chain_pem: signed.chain_pem(), root_pem: prepared.root_pem })
}

/// Whether the last apply recorded this CA node as a standby.
pub(crate) fn is_standby(ledger: &Ledger, directory: &str) -> bool {
    let mut owners = ledger.owners.values();
    let owner = owners.find(|owner| owner.items.contains_key(directory));
    let manifest = owner.and_then(|owner| Manifest::parse(&owner.manifest));
    manifest.is_some_and(|manifest| !manifest.signs)
}

/// Fails on a standby, because only the active node signs.
pub(super) fn check_active(root: &Root, directory: &str) -> Result<(), Failed> {
    if is_standby(&Ledger::load(root)?, directory) {
        let message = format!("the CA in {directory} is a standby and does not sign");
        let hint = "If the active node is lost, set `active_node` to this node and apply.";
        return Err(Failed::new(Kind::Standby, directory, message).hint(hint));
    }
    Ok(())
}

struct Prepared {
    configuration: Configuration,
    root_pem: String,
    /// The CSR in DER.
    der: Vec<u8>,
    key: KeyPair,
}

fn prepare(root: &Root, request: &SignRequest) -> Result<Prepared, Failed> {
    let place = root.checked_path(&request.ca_directory)?;
    if request.lifetime_seconds == 0 {
        return Err(Failed::invalid(
            &request.common_name,
            "the request has no certificate lifetime",
        ));
    }
    let der = csr::check(request)?;
    let key = provisioner_key(&place)?;
    let configuration = Configuration::load(&place)?;
    let root_path = place.join(ROOT);
    let root_pem = input::read_to_string(&root_path, input::SMALL_FILE_BYTES).map_err(|error| {
        let shown = root_path.display().to_string();
        Failed::new(Kind::CaUnavailable, &shown, format!("reading {shown} failed: {error}"))
    })?;
    let consumer = request.consumer.clone().unwrap_or_default();
    consumers::add(root, &request.ca_directory, &consumer)?;
    // Check this after registering, so that a standby knows the consumer if it has to take over.
    check_active(root, &request.ca_directory)?;
    Ok(Prepared { configuration, root_pem, der, key })
}

/// The request body. Each attempt needs a new token, because step-ca rejects tokens that predate
/// its start.
fn body(request: &SignRequest, prepared: &Prepared) -> Result<Json, Failed> {
    if let Some(serial) = Serial::parse(&request.serial) {
        return body_with_credential(request, prepared, serial);
    }
    let Prepared { configuration, root_pem, der, key } = prepared;
    let provisioner = configuration.provisioner(key).ok_or_else(|| {
        Failed::new(
            Kind::CaUnavailable,
            &request.ca_directory,
            "ca.json has no provisioner that matches this host's provisioner key",
        )
    })?;
    let sans = sans(request);
    let now = clock::now_ms() / 1000;
    let grant = Grant {
        validity_s: now..now + TOKEN_LIFETIME_S,
        provisioner,
        audiences: &[audience(configuration.own_name()?)],
        root_fingerprint: &x509::fingerprint(root_pem),
        subject: &request.common_name,
        sans: &sans,
        request: der,
    };
    let token = Signer::of(key).and_then(|signer| token::mint(&signer, &grant));
    let token =
        token.ok_or_else(|| Failed::internal(provisioner, "the provisioner's key cannot sign"))?;
    Ok(json!({
        "csr": request.csr_pem,
        "ott": token,
        "notAfter": format!("{}s", request.lifetime_seconds),
    }))
}

fn sans(request: &SignRequest) -> Vec<String> {
    request.dns_names.iter().chain(&request.ip_addresses).cloned().collect()
}

/// The first certificate comes from the same provisioner as its renewals. Only the holder can sign
/// with its credential, so this host authorizes the request with an equal one for a temporary key.
fn body_with_credential(
    request: &SignRequest,
    prepared: &Prepared,
    serial: Serial,
) -> Result<Json, Failed> {
    let Prepared { configuration, der, key, .. } = prepared;
    let SignRequest { ca_directory, common_name, lifetime_seconds, .. } = request;
    if !configuration.has_renewal_provisioners() {
        let message = "ca.json lacks the provisioners for renewals";
        return Err(Failed::new(Kind::CaRefused, ca_directory, message).hint("Apply the CA first."));
    }
    configuration.check_lifetime(*lifetime_seconds)?;
    let entitlement = Entitlement {
        names: certificate::params(common_name, &request.dns_names, &request.ip_addresses)?,
        serial,
        lifetime_s: *lifetime_seconds,
    };
    let sign_url = audience(configuration.own_name()?);
    let sans = sans(request);
    let subject = if common_name.is_empty() { "client" } else { common_name };
    let csr = credential::Request { pem: &request.csr_pem, der, subject, sans: &sans };
    let body = || {
        let holder_key = short_lived::public_key(&request.csr_pem)?;
        let of_holder = Credential::issue(key, &entitlement, &holder_key).ok()?;
        let temporary_key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).ok()?;
        let temporary = Credential::issue(key, &entitlement, &temporary_key).ok()?;
        temporary.body(&temporary_key, &sign_url, &csr, &of_holder)
    };
    body().ok_or_else(|| Failed::internal(subject, "the renewal credential cannot be signed"))
}

/// The token audience for one of step-ca's names (`config.GetAudiences`).
fn audience(name: &str) -> String {
    if name.parse::<std::net::Ipv6Addr>().is_ok() {
        format!("https://[{name}]/1.0/sign")
    } else {
        format!("https://{name}/1.0/sign")
    }
}

async fn post(
    client: &reqwest::Client,
    url: &str,
    request: &SignRequest,
    prepared: &Prepared,
) -> Result<Signed, Failed> {
    let deadline = Instant::now() + STARTUP_TIMEOUT;
    let response = loop {
        match client.post(format!("{url}/1.0/sign")).json(&body(request, prepared)?).send().await {
            // The host's clock may have been set back slightly since step-ca started.
            Ok(response)
                if response.status() == StatusCode::UNAUTHORIZED && Instant::now() < deadline =>
            {
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
            Ok(response) => break response,
            Err(error) if error.is_connect() && Instant::now() < deadline => {
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
            Err(error) => {
                let why = chain(&error);
                return Err(Failed::new(
                    Kind::CaUnavailable,
                    &request.ca_directory,
                    format!("step-ca is not responding on port {}: {why}", request.ca_port),
                )
                .hint("Check `journalctl -u step-ca` on the CA host."));
            }
        }
    };
    let status = response.status();
    let text = text(response).await.unwrap_or_default();
    let refused = |why: String| {
        let name = &request.common_name;
        Failed::new(Kind::CaRefused, name, format!("step-ca refused to sign for {name}: {why}"))
            .output(&text)
    };
    if !status.is_success() {
        let failed = refused(reason(&text).unwrap_or_else(|| status.to_string()));
        return Err(if status == StatusCode::UNAUTHORIZED {
            failed.hint(
                "If the clock of the CA host was set back since step-ca started, restart step-ca.",
            )
        } else {
            failed
        });
    }
    serde_json::from_str(&text)
        .map_err(|error| refused(format!("its response cannot be parsed: {error}")))
}
