//! Copies a CA's files to another host.
//!
//! The target helper offers an in-memory key, the source helper encrypts the CA to it, and the
//! provider relays the ciphertext (`docs/adr/0015-keys-between-hosts.md`).

use std::{
    collections::{BTreeMap, HashMap},
    fs::{self, DirBuilder},
    io::Read as _,
    os::unix::fs::DirBuilderExt,
    path::Path,
};

use formats::pki::{ca::Part, pem};

use super::{
    INTERMEDIATE, PREVIOUS, PROVISIONER_KEY, REGISTER, ROOT, initialise,
    permissions::{self, FILES},
    signing_key::{INTERMEDIATE_PAIR, Pair, ROOT_PAIR, signs, test_signing},
};
use crate::{
    clock,
    failure::Failed,
    files::{atomic, bounded, digest, root::Root},
    pki::x509,
    proto::{
        Outcome, PlaceCaRequest, PlaceCaResponse, SealCaRequest, SealCaResponse, failure::Kind,
    },
    secret::Secret,
    transit,
};

/// The files of each part of a CA's key material. A password is hashed together with its key,
/// because its hash alone could be brute-forced.
const PARTS: [(Part, &[&str]); 5] = [
    (Part::Root, &[ROOT]),
    (Part::RootKey, &["secrets/root_ca_key", "secrets/root_password"]),
    (
        Part::Intermediate,
        &[INTERMEDIATE, "secrets/intermediate_ca_key", "secrets/intermediate_password"],
    ),
    (Part::ProvisionerKey, &[PROVISIONER_KEY]),
    (Part::Previous, &[PREVIOUS]),
];

/// Larger than all of a CA's files together, so that no reallocation leaves a copy in memory.
const BUFFER_BYTES: usize = 1 << 20;

/// SHA-256 (hex) of each part that exists.
pub(crate) fn parts(place: &Path) -> HashMap<String, String> {
    let hash = |files: &[&str]| {
        let mut hasher = digest::Hasher::new();
        for file in files {
            let content = bounded::read(&place.join(file)).ok()?;
            hasher.update(Secret::new(content.bytes).expose());
        }
        Some(hasher.finish())
    };
    let parts = PARTS.iter();
    parts.filter_map(|(part, files)| Some((part.key().to_owned(), hash(files)?))).collect()
}

/// Packs the CA into a tar archive. Missing files, such as an offline root key, are skipped.
pub(crate) fn pack(place: &Path) -> Result<Secret, Failed> {
    let mut archive = tar::Builder::new(Vec::with_capacity(BUFFER_BYTES));
    for (name, mode) in FILES {
        let path = place.join(name);
        let content = match bounded::read(&path) {
            Ok(content) => Secret::new(content.bytes),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => continue,
            Err(error) => return Err(Failed::io("reading", &path, &error)),
        };
        let mut header = tar::Header::new_gnu();
        header.set_size(content.expose().len() as u64);
        header.set_mode(mode);
        archive
            .append_data(&mut header, name, content.expose())
            .map_err(|error| Failed::io("packing", &path, &error))?;
    }
    let packed = archive.into_inner();
    packed.map(Secret::new).map_err(|error| Failed::io("packing", place, &error))
}

/// Encrypts a CA to the recipient that another helper offered.
pub(crate) fn seal(root: &Root, request: &SealCaRequest) -> Result<SealCaResponse, Failed> {
    let place = root.checked_path(&request.ca_directory)?;
    test_signing(&place).map_err(|why| {
        let message = format!("the CA in {} cannot sign: {why}", request.ca_directory);
        Failed::new(Kind::CaUnavailable, &request.ca_directory, message)
    })?;
    let sealed = transit::seal(&pack(&place)?, &request.recipient)?;
    Ok(SealCaResponse { sealed: sealed.into() })
}

