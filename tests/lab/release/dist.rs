//! The files that registries serve and users download, named and laid out as registries require
//! (<https://developer.hashicorp.com/terraform/registry/providers/publishing>).
//!
//! The same binaries always give the same zips.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use sha2::{Digest, Sha256};

use super::{Error, VERSION, failed, parts::Parts};
use crate::command::{self, command};
use crate::home::{self, Home};
use crate::platform::{Architecture, Platform};
use crate::prerequisite;
use crate::repository;
use crate::runner::workspace::{self, PROVIDER};

/// The registry manifest in the repository.
const MANIFEST: &str = "terraform-registry-manifest.json";
/// The files beside the binary in each zip.
const BESIDE: [&str; 2] = ["LICENSE", "examples/quickstart/main.tf"];
/// The earliest time that a zip can store: 1 January 1980.
const TIME: Duration = Duration::from_hours(24 * 3652);

#[derive(Debug, Clone, Copy)]
pub enum Compression {
    Best,
    /// For tests, whose unoptimised provider is large.
    Fastest,
}

/// Packs `target/parts` into `target/dist`, and returns that directory. A release that `key` signs
/// must have every platform; an unsigned trial takes those that were built.
pub fn pack_parts(home: &Home, key: Option<&str>) -> Result<PathBuf, Error> {
    prerequisite::for_releases(home)?;
    let providers = providers(&Parts::of_repository(), key.is_some())?;
    let directory = repository::root().join("target/dist");
    write(&providers, &directory, key, Compression::Best)?;
    Ok(directory)
}

/// Builds an unsigned zip whose provider and only helper are for this machine's architecture, and
/// returns it.
pub fn pack_native(home: &Home) -> Result<PathBuf, Error> {
    prerequisite::for_builds(home)?;
    prerequisite::for_releases(home)?;
    let helpers = [workspace::released_helper(Architecture::NATIVE)?];
    let provider = workspace::released_provider(Architecture::NATIVE, &helpers)?;
    pack(&provider, &repository::root().join("target/dist"), Compression::Best)
}

/// Packs one provider for this machine into `directory`, replacing its contents, and returns the
/// zip.
pub fn pack(provider: &Path, directory: &Path, compression: Compression) -> Result<PathBuf, Error> {
    let platform = Platform::Linux(Architecture::NATIVE);
    write(&[(platform, provider.to_owned())], directory, None, compression)?;
    Ok(directory.join(file_name(&format!("{platform}.zip"))))
}

fn providers(parts: &Parts, requires_all: bool) -> Result<Vec<(Platform, PathBuf)>, Error> {
    let is_required =
        |platform: Platform| requires_all || platform == Platform::Linux(Architecture::NATIVE);
    Platform::ALL
        .into_iter()
        .filter(|platform| is_required(*platform) || parts.provider(*platform).exists())
        .map(|platform| Ok((platform, parts.verified_provider(platform)?)))
        .collect()
}

fn file_name(suffix: &str) -> String {
    format!("{PROVIDER}_{VERSION}_{suffix}")
}

fn write(
    providers: &[(Platform, PathBuf)],
    directory: &Path,
    key: Option<&str>,
    compression: Compression,
) -> Result<(), Error> {
    match fs::remove_dir_all(directory) {
        Err(source) if source.kind() != io::ErrorKind::NotFound => {
            return Err(failed(directory)(source));
        }
        _ => home::make_directory(directory)?,
    }
    let mut files = Vec::new();
    for (platform, provider) in providers {
        let name = file_name(&format!("{platform}.zip"));
        zip(provider, directory, &name, compression)?;
        files.push(name);
    }
    let manifest = file_name("manifest.json");
    place(&repository::root().join(MANIFEST), &directory.join(&manifest), 0o644)?;
    files.push(manifest);

    let checksums = directory.join(file_name("SHA256SUMS"));
    let mut lines = File::create(&checksums).map_err(failed(&checksums))?;
    for file in files {
        let path = directory.join(&file);
        let hash = Sha256::digest(fs::read(&path).map_err(failed(&path))?);
        writeln!(lines, "{}  {file}", hex::encode(hash)).map_err(failed(&checksums))?;
    }
    if let Some(key) = key {
        let mut gpg = command(&["gpg", "--batch", "--local-user", key, "--detach-sign"]);
        command::output(gpg.arg(&checksums))?;
    }
    Ok(())
}

fn zip(
    provider: &Path,
    directory: &Path,
    name: &str,
    compression: Compression,
) -> Result<(), Error> {
    let content = directory.join("content");
    let binary = format!("{PROVIDER}_v{VERSION}");
    place(provider, &content.join(&binary), 0o755)?;
    for file in BESIDE {
        place(&repository::root().join(file), &content.join(file), 0o644)?;
    }
    // Without directory entries and without owners.
    let mut zip = command(&[
        "zip",
        match compression {
            Compression::Best => "-9",
            Compression::Fastest => "-1",
        },
        "-q",
        "-D",
        "-X",
        &format!("../{name}"),
        &binary,
    ]);
    command::output(zip.args(BESIDE).current_dir(&content).env("TZ", "UTC"))?;
    fs::remove_dir_all(&content).map_err(failed(&content))
}

/// Copies a file, with a mode and a time that do not depend on who builds.
fn place(from: &Path, to: &Path, mode: u32) -> Result<(), Error> {
    home::make_directory(to.parent().expect("a file is in a directory"))?;
    fs::copy(from, to).map_err(failed(from))?;
    let settle = || {
        fs::set_permissions(to, fs::Permissions::from_mode(mode))?;
        let file = File::options().write(true).open(to)?;
        file.set_modified(SystemTime::UNIX_EPOCH + TIME)
    };
    settle().map_err(failed(to))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    /// Parts with both helpers, and with providers that embed the helpers of `embedded`.
    fn parts(platforms: &[Platform], embedded: &[Architecture]) -> (tempfile::TempDir, Parts) {
        let directory = tempfile::tempdir().expect("a directory");
        let parts = Parts(directory.path().to_owned());
        for architecture in Architecture::ALL {
            fs::write(parts.helper(architecture), architecture.to_string()).expect("a helper");
        }
        let hashes: String = embedded
            .iter()
            .map(|architecture| hex::encode(Sha256::digest(architecture.to_string())))
            .collect();
        for platform in platforms {
            fs::write(parts.provider(*platform), &hashes).expect("a provider");
        }
        (directory, parts)
    }

    #[test]
    fn a_signed_release_requires_every_platform() {
        let (_directory, all) = parts(&Platform::ALL, &Architecture::ALL);
        assert_eq!(providers(&all, true).expect("four providers").len(), 4);

        let (_directory, linux) = parts(&Platform::ALL[2..], &Architecture::ALL);
        let error = providers(&linux, true).expect_err("none for macOS");
        assert!(error.to_string().contains("darwin_amd64 is missing"), "{error}");
        assert_eq!(providers(&linux, false).expect("a trial").len(), 2);

        let (_directory, none) = parts(&[], &Architecture::ALL);
        assert_matches!(providers(&none, false), Err(Error::MissingPart(_)));
    }

    #[test]
    fn rejects_a_provider_that_lacks_a_helper() {
        let (_directory, parts) = parts(&Platform::ALL, &[Architecture::Amd64]);
        let error = providers(&parts, false).expect_err("no helper for arm64");
        assert_matches!(
                &error,
                Error::HelperNotEmbedded { helper, .. }
                    if *helper == parts.helper(Architecture::Arm64),
            "{error}");
    }
}
