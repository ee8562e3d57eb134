//! The root certificate of a CA, out of what a host or a user says.

use planner::roots::Roots;
use rustls::pki_types::{CertificateDer, pem::PemObject};
use sha2::{Digest, Sha256};
use tf_plugin::{Diagnostic, Diagnostics, Path, Value};

use crate::common::texts;

const BEGIN: &str = "-----BEGIN CERTIFICATE-----";
const END: &str = "-----END CERTIFICATE-----";

/// The certificate with this fingerprint in `text`, alone and in PEM. Members trust every certificate in the file that
/// they get, and people are shown this one, so whatever else a host put into the text is left out.
pub(crate) fn find(text: &str, fingerprint: &str) -> Option<String> {
    text.split_inclusive(END).find_map(|text| {
        let pem = &text[text.rfind(BEGIN)?..];
        let body = pem.strip_prefix(BEGIN)?.strip_suffix(END)?;
        let is_plain = body
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"+/=\n".contains(&byte));
        let der = CertificateDer::from_pem_slice(pem.as_bytes()).ok()?;
        let is_wanted = hex::encode(Sha256::digest(&der)) == fingerprint;
        (is_plain && is_wanted).then(|| format!("{pem}\n"))
    })
}

/// Fingerprint and PEM of `text`, if it is one certificate and nothing else.
pub(crate) fn only(text: &str) -> Option<(String, String)> {
    let text = &planner::text::normalize_pem(text);
    let der = CertificateDer::from_pem_slice(text.as_bytes()).ok()?;
    let fingerprint = hex::encode(Sha256::digest(&der));
    rustls::RootCertStore::empty().add(der).ok()?;
    let pem = find(text, &fingerprint)?;
    (pem.trim_end() == text.trim_matches('\n')).then_some((fingerprint, pem))
}

/// Reads the attribute `trusted_roots`.
pub(crate) fn trusted(values: &Value, diagnostics: &mut Diagnostics) -> Roots {
    let roots: Option<_> = texts(values, "trusted_roots")
        .iter()
        .map(|text| only(text))
        .collect();
    if roots.is_none() {
        let detail = "Each element is one certificate in PEM and nothing else, such as etcd_step_ca.main.root_certificate.";
        diagnostics.push(
            Diagnostic::error("Not a root certificate", detail)
                .at(Path::attribute("trusted_roots")),
        );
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
    fn only_the_wanted_certificate_is_taken() {
        let wanted = pem("the root");
        let fingerprint = hex::encode(Sha256::digest("the root"));
        let other = pem("of an attacker");
        for text in [
            wanted.clone(),
            format!("{other}{wanted}"),
            format!("{wanted}{other}"),
            format!("\u{1b}[2J{wanted}\u{1b}[2JNo changes."),
            format!("{BEGIN}\n{wanted}"),
        ] {
            assert_eq!(find(&text, &fingerprint), Some(wanted.clone()), "{text:?}");
        }
        let inside = wanted.replace("-\n", "-\n\u{1b}[2J\n");
        for text in [other, inside, String::new()] {
            assert_eq!(find(&text, &fingerprint), None, "{text:?}");
        }
    }

    #[test]
    fn a_trusted_root_is_one_certificate_and_nothing_else() {
        let made = rcgen::generate_simple_self_signed(Vec::new()).expect("a certificate");
        let pem = made.cert.pem();
        assert_eq!(only(pem.trim()).expect("a root").1, pem);
        for bad in [
            pem.repeat(2),
            pem.clone() + &made.signing_key.serialize_pem(),
            format!("{BEGIN}\nAAAA\n{END}\n"),
        ] {
            assert_eq!(only(&bad), None);
        }
    }

    #[test]
    fn a_trusted_root_may_come_from_windows() {
        let made = rcgen::generate_simple_self_signed(Vec::new()).expect("a certificate");
        let pem = made.cert.pem();
        let saved = format!("\u{feff}{}", pem.replace('\n', "\r\n"));
        assert_eq!(only(&saved).expect("a root").1, pem);
    }
}
