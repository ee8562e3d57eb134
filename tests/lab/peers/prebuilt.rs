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
pub(crate) const GITHUB: &str = "https://github.com";
/// The checksums that the provider pins, and those of the other peers.
const PINNED: [&str; 2] =
    ["src/etcd/planner/release/archives.sha256", "tests/lab/peers/archives.sha256"];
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
    #[error("no checksum is pinned or published for {0}")]
    NoChecksum(String),
}

/// A release archive on GitHub.
#[derive(Debug)]
pub(crate) struct Download {
    /// The URL of the release's files.
    base: String,
    archive: String,
    /// The release's checksum file, if the project publishes one.
    checksums: Option<String>,
    binaries: &'static [&'static str],
}

impl Download {
    /// The upstream archive of a binary, if the lab knows one.
    pub(crate) fn of(name: &str, version: &str, architecture: Architecture) -> Option<Self> {
        Self::at(&origin()?, name, version, architecture)
    }

    /// Whether releases come from where the provider downloads them by default.
    pub(crate) fn uses_default_origin() -> bool {
        std::env::var_os(RELEASES_VARIABLE).is_none()
    }

    fn at(origin: &str, name: &str, version: &str, architecture: Architecture) -> Option<Self> {
        let (project, binaries): (_, &[&str]) = match name {
            "age" => ("FiloSottile/age", &["age", "age-keygen"]),
            "etcd" => ("etcd-io/etcd", &["etcd", "etcdctl", "etcdutl"]),
            "step-ca" => ("smallstep/certificates", &["step-ca"]),
            "step" => ("smallstep/cli", &["step"]),
            "tofu" => ("opentofu/opentofu", &["tofu"]),
            "versitygw" => ("versity/versitygw", &["versitygw"]),
            _ => return None,
        };
        let checksums = match name {
            "age" => None,
            "etcd" => Some("SHA256SUMS".to_owned()),
            "tofu" => Some(format!("tofu_{version}_SHA256SUMS")),
            _ => Some("checksums.txt".to_owned()),
        };
        Some(Self {
            base: format!("{origin}/{project}/releases/download/v{version}"),
            archive: archive_name(name, version, architecture),
            checksums,
            binaries,
        })
    }

    /// Downloads and verifies the archive into `directory`, and extracts its binaries into
    /// `directory/bin`.
    pub(crate) fn fetch(&self, directory: &Path) -> Result<(), Error> {
        let sha256 = match self.pinned_sha256()? {
            Some(pinned) => pinned,
            None => self.published_sha256(directory)?,
        };
        self.fetch_verified(&sha256, directory)
    }

    fn pinned_sha256(&self) -> Result<Option<String>, Error> {
        for file in PINNED {
            let path = repository::root().join(file);
            let checksums = fs::read_to_string(&path).map_err(failed(&path))?;
            if let Some(sha256) = listed_sha256(&checksums, &self.archive) {
                return Ok(Some(sha256.to_owned()));
            }
        }
        Ok(None)
    }

    /// The checksum in the release's own file, which the provider also accepts without a pin.
    fn published_sha256(&self, directory: &Path) -> Result<String, Error> {
        let missing = || Error::NoChecksum(self.archive.clone());
        let name = self.checksums.as_ref().ok_or_else(missing)?;
        let path = directory.join(name);
        download(&self.base, name, &path)?;
        let checksums = fs::read_to_string(&path).map_err(failed(&path))?;
        listed_sha256(&checksums, &self.archive).map(str::to_owned).ok_or_else(missing)
    }

    fn fetch_verified(&self, sha256: &str, directory: &Path) -> Result<(), Error> {
        let path = directory.join(ARCHIVE);
        download(&self.base, &self.archive, &path)?;
        let actual = hex::encode(Sha256::digest(fs::read(&path).map_err(failed(&path))?));
        if actual != sha256 {
            return Err(Error::Checksum { archive: self.archive.clone(), actual });
        }
        self.extract(&path, &directory.join("bin")).map_err(failed(&path))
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

/// Where the releases of GitHub's projects are, unless their downloads are disabled.
pub(crate) fn origin() -> Option<String> {
    let origin = std::env::var(RELEASES_VARIABLE).unwrap_or_else(|_| GITHUB.to_owned());
    (!origin.is_empty()).then_some(origin)
}

/// Saves the file `name` of the release at the URL `base`.
pub(crate) fn download(base: &str, name: &str, path: &Path) -> Result<(), command::Error> {
    let mut curl = command(&["curl", "--fail", "--silent", "--show-error", "--location"]);
    curl.args(["--connect-timeout", "10", "--max-time", "900"]);
    curl.arg(format!("{base}/{name}")).arg("-o").arg(path);
    command::long(&format!("downloading {name}"), &mut curl).map(drop)
}

/// The checksum of the file `name` in the output of sha256sum.
pub(crate) fn listed_sha256<'a>(checksums: &'a str, name: &str) -> Option<&'a str> {
    checksums.lines().find_map(|line| {
        let (sha256, listed) = line.split_once("  ")?;
        (listed == name).then_some(sha256)
    })
}

