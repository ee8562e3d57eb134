//! Creates a CA certificate and its key with the step CLI, and installs them together.
//!
//! The pair is created in a temporary directory, which is renamed when it is complete. From then
//! on, an interrupted run only has to finish moving the files. An existing key is never
//! regenerated, because a new root would invalidate everything that the CA has signed. The
//! intermediate can be replaced on request: members trust only the root, and each certificate
//! carries its own intermediate.

use std::{
    fs::{self, Permissions},
    io,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    time::Duration,
};

use crate::{
    failure::Failed,
    files::{atomic, record, root::Root},
    proto::failure::Kind,
    secret::Secret,
    system::command,
};

/// step needs well under a second for a P-256 key.
const TIMEOUT: Duration = Duration::from_mins(1);

/// One level of the CA hierarchy.
pub(super) struct Stage<'a> {
    /// `root` or `intermediate`.
    pub(super) name: &'a str,
    pub(super) subject: String,
    pub(super) lifetime_hours: u32,
    /// The level that signs this one.
    pub(super) issuer: Option<&'a str>,
    /// The level that this one signs. Once that exists, this level's key is optional.
    pub(super) issues: Option<&'a str>,
    /// Whether to replace an existing pair.
    pub(super) is_renewed: bool,
}

struct Paths {
    certificate: PathBuf,
    key: PathBuf,
    password: PathBuf,
    /// The directory that step writes to.
    unfinished: PathBuf,
    /// Its name while the complete pair is being moved into place.
    complete: PathBuf,
}

fn paths(place: &Path, stage: &str) -> Paths {
    Paths {
        certificate: place.join(format!("certs/{stage}_ca.crt")),
        key: place.join(format!("secrets/{stage}_ca_key")),
        password: place.join(format!("secrets/{stage}_password")),
        unfinished: place.join(format!("secrets/.{stage}.new")),
        complete: place.join(format!("secrets/.{stage}.complete")),
    }
}

/// The host paths of the intermediate's missing files. The CA cannot sign without them, and they
/// cannot be regenerated.
pub(crate) fn missing_files(root: &Root, directory: &str) -> Vec<String> {
    let paths = paths(Path::new(directory), "intermediate");
    [paths.certificate, paths.key, paths.password]
        .iter()
        .map(|path| path.display().to_string())
        .filter(|path| !root.at(path).exists())
        .collect()
}

/// Creates the pair if it is missing or is to be renewed. Returns whether it did.
pub(super) fn create(place: &Path, step: &str, stage: &Stage<'_>) -> Result<bool, Failed> {
    let paths = paths(place, stage.name);
    if paths.complete.exists() {
        move_into_place(&paths)?;
        return Ok(true);
    }
    match (paths.certificate.exists(), paths.key.exists()) {
        (true, true) if stage.is_renewed => check_password_exists(&paths)?,
        (true, true) => return check_password_exists(&paths).map(|()| false),
        (false, false) => {}
        // The root key may be kept offline once the intermediate exists.
        (true, false) if stage.issues.is_some_and(|below| is_complete(place, below)) => {
            return Ok(false);
        }
        (true, false) => return Err(incomplete_pair(&paths.key, &paths.certificate)),
        (false, true) => return Err(incomplete_pair(&paths.certificate, &paths.key)),
    }
    if !paths.password.exists() {
        atomic::write(&paths.password, Secret::random(32).expose(), record::root_ids(), 0o400)?;
    }
    let failed = |path: &Path, error: &io::Error| Failed::io("creating", path, error);
    match fs::remove_dir_all(&paths.unfinished) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            return Err(failed(&paths.unfinished, &error));
        }
        _ => {}
    }
    fs::create_dir(&paths.unfinished).map_err(|error| failed(&paths.unfinished, &error))?;
    run_step(place, step, stage, &paths)?;
    // step does not sync its files. After a power cut, an empty key would be installed as complete.
    ["key", "certificate"]
        .iter()
        .try_for_each(|name| fs::File::open(paths.unfinished.join(name))?.sync_all())
        .and_then(|()| atomic::sync_directory(&paths.unfinished))
        .and_then(|()| atomic::rename(&paths.unfinished, &paths.complete))
        .map_err(|error| failed(&paths.complete, &error))?;
    move_into_place(&paths)?;
    Ok(true)
}

fn is_complete(place: &Path, stage: &str) -> bool {
    let paths = paths(place, stage);
    paths.certificate.exists() && paths.key.exists()
}

