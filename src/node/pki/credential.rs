//! The credential with which a certificate keeps its serial number through renewals (ADR 24).
//!
//! etcd revokes by serial number, and step-ca's `/renew` draws a new one each time. So a host that
//! renews while nobody observes it could never be revoked. Instead, a renewal asks an X5C
//! provisioner to sign, and presents a credential: a second certificate for the same key, from a
//! root that no member trusts. The provisioner's template copies the number and the names from that
//! credential, whatever the request says.
//!
//! The credential is public, and travels in an extension of the certificate. Its root is derived
//! from the provisioner key, so standbys and backups have it already.

use aws_lc_rs::hmac;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use formats::pki::{pem, serial::Serial};
use provisioner::token::{self, Grant, Signer};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose, PublicKeyData, date_time_ymd,
};
use serde_json::{Value as Json, json};
use x509_parser::{certificate::X509Certificate, prelude::FromDer as _};

use crate::{clock, secret::Secret};

/// The extension, in the arc that is set aside for OIDs that are derived from a GUID.
const EXTENSION: &str = "1.2.840.113556.1.8000.2554.41387.20654.7141.19323.37946.9152033.6440271";

/// step-ca lets a request choose any lifetime up to its provisioner's limit. So there is one
/// provisioner for each of these limits, and a credential is valid only for the lowest that fits.
const LIMITS_HOURS: [u32; 9] = [1, 8, 24, 168, 720, 2160, 8760, 17_520, 26_280];

/// A token is bound to its CSR, so it can allow for clocks that differ this much.
const TOKEN_SKEW_S: i64 = 24 * 3600;

/// The PKCS #8 encoding of an Ed25519 key, up to its seed (RFC 8410).
const ED25519_PREFIX: &[u8] = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";

fn provisioner_name(limit_hours: u32) -> String {
    format!("etcd-renewal-{limit_hours}h")
}

/// The names of all provisioners for renewals.
pub(crate) fn provisioner_names() -> [String; LIMITS_HOURS.len()] {
    LIMITS_HOURS.map(provisioner_name)
}

/// Their entries in ca.json. Ed25519 signatures are deterministic, so all nodes render the same.
pub(crate) fn provisioners(provisioner_key: &KeyPair) -> Result<Vec<Json>, rcgen::Error> {
    let template = format!(
        r#"{{{{ $from := .AuthorizationCrt }}}}{{
"subject": {{"commonName": {{{{ toJson $from.Subject.CommonName }}}} }},
"dnsNames": {{{{ toJson $from.DNSNames }}}},
"ipAddresses": {{{{ toJson $from.IPAddresses }}}},
"serialNumber": "{{{{ $from.SerialNumber.String }}}}",
"keyUsage": ["digitalSignature"],
"extKeyUsage": [{{{{ if $from.Subject.CommonName }}}}"serverAuth", {{{{ end }}}}"clientAuth"],
"extensions": [{{"id": "{EXTENSION}", "value": {{{{ toJson .Insecure.User.credential }}}} }}]
}}"#
    );
    let key = root_key(provisioner_key)?;
    let entry = |limit_hours: u32| {
        let name = provisioner_name(limit_hours);
        let root = root(&name).self_signed(&key)?;
        Ok(json!({
            "type": "X5C",
            "name": name,
            "roots": STANDARD.encode(root.pem()),
            "options": { "x509": { "template": template } },
            "claims": {
                "minTLSCertDuration": "1s",
                "maxTLSCertDuration": format!("{limit_hours}h"),
                "defaultTLSCertDuration": format!("{limit_hours}h"),
                "disableRenewal": true,
            },
        }))
    };
    LIMITS_HOURS.into_iter().map(entry).collect()
}

fn root_key(provisioner_key: &KeyPair) -> Result<KeyPair, rcgen::Error> {
    let secret = Secret::new(provisioner_key.serialize_der());
    let seed = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret.expose()), b"renewal root");
    KeyPair::try_from(Secret::new([ED25519_PREFIX, seed.as_ref()].concat()).expose())
}

/// A credential does not expire, because only revocation ends the right to renew.
fn without_expiry(mut params: CertificateParams) -> CertificateParams {
    params.not_before = date_time_ymd(2000, 1, 1);
    params.not_after = date_time_ymd(2200, 1, 1);
    params
}

fn root(provisioner: &str) -> CertificateParams {
    let mut params = without_expiry(CertificateParams::default());
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, provisioner);
    params.serial_number = Some(1.into());
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    params
}

/// What a credential entitles its key to.
pub(crate) struct Entitlement {
    /// The subject and its alternative names.
    pub(crate) names: CertificateParams,
    pub(crate) serial: Serial,
    pub(crate) lifetime_s: u32,
}

