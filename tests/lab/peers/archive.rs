//! A mirror of release archives: upstream's own where they were downloaded, otherwise the built
//! binaries in the same layout. The same binaries give the same bytes.
//!
//! `etcd/v3.5.35/{etcd-v3.5.35-linux-amd64.tar.gz,SHA256SUMS}`,
//! `step-ca/v0.30.2/{step-ca_linux_0.30.2_amd64.tar.gz,checksums.txt}`,
//! `step/v0.30.2/{step_linux_0.30.2_amd64.tar.gz,checksums.txt}`.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::write::GzEncoder;
use sha2::{Digest, Sha256};

use crate::home::{self, Home};
use crate::peers::prebuilt::archive_name;
use crate::peers::program::{self, Program};
use crate::platform::Architecture;
use crate::progress;

/// The file that records which binary an archive was built from.
const SOURCE_FILE: &str = ".made-from";
/// Changes when the layout does.
const LAYOUT: &str = "3";

/// An archive could not be created.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Home(#[from] home::Error),
    /// The binary to pack.
    #[error(transparent)]
    Program(#[from] program::Error),
    /// A file of the archive.
    #[error("failed to write {}", path.display())]
    Write { path: PathBuf, source: io::Error },
}

/// The layout of an upstream release archive.
struct Layout {
    archive: String,
    /// Name of the checksum file.
    checksums: &'static str,
    /// Path in the archive and name of the binary.
    binaries: Vec<(String, &'static str)>,
    /// Path of the text file that comes with it.
    readme: String,
}

/// Name of the checksum file for all archives. The provider's table does not list archives that the
/// lab builds.
const SHA256SUMS: &str = "SHA256SUMS";

/// The checksums that the provider has to trust, if there are archives.
pub fn sha256sums(home: &Home) -> Option<PathBuf> {
    let path = home.archives().join(SHA256SUMS);
    path.is_file().then_some(path)
}

/// Binaries installed on hosts.
const RELEASED: [&str; 3] = ["etcd", "step-ca", "step"];

/// Whether hosts install this binary from an archive.
pub(crate) fn is_released(program: &Program) -> bool {
    RELEASED.contains(&program.name.as_str())
}

/// Packs the archives of all versions of etcd and of the current step and step-ca, and returns
/// their directory.
pub fn ensure(home: &Home) -> Result<PathBuf, Error> {
    ensure_defaults(home)?;
    ensure_these(home, &Program::named("etcd")?)
}

/// Also packs the versions of step and step-ca that earlier releases of the provider install.
pub fn ensure_all(home: &Home) -> Result<PathBuf, Error> {
    for name in RELEASED {
        ensure_these(home, &Program::named(name)?)?;
    }
    Ok(home.archives())
}

/// Packs only the archives of the default versions, and returns their directory.
pub fn ensure_defaults(home: &Home) -> Result<PathBuf, Error> {
    ensure_these(home, &defaults()?)
}

pub(crate) fn ensure_these(home: &Home, programs: &[Program]) -> Result<PathBuf, Error> {
    for program in programs {
        create(home, program)?;
    }
    Ok(home.archives())
}

/// Adds what a member with the default version needs on a host of `architecture`, and returns the
/// archives' directory. The CA cannot run on such a host.
pub fn ensure_for_members(home: &Home, architecture: Architecture) -> Result<PathBuf, Error> {
    for mut program in defaults()? {
        if program.name != "step-ca" {
            program.architecture = architecture;
            create(home, &program)?;
        }
    }
    Ok(home.archives())
}

/// The binaries that a configuration without versions needs.
pub(crate) fn defaults() -> Result<Vec<Program>, program::Error> {
    RELEASED.into_iter().map(Program::newest).collect()
}

fn create(home: &Home, program: &Program) -> Result<(), Error> {
    let binaries = program.ensure(home)?;
    let release = home.archives().join(&program.name).join(format!("v{}", program.version));
    let source_file = format!("{LAYOUT} {}\n", program.directory(home)?.display());
    let marker = release.join(match program.architecture {
        Architecture::NATIVE => SOURCE_FILE.to_owned(),
        other => format!("{SOURCE_FILE}-{other}"),
    });
    let is_created = || fs::read_to_string(&marker).is_ok_and(|text| text == source_file);
    if is_created() {
        return Ok(());
    }
    let _lock = home.lock("archives")?;
    if is_created() {
        return Ok(());
    }
    progress::log(&format!("packing {} {}", program.name, program.version));
    let unfinished = home.archives().join("unfinished");
    remove(&unfinished)?;
    home::make_directory(&unfinished)?;
    let layout = layout(program);
    let archive = unfinished.join(&layout.archive);
    let hash = match program.release_archive(home)? {
        Some(downloaded) => fs::read(downloaded).and_then(|bytes| {
            fs::write(&archive, &bytes)?;
            Ok(hex::encode(Sha256::digest(&bytes)))
        }),
        None => pack(&layout, &binaries, &archive),
    };
    let hash = hash.map_err(|source| Error::Write { path: archive, source })?;
    // The release also holds the archives of other architectures.
    let listed = fs::read_to_string(release.join(layout.checksums)).unwrap_or_default();
    let path = unfinished.join(layout.checksums);
    fs::write(&path, with_checksum(&listed, &hash, &layout.archive))
        .map_err(|source| Error::Write { path, source })?;
    home::make_directory(&release)?;
    for file in [layout.archive.as_str(), layout.checksums] {
        let path = release.join(file);
        fs::rename(unfinished.join(file), &path).map_err(|source| Error::Write { path, source })?;
    }
    list(home)?;
    fs::write(&marker, &source_file).map_err(|source| Error::Write { path: marker.clone(), source })
}

/// A checksum file in which `archive` has `hash`.
fn with_checksum(listed: &str, hash: &str, archive: &str) -> String {
    let others = listed.split_inclusive('\n');
    let others = others.filter(|line| !line.trim_end().ends_with(archive));
    format!("{}{hash}  {archive}\n", others.collect::<String>())
}

/// Puts the checksums of all releases into one file.
fn list(home: &Home) -> Result<(), Error> {
    let archives = home.archives();
    let list = || {
        let mut sums = String::new();
        for name in RELEASED {
            for release in fs::read_dir(archives.join(name)).into_iter().flatten() {
                let release = release?.path();
                let file = ["SHA256SUMS", "checksums.txt"].map(|file| release.join(file));
                for file in file.iter().filter(|file| file.is_file()) {
                    sums += &fs::read_to_string(file)?;
                }
            }
        }
        let unfinished = archives.join("SHA256SUMS.unfinished");
        fs::write(&unfinished, sums)?;
        fs::rename(&unfinished, archives.join(SHA256SUMS))
    };
    list().map_err(|source| Error::Write { path: archives.join(SHA256SUMS), source })
}

fn layout(program: &Program) -> Layout {
    let version = &program.version;
    let architecture = program.architecture;
    let archive = archive_name(&program.name, version, architecture);
    match program.name.as_str() {
        "etcd" => {
            let top = format!("etcd-v{version}-linux-{architecture}");
            Layout {
                archive,
                checksums: "SHA256SUMS",
                binaries: ["etcd", "etcdctl", "etcdutl"]
                    .map(|name| (format!("{top}/{name}"), name))
                    .into(),
                readme: format!("{top}/README.md"),
            }
        }
        "step-ca" => Layout {
            archive,
            checksums: "checksums.txt",
            binaries: vec![("step-ca".to_owned(), "step-ca")],
            readme: "README.md".to_owned(),
        },
        _ => Layout {
            archive,
            checksums: "checksums.txt",
            binaries: vec![(format!("step_{version}/bin/step"), "step")],
            readme: format!("step_{version}/README.md"),
        },
    }
}

/// This machine's architecture, as Go releases name it.
pub(crate) fn architecture() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}

