//! Validates a CSR: it must contain exactly the expected names, and none that belongs to another
//! cluster.

use formats::pki::{pem, role::may_have};
use x509_parser::{
    certification_request::X509CertificationRequest, extensions::ParsedExtension, prelude::FromDer,
};

use crate::{
    failure::Failed,
    pki::x509,
    proto::{SignRequest, failure::Kind},
};

/// Validates the request's CSR, and returns it in DER.
pub(super) fn check(request: &SignRequest) -> Result<Vec<u8>, Failed> {
    let der = x509::first_in_pem(&request.csr_pem).unwrap_or_default();
    let malformed = der.is_empty().then(|| pem::Malformed.to_string());
    match malformed.or_else(|| rejection(request, &der)) {
        None => Ok(der),
        Some(why) => Err(Failed::new(
            Kind::NamesRefused,
            &request.common_name,
            format!("the CSR for {} was rejected: {why}", request.common_name),
        )),
    }
}

fn rejection(request: &SignRequest, der: &[u8]) -> Option<String> {
    let Ok((rest, csr)) = X509CertificationRequest::from_der(der) else {
        return Some("it cannot be parsed".to_owned());
    };
    if !rest.is_empty() || csr.verify_signature().is_err() {
        return Some("its signature is invalid".to_owned());
    }
    let subject = &csr.certification_request_info.subject;
    let common_names: Vec<&str> =
        subject.iter_common_name().filter_map(|name| name.as_str().ok()).collect();
    let expected = [request.common_name.as_str()];
    let expected = &expected[..usize::from(!request.common_name.is_empty())];
    if common_names != expected || subject.iter_attributes().count() != expected.len() {
        return Some(format!("its subject is {subject}"));
    }
    let lists: Vec<_> = csr
        .requested_extensions()
        .into_iter()
        .flatten()
        .filter_map(|extension| match extension {
            ParsedExtension::SubjectAlternativeName(names) => {
                Some(x509::names_of(&names.general_names))
            }
            _ => None,
        })
        .collect();
    let (mut dns, mut addresses, has_others) = match <[_; 1]>::try_from(lists) {
        Ok([list]) => list,
        Err(lists) if lists.is_empty() => Default::default(),
        Err(_) => return Some("it has more than one subjectAltName extension".to_owned()),
    };
    dns.sort();
    addresses.sort();
    if has_others || dns != sorted(&request.dns_names) || addresses != sorted(&request.ip_addresses)
    {
        return Some(format!(
            "it requests unexpected names: {}",
            [dns, addresses].concat().join(", ")
        ));
    }
    let consumer = request.consumer.clone().unwrap_or_default().name;
    [std::slice::from_ref(&request.common_name), dns.as_slice()]
        .concat()
        .into_iter()
        .find(|name| !may_have(&consumer, name))
        .map(|name| format!("{name} is reserved and does not belong to {consumer}"))
}

fn sorted(list: &[String]) -> Vec<String> {
    let mut list = list.to_vec();
    list.sort();
    list
}

#[cfg(test)]
mod tests {
    use property::assert_error;
    use rcgen::{CertificateParams, DnType, KeyPair, SanType};
    use x509_parser::pem::Pem;

    use super::*;
    use crate::proto::Consumer;

    fn csr(common_name: &str, sans: Vec<SanType>) -> String {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
        let mut params = CertificateParams::new(Vec::new()).expect("no names");
        params.distinguished_name = rcgen::DistinguishedName::new();
        params.distinguished_name.push(DnType::CommonName, common_name);
        params.subject_alt_names = sans;
        params.serialize_request(&key).expect("a request").pem().expect("PEM")
    }

    fn dns(name: &str) -> SanType {
        SanType::DnsName(name.try_into().expect("a name"))
    }

    fn request(csr_pem: String) -> SignRequest {
        SignRequest {
            csr_pem,
            common_name: "k8s.peer.etcd.internal".to_owned(),
            dns_names: vec!["etcd-k8s-1".to_owned(), "k8s.peer.etcd.internal".to_owned()],
            ip_addresses: vec!["10.0.1.10".to_owned()],
            consumer: Some(Consumer {
                name: "k8s".to_owned(),
                id: "1".to_owned(),
                ..Consumer::default()
            }),
            ..SignRequest::default()
        }
    }

