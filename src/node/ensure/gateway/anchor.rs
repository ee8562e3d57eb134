//! Name-constrained trust anchors (RFC 5937), derived from root certificates (ADR 21).
//!
//! Go enforces the name constraints of a certificate in its root pool, and does not verify its
//! signature. An anchor is therefore the root with one more extension, and needs no private key.
//! The DER is edited directly, because Go compares subjects byte by byte and rcgen does not
//! preserve every subject.

use formats::pki::pem;
use x509_parser::asn1_rs::{Any, FromDer};

const SEQUENCE: u8 = 0x30;
const OCTET_STRING: u8 = 0x04;
const CRITICAL: [u8; 3] = [0x01, 1, 0xff];
/// The version field of an X.509 v3 certificate. Go ignores the extensions of earlier versions.
const VERSION_3: [u8; 5] = [0xa0, 3, 0x02, 1, 2];
const EXTENSIONS: u8 = 0xa3;
/// The object identifier 2.5.29.30.
const NAME_CONSTRAINTS: [u8; 5] = [0x06, 3, 0x55, 0x1d, 0x1e];
const PERMITTED: u8 = 0xa0;
const EXCLUDED: u8 = 0xa1;
const EMAIL: u8 = 0x81;
const DNS: u8 = 0x82;
const URI: u8 = 0x86;
const IP: u8 = 0x87;

/// An anchor for each certificate in `roots_pem`, which permits only the DNS name `name`. `None` if
/// there is no certificate, or one that is not X.509 v3 with extensions. Without a name, the
/// anchors are the roots.
pub(super) fn constrained(roots_pem: &[u8], name: &str) -> Option<String> {
    let anchors: Option<String> = pem::blocks(roots_pem)
        .map(|block| Some(pem::encode(pem::CERTIFICATE, &anchor(block.ok()?.contents(), name)?)))
        .collect();
    anchors.filter(|anchors| !anchors.is_empty())
}

fn anchor(root: &[u8], name: &str) -> Option<Vec<u8>> {
    if name.is_empty() {
        return Some(root.to_vec());
    }
    let [signed, algorithm, signature] = <[_; 3]>::try_from(children(root)?).ok()?;
    let fields = children(signed)?;
    let (extensions, fields) = fields.split_last()?;
    if *fields.first()? != VERSION_3 || extensions.first() != Some(&EXTENSIONS) {
        return None;
    }
    let mut kept: Vec<u8> = Vec::new();
    for extension in children(children(extensions)?.first()?)? {
        // An extension may appear only once. The root's own constraints still apply when peers and
        // clients verify the members.
        if *children(extension)?.first()? != NAME_CONSTRAINTS {
            kept.extend(extension);
        }
    }
    let extensions = encode(SEQUENCE, &[&kept, &name_constraints(name)]);
    let signed = encode(SEQUENCE, &[&fields.concat(), &encode(EXTENSIONS, &[&extensions])]);
    Some(encode(SEQUENCE, &[&signed, algorithm, signature]))
}

/// The extension (RFC 5280, section 4.2.1.10). A type of name that it does not list would be
/// unrestricted.
fn name_constraints(name: &str) -> Vec<u8> {
    let subtree = |kind, base: &[u8]| encode(SEQUENCE, &[&encode(kind, &[base])]);
    let permitted = [DNS, EMAIL, URI].map(|kind| subtree(kind, name.as_bytes()));
    let excluded = [
        // A permitted name includes its subdomains. If a cluster has no scope, those are the names
        // of later clusters with the same name.
        subtree(DNS, format!(".{name}").as_bytes()),
        // Address and mask of 0.0.0.0/0 and ::/0.
        subtree(IP, &[0; 8]),
        subtree(IP, &[0; 32]),
    ];
    let value = encode(
        SEQUENCE,
        &[&encode(PERMITTED, &[&permitted.concat()]), &encode(EXCLUDED, &[&excluded.concat()])],
    );
    encode(SEQUENCE, &[&NAME_CONSTRAINTS, &CRITICAL, &encode(OCTET_STRING, &[&value])])
}