/// Writes the archive and returns its SHA-256 in hex.
fn pack(layout: &Layout, binaries: &Path, archive: &Path) -> io::Result<String> {
    let hashing = Hashing { file: File::create(archive)?, hash: Sha256::new() };
    let mut tar = tar::Builder::new(GzEncoder::new(hashing, Compression::default()));
    for (path, name) in &layout.binaries {
        append(&mut tar, path, 0o755, &fs::read(binaries.join(name))?)?;
    }
    append(&mut tar, &layout.readme, 0o644, b"Built from the pinned sources of the lab.\n")?;
    let mut hashing = tar.into_inner()?.finish()?;
    hashing.flush()?;
    Ok(hex::encode(hashing.hash.finalize()))
}

pub(crate) fn append(
    tar: &mut tar::Builder<impl Write>,
    path: &str,
    mode: u32,
    content: &[u8],
) -> io::Result<()> {
    let mut header = tar::Header::new_gnu();
    header.set_mode(mode);
    header.set_size(content.len().try_into().expect("a file in memory is shorter than 2^64"));
    header.set_mtime(0);
    tar.append_data(&mut header, path, content)
}

/// A writer that hashes what it writes.
struct Hashing {
    file: File,
    hash: Sha256,
}

impl Write for Hashing {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.file.write(bytes)?;
        self.hash.update(&bytes[..written]);
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

fn remove(directory: &Path) -> Result<(), Error> {
    match fs::remove_dir_all(directory) {
        Err(source) if source.kind() != io::ErrorKind::NotFound => {
            Err(Error::Write { path: directory.to_owned(), source })
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_checksum_replaces_only_that_of_the_same_archive() {
        let listed = with_checksum("", "1", "amd64.tar.gz");
        let listed = with_checksum(&listed, "2", "arm64.tar.gz");
        assert_eq!(
            with_checksum(&listed, "3", "amd64.tar.gz"),
            "2  arm64.tar.gz\n3  amd64.tar.gz\n"
        );
    }

    #[test]
    fn packs_the_same_bytes_twice_under_upstreams_names() {
        let directory =
            std::env::temp_dir().join(format!("etcd-lab-archive-{}", std::process::id()));
        fs::create_dir_all(&directory).expect("a directory for the test");
        fs::write(directory.join("step-ca"), "binary").expect("a binary");
        let program = Program::named("step-ca").expect("the lab has step-ca").remove(0);
        let layout = layout(&program);
        let hashes = ["one", "two"]
            .map(|name| pack(&layout, &directory, &directory.join(name)).expect("it is packed"));
        let bytes = ["one", "two"].map(|name| fs::read(directory.join(name)).expect("it is there"));
        assert_eq!(hashes[0], hashes[1]);
        assert_eq!(bytes[0], bytes[1]);
        assert_eq!(hashes[0], hex::encode(Sha256::digest(&bytes[0])));
        assert_eq!(layout.binaries[0].0, "step-ca");
        fs::remove_dir_all(&directory).expect("the test's directory can be removed");
    }
}
