//! Binaries from upstream releases and conda-forge, which save a build from source.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use flate2::read::GzDecoder;
use sha2::{Digest, Sha256};

use crate::command::{self, command};
use crate::platform::Architecture;
use crate::repository;

/// Replaces `https://github.com` in the URLs of releases. An empty value disables these downloads.
const RELEASES_VARIABLE: &str = "ETCD_LAB_RELEASES";
/// The checksums that the provider pins.
const PINNED: &str = "src/etcd/planner/release/archives.sha256";
/// The downloaded archive, beside the `bin` directory.
pub(crate) const ARCHIVE: &str = "release.tar.gz";

/// A prebuilt binary is not available.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// curl or micromamba failed.
    #[error(transparent)]
    Command(#[from] command::Error),
    #[error("failed to read or write {}: {source}", path.display())]
    File { path: PathBuf, source: io::Error },
    /// The archive is not the published one.
    #[error("the SHA-256 of {archive} is {actual}, which is not its published checksum")]
    Checksum { archive: String, actual: String },
}

/// A release archive on GitHub.
#[derive(Debug)]
pub(crate) struct Download {
    /// The URL of the release's files.
    base: String,
    archive: String,
    /// The release's checksum file, for an archive that the provider does not pin.
    checksums: Option<String>,
    binaries: &'static [&'static str],
}

impl Download {
    /// The upstream archive of a binary, if the lab knows one.
    pub(crate) fn of(name: &str, version: &str, architecture: Architecture) -> Option<Self> {
        let origin = std::env::var(RELEASES_VARIABLE);
        let origin = origin.as_deref().unwrap_or("https://github.com");
        Self::at(origin, name, version, architecture).filter(|_| !origin.is_empty())
    }

    /// Whether releases come from where the provider downloads them by default.
    pub(crate) fn uses_default_origin() -> bool {
        std::env::var_os(RELEASES_VARIABLE).is_none()
    }

    fn at(origin: &str, name: &str, version: &str, architecture: Architecture) -> Option<Self> {
        let (project, binaries): (_, &[&str]) = match name {
            "etcd" => ("etcd-io/etcd", &["etcd", "etcdctl", "etcdutl"]),
            "step-ca" => ("smallstep/certificates", &["step-ca"]),
            "step" => ("smallstep/cli", &["step"]),
            "tofu" => ("opentofu/opentofu", &["tofu"]),
            _ => return None,
        };
        Some(Self {
            base: format!("{origin}/{project}/releases/download/v{version}"),
            archive: archive_name(name, version, architecture),
            checksums: (name == "tofu").then(|| format!("tofu_{version}_SHA256SUMS")),
            binaries,
        })
    }

    /// Downloads and verifies the archive into `directory`, and extracts its binaries into
    /// `directory/bin`.
    pub(crate) fn fetch(&self, directory: &Path) -> Result<(), Error> {
        let path = directory.join(ARCHIVE);
        command::long(&self.archive, self.curl(&self.archive).arg("-o").arg(&path))?;
        let checksums = if let Some(file) = &self.checksums {
            command::output(&mut self.curl(file))?
        } else {
            let pinned = repository::root().join(PINNED);
            fs::read_to_string(&pinned).map_err(failed(&pinned))?
        };
        let actual = hex::encode(Sha256::digest(fs::read(&path).map_err(failed(&path))?));
        let expected = [actual.as_str(), &self.archive];
        if !checksums.lines().any(|line| line.split_whitespace().eq(expected)) {
            let archive = self.archive.clone();
            return Err(Error::Checksum { archive, actual });
        }
        self.extract(&path, &directory.join("bin")).map_err(failed(&path))
    }

    fn curl(&self, file: &str) -> std::process::Command {
        let mut curl = command(&["curl", "--fail", "--silent", "--show-error", "--location"]);
        curl.args(["--connect-timeout", "10", "--max-time", "900"]);
        curl.arg(format!("{}/{file}", self.base));
        curl
    }

