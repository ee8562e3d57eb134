//! The identity with which the HTTP gateway connects to its own member (ADR 21).

use rcgen::{
    CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, KeyPair,
    KeyUsagePurpose, PKCS_ED25519,
};

/// The gateway's credentials for the connection to its own member.
pub(super) struct Identity {
    pub(super) certificate_pem: String,
    pub(super) key_pem: String,
}

/// Keeps the key in `existing` if it is usable. Ed25519 signatures are deterministic, so the same
/// key always gives the same certificate.
///
/// The certificate has no common name, because etcd would authenticate every HTTP request that
/// lacks an `Accept` header as that user (`AuthInfoFromTLS`). It is trusted by one member only, and
/// does not expire.
pub(super) fn identity(existing: &str) -> Result<Identity, rcgen::Error> {
    let key = match KeyPair::from_pem(existing) {
        Ok(key) if key.algorithm() == &PKCS_ED25519 => key,
        _ => KeyPair::generate_for(&PKCS_ED25519)?,
    };
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::OrganizationName, "etcd HTTP gateway");
    params.is_ca = IsCa::ExplicitNoCa;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    Ok(Identity { certificate_pem: params.self_signed(&key)?.pem(), key_pem: key.serialize_pem() })
}

#[cfg(test)]
mod tests {
    use x509_parser::pem::parse_x509_pem;

    use super::*;

    #[test]
    fn the_identity_is_stable_names_no_user_and_cannot_sign() {
        let first = identity("").expect("an identity");
        let file = format!("{}{}", first.key_pem, first.certificate_pem);
        let again = identity(&file).expect("an identity");
        assert_eq!(again.certificate_pem, first.certificate_pem);
        assert_eq!(again.key_pem, first.key_pem);
        assert_ne!(identity("x").expect("an identity").key_pem, first.key_pem);

        let (_, pem) = parse_x509_pem(first.certificate_pem.as_bytes()).expect("PEM");
        let certificate = pem.parse_x509().expect("a certificate");
        assert_eq!(certificate.subject().iter_common_name().count(), 0);
        assert!(!certificate.is_ca());
    }
}