fn run_step(place: &Path, step: &str, stage: &Stage<'_>, new: &Paths) -> Result<(), Failed> {
    let text = |path: &Path| path.display().to_string();
    let certificate = text(&new.unfinished.join("certificate"));
    let key = text(&new.unfinished.join("key"));
    let profile = format!("{}-ca", stage.name);
    let password = text(&new.password);
    let lifetime = format!("{}h", stage.lifetime_hours);
    let mut arguments = vec!["certificate", "create", &stage.subject, &certificate, &key];
    arguments.extend(["--profile", &profile, "--not-after", &lifetime]);
    arguments.extend(["--kty", "EC", "--curve", "P-256", "--password-file", &password]);
    let issuer = stage.issuer.map(|issuer| {
        let issuer = paths(place, issuer);
        [text(&issuer.certificate), text(&issuer.key), text(&issuer.password)]
    });
    if let Some([certificate, key, password]) = &issuer {
        arguments.extend(["--ca", certificate, "--ca-key", key, "--ca-password-file", password]);
    }
    // Keep step from reading the user's own configuration.
    let home = text(&new.unfinished);
    command::run_with(step, &arguments, &[("STEPPATH", &home), ("HOME", &home)], TIMEOUT)
        .map(|_| ())
}

/// Moves a complete pair into place, key first. Files that were already moved are skipped.
fn move_into_place(paths: &Paths) -> Result<(), Failed> {
    for (name, to, mode) in [("key", &paths.key, 0o400), ("certificate", &paths.certificate, 0o444)]
    {
        let from = paths.complete.join(name);
        if from.exists() {
            fs::set_permissions(&from, Permissions::from_mode(mode))
                .and_then(|()| fs::File::open(&from)?.sync_all())
                .and_then(|()| fs::rename(&from, to))
                .and_then(|()| to.parent().map_or(Ok(()), atomic::sync_directory))
                .map_err(|error| Failed::io("writing", to, &error))?;
        }
    }
    fs::remove_dir_all(&paths.complete)
        .map_err(|error| Failed::io("removing", &paths.complete, &error))
}

fn incomplete_pair(missing: &Path, existing: &Path) -> Failed {
    let missing = missing.display();
    let existing = existing.display();
    Failed::new(
        Kind::NotFound,
        missing.to_string(),
        format!("{missing} is missing, although {existing} exists"),
    )
    .hint(
        "Restore it from a standby or a backup. Generating a new one would invalidate every \
         certificate of this CA.",
    )
}

fn check_password_exists(paths: &Paths) -> Result<(), Failed> {
    if paths.password.exists() { Ok(()) } else { Err(incomplete_pair(&paths.password, &paths.key)) }
}

#[cfg(test)]
mod tests {
    use property::assert_error;

    use super::*;

    /// An empty CA directory, and the paths of `stage` in it.
    fn place(stage: &str) -> (tempfile::TempDir, Paths) {
        let directory = tempfile::tempdir().expect("a directory");
        for sub in ["certs", "secrets"] {
            fs::create_dir(directory.path().join(sub)).expect("a directory");
        }
        let paths = paths(directory.path(), stage);
        (directory, paths)
    }

    fn stage() -> Stage<'static> {
        Stage {
            name: "root",
            subject: "Root".to_owned(),
            lifetime_hours: 1,
            issuer: None,
            issues: Some("intermediate"),
            is_renewed: false,
        }
    }

    #[test]
    fn never_regenerates_half_of_a_pair() {
        let (directory, paths) = place("root");
        fs::write(&paths.key, "key").expect("a file");
        let failed = create(directory.path(), "/bin/false", &stage()).expect_err("incomplete");
        assert_eq!(failed.0.kind(), Kind::NotFound);
        assert_eq!(fs::read(&paths.key).expect("untouched"), b"key");
        fs::write(&paths.certificate, "certificate").expect("a file");
        assert_error(create(directory.path(), "/bin/false", &stage()), "root_password is missing");
        fs::write(&paths.password, "password").expect("a file");
        assert!(!create(directory.path(), "/bin/false", &stage()).expect("whole"));
    }

    #[test]
    fn the_root_key_may_be_kept_offline() {
        let (directory, root) = place("root");
        let below = paths(directory.path(), "intermediate");
        fs::write(&root.certificate, "certificate").expect("a file");
        let create = || create(directory.path(), "/bin/false", &stage());
        let failed = create().expect_err("nothing was signed yet");
        assert_eq!(failed.0.kind(), Kind::NotFound);
        fs::write(&below.certificate, "certificate").expect("a file");
        fs::write(&below.key, "key").expect("a file");
        assert!(!create().expect("whole"));
        assert!(!root.key.exists());
    }

    #[test]
    fn resumes_an_interrupted_move() {
        let (directory, paths) = place("root");
        // The key has already been moved, but the certificate has not.
        fs::create_dir(&paths.complete).expect("a directory");
        fs::write(&paths.key, "key").expect("a file");
        fs::write(&paths.password, "password").expect("a file");
        fs::write(paths.complete.join("certificate"), "certificate").expect("a file");
        assert!(create(directory.path(), "/bin/false", &stage()).expect("continued"));
        assert_eq!(fs::read(&paths.certificate).expect("moved"), b"certificate");
        assert!(!paths.complete.exists());
    }
}
