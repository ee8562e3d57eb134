//! Adds serial numbers to a cluster's revocation list, and derives the CRL from it.
//!
//! etcd checks neither the signature, the issuer nor the dates of its CRL (`checkCRL` in
//! `client/pkg/transport/listener_tls.go`), so a throwaway key signs it and no CA is needed.

use std::{collections::BTreeSet, os::unix::fs::MetadataExt as _};

use formats::{
    etcd::member,
    name::Name,
    pki::{revocation, serial::Serial},
};
use rcgen::{
    CertificateParams, CertificateRevocationListParams, DistinguishedName, DnType, Issuer,
    KeyIdMethod, KeyPair, RevokedCertParams,
};
use time::{Duration, OffsetDateTime};
use x509_parser::{prelude::FromDer as _, revocation_list::CertificateRevocationList};

use super::revocation_copy;
use crate::{
    failure::Failed,
    files::{atomic, bounded, record::root_ids, root::Root},
    proto::{File, Item, Revocations, item::Item as Desired},
    state::ledger::Ledger,
};

const MODE: u32 = 0o644;

/// A cluster's revocations on this host.
struct Stored {
    cluster: Name,
    /// The numbers in the list.
    listed: BTreeSet<Serial>,
    /// The CRL's copy, and the CRL.
    crls: [Vec<u8>; 2],
}

impl Stored {
    fn read(root: &Root, cluster: &str) -> Result<Self, Failed> {
        let cluster =
            Name::parse(cluster).map_err(|error| Failed::invalid(cluster, error.to_string()))?;
        let read = |path: String| {
            let content = bounded::read(&root.at(&path));
            content.map_or_default(|content| content.bytes)
        };
        let list = read(revocation::list_path(&cluster));
        Ok(Self {
            listed: revocation::parse(&String::from_utf8_lossy(&list)),
            crls: [read(revocation::copy_path(&cluster)), read(revocation::crl_path(&cluster))],
            cluster,
        })
    }

    /// A serial number in any of the files is never dropped.
    fn serials(&self) -> BTreeSet<Serial> {
        let in_crls = self.crls.iter().filter_map(|der| revoked(der)).flatten();
        in_crls.chain(self.listed.iter().copied()).collect()
    }

    /// A CRL with exactly these numbers.
    fn crl(&self, serials: &BTreeSet<Serial>) -> Result<Vec<u8>, Failed> {
        match self.crls.iter().find(|der| revoked(der).as_ref() == Some(serials)) {
            Some(der) => Ok(der.clone()),
            None => sign(&self.cluster, serials)
                .map_err(|error| Failed::internal(revocation::crl_path(&self.cluster), error)),
        }
    }
}

/// `etcd-node restore-crl`: rebuilds a missing or damaged CRL, with which etcd rejects every client
/// and peer. If no copy of the numbers is left, the CRL is empty until an apply repairs it.
pub(crate) fn restore_crl(root: &Root, cluster: &str) -> Result<String, Failed> {
    let stored = Stored::read(root, cluster)?;
    let mut serials = stored.serials();
    if stored.crls.iter().all(|der| revoked(der).is_none())
        && let Ok(ledger) = Ledger::load(root)
    {
        serials.extend(revocation_copy::read_all(root, &ledger, &member::owner(&stored.cluster)));
    }
    let der = stored.crl(&serials)?;
    let path = revocation::crl_path(&stored.cluster);
    let present = bounded::read(&root.at(&path));
    if present.is_ok_and(|crl| crl.bytes == der && crl.found.mode() & 0o7777 == MODE) {
        return Ok(String::new());
    }
    atomic::write(&root.at(&path), &der, root_ids(), MODE)?;
    Ok(format!("restored {path} with {} serial numbers\n", serials.len()))
}

