//! Extracts a CA's root certificate from untrusted text.

use model::{AttributeName, List, Problem, Problems};
use planner::pki::trusted_roots::Roots;
use rustls::pki_types::{CertificateDer, pem::PemObject};
use sha2::{Digest, Sha256};

const BEGIN: &str = "-----BEGIN CERTIFICATE-----";
const END: &str = "-----END CERTIFICATE-----";

/// The certificate with this fingerprint in `text`, as PEM. Everything else in the text is dropped,
/// because members trust every certificate in their file and users are shown the result.
pub(crate) fn find(text: &str, fingerprint: &str) -> Option<String> {
    text.split_inclusive(END).find_map(|text| {
        let pem = &text[text.rfind(BEGIN)?..];
        let body = pem.strip_prefix(BEGIN)?.strip_suffix(END)?;
        let is_plain =
            body.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+/=\n".contains(&byte));
        let der = CertificateDer::from_pem_slice(pem.as_bytes()).ok()?;
        let is_match = hex::encode(Sha256::digest(&der)) == fingerprint;
        (is_plain && is_match).then(|| format!("{pem}\n"))
    })
}

/// The fingerprint and PEM of `text`, if its only block is a certificate. OpenSSL writes a
/// description above it.
pub(crate) fn only(text: &str) -> Option<(String, String)> {
    let text = &planner::text::normalize_pem(text);
    let der = CertificateDer::from_pem_slice(text.as_bytes()).ok()?;
    let fingerprint = hex::encode(Sha256::digest(&der));
    rustls::RootCertStore::empty().add(der).ok()?;
    let pem = find(text, &fingerprint)?;
    (text.matches("-----BEGIN ").count() == 1).then_some((fingerprint, pem))
}

/// Parses `trusted_roots`.
pub(crate) fn trusted(
    texts: &List<String>,
    name: AttributeName,
    diagnostics: &mut Problems,
) -> Roots {
    let roots: Option<_> = texts.elements().map(|text| only(text)).collect();
    if roots.is_none() {
        let detail = "Each element must be exactly one PEM-encoded certificate, such as \
                      etcd_step_ca.main.root_certificate.";
        diagnostics.push(Problem::error("Invalid root certificate", detail).at(name));
    }
    Roots(roots.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use base64::{Engine, engine::general_purpose::STANDARD};

    use super::*;

    fn pem(content: &str) -> String {
        format!("{BEGIN}\n{}\n{END}\n", STANDARD.encode(content))
    }

    #[test]
    fn extracts_only_the_certificate_with_the_fingerprint() {
        let expected = pem("the root");
        let fingerprint = hex::encode(Sha256::digest("the root"));
        let other = pem("of an attacker");
        for text in [
            expected.clone(),
            format!("{other}{expected}"),
            format!("{expected}{other}"),
            format!("\u{1b}[2J{expected}\u{1b}[2JNo changes."),
            format!("{BEGIN}\n{expected}"),
        ] {
            assert_eq!(find(&text, &fingerprint), Some(expected.clone()), "{text:?}");
        }
        let inside = expected.replace("-\n", "-\n\u{1b}[2J\n");
        for text in [other, inside, String::new()] {
            assert_eq!(find(&text, &fingerprint), None, "{text:?}");
        }
    }

    #[test]
    fn a_trusted_root_is_one_certificate_and_nothing_else() {
        let generated = rcgen::generate_simple_self_signed(Vec::new()).expect("a certificate");
        let pem = generated.cert.pem();
        assert_eq!(only(pem.trim()).expect("a root").1, pem);
        for bad in [
            pem.repeat(2),
            pem.clone() + &generated.signing_key.serialize_pem(),
            format!("{BEGIN}\nAAAA\n{END}\n"),
        ] {
            assert_eq!(only(&bad), None);
        }
    }

    #[test]
    fn a_trusted_root_may_come_from_windows_and_have_text_above_it() {
        let generated = rcgen::generate_simple_self_signed(Vec::new()).expect("a certificate");
        let pem = generated.cert.pem();
        let saved = format!(
            "\u{feff}Bag Attributes\r\n    friendlyName: corp\r\n{}",
            pem.replace('\n', "\r\n")
        );
        assert_eq!(only(&saved).expect("a root").1, pem);
    }
}
