//! Creates a CA that is its own trust anchor: one that a parent CA certifies, or an imported one.
//!
//! Its root is a self-signed certificate with the subject and the key of the intermediate. A client
//! that trusts that root accepts this CA's certificates, and none that the parent CA signs for
//! others (`docs/adr/0023-own-trust-anchor.md`).

use std::{error::Error, path::Path};

use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use formats::pki::pem;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, DnValue, IsCa, KeyIdMethod,
    KeyPair, KeyUsagePurpose, PublicKeyData as _,
};
use rustls::pki_types::{PrivateKeyDer, pem::PemObject as _};
use time::{Duration, OffsetDateTime};
use x509_parser::{
    certificate::X509Certificate, extensions::ParsedExtension, prelude::FromDer as _,
};

use super::{
    INTERMEDIATE, REQUEST, ROOT,
    raw_name::{self, ISSUER, REQUEST_SUBJECT, SUBJECT},
    signing_key::INTERMEDIATE_PAIR,
};
use crate::{
    failure::Failed,
    files::{atomic, bounded, record, root::Root},
    pki::x509,
    proto::{CaImport, InitialiseCaRequest},
    secret::Secret,
};

/// Allows for clock skew, as step-ca does.
const BACKDATE: Duration = Duration::minutes(1);

/// The contents of a new CA's files.
struct Material {
    key: Secret,
    intermediate: String,
    request: String,
    root: String,
}

/// Creates the CA if the request asks for such a CA and the directory has none. Returns whether it
/// did.
pub(super) fn create(
    root: &Root,
    place: &Path,
    request: &InitialiseCaRequest,
) -> Result<bool, Failed> {
    if !request.root_fingerprint.is_empty() || place.join(ROOT).exists() {
        return Ok(false);
    }
    let hours = request.root_lifetime_hours;
    let material = match &request.import {
        Some(import) => {
            let (certificate, key) = read(root, import)?;
            imported(certificate.expose(), key.expose(), hours).map_err(|why| {
                let message = format!("the CA cannot be imported: {why}");
                Failed::invalid(&request.directory, message)
                    .hint("Correct the certificate or the key, and apply again.")
            })?
        }
        None if request.has_parent => generated(&request.name, hours).map_err(|why| {
            let message = format!("generating the CA's key failed: {why}");
            Failed::internal(&request.directory, message)
        })?,
        None => return Ok(false),
    };
    // step-ca's unit needs a password file even for a key that is not encrypted.
    let password = Secret::random(32);
    // The root comes last: until it exists, nothing was signed and the next run starts over.
    for (name, content, mode) in [
        (INTERMEDIATE_PAIR.password, password.expose(), 0o400),
        (INTERMEDIATE_PAIR.key, material.key.expose(), 0o400),
        (INTERMEDIATE, material.intermediate.as_bytes(), 0o444),
        (REQUEST, material.request.as_bytes(), 0o444),
        (ROOT, material.root.as_bytes(), 0o444),
    ] {
        atomic::write(&place.join(name), content, record::root_ids(), mode)?;
    }
    Ok(true)
}

/// Installs the parent CA's certificate for this CA's key. Returns whether it changed anything.
pub(super) fn install(place: &Path, intermediate_pem: &str) -> Result<bool, Failed> {
    let path = place.join(INTERMEDIATE);
    let is_installed = input::read_to_string(&path, input::SMALL_FILE_BYTES)
        .is_ok_and(|present| present == intermediate_pem);
    if intermediate_pem.is_empty() || is_installed {
        return Ok(false);
    }
    let root_path = place.join(ROOT);
    let root = input::read_to_string(&root_path, input::SMALL_FILE_BYTES)
        .map_err(|error| Failed::io("reading", &root_path, &error))?;
    let pair = x509::first_in_pem(intermediate_pem).zip(x509::first_in_pem(&root));
    if !pair.is_some_and(|(intermediate, root)| x509::is_same_ca(&intermediate, &root)) {
        let message = "the signed certificate does not have this CA's subject and key";
        return Err(Failed::invalid(path.display().to_string(), message));
    }
    atomic::write(&path, intermediate_pem.as_bytes(), record::root_ids(), 0o444)?;
    Ok(true)
}