    fn extract(&self, archive: &Path, into: &Path) -> io::Result<()> {
        let mut missing = self.binaries.to_vec();
        for entry in tar::Archive::new(GzDecoder::new(File::open(archive)?)).entries()? {
            let mut entry = entry?;
            let path = entry.path()?.into_owned();
            let index = missing.iter().position(|name| path.ends_with(name));
            if let Some(index) = index.filter(|_| entry.header().entry_type().is_file()) {
                let mut file = File::create(into.join(missing.swap_remove(index)))?;
                io::copy(&mut entry, &mut file)?;
                file.set_permissions(fs::Permissions::from_mode(0o755))?;
            }
        }
        match missing.first() {
            None => Ok(()),
            Some(name) => Err(io::Error::other(format!("it does not contain {name}"))),
        }
    }
}

/// The file name of a program's release archive.
pub(crate) fn archive_name(name: &str, version: &str, architecture: Architecture) -> String {
    match name {
        "etcd" => format!("etcd-v{version}-linux-{architecture}.tar.gz"),
        "tofu" => format!("tofu_{version}_linux_{architecture}.tar.gz"),
        _ => format!("{name}_linux_{version}_{architecture}.tar.gz"),
    }
}

/// Installs `packages` (`name=version ...`) with micromamba, and copies their static `binaries`
/// into `directory/bin`.
pub(crate) fn from_conda_forge(
    packages: &str,
    binaries: &[&str],
    directory: &Path,
) -> Result<(), Error> {
    let prefix = directory.join("environment");
    let mut micromamba = command(&["micromamba", "create", "--yes", "--quiet", "--no-deps"]);
    micromamba.args(["--override-channels", "--channel", "conda-forge"]);
    micromamba.args(packages.split_whitespace());
    command::long(packages, micromamba.arg("--prefix").arg(&prefix))?;
    for binary in binaries {
        let installed = prefix.join("bin").join(binary);
        fs::copy(&installed, directory.join("bin").join(binary)).map_err(failed(&installed))?;
    }
    fs::remove_dir_all(&prefix).map_err(failed(&prefix))
}

fn failed(path: &Path) -> impl FnOnce(io::Error) -> Error {
    let path = path.to_owned();
    move |source| Error::File { path, source }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Publishes a release of `name` below `origin` whose archive holds `files`, and fetches it.
    fn fetch(name: &str, files: &[&str], lists_checksum: bool) -> Result<Vec<u8>, Error> {
        let origin = tempfile::tempdir().expect("a directory");
        let url = format!("file://{}", origin.path().display());
        let download = Download::at(&url, name, "3.5.35", Architecture::Amd64);
        let download = download.expect("a known program");
        let release = Path::new(download.base.trim_start_matches("file://"));
        let encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        let mut tar = tar::Builder::new(encoder);
        for file in files {
            crate::peers::archive::append(&mut tar, file, 0o755, file.as_bytes())
                .expect("an entry");
        }
        let bytes = tar.into_inner().and_then(flate2::write::GzEncoder::finish);
        let bytes = bytes.expect("an archive");
        fs::create_dir_all(release).expect("a release");
        fs::write(release.join(&download.archive), &bytes).expect("an archive");
        let sha256 = hex::encode(Sha256::digest(if lists_checksum { &bytes[..] } else { b"" }));
        let checksums = download.checksums.as_deref().unwrap_or("SHA256SUMS");
        let line = format!("{sha256}  {}\n", download.archive);
        fs::write(release.join(checksums), line).expect("checksums");
        fs::create_dir(origin.path().join("bin")).expect("a directory");
        download.fetch(origin.path())?;
        Ok(fs::read(origin.path().join("bin").join(name)).expect("the binary"))
    }

    #[test]
    #[ignore = "needs curl; runs in `cargo lab test`"]
    fn extracts_the_binaries_of_a_verified_archive() {
        let binary = fetch("tofu", &["README.md", "tofu"], true).expect("a download");
        assert_eq!(binary, b"tofu");
        let error = fetch("tofu", &["README.md"], true).expect_err("no binary");
        assert!(error.to_string().contains("does not contain tofu"), "{error}");
    }

    #[test]
    #[ignore = "needs curl; runs in `cargo lab test`"]
    fn rejects_an_archive_that_is_not_the_published_one() {
        let tampered = fetch("tofu", &["tofu"], false);
        assert!(matches!(tampered, Err(Error::Checksum { .. })), "{tampered:?}");
        // The checksum file beside the archive does not override a pinned checksum.
        let unpinned = fetch("etcd", &["etcd", "etcdctl", "etcdutl"], true);
        assert!(matches!(unpinned, Err(Error::Checksum { .. })), "{unpinned:?}");
    }
}
