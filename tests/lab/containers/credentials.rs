//! A lab's credentials: one SSH key, and one password for sudo.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use crate::command::{self, run};
use crate::containers::root;

/// A key or password could not be created.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("failed to create the lab's SSH key")]
    Key { source: command::Error },
    #[error("failed to read {RANDOM}")]
    Random { source: io::Error },
    #[error("failed to store the sudo password")]
    Password { source: root::Error },
}

/// A source of 122 random bits as text.
const RANDOM: &str = "/proc/sys/kernel/random/uuid";

/// Private key in a lab's directory; the public one has `.pub` appended.
pub(crate) fn key_file(lab_directory: &Path) -> PathBuf {
    lab_directory.join("id_ed25519")
}

/// The file with the sudo password, in a lab's directory.
pub(crate) fn password_file(lab_directory: &Path) -> PathBuf {
    lab_directory.join("sudo_password")
}

/// Creates the key of the lab `name`.
pub(crate) fn generate_key(lab_directory: &Path, name: &str) -> Result<(), Error> {
    let key = key_file(lab_directory).display().to_string();
    let comment = format!("etcd-lab-{name}");
    run(&["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", &comment, "-f", &key])
        .map_err(|source| Error::Key { source })?;
    Ok(())
}

/// Creates the password, if the lab has none.
pub(crate) fn ensure_password(lab_directory: &Path) -> Result<(), Error> {
    let path = password_file(lab_directory);
    if path.exists() {
        return Ok(());
    }
    let random = fs::read_to_string(RANDOM).map_err(|source| Error::Random { source })?;
    root::write_file(&path, 0o600, &random).map_err(|source| Error::Password { source })
}