/// Installs a CA that was encrypted to this helper. It is rejected if it cannot sign, or if it
/// would replace a different CA.
pub(crate) fn place(
    root: &Root,
    request: &PlaceCaRequest,
    operator: &str,
) -> Result<PlaceCaResponse, Failed> {
    let directory = &request.ca_directory;
    let opened = transit::open(&request.sealed, directory, "the CA's keys")?;
    let files = unpack(directory, &opened)?;
    check(directory, &files, &request.root_fingerprint).map_err(|failed| {
        failed.hint(
            "The source is damaged. If it is another node, restore that file there from this host \
             or from a backup. If it is a backup, choose an earlier one.",
        )
    })?;
    let place = root.checked_path(directory)?;
    let _lock = initialise::lock(root, directory, operator)?;
    check_same_ca(&place, directory, &files)?;
    let owner = [&request.owner, &request.id, directory];
    initialise::track(root, &place, owner, false, operator)?;
    let service = permissions::group(root, directory);
    permissions::create_directories(&place, service)?;
    let kept = replaced_files_directory(directory);
    let mut outcome = Outcome::NotNeeded;
    // ca.json is rendered on this host, and the ledger has its hash.
    for (name, mode) in FILES.into_iter().filter(|(name, _)| *name != super::CONFIGURATION) {
        let Some(content) = files.get(name) else {
            continue;
        };
        let path = place.join(name);
        let present = bounded::read(&path).map(|content| Secret::new(content.bytes));
        if let Ok(present) = present {
            if present.expose() == content.expose() {
                continue;
            }
            // The register changes with every cluster, and its old version is not worth keeping.
            if name != REGISTER {
                preserve(&path, &root.at(&kept).join(name))?;
                crate::state::set_aside::record(root, &request.owner, &kept, operator)?;
            }
        }
        atomic::write(&path, content.expose(), permissions::ids(mode, service), mode)?;
        outcome = Outcome::Updated;
    }
    Ok(PlaceCaResponse { outcome: outcome.into() })
}

/// The directory for replaced files, beside those of deleted CAs.
fn replaced_files_directory(directory: &str) -> String {
    let (parent, name) = directory.rsplit_once('/').unwrap_or_default();
    let time = clock::stamp(clock::now_ms());
    format!("{parent}/deleted/{name}-{time}")
}

/// Hard-links a file into a root-only directory before it is replaced, because it may be the last
/// copy.
fn preserve(path: &Path, kept: &Path) -> Result<(), Failed> {
    let directory = kept.parent().unwrap_or(kept);
    let created = DirBuilder::new().recursive(true).mode(0o700).create(directory);
    created
        .and_then(|()| fs::hard_link(path, kept))
        // The link and the two directories above it may all be new.
        .and_then(|()| kept.ancestors().take(3).try_for_each(atomic::sync_parent))
        .map_err(|error| Failed::io("keeping", path, &error))
}

type Files = BTreeMap<&'static str, Secret>;

/// Unpacks an archive into memory. Unexpected paths are rejected, to prevent path traversal.
fn unpack(directory: &str, packed: &Secret) -> Result<Files, Failed> {
    let broken = |why: String| {
        let message = format!("the archive for {directory} is invalid: {why}");
        Failed::new(Kind::ChecksumMismatch, directory, message)
    };
    let mut files = Files::new();
    let mut archive = tar::Archive::new(packed.expose());
    let entries = archive.entries().map_err(|error| broken(error.to_string()))?;
    for entry in entries {
        let mut entry = entry.map_err(|error| broken(error.to_string()))?;
        let path = entry.path().map_err(|error| broken(error.to_string()))?;
        // The backups of 0.8.0 have this file, which nothing reads.
        if path == Path::new("renewals.json") {
            continue;
        }
        let known = FILES.into_iter().find(|(name, _)| Path::new(name) == path);
        let (name, _) = known
            .ok_or_else(|| broken(format!("it contains the unexpected file {}", path.display())))?;
        let mut content = Vec::with_capacity(
            usize::try_from(entry.size()).unwrap_or(BUFFER_BYTES).min(BUFFER_BYTES),
        );
        entry.read_to_end(&mut content).map_err(|error| broken(error.to_string()))?;
        files.insert(name, Secret::new(content));
    }
    Ok(files)
}

