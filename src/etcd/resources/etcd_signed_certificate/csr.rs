//! Validates the user's certificate signing request.

use formats::pki::pem;
use model::Diagnostic;
use planner::{etcd_signed_certificate::Config, text::normalize_pem};
use x509_parser::{certification_request::X509CertificationRequest, prelude::FromDer as _};

/// The modulus of a 2048-bit RSA key, with the zero byte that keeps it positive.
const MIN_MODULUS_BYTES: usize = 257;

/// The request in `text`, as PEM without anything else.
pub(super) fn read(text: &str) -> Result<String, Diagnostic> {
    parse(text).map_err(|detail| {
        Diagnostic::error("Invalid certificate signing request", detail).at(Config::CSR)
    })
}

fn parse(text: &str) -> Result<String, &'static str> {
    if text.contains("PRIVATE KEY") {
        return Err("csr contains a private key, which would be stored in the state. Remove it.");
    }
    let malformed = "csr must contain a PEM block of the type CERTIFICATE REQUEST.";
    let der = pem::first(pem::REQUEST, normalize_pem(text)).ok_or(malformed)?;
    let (_, request) = X509CertificationRequest::from_der(&der).map_err(|_| malformed)?;
    let key = &request.certification_request_info.subject_pki;
    let is_weak = matches!(
        key.parsed(),
        Ok(x509_parser::public_key::PublicKey::RSA(key)) if key.modulus.len() < MIN_MODULUS_BYTES
    );
    if is_weak || request.verify_signature().is_err() {
        return Err("Its signature is invalid, or its key is not RSA with at least 2048 bits, \
                    ECDSA on P-256 or P-384, or Ed25519. Create the request again.");
    }
    Ok(pem::encode(pem::REQUEST, &der))
}

#[cfg(test)]
mod tests {
    use property::assert_error;
    use rcgen::{CertificateParams, KeyPair};

    use super::*;

    #[test]
    fn accepts_only_an_intact_request_without_a_key() {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
        let request = CertificateParams::default().serialize_request(&key);
        let mut der = request.expect("a request").der().to_vec();
        let good = pem::encode(pem::REQUEST, &der);
        assert_eq!(parse(&good.replace('\n', "\r\n")), Ok(good.clone()));
        assert_eq!(parse(&pem::encode("NEW CERTIFICATE REQUEST", &der)), Ok(good.clone()));
        *der.last_mut().expect("a signature") ^= 1;
        for bad in [pem::encode(pem::REQUEST, &der), good + &key.serialize_pem(), String::new()] {
            assert_error(parse(&bad), "signature is invalid|a private key|a PEM block");
        }
    }
}
