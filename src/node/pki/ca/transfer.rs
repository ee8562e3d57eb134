//! All that makes a CA, on its way to another host.
//!
//! The helper there offers a key of its memory, the one here seals for it, and the provider carries what it cannot read
//! (`docs/adr/0015-keys-between-hosts.md`).

use std::{
    collections::{BTreeMap, HashMap},
    fs::{self, DirBuilder},
    io::Read as _,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
    sync::LazyLock,
};

use store::Transient;

use super::{
    INTERMEDIATE, PROVISIONER_KEY, ROOT,
    consumers::REGISTER,
    initialise,
    permissions::{self, FILES},
    signing_key::{INTERMEDIATE_PAIR, Pair, ROOT_PAIR, signs, trial},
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
};

/// Parts of the keys as sentences call them. Passwords are hashed with what they open: alone they could be guessed.
const PARTS: [(&str, &[&str]); 4] = [
    ("root", &[ROOT]),
    (
        "key of the root",
        &["secrets/root_ca_key", "secrets/root_password"],
    ),
    (
        "intermediate",
        &[
            INTERMEDIATE,
            "secrets/intermediate_ca_key",
            "secrets/intermediate_password",
        ],
    ),
    ("provisioner key", &[PROVISIONER_KEY]),
];

/// More than all files of a CA have together, so that no copy is left behind in memory by one that grows.
const ROOM: usize = 1 << 20;

/// Ends with this process, which serves one run of one provider.
static OFFERED: LazyLock<Transient> = LazyLock::new(Transient::generate);

/// The recipient for sealing keys that come here.
pub(crate) fn offer() -> String {
    OFFERED.recipient()
}

/// SHA-256 of each part that is there, hex.
pub(crate) fn parts(place: &Path) -> HashMap<String, String> {
    let hash = |files: &[&str]| {
        let mut running = digest::Running::new();
        for file in files {
            let content = bounded::read(&place.join(file)).ok()?;
            running.update(Secret::new(content.bytes).expose());
        }
        Some(running.finish())
    };
    let parts = PARTS.iter();
    parts
        .filter_map(|(name, files)| Some(((*name).to_owned(), hash(files)?)))
        .collect()
}

/// All files that make a CA, below its directory, with their modes.
fn all() -> impl Iterator<Item = (&'static str, u32)> {
    FILES.iter().copied().chain([(REGISTER, 0o600)])
}