/// The certificate and the key to import, both in PEM.
fn read(root: &Root, import: &CaImport) -> Result<(Secret, Secret), Failed> {
    let read = |text: &str, path: &str| -> Result<Secret, Failed> {
        if path.is_empty() {
            return Ok(Secret::new(text));
        }
        let path = root.checked_path(path)?;
        let content = bounded::read(&path).map_err(|error| Failed::io("reading", &path, &error))?;
        Ok(Secret::new(content.bytes))
    };
    Ok((
        read(&import.certificate_pem, &import.certificate_path)?,
        read(&import.key_pem, &import.key_path)?,
    ))
}

fn generated(name: &str, hours: u32) -> Result<Material, Box<dyn Error>> {
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    // Most CAs derive the key ID this way (RFC 5280, section 4.2.1.2).
    let key_id = digest(&SHA1_FOR_LEGACY_USE_ONLY, key.der_bytes());
    let mut params = root_params(key_id.as_ref(), hours)?;
    // CAs that are written in Go re-encode a subject with this string type, and OpenSSL keeps it.
    let subject = DnValue::PrintableString(format!("{name} Intermediate CA").try_into()?);
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, subject);
    let root = params.self_signed(&key)?;
    let (_, parsed) = X509Certificate::from_der(root.der())?;
    Ok(Material {
        key: Secret::new(key.serialize_pem()),
        intermediate: pem::encode(pem::CERTIFICATE, root.der()),
        request: signing_request(parsed.subject().as_raw(), &key)?,
        root: pem::encode(pem::CERTIFICATE, root.der()),
    })
}

fn imported(certificate: &[u8], key_pem: &[u8], hours: u32) -> Result<Material, Box<dyn Error>> {
    let der = x509::first_in_pem(&String::from_utf8_lossy(certificate))
        .ok_or("the certificate is not PEM")?;
    let (_, parsed) = X509Certificate::from_der(&der)?;
    if !parsed.is_ca() || !parsed.validity().is_valid() {
        return Err(format!("{} is not a currently valid CA", parsed.subject()).into());
    }
    let unusable = "the key is not an unencrypted RSA or EC key in PEM";
    let key_der = PrivateKeyDer::from_pem_slice(key_pem).map_err(|_| unusable)?;
    let key = KeyPair::try_from(&key_der).map_err(|_| unusable)?;
    if key.subject_public_key_info() != parsed.public_key().raw {
        return Err(format!("the key does not belong to {}", parsed.subject()).into());
    }
    let label = match &key_der {
        PrivateKeyDer::Pkcs1(_) => "RSA PRIVATE KEY",
        PrivateKeyDer::Sec1(_) => "EC PRIVATE KEY",
        _ => "PRIVATE KEY",
    };
    let subject = parsed.subject().as_raw();
    let root = if subject == parsed.issuer().as_raw() {
        der.clone()
    } else {
        let derived = digest(&SHA1_FOR_LEGACY_USE_ONLY, key.der_bytes());
        let mut extensions = parsed.iter_extensions();
        let key_id = extensions.find_map(|extension| match extension.parsed_extension() {
            ParsedExtension::SubjectKeyIdentifier(id) => Some(id.0),
            _ => None,
        });
        let params = root_params(key_id.unwrap_or_else(|| derived.as_ref()), hours)?;
        let draft = params.self_signed(&key)?;
        raw_name::replace(draft.der(), &[ISSUER, SUBJECT], subject, &key)?
    };
    Ok(Material {
        key: Secret::new(pem::encode(label, key_der.secret_der())),
        intermediate: pem::encode(pem::CERTIFICATE, &der),
        request: signing_request(subject, &key)?,
        root: pem::encode(pem::CERTIFICATE, &root),
    })
}

/// What the root and the CSR have in common.
fn ca_params() -> CertificateParams {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params
}

fn root_params(key_id: &[u8], hours: u32) -> Result<CertificateParams, Box<dyn Error>> {
    let mut params = ca_params();
    // A verifier may count the intermediate, although it has the root's key.
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(1));
    params.key_identifier_method = KeyIdMethod::PreSpecified(key_id.to_vec());
    let mut serial = [0; 16];
    aws_lc_rs::rand::fill(&mut serial)?;
    params.serial_number = Some(serial.to_vec().into());
    let now = OffsetDateTime::now_utc();
    params.not_before = now - BACKDATE;
    params.not_after = now + Duration::hours(hours.into());
    Ok(params)
}

fn signing_request(subject: &[u8], key: &KeyPair) -> Result<String, Box<dyn Error>> {
    let draft = ca_params().serialize_request(key)?;
    let der = raw_name::replace(draft.der(), &[REQUEST_SUBJECT], subject, key)?;
    Ok(pem::encode(pem::REQUEST, &der))
}