/// The encoded elements of a constructed DER value.
fn children(der: &[u8]) -> Option<Vec<&[u8]>> {
    let mut rest = Any::from_der(der).ok()?.1.data;
    let mut elements = Vec::new();
    while !rest.is_empty() {
        let (after, _) = Any::from_der(rest).ok()?;
        elements.push(&rest[..rest.len() - after.len()]);
        rest = after;
    }
    Some(elements)
}

/// A DER value with the concatenation of `parts` as its content.
fn encode(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    let mut der = vec![tag];
    if let Ok(short @ ..0x80) = u8::try_from(content.len()) {
        der.push(short);
    } else {
        let digits = content.len().to_be_bytes().into_iter();
        let digits: Vec<u8> = digits.skip_while(|digit| *digit == 0).collect();
        der.push(digits.iter().fold(0x80, |first, _| first + 1));
        der.extend(digits);
    }
    der.extend(content);
    der
}

#[cfg(test)]
mod tests {
    use rcgen::{
        BasicConstraints, CertificateParams, GeneralSubtree, IsCa, KeyPair, NameConstraints,
    };
    use x509_parser::{
        extensions::{GeneralName, GeneralSubtree as Parsed},
        pem::Pem,
    };

    use super::*;

    const NAME: &str = "k8s.client.etcd.internal";

    fn root(name_constraints: Option<NameConstraints>) -> String {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(1));
        params.name_constraints = name_constraints;
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
        params.self_signed(&key).expect("a root").pem()
    }

    fn blocks(text: &str) -> Vec<Pem> {
        let blocks: Result<_, _> = Pem::iter_from_buffer(text.as_bytes()).collect();
        blocks.expect("PEM")
    }

    fn bases<'a>(subtrees: Option<&Vec<Parsed<'a>>>) -> Vec<GeneralName<'a>> {
        let subtrees = subtrees.into_iter().flatten();
        subtrees.map(|subtree| subtree.base.clone()).collect()
    }

    #[test]
    fn each_root_keeps_its_identity_and_permits_one_name() {
        let wider = NameConstraints {
            permitted_subtrees: vec![GeneralSubtree::DnsName("internal".to_owned())],
            excluded_subtrees: Vec::new(),
        };
        let roots = root(None) + &root(Some(wider));
        let anchors = blocks(&constrained(roots.as_bytes(), NAME).expect("anchors"));
        assert_eq!(anchors.len(), 2);
        for (root, anchor) in blocks(&roots).iter().zip(&anchors) {
            let root = root.parse_x509().expect("a root");
            let anchor = anchor.parse_x509().expect("an anchor");
            assert_eq!(anchor.subject().as_raw(), root.subject().as_raw());
            assert_eq!(anchor.public_key().raw, root.public_key().raw);
            assert_eq!(anchor.validity(), root.validity());
            assert!(anchor.is_ca());
            let extension = anchor.name_constraints().expect("no duplicate");
            let constraints = extension.expect("constraints").value;
            assert_eq!(
                bases(constraints.permitted_subtrees.as_ref()),
                [GeneralName::DNSName(NAME), GeneralName::RFC822Name(NAME), GeneralName::URI(NAME)]
            );
            assert_eq!(
                bases(constraints.excluded_subtrees.as_ref()),
                [
                    GeneralName::DNSName(".k8s.client.etcd.internal"),
                    GeneralName::IPAddress(&[0; 8]),
                    GeneralName::IPAddress(&[0; 32])
                ]
            );
        }
    }

    #[test]
    fn rejects_roots_that_cannot_be_constrained() {
        let root = root(None);
        let mut version_2 = blocks(&root).remove(0).contents;
        let version = version_2.windows(5).position(|bytes| bytes == VERSION_3);
        version_2[version.expect("a version") + 4] = 1;
        for bad in [
            String::new(),
            pem::encode(pem::CERTIFICATE, b"damaged"),
            root + &pem::encode(pem::CERTIFICATE, &version_2),
        ] {
            assert_eq!(constrained(bad.as_bytes(), NAME), None, "{bad}");
        }
    }
}