/// A tar archive of all that makes the CA in a directory. The key of the root may be kept elsewhere.
pub(crate) fn pack(place: &Path) -> Result<Secret, Failed> {
    let mut archive = tar::Builder::new(Vec::with_capacity(ROOM));
    for (name, mode) in all() {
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
    packed
        .map(Secret::new)
        .map_err(|error| Failed::io("packing", place, &error))
}

/// Seals the CA of a directory for a helper that offered its key.
pub(crate) fn seal(root: &Root, request: &SealCaRequest) -> Result<SealCaResponse, Failed> {
    let place = root.wanted(&request.ca_directory)?;
    trial(&place).map_err(|why| {
        let message = format!("the CA in {} cannot sign: {why}", request.ca_directory);
        Failed::new(Kind::CaUnavailable, &request.ca_directory, message)
    })?;
    let packed = pack(&place)?;
    let sealed = store::seal(packed.expose(), std::slice::from_ref(&request.recipient));
    let sealed = sealed.map_err(|error| Failed::invalid("recipient", error.to_string()))?;
    Ok(SealCaResponse {
        sealed: sealed.into(),
    })
}

/// Puts a CA in place that was sealed for this helper. Nothing is replaced by what could not sign, or by another CA.
pub(crate) fn place(
    root: &Root,
    request: &PlaceCaRequest,
    operator: &str,
) -> Result<PlaceCaResponse, Failed> {
    let directory = &request.ca_directory;
    let opened = OFFERED.open(&request.sealed).map_err(|error| {
        // The connection was cut since, and this is another helper.
        Failed::new(
            Kind::NotYet,
            directory,
            format!("the keys cannot be read: {error}"),
        )
    })?;
    let files = unpack(directory, &Secret::new(opened))?;
    check(directory, &files, &request.root_fingerprint)?;
    let place = root.wanted(directory)?;
    let _lock = initialise::lock(root, directory, operator)?;
    refuse_another(&place, directory, &files)?;
    let owner = [&request.owner, &request.id, directory];
    initialise::enter(root, &place, owner, false, operator)?;
    let service = permissions::group(root, directory);
    permissions::make_directories(&place, service)?;
    let kept = kept(root, directory);
    let mut outcome = Outcome::NotNeeded;
    // ca.json is written anew here, and the ledger has its hash.
    for (name, mode) in all().filter(|(name, _)| *name != super::CONFIGURATION) {
        let (path, Some(content)) = (place.join(name), files.get(name)) else {
            continue;
        };
        let present = bounded::read(&path).map(|content| Secret::new(content.bytes));
        if let Ok(present) = present {
            if present.expose() == content.expose() {
                continue;
            }
            // The register changes with each cluster, and nothing is lost with it.
            if name != REGISTER {
                keep(&path, &kept.join(name))?;
            }
        }
        atomic::write(
            &path,
            content.expose(),
            permissions::ids(mode, service),
            mode,
        )?;
        outcome = Outcome::Updated;
    }
    Ok(PlaceCaResponse {
        outcome: outcome.into(),
    })
}

/// Where files of a CA go that a copy replaces: beside the directories of CAs that were removed.
fn kept(root: &Root, directory: &str) -> PathBuf {
    let (parent, name) = directory.rsplit_once('/').unwrap_or_default();
    let time = clock::stamp(clock::now_ms());
    root.at(&format!("{parent}/deleted/{name}-{time}"))
}

/// Gives a file a second name for root alone, before another one takes the first: what a copy replaces may be the last of
/// its kind.
fn keep(path: &Path, kept: &Path) -> Result<(), Failed> {
    let directory = kept.parent().unwrap_or(kept);
    let made = DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(directory);
    made.and_then(|()| fs::hard_link(path, kept))
        .map_err(|error| Failed::io("keeping", path, &error))
}

type Files = BTreeMap<&'static str, Secret>;

/// Files of an archive by name. Any other name in it is refused: a path out of an archive could lead anywhere.
fn unpack(directory: &str, packed: &Secret) -> Result<Files, Failed> {
    let broken = |why: String| {
        let message = format!("the archive for {directory} cannot be used: {why}");
        Failed::new(Kind::ChecksumMismatch, directory, message)
    };
    let mut files = Files::new();
    let mut archive = tar::Archive::new(packed.expose());
    let entries = archive
        .entries()
        .map_err(|error| broken(error.to_string()))?;
    for entry in entries {
        let mut entry = entry.map_err(|error| broken(error.to_string()))?;
        let path = entry.path().map_err(|error| broken(error.to_string()))?;
        let known = all().find(|(name, _)| Path::new(name) == path);
        let (name, _) = known.ok_or_else(|| broken(format!("it holds {}", path.display())))?;
        let mut content =
            Vec::with_capacity(usize::try_from(entry.size()).unwrap_or(ROOM).min(ROOM));
        entry
            .read_to_end(&mut content)
            .map_err(|error| broken(error.to_string()))?;
        files.insert(name, Secret::new(content));
    }
    Ok(files)
}

/// Signs with the keys of an archive, and leaves nothing of them.
pub(crate) fn try_packed(packed: &Secret) -> Result<(), Failed> {
    check("a backup", &unpack("a backup", packed)?, "")
}

/// Tries the keys before anything is replaced.
fn check(directory: &str, files: &Files, fingerprint: &str) -> Result<(), Failed> {
    let refused = |why: String| {
        let message = format!("the keys for {directory} are refused: {why}");
        Failed::new(Kind::ChecksumMismatch, directory, message)
    };
    let text = |name: &str| {
        let content = files.get(name).map(Secret::expose).unwrap_or_default();
        std::str::from_utf8(content).unwrap_or_default()
    };
    let root =
        x509::first_in_pem(text(ROOT)).ok_or_else(|| refused("there is no root".to_owned()))?;
    let found = digest::bytes(&root);
    if !fingerprint.is_empty() && found != fingerprint {
        let why = format!("their root is {found}, but the trusted root is {fingerprint}");
        return Err(refused(why));
    }
    x509::leads_to(text(INTERMEDIATE).as_bytes(), &root).map_err(refused)?;
    let parts = |name: &str| files.get(name).map(Secret::expose).unwrap_or_default();
    let tried = |pair: &Pair| {
        let certificate = text(pair.certificate);
        signs(pair, certificate, parts(pair.key), parts(pair.password))
    };
    tried(&INTERMEDIATE_PAIR).map_err(refused)?;
    // A root key kept elsewhere is tried there.
    if files.contains_key(ROOT_PAIR.key) {
        tried(&ROOT_PAIR).map_err(refused)?;
    }
    Ok(())
}

/// Refuses to replace the keys of another CA: they may be the only ones.
fn refuse_another(place: &Path, directory: &str, files: &Files) -> Result<(), Failed> {
    let present = bounded::read(&place.join(ROOT)).ok();
    let is_other = present.is_some_and(|present| {
        files
            .get(ROOT)
            .is_none_or(|new| new.expose() != present.bytes)
    });
    if !is_other {
        return Ok(());
    }
    let message = format!("{directory} holds the keys of another CA");
    Err(
        Failed::new(Kind::Conflict, directory, message).hint(format!(
            "If you no longer need them, move {directory} away on this host, and apply again."
        )),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        pki::ca::signing_key::tests::files as sample, system::command::on_a_thread,
        test_host::TestHost,
    };

    const PLACE: &str = "/etc/step-ca";

    /// A host with the user of step-ca.
    fn bare() -> TestHost {
        let host = TestHost::new();
        let row = format!(
            "step-ca:x:1:{}::/:/bin/false\n",
            crate::files::record::root_ids().gid
        );
        let table = host.read("/etc/passwd");
        host.write("/etc/passwd", &format!("{table}{row}"));
        let gid = crate::files::record::root_ids().gid;
        host.write("/etc/group", &format!("step-ca:x:{gid}:\n"));
        host
    }

    /// The same with a CA.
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

    fn carry(from: &TestHost, to: &TestHost, root_fingerprint: &str) -> Result<Outcome, Failed> {
        let request = SealCaRequest {
            ca_directory: PLACE.to_owned(),
            recipient: offer(),
        };
        let sealed = seal(from.root(), &request)?.sealed;
        let key = from.read(&format!("{PLACE}/secrets/intermediate_ca_key"));
        let substance = key.lines().nth(4).expect("a line").as_bytes();
        assert!(
            !sealed
                .windows(substance.len())
                .any(|part| part == substance)
        );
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
    fn another_host_has_the_same_keys_and_they_can_sign() {
        let (from, to) = (active(), bare());
        let of = |host: &TestHost| parts(&host.root().at(PLACE));
        assert!(of(&to).is_empty());
        assert_eq!(carry(&from, &to, "").expect("carried"), Outcome::Updated);
        assert_eq!(of(&from), of(&to));
        assert_eq!(of(&to).len(), 3, "the key of the root is kept elsewhere");
        assert_eq!(trial(&to.root().at(PLACE)), Ok(()));
        assert_eq!(permissions::exposed(to.root(), PLACE), Vec::<String>::new());
        assert!(
            !to.exists(&format!("{PLACE}/config/ca.json")),
            "it is written there"
        );
        assert_eq!(carry(&from, &to, "").expect("again"), Outcome::NotNeeded);
        assert!(!to.exists("/etc/deleted"));
    }

    #[test]
    fn what_a_copy_replaces_is_kept_for_root() {
        let (from, to) = (active(), bare());
        carry(&from, &to, "").expect("the first copy");
        let key = format!("{PLACE}/{PROVISIONER_KEY}");
        to.write(&key, "another key");
        to.write(&format!("{PLACE}/{REGISTER}"), "{ }");
        assert_eq!(carry(&from, &to, "").expect("carried"), Outcome::Updated);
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
    fn a_copy_whose_root_could_not_sign_is_refused() {
        let (from, [_, _, key, password]) = (active(), sample());
        // The intermediate stands for a root of its own.
        let intermediate = from.read(&format!("{PLACE}/{INTERMEDIATE}"));
        from.write(&format!("{PLACE}/{ROOT}"), &intermediate);
        from.write(&format!("{PLACE}/{}", ROOT_PAIR.key), key.1);
        let root_password = format!("{PLACE}/{}", ROOT_PAIR.password);
        from.write(&root_password, password.1);
        carry(&from, &bare(), "").expect("a whole CA");
        from.write(&root_password, "wrong");
        let refused = carry(&from, &bare(), "").expect_err("its root cannot sign");
        assert!(
            refused
                .to_string()
                .contains("secrets/root_password does not open"),
            "{refused}"
        );
    }

    #[test]
    fn nothing_is_replaced_by_what_nobody_trusts_or_what_cannot_sign() {
        let (from, to) = (active(), active());
        assert!(carry(&from, &to, "f00d").is_err(), "another root");
        let root = format!("{PLACE}/{ROOT}");
        to.write(&root, "the keys of another CA");
        let refused = carry(&from, &to, "").expect_err("another CA");
        assert_eq!(refused.0.kind(), Kind::Conflict);
        assert_eq!(to.read(&root), "the keys of another CA");
        let password = from.root().at(PLACE).join("secrets/intermediate_password");
        fs::write(password, "wrong").expect("a file");
        let torn = carry(&from, &bare(), "").expect_err("it cannot sign");
        assert_eq!(torn.0.kind(), Kind::CaUnavailable);
    }
}