pub(crate) struct Credential {
    der: Vec<u8>,
    pub(crate) provisioner: String,
    lifetime_s: u32,
}

impl Credential {
    pub(crate) fn issue(
        provisioner_key: &KeyPair,
        entitlement: &Entitlement,
        key: &impl PublicKeyData,
    ) -> Result<Self, rcgen::Error> {
        let Entitlement { names, serial, lifetime_s } = entitlement;
        let [.., highest] = LIMITS_HOURS;
        let limit = LIMITS_HOURS.into_iter().find(|hours| *lifetime_s <= hours * 3600);
        let provisioner = provisioner_name(limit.unwrap_or(highest));
        let mut params = without_expiry(names.clone());
        params.distinguished_name.push(DnType::OrganizationalUnitName, lifetime_s.to_string());
        params.serial_number = Some(serial.to_bytes().into());
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        let issuer = Issuer::new(root(&provisioner), root_key(provisioner_key)?);
        let der = params.signed_by(key, &issuer)?.der().to_vec();
        Ok(Self { der, provisioner, lifetime_s: *lifetime_s })
    }

    /// The credential in a certificate, if it has one.
    pub(crate) fn of(leaf: &X509Certificate<'_>) -> Option<Self> {
        let mut extensions = leaf.iter_extensions();
        let der = extensions.find(|extension| extension.oid.to_id_string() == EXTENSION)?.value;
        let (_, parsed) = X509Certificate::from_der(der).ok()?;
        let provisioner = parsed.issuer().iter_common_name().next()?.as_str().ok()?.to_owned();
        let lifetime_s = parsed.subject().iter_organizational_unit().next()?.as_str().ok()?;
        Some(Self { der: der.to_vec(), provisioner, lifetime_s: lifetime_s.parse().ok()? })
    }

    /// Like [`Self::of`], for the leaf of a PEM chain.
    pub(crate) fn in_chain(pem: &str) -> Option<Self> {
        let leaf = pem::blocks(pem).next()?.ok()?;
        Self::of(&X509Certificate::from_der(leaf.contents()).ok()?.1)
    }

    /// The body of a request that renews this credential's certificate. `key` is its key.
    pub(crate) fn renewal(&self, key: &KeyPair, sign_url: &str) -> Option<Json> {
        let mut params = CertificateParams::default();
        params.distinguished_name = DistinguishedName::new();
        let csr = params.serialize_request(key).ok()?;
        let request =
            Request { pem: &csr.pem().ok()?, der: csr.der(), subject: "renewal", sans: &[] };
        self.body(key, sign_url, &request, self)
    }

    /// The body of a request that `key` authorizes with this credential. The new certificate
    /// carries `embedded`.
    pub(crate) fn body(
        &self,
        key: &KeyPair,
        sign_url: &str,
        request: &Request<'_>,
        embedded: &Self,
    ) -> Option<Json> {
        let now_s = clock::now_ms() / 1000;
        let grant = Grant {
            provisioner: &self.provisioner,
            audiences: &[format!("{sign_url}#x5c/{}", self.provisioner)],
            validity_s: now_s - TOKEN_SKEW_S..now_s + TOKEN_SKEW_S,
            root_fingerprint: "",
            subject: request.subject,
            sans: request.sans,
            request: request.der,
        };
        Some(json!({
            "csr": request.pem,
            "ott": token::mint_with_credential(&Signer::of(key)?, &self.der, &grant)?,
            "notAfter": format!("{}s", self.lifetime_s),
            "templateData": { "credential": STANDARD.encode(&embedded.der) },
        }))
    }
}

/// A CSR, with the names that step-ca compares with it.
pub(crate) struct Request<'a> {
    pub(crate) pem: &'a str,
    pub(crate) der: &'a [u8],
    /// Must not be empty.
    pub(crate) subject: &'a str,
    pub(crate) sans: &'a [String],
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_provisioner_key_determines_the_roots() {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
        let copy = KeyPair::from_pem(&key.serialize_pem()).expect("a key");
        let other = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
        assert_eq!(provisioners(&key), provisioners(&copy));
        assert_ne!(provisioners(&key), provisioners(&other));
    }

    #[test]
    fn a_credential_is_valid_for_the_lowest_limit_that_fits() {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
        let provisioner = |lifetime_s| {
            let names = CertificateParams::default();
            let entitlement = Entitlement { names, serial: 7.into(), lifetime_s };
            Credential::issue(&key, &entitlement, &key).expect("a credential").provisioner
        };
        assert_eq!(provisioner(3600), "etcd-renewal-1h");
        assert_eq!(provisioner(3601), "etcd-renewal-8h");
        assert_eq!(provisioner(17_520 * 3600), "etcd-renewal-17520h");
    }
}
