//! Adds serial numbers to a cluster's revocation list, and derives the CRL from it.
//!
//! etcd checks neither the signature, the issuer nor the dates of its CRL (`checkCRL` in
//! `client/pkg/transport/listener_tls.go`), so a throwaway key signs it and no CA is needed.

use std::collections::BTreeSet;

use formats::{
    name::Name,
    pki::revocation::{self, MAX_SERIALS},
};
use rcgen::{
    CertificateParams, CertificateRevocationListParams, DistinguishedName, DnType, Issuer,
    KeyIdMethod, KeyPair, RevokedCertParams,
};
use time::{Duration, OffsetDateTime};
use x509_parser::{prelude::FromDer as _, revocation_list::CertificateRevocationList};

use crate::{
    failure::Failed,
    files::{bounded, root::Root},
    proto::{File, Item, Revocations, item::Item as Desired},
};

/// Expands the item into the list, the CRL and its copy. A serial number in any of these files is
/// never dropped.
pub(super) fn expand(root: &Root, item: &Revocations) -> Result<Vec<Item>, Failed> {
    let cluster = Name::parse(&item.cluster)
        .map_err(|error| Failed::invalid(&item.cluster, error.to_string()))?;
    let read = |path: &str| {
        let content = bounded::read(&root.at(path));
        content.map(|content| content.bytes).unwrap_or_default()
    };
    let list = revocation::list_path(&cluster);
    let copy = revocation::copy_path(&cluster);
    let crl = revocation::crl_path(&cluster);
    let present = [read(&copy), read(&crl)];
    let mut serials = revocation::parse(&String::from_utf8_lossy(&read(&list)));
    serials.extend(present.iter().filter_map(|der| revoked(der)).flatten());
    serials.extend(&item.serials);
    if serials.len() > MAX_SERIALS {
        let message =
            format!("cluster {cluster} cannot revoke more than {MAX_SERIALS} certificates");
        return Err(Failed::invalid(&list, message)
            .hint("Rotate the CA, which invalidates all of its certificates."));
    }
    let mut present = present.into_iter();
    let der = match present.find(|der| revoked(der).as_ref() == Some(&serials)) {
        Some(der) => der,
        None => sign(&cluster, &serials).map_err(|error| Failed::internal(&crl, error))?,
    };
    let text = revocation::render(&serials).into_bytes();
    let file = |(path, content): (String, Vec<u8>)| Item {
        item: Some(Desired::File(File {
            path,
            user: "root".to_owned(),
            group: "root".to_owned(),
            mode: 0o644,
            content,
            ..File::default()
        })),
    };
    // The list comes last, so that every serial number in it is already in the CRL.
    let files = [(copy, der.clone()), (crl, der), (list, text)];
    Ok(files.map(file).into())
}

/// The serial numbers in a CRL; `None` if it is damaged or was not written here.
fn revoked(der: &[u8]) -> Option<BTreeSet<u64>> {
    let (rest, crl) = CertificateRevocationList::from_der(der).ok()?;
    if !rest.is_empty() {
        return None;
    }
    let entries = crl.iter_revoked_certificates();
    entries.map(|entry| u64::try_from(entry.serial()).ok()).collect()
}

fn sign(cluster: &Name, serials: &BTreeSet<u64>) -> Result<Vec<u8>, rcgen::Error> {
    let mut issuer = CertificateParams::default();
    issuer.distinguished_name = DistinguishedName::new();
    let name = format!("{cluster} revocations");
    issuer.distinguished_name.push(DnType::CommonName, name);
    let now = OffsetDateTime::now_utc();
    let entry = |serial: &u64| RevokedCertParams {
        serial_number: (*serial).into(),
        revocation_time: now,
        reason_code: None,
        invalidity_date: None,
    };
    let params = CertificateRevocationListParams {
        this_update: now,
        next_update: now + Duration::days(36_500),
        // The list only grows.
        crl_number: (serials.len() as u64 + 1).into(),
        issuing_distribution_point: None,
        revoked_certs: serials.iter().map(entry).collect(),
        key_identifier_method: KeyIdMethod::Sha256,
    };
    let crl = params.signed_by(&Issuer::new(issuer, KeyPair::generate()?))?;
    Ok(crl.der().to_vec())
}

#[cfg(test)]
mod tests {
    use std::{fs, path::Path};

    use super::*;

    #[test]
    fn lists_and_crls_of_earlier_releases_are_read_without_loss() {
        let frozen = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/fixtures/revocation");
        for release in fs::read_dir(frozen).expect("the fixtures") {
            let release = release.expect("a release").path();
            let list =
                fs::read_to_string(release.join("etcd-demo-revoked-serials")).expect("a list");
            let crl = fs::read(release.join("etcd-demo.crl.copy")).expect("a CRL");
            let serials = revocation::parse(&list);
            assert_eq!(serials.len(), 2, "{}", release.display());
            assert_eq!(revoked(&crl), Some(serials), "{}", release.display());
        }
    }
}