/// Tests that the keys in an archive can sign, without writing them to disk.
pub(crate) fn test_archive(packed: &Secret) -> Result<(), Failed> {
    check("a backup", &unpack("a backup", packed)?, "")
}

/// Verifies the root, the chain and the keys before anything is replaced.
fn check(directory: &str, files: &Files, fingerprint: &str) -> Result<(), Failed> {
    let refused = |why: String| {
        let message = format!("the keys for {directory} were rejected: {why}");
        Failed::new(Kind::ChecksumMismatch, directory, message)
    };
    let text = |name: &str| {
        let content = files.get(name).map_or_default(Secret::expose);
        std::str::from_utf8(content).unwrap_or_default()
    };
    let root = x509::first_in_pem(text(ROOT))
        .ok_or_else(|| refused("the root certificate is missing".to_owned()))?;
    let found = digest::bytes(&root);
    if !fingerprint.is_empty() && found != fingerprint {
        let why = format!("their root is {found}, but the trusted root is {fingerprint}");
        return Err(refused(why));
    }
    x509::verify_chain(text(INTERMEDIATE).as_bytes(), &root).map_err(refused)?;
    let parts = |name: &str| files.get(name).map_or_default(Secret::expose);
    let test_pair = |pair: &Pair| {
        let certificate = text(pair.certificate);
        signs(pair, certificate, parts(pair.key), parts(pair.password))
    };
    test_pair(&INTERMEDIATE_PAIR).map_err(refused)?;
    // An offline root key is not in the archive.
    if files.contains_key(ROOT_PAIR.key) {
        test_pair(&ROOT_PAIR).map_err(refused)?;
    }
    Ok(())
}

/// Fails rather than replace another CA's keys, which may be the only copy.
fn check_same_ca(place: &Path, directory: &str, files: &Files) -> Result<(), Failed> {
    let present = bounded::read(&place.join(ROOT)).ok();
    let first = |text: &[u8]| pem::first(pem::CERTIFICATE, text);
    let is_different_ca = present.is_some_and(|present| {
        files.get(ROOT).is_none_or(|new| first(new.expose()) != first(&present.bytes))
    });
    if !is_different_ca {
        return Ok(());
    }
    let message = format!("{directory} contains the keys of a different CA");
    Err(Failed::new(Kind::Conflict, directory, message).hint(format!(
        "If you no longer need them, move {directory} out of the way on this host, and apply \
         again."
    )))
}

#[cfg(test)]
mod tests {
    use property::assert_error;

    use super::*;
    use crate::{
        pki::ca::signing_key::tests::files as sample, system::command::on_a_thread,
        test_host::TestHost,
    };

    const PLACE: &str = "/etc/step-ca";

    /// A host with the user of step-ca.
    fn bare() -> TestHost {
        let host = TestHost::new();
        let row = format!("step-ca:x:1:{}::/:/bin/false\n", crate::files::record::root_ids().gid);
        let table = host.read("/etc/passwd");
        host.write("/etc/passwd", &format!("{table}{row}"));
        let gid = crate::files::record::root_ids().gid;
        host.write("/etc/group", &format!("step-ca:x:{gid}:\n"));
        host
    }

    /// A host with the user and a CA.
    fn active() -> TestHost {
        let host = bare();
        for (name, content) in sample() {
            host.write(&format!("{PLACE}/{name}"), content);
        }
        host.write(&format!("{PLACE}/{REGISTER}"), "{}");
        host.write(&format!("{PLACE}/{PROVISIONER_KEY}"), "key");
        host.write(&format!("{PLACE}/{}", super::super::CONFIGURATION), "{}");
        host
    }

