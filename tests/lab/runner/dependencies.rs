//! Keeps a copy of the compiled third-party crates in the lab's home, so that a fresh clone
//! compiles only this project.
//!
//! Cargo checks each copied crate against its fingerprint. The project's own crates are never
//! copied, because cargo would mistake those of another checkout for unchanged ones.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use sha2::{Digest, Sha256};

use crate::command::{self, command};
use crate::home::Home;
use crate::progress;
use crate::repository;

/// The copy is replaced when one of these changes.
const INPUTS: [&str; 4] = [".cargo/config.toml", "Cargo.lock", "Cargo.toml", "rust-toolchain.toml"];
const KEY_FILE: &str = "key";
/// Cargo keeps the fingerprints and files of each package in `build/<package>`.
const PACKAGES: &str = "build";

/// The copy for one target directory.
#[derive(Debug)]
pub(crate) struct Dependencies<'a> {
    pub(crate) home: &'a Home,
    pub(crate) target: PathBuf,
    /// The directories of the profile below `target`: that of build scripts and macros, then that
    /// of the other crates.
    pub(crate) profiles: [PathBuf; 2],
}

impl Dependencies<'_> {
    /// Fills a target directory that has no build yet. A failure only costs time.
    pub(crate) fn restore(&self) {
        let kept = self.home.dependencies();
        let restore = || {
            let _lock = self.home.lock("dependencies").map_err(io::Error::other)?;
            if kept.join(KEY_FILE).exists() && !self.target.join(&self.profiles[1]).exists() {
                progress::log("copying the dependencies that an earlier build compiled");
                self.copy_all(&kept, &self.target, &[])?;
            }
            Ok(())
        };
        report(restore());
    }

    /// Copies every crate except those of the packages in `own`, unless the copy is current.
    pub(crate) fn keep(&self, own: &[String]) {
        let kept = self.home.dependencies();
        let keep = || {
            let mut hash = Sha256::new();
            for file in INPUTS {
                hash.update(fs::read(repository::root().join(file))?);
            }
            let key = hex::encode(hash.finalize());
            let _lock = self.home.lock("dependencies").map_err(io::Error::other)?;
            if fs::read_to_string(kept.join(KEY_FILE)).is_ok_and(|known| known == key) {
                return Ok(());
            }
            if kept.exists() {
                fs::remove_dir_all(&kept)?;
            }
            self.copy_all(&self.target, &kept, own)?;
            fs::write(kept.join(KEY_FILE), key)
        };
        report(keep());
    }

    fn copy_all(&self, from: &Path, to: &Path, except: &[String]) -> io::Result<()> {
        self.profiles
            .iter()
            .try_for_each(|profile| copy(&from.join(profile), &to.join(profile), except))
    }
}

fn report(result: io::Result<()>) {
    if let Err(error) = result {
        progress::log(&format!("the compiled dependencies were not copied: {error}"));
    }
}

fn copy(from: &Path, to: &Path, except: &[String]) -> io::Result<()> {
    // An interrupted copy must not leave a fingerprint whose files are incomplete.
    let partial = to.join("build.partial");
    fs::create_dir_all(&partial)?;
    // Cargo compares modification times, which `-p` preserves.
    let mut cp = command(&["cp", "-Rpf", "--"]);
    for entry in fs::read_dir(from.join(PACKAGES))? {
        let entry = entry?;
        if !except.iter().any(|own| entry.file_name() == **own) {
            cp.arg(entry.path());
        }
    }
    command::output(cp.arg(&partial)).map_err(io::Error::other)?;
    fs::rename(partial, to.join(PACKAGES))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_third_party_crates_with_their_times_and_none_of_our_own() -> io::Result<()> {
        let (from, to) = (tempfile::tempdir()?, tempfile::tempdir()?);
        let theirs = ["build/aws-lc-sys/1a/fingerprint/lib", "build/aws-lc-sys/1a/out/a.o"];
        let ours = ["build/tf-plugin/2b/fingerprint/lib", "build/tf-plugin/2b/out/layer-2b"];
        for file in theirs.iter().chain(&ours).map(|file| from.path().join(file)) {
            fs::create_dir_all(file.parent().expect("a directory"))?;
            fs::File::create(file)?.set_modified(std::time::UNIX_EPOCH)?;
        }
        copy(from.path(), to.path(), &["tf-plugin".to_owned()])?;
        for file in theirs {
            assert_eq!(to.path().join(file).metadata()?.modified()?, std::time::UNIX_EPOCH);
        }
        assert!(ours.iter().all(|file| !to.path().join(file).exists()));
        Ok(())
    }
}