    fn good_names() -> Vec<SanType> {
        vec![
            dns("k8s.peer.etcd.internal"),
            SanType::IpAddress("10.0.1.10".parse().expect("an address")),
            dns("etcd-k8s-1"),
        ]
    }

    #[test]
    fn accepts_the_expected_names_in_any_order() {
        let good = request(csr("k8s.peer.etcd.internal", good_names()));
        check(&good).expect("as announced");
    }

    #[test]
    fn rejects_extra_missing_or_different_names() {
        let with = |extra: SanType| [good_names(), vec![extra]].concat();
        for (common_name, sans) in [
            ("k8s.peer.etcd.internal", with(dns("b.peer.etcd.internal"))),
            (
                "k8s.peer.etcd.internal",
                with(SanType::Rfc822Name("a@b.c".try_into().expect("a name"))),
            ),
            ("k8s.peer.etcd.internal", good_names()[..2].to_vec()),
            ("k8s.peer.etcd.internal", Vec::new()),
            ("root", good_names()),
        ] {
            let failed = check(&request(csr(common_name, sans))).expect_err(common_name);
            assert_eq!(failed.0.kind(), Kind::NamesRefused);
        }
        assert_error(check(&request("no request".to_owned())), "not PEM");
    }

    #[test]
    fn rejects_a_tampered_csr() {
        let pem = csr("k8s.peer.etcd.internal", good_names());
        let mut block = Pem::iter_from_buffer(pem.as_bytes()).next().expect("one").expect("PEM");
        let at = block
            .contents
            .windows(3)
            .position(|window| window == b"k8s")
            .expect("the name is in it");
        block.contents[at] = b'b';
        let text =
            base64::Engine::encode(&base64::engine::general_purpose::STANDARD, &block.contents);
        let changed = format!(
            "-----BEGIN CERTIFICATE REQUEST-----\n{text}\n-----END CERTIFICATE REQUEST-----\n"
        );
        assert!(check(&request(changed)).expect_err("changed").0.message.contains("signature"));
    }

    #[test]
    fn role_names_belong_to_one_cluster() {
        for name in [
            "k8s.peer.etcd.internal",
            "k8s.client.etcd.internal",
            "db.example",
            "localhost",
            "k8s.peer.etcd.internal.corp.example",
            "db.etcd.internal.corp.example",
        ] {
            assert!(may_have("k8s", name), "{name}");
        }
        for name in [
            "b.peer.etcd.internal",
            "B.Peer.Etcd.Internal",
            "b.peer.etcd.internal.",
            "b.peer.etcd.internal.corp.example",
            "*.k8s.client.etcd.internal.corp.example",
            "k8s.ca.etcd.internal.corp.example",
            "*.peer.etcd.internal",
            "x.k8s.peer.etcd.internal",
            "k8s.*.etcd.internal",
            "k8s..etcd.internal",
            "k8s.etcd.internal",
            "*.etcd.internal",
            "etcd.internal",
        ] {
            assert!(!may_have("k8s", name), "{name}");
        }
    }

    #[test]
    fn no_cluster_gets_the_name_of_a_ca() {
        // Not even a cluster with the same name as the CA.
        for cluster in ["main", "ca", "k8s"] {
            for name in [
                "main.ca.etcd.internal",
                "MAIN.CA.etcd.Internal",
                "main.ca.etcd.internal.",
                "main.ca.etcd.internal..",
                "*.ca.etcd.internal",
                "ca.etcd.internal",
                "x.main.ca.etcd.internal",
                "0123456789abcdef.main.ca.etcd.internal",
            ] {
                assert!(!may_have(cluster, name), "{cluster} {name}");
            }
        }
        let expected = SignRequest {
            common_name: "main.peer.etcd.internal".to_owned(),
            dns_names: vec!["Main.ca.etcd.internal".to_owned()],
            ip_addresses: Vec::new(),
            consumer: Some(Consumer {
                name: "main".to_owned(),
                id: "1".to_owned(),
                ..Consumer::default()
            }),
            ..request(csr("main.peer.etcd.internal", vec![dns("Main.ca.etcd.internal")]))
        };
        let failed = check(&expected).expect_err("that of the CA");
        assert_eq!(failed.0.kind(), Kind::NamesRefused);
    }
}
