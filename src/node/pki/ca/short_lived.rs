//! Non-renewable client certificates (ADR 18).
//!
//! step-ca renews any certificate of its provisioners for anyone with the key. The helper
//! therefore signs these certificates itself, naming a provisioner that step-ca does not have.
//!
//! Without a serial number, certificates that have no common name are signed here too, because a
//! JWK provisioner cannot issue them. Unless they are short-lived, they name no provisioner, so
//! step-ca renews them.

use std::{error::Error, path::Path};

use formats::pki::{pem, role::ROOT_USER, serial::Serial};
use rcgen::{
    CertificateParams, CustomExtension, DistinguishedName, DnType, ExtendedKeyUsagePurpose, Issuer,
    KeyUsagePurpose, SanType, SubjectPublicKeyInfo,
};
use time::{Duration, OffsetDateTime};
use x509_parser::{
    certificate::X509Certificate, certification_request::X509CertificationRequest, prelude::FromDer,
};

use super::{INTERMEDIATE, ROOT, raw_name, signing_key};
use crate::{
    failure::Failed,
    pki::x509,
    proto::{SignRequest, SignResponse, failure::Kind},
};

/// The extension that identifies a certificate's provisioner (`StepOIDProvisioner`). step-ca renews
/// certificates that lack it.
const PROVISIONER: [u64; 10] = [1, 3, 6, 1, 4, 1, 37476, 9000, 64, 1];
/// Its value in DER: type JWK, an empty name that no provisioner can have, and an empty key ID.
const NO_PROVISIONER: [u8; 9] = [0x30, 7, 2, 1, 1, 4, 0, 4, 0];
/// Allows for clock skew, as step-ca does.
const BACKDATE: Duration = Duration::minutes(1);

/// Signs a certificate for the caller's names. Only the public key is taken from the CSR.
pub(super) fn sign(place: &Path, request: &SignRequest) -> Result<SignResponse, Failed> {
    if request.common_name == ROOT_USER {
        let message = "only members can have the common name root";
        return Err(Failed::new(Kind::NamesRefused, ROOT_USER, message));
    }
    let key = public_key(&request.csr_pem).ok_or_else(|| {
        Failed::invalid(
            &request.common_name,
            "the input is not a PEM certificate signing request with a valid signature",
        )
    })?;
    certify(place, request, &key).map_err(|why| {
        let directory = &request.ca_directory;
        Failed::new(
            Kind::CaUnavailable,
            directory,
            format!("the CA in {directory} cannot sign: {why}"),
        )
        .hint("Run a plan of the CA resource to see what is missing.")
    })
}

pub(super) fn public_key(pem: &str) -> Option<SubjectPublicKeyInfo> {
    let block = pem::blocks(pem).next()?.ok()?;
    let (_, csr) = X509CertificationRequest::from_der(block.contents()).ok()?;
    csr.verify_signature().ok()?;
    SubjectPublicKeyInfo::from_der(csr.certification_request_info.subject_pki.raw).ok()
}

fn certify(
    place: &Path,
    request: &SignRequest,
    key: &SubjectPublicKeyInfo,
) -> Result<SignResponse, Box<dyn Error>> {
    let signer = signing_key::open(place)?;
    let intermediate = input::read_to_string(place.join(INTERMEDIATE), input::SMALL_FILE_BYTES)?;
    let mut params = CertificateParams::new(request.dns_names.clone())?;
    params.distinguished_name = DistinguishedName::new();
    if !request.common_name.is_empty() {
        params.distinguished_name.push(DnType::CommonName, &request.common_name);
    }
    for address in &request.ip_addresses {
        params.subject_alt_names.push(SanType::IpAddress(address.parse()?));
    }
    let mut serial = [0; 16];
    aws_lc_rs::rand::fill(&mut serial)?;
    params.serial_number = Some(
        Serial::parse(&request.serial).map_or_else(|| serial.to_vec(), Serial::to_bytes).into(),
    );
    let now = OffsetDateTime::now_utc();
    params.not_before = now - BACKDATE;
    params.not_after = now + Duration::seconds(request.lifetime_seconds.into());
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    params.use_authority_key_identifier_extension = true;
    if request.is_short_lived || !request.common_name.is_empty() {
        params.custom_extensions =
            vec![CustomExtension::from_oid_content(&PROVISIONER, NO_PROVISIONER.to_vec())];
    }
    let issuer = Issuer::from_ca_cert_pem(&intermediate, signer)?;
    let draft = params.signed_by(key, &issuer)?;
    let der = x509::first_in_pem(&intermediate).unwrap_or_default();
    let (_, parsed) = X509Certificate::from_der(&der)?;
    let name = parsed.subject().as_raw();
    let leaf = raw_name::replace(draft.der(), &[raw_name::ISSUER], name, issuer.key())?;
    Ok(SignResponse {
        chain_pem: pem::encode(pem::CERTIFICATE, &leaf) + &intermediate,
        root_pem: input::read_to_string(place.join(ROOT), input::SMALL_FILE_BYTES)?,
    })
}