/// Expands the item into the list, the CRL and its copy.
pub(super) fn expand(root: &Root, item: &Revocations) -> Result<Vec<Item>, Failed> {
    let stored = Stored::read(root, &item.cluster)?;
    let cluster = &stored.cluster;
    let list = revocation::list_path(cluster);
    let copy = revocation::copy_path(cluster);
    let crl = revocation::crl_path(cluster);
    let serials = &stored.serials() | &revocation::from_wire(&item.serials);
    if !revocation::fits(&serials) {
        let message = format!("the revocation list of cluster {cluster} is full");
        return Err(Failed::invalid(&list, message)
            .hint("Rotate the CA, which invalidates all of its certificates."));
    }
    let der = stored.crl(&serials)?;
    let listed = if item.is_provisional { &stored.listed } else { &serials };
    let text = revocation::render(listed).into_bytes();
    let file = |(path, content): (String, Vec<u8>)| Item {
        item: Some(Desired::File(File {
            path,
            user: "root".to_owned(),
            group: "root".to_owned(),
            mode: MODE,
            content,
            ..File::default()
        })),
    };
    // The list comes last, so that every serial number in it is already in the CRL.
    let files = [(copy, der.clone()), (crl, der), (list, text)];
    Ok(files.map(file).into())
}

/// The serial numbers in a CRL; `None` if it is damaged or was not written here.
fn revoked(der: &[u8]) -> Option<BTreeSet<Serial>> {
    let (rest, crl) = CertificateRevocationList::from_der(der).ok()?;
    if !rest.is_empty() {
        return None;
    }
    let entries = crl.iter_revoked_certificates();
    entries.map(|entry| Serial::from_bytes(entry.raw_serial())).collect()
}

fn sign(cluster: &Name, serials: &BTreeSet<Serial>) -> Result<Vec<u8>, rcgen::Error> {
    let mut issuer = CertificateParams::default();
    issuer.distinguished_name = DistinguishedName::new();
    let name = format!("{cluster} revocations");
    issuer.distinguished_name.push(DnType::CommonName, name);
    let now = OffsetDateTime::now_utc();
    let entry = |serial: &Serial| RevokedCertParams {
        serial_number: serial.to_bytes().into(),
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
    let crl = params
        .signed_by(&Issuer::new(issuer, KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?))?;
    Ok(crl.der().to_vec())
}

#[cfg(test)]
mod tests {
    use std::{fs, path::Path};

    use super::*;

    #[test]
    fn a_crl_is_rebuilt_from_whatever_is_left() {
        let host = crate::test_host::TestHost::new();
        let root = host.root();
        let cluster = Name::parse("k8s").expect("a name");
        let [list, copy, crl] =
            [revocation::list_path, revocation::copy_path, revocation::crl_path]
                .map(|path| root.at(&path(&cluster)));
        fs::create_dir_all(crl.parent().expect("a directory")).expect("a directory");
        let restored = || {
            restore_crl(root, "k8s").expect("a CRL");
            assert_eq!(restore_crl(root, "k8s").expect("a CRL"), "");
            revoked(&fs::read(&crl).expect("a CRL"))
        };
        assert_eq!(restored(), Some(BTreeSet::new()));
        let serials = revocation::from_wire(&["f".repeat(16), "f".repeat(32)]);
        fs::write(&list, revocation::render(&serials)).expect("a list");
        fs::write(&crl, "damaged").expect("a file");
        assert_eq!(restored().as_ref(), Some(&serials));
        fs::remove_file(&list).expect("a list");
        fs::rename(&crl, &copy).expect("a CRL");
        assert_eq!(restored(), Some(serials));
    }

    #[test]
    fn lists_and_crls_of_earlier_releases_are_read_without_loss() {
        let frozen = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/fixtures/revocation");
        for release in fs::read_dir(frozen).expect("the fixtures") {
            let release = release.expect("a release").path();
            let list =
                fs::read_to_string(release.join("etcd-demo-revoked-serials")).expect("a list");
            let crl = fs::read(release.join("etcd-demo.crl.copy")).expect("a CRL");
            let serials = revocation::parse(&list);
            let lines = list.lines().filter(|line| !line.starts_with('#')).count();
            assert!(lines >= 2 && serials.len() == lines, "{}", release.display());
            assert_eq!(revoked(&crl), Some(serials), "{}", release.display());
        }
    }
}
