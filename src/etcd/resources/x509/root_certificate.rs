//! Extracts a CA's root certificate from untrusted text.

use formats::{digest::sha256, pki::pem};
use model::{AttributeName, Diagnostic, Diagnostics, List};
use planner::pki::trusted_roots::Roots;

/// The certificate with this fingerprint in `text`, as PEM. Everything else in the text is dropped,
/// because members trust every certificate in their file and users are shown the result.
pub(crate) fn find(text: &str, fingerprint: &str) -> Option<String> {
    pem::certificate_texts(text).find_map(|text| {
        let der = pem::first(pem::CERTIFICATE, text).filter(|der| sha256(der) == fingerprint)?;
        // Only the line breaks may differ, so there are no headers or control characters.
        let is_plain =
            text.replace('\n', "") == pem::encode(pem::CERTIFICATE, &der).replace('\n', "");
        is_plain.then(|| format!("{text}\n"))
    })
}

/// The fingerprint and PEM of `text`, if its only block is a certificate. OpenSSL writes a
/// description above it.
pub(crate) fn parse_single(text: &str) -> Option<(String, String)> {
    let text = &planner::text::normalize_pem(text);
    let fingerprint = sha256(trust::roots(text).ok()?.first()?);
    let pem = find(text, &fingerprint)?;
    // A block that no parser would read counts too, because it may be a key.
    (text.matches("-----BEGIN ").count() == 1).then_some((fingerprint, pem))
}

/// Parses `trusted_roots`.
pub(crate) fn trusted(
    texts: &List<String>,
    name: AttributeName,
    diagnostics: &mut Diagnostics,
) -> Roots {
    let roots: Option<_> = texts.elements().map(|text| parse_single(text)).collect();
    if roots.is_none() {
        let detail = "Each element must be exactly one PEM-encoded certificate, such as \
                      etcd_step_ca.main.root_certificate.";
        diagnostics.push(Diagnostic::error("Invalid root certificate", detail).at(name));
    }
    Roots(roots.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use base64::{Engine, engine::general_purpose::STANDARD};

    use super::*;

    const BEGIN: &str = "-----BEGIN CERTIFICATE-----";
    const END: &str = "-----END CERTIFICATE-----";

    fn pem(content: &str) -> String {
        format!("{BEGIN}\n{}\n{END}\n", STANDARD.encode(content))
    }

    #[test]
    fn extracts_only_the_certificate_with_the_fingerprint() {
        let expected = pem("the root");
        let fingerprint = sha256(b"the root");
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
        assert_eq!(parse_single(pem.trim()).expect("a root").1, pem);
        for bad in [
            pem.repeat(2),
            pem.clone() + &generated.signing_key.serialize_pem(),
            format!("{BEGIN}\nAAAA\n{END}\n"),
        ] {
            assert_eq!(parse_single(&bad), None);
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
        assert_eq!(parse_single(&saved).expect("a root").1, pem);
    }
}