/// The file name of a program's release archive.
pub(crate) fn archive_name(name: &str, version: &str, architecture: Architecture) -> String {
    match name {
        "age" | "etcd" => format!("{name}-v{version}-linux-{architecture}.tar.gz"),
        "tofu" => format!("tofu_{version}_linux_{architecture}.tar.gz"),
        "versitygw" => {
            let machine = match architecture {
                Architecture::Amd64 => "x86_64",
                Architecture::Arm64 => "arm64",
            };
            format!("versitygw_v{version}_Linux_{machine}.tar.gz")
        }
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
    command::long(&format!("downloading {packages}"), micromamba.arg("--prefix").arg(&prefix))?;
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
    use std::assert_matches;

    use super::*;
    use crate::peers::program::Program;
    use crate::tier::{Table, Tier};

    /// Publishes a release of `name` below `origin` whose archive holds `files`. Returns its
    /// SHA-256 too.
    fn publish(origin: &Path, name: &str, version: &str, files: &[&str]) -> (Download, String) {
        let url = format!("file://{}", origin.display());
        let download = Download::at(&url, name, version, Architecture::Amd64);
        let download = download.expect("a known program");
        let release = Path::new(download.base.trim_prefix("file://"));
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
        fs::create_dir_all(origin.join("bin")).expect("a directory");
        (download, hex::encode(Sha256::digest(bytes)))
    }

    #[test]
    #[ignore = "needs curl; runs in `cargo lab test`"]
    fn extracts_the_binaries_of_a_verified_archive() {
        let origin = tempfile::tempdir().expect("a directory");
        let origin = origin.path();
        let files = ["age/LICENSE", "age/age", "age/age-keygen"];
        let (download, sha256) = publish(origin, "age", "1.2.1", &files);
        download.fetch_verified(&sha256, origin).expect("a download");
        assert_eq!(fs::read(origin.join("bin/age")).expect("the binary"), b"age/age");

        let (download, sha256) = publish(origin, "age", "1.2.1", &files[..2]);
        let error = download.fetch_verified(&sha256, origin).expect_err("no binary");
        assert!(error.to_string().contains("does not contain age-keygen"), "{error}");
    }

    #[test]
    #[ignore = "needs curl; runs in `cargo lab test`"]
    fn rejects_an_archive_that_is_not_the_published_one() {
        let origin = tempfile::tempdir().expect("a directory");
        let origin = origin.path();
        let fetch = |version, listed: Option<&str>| {
            let (download, sha256) =
                publish(origin, "etcd", version, &["etcd", "etcdctl", "etcdutl"]);
            let release = Path::new(download.base.trim_prefix("file://"));
            let line = format!("{}  {}\n", listed.unwrap_or(&sha256), download.archive);
            fs::write(release.join("SHA256SUMS"), line).expect("a checksum file");
            download.fetch(origin)
        };
        // A pin overrides the release's own file.
        assert_matches!(fetch("3.7.5", None), Err(Error::Checksum { .. }));
        assert_matches!(fetch("3.0.0", Some("0123")), Err(Error::Checksum { .. }));
        fetch("3.0.0", None).expect("the published archive");
    }

    #[test]
    fn every_peer_of_the_first_tier_has_a_verified_download() {
        let table = Table::read().expect("the table");
        let rows = table.0.values().filter(|row| row.tier == Tier::First);
        let needs: Vec<&String> = rows.flat_map(|row| &row.needs).collect();
        for program in needs.iter().flat_map(|need| Program::for_need(need).expect("programs")) {
            for architecture in Architecture::ALL {
                let download = Download::at(GITHUB, &program.name, &program.version, architecture);
                let download = download.expect("a download");
                let pinned = download.pinned_sha256().expect("the pins");
                assert!(pinned.is_some() || download.checksums.is_some(), "{}", download.archive);
            }
        }
    }
}