    fn copy_ca(from: &TestHost, to: &TestHost, root_fingerprint: &str) -> Result<Outcome, Failed> {
        let request = SealCaRequest { ca_directory: PLACE.to_owned(), recipient: transit::offer() };
        let sealed = seal(from.root(), &request)?.sealed;
        let key = from.read(&format!("{PLACE}/secrets/intermediate_ca_key"));
        let key_material = key.lines().nth(4).expect("a line").as_bytes();
        assert!(!sealed.windows(key_material.len()).any(|part| part == key_material));
        let request = PlaceCaRequest {
            owner: "etcd_step_ca/main".to_owned(),
            id: "1".to_owned(),
            ca_directory: PLACE.to_owned(),
            root_fingerprint: root_fingerprint.to_owned(),
            sealed,
        };
        let root = to.root().clone();
        on_a_thread(move || place(&root, &request, "test")).map(|response| response.outcome())
    }

    #[test]
    fn copies_working_keys_to_another_host() {
        let (from, to) = (active(), bare());
        let of = |host: &TestHost| parts(&host.root().at(PLACE));
        assert!(of(&to).is_empty());
        assert_eq!(copy_ca(&from, &to, "").expect("carried"), Outcome::Updated);
        assert_eq!(of(&from), of(&to));
        assert_eq!(of(&to).len(), 3, "the root key is offline");
        assert_eq!(test_signing(&to.root().at(PLACE)), Ok(()));
        assert_eq!(permissions::exposed(to.root(), PLACE), Vec::<String>::new());
        assert!(
            !to.exists(&format!("{PLACE}/config/ca.json")),
            "ca.json is rendered on the target host"
        );
        assert_eq!(copy_ca(&from, &to, "").expect("again"), Outcome::NotNeeded);
        assert!(!to.exists("/etc/deleted"));
    }

    #[test]
    #[ignore = "needs root; runs in `cargo lab test`"]
    fn preserves_replaced_files_for_root() {
        let (from, to) = (active(), bare());
        copy_ca(&from, &to, "").expect("the first copy");
        let key = format!("{PLACE}/{PROVISIONER_KEY}");
        to.write(&key, "another key");
        to.write(&format!("{PLACE}/{REGISTER}"), "{ }");
        assert_eq!(copy_ca(&from, &to, "").expect("carried"), Outcome::Updated);
        assert_eq!(to.read(&key), "key");
        let kept = to.root().at("/etc/deleted");
        let mut all = fs::read_dir(kept).expect("a directory");
        let kept = all.next().expect("what was replaced").expect("an entry");
        assert!(all.next().is_none());
        let text = fs::read_to_string(kept.path().join(PROVISIONER_KEY));
        assert_eq!(text.expect("it is there"), "another key");
        assert!(!kept.path().join(REGISTER).exists());
    }

    #[test]
    fn rejects_a_copy_whose_root_cannot_sign() {
        let (from, [_, _, key, password]) = (active(), sample());
        // Use the intermediate as its own root.
        let intermediate = from.read(&format!("{PLACE}/{INTERMEDIATE}"));
        from.write(&format!("{PLACE}/{ROOT}"), &intermediate);
        from.write(&format!("{PLACE}/{}", ROOT_PAIR.key), key.1);
        let root_password = format!("{PLACE}/{}", ROOT_PAIR.password);
        from.write(&root_password, password.1);
        copy_ca(&from, &bare(), "").expect("a whole CA");
        from.write(&root_password, "wrong");
        let refused = copy_ca(&from, &bare(), "").expect_err("its root cannot sign");
        assert!(
            refused.to_string().contains("secrets/root_password does not decrypt"),
            "{refused}"
        );
    }

    #[test]
    fn rejects_untrusted_or_non_signing_ca_copy() {
        let (from, to) = (active(), active());
        assert_error(copy_ca(&from, &to, "f00d"), "their root is");
        let root = format!("{PLACE}/{ROOT}");
        to.write(&root, "the keys of another CA");
        let refused = copy_ca(&from, &to, "").expect_err("another CA");
        assert_eq!(refused.0.kind(), Kind::Conflict);
        assert_eq!(to.read(&root), "the keys of another CA");
        let password = from.root().at(PLACE).join("secrets/intermediate_password");
        fs::write(password, "wrong").expect("a file");
        let refused = copy_ca(&from, &bare(), "").expect_err("it cannot sign");
        assert_eq!(refused.0.kind(), Kind::CaUnavailable);
    }
}
