//! Signs client certificates with the CA of the Talos API.

use formats::{backup::talos, pki::pem};
use rcgen::{
    CertificateParams, CertificateSigningRequestParams, DistinguishedName, DnType,
    ExtendedKeyUsagePurpose, Issuer, KeyPair, KeyUsagePurpose, PublicKeyData,
};
use time::{Duration, OffsetDateTime};

use crate::{Api, Error};

/// Talos reads a client's roles from the organizations in its subject.
const ROLE: &str = "os:etcd:backup";

const MAX_CLOCK_SKEW: Duration = Duration::HOUR;

/// The CA in `machine.ca` of a control plane's configuration.
#[derive(Debug)]
pub struct Authority {
    root: Vec<u8>,
    issuer: Issuer<'static, KeyPair>,
}

impl Authority {
    /// Both are in PEM, or in PEM and base64.
    pub fn new(certificate: &str, key: &str) -> Result<Self, Error> {
        let invalid = || Error::Credentials("ca_certificate is not a certificate");
        let root = talos::der(certificate, pem::CERTIFICATE).ok_or_else(invalid)?;
        let key = talos::der(key, "PRIVATE KEY").and_then(|der| KeyPair::try_from(der).ok());
        let key = key.ok_or(Error::Credentials("ca_key is not an unencrypted private key"))?;
        let (_, parsed) = x509_parser::parse_x509_certificate(&root).map_err(|_| invalid())?;
        if !parsed.is_ca() || parsed.public_key().raw != key.subject_public_key_info() {
            return Err(Error::Credentials("ca_key is not the key of the CA in ca_certificate"));
        }
        let issuer = Issuer::from_ca_cert_der(&root[..].into(), key).map_err(|_| invalid())?;
        Ok(Self { root, issuer })
    }

    /// A certificate for a backup host. Only the public key is taken from its request.
    pub fn sign(&self, request_pem: &str) -> Result<String, Error> {
        let request = CertificateSigningRequestParams::from_pem(request_pem);
        let request = request.map_err(|_| Error::Credentials("the host's request is invalid"))?;
        self.issue(&request.public_key, Duration::days(talos::CERTIFICATE_DAYS))
    }

    /// A client for one snapshot, whose key exists only in memory.
    pub fn client(&self) -> Result<Api, Error> {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
            .map_err(|_| Error::Credentials("generating a key failed"))?;
        let certificate = self.issue(&key, Duration::DAY)?;
        let root = pem::encode(pem::CERTIFICATE, &self.root);
        Api::new(root.as_bytes(), certificate.as_bytes(), key.serialize_pem().as_bytes())
    }

    fn issue(&self, key: &impl PublicKeyData, lifetime: Duration) -> Result<String, Error> {
        let mut params = CertificateParams::default();
        let now = OffsetDateTime::now_utc();
        params.distinguished_name = DistinguishedName::new();
        params.distinguished_name.push(DnType::OrganizationName, ROLE);
        params.not_before = now - MAX_CLOCK_SKEW;
        params.not_after = now + lifetime;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        let signed = params.signed_by(key, &self.issuer);
        Ok(signed.map_err(|_| Error::Credentials("ca_key cannot sign"))?.pem())
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, IsCa, PKCS_ED25519};

    use super::*;

    /// With Talos' label on the key.
    fn ca() -> (String, String) {
        let key = KeyPair::generate_for(&PKCS_ED25519).expect("a key");
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let certificate = params.self_signed(&key).expect("a root").pem();
        (certificate, pem::encode("ED25519 PRIVATE KEY", key.serialized_der()))
    }

    #[test]
    fn a_host_that_requests_another_role_gets_only_that_of_backups() {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::OrganizationName, "os:admin");
        let request = params.serialize_request(
            &KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key"),
        );
        let (request, (root, key)) = (request.and_then(|csr| csr.pem()).expect("a request"), ca());
        let signed = Authority::new(&root, &key).and_then(|ca| ca.sign(&request)).expect("signed");
        let der = pem::first(pem::CERTIFICATE, signed).expect("PEM");
        let (_, certificate) = x509_parser::parse_x509_certificate(&der).expect("a certificate");
        assert_eq!(certificate.subject().to_string(), "O=os:etcd:backup");
    }

    #[test]
    fn rejects_the_key_of_another_ca() {
        let error = Authority::new(&ca().0, &ca().1).expect_err("a mismatch");
        assert!(error.to_string().contains("is not the key of the CA"), "{error}");
    }
}
