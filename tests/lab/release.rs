//! `cargo lab release`: the files that registries serve and people download, named and laid out as registries want them
//! (<https://developer.hashicorp.com/terraform/registry/providers/publishing>).
//!
//! Nothing in them depends on who builds, where and when: the same provider gives the same zip.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use sha2::{Digest, Sha256};

use crate::archive::architecture;
use crate::command::{self, command, run};
use crate::home::{self, Home};
use crate::prerequisite;
use crate::repository;
use crate::workspace;

/// What the names of all files begin with.
const PROVIDER: &str = "terraform-provider-etcd";
/// What registries want to know of the provider, in the repository.
const MANIFEST: &str = "terraform-registry-manifest.json";
/// What a person finds beside the program.
const BESIDE: [&str; 2] = ["LICENSE", "examples/quickstart/main.tf"];
/// The oldest time that a zip can say: 1 January 1980.
const TIME: Duration = Duration::from_hours(24 * 3652);

/// The release could not be made.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The lab's home.
    #[error(transparent)]
    Home(#[from] home::Error),
    /// What builds and archives need.
    #[error(transparent)]
    Prerequisite(#[from] prerequisite::Error),
    /// The provider or its helper does not compile.
    #[error(transparent)]
    Compile(#[from] workspace::Error),
    /// `zip`, `gpg`, `git` or another tool.
    #[error(transparent)]
    Run(#[from] command::Error),
    /// A file of the release or of the repository.
    #[error("use {}", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// Why.
        source: io::Error,
    },
}

fn failed(path: &Path) -> impl FnOnce(io::Error) -> Error {
    let path = path.to_owned();
    move |source| Error::File { path, source }
}

/// Makes the release `version`, or of the version that the sources have; `key` signs it. Gives its directory.
pub fn make(home: &Home, version: Option<&str>, key: Option<&str>) -> Result<PathBuf, Error> {
    prerequisite::for_builds(home)?;
    prerequisite::for_releases(home)?;
    if let Some(version) = version {
        cut(version)?;
    }
    let helper = workspace::released(workspace::HELPER, None)?;
    let provider = workspace::released(PROVIDER, Some(&helper))?;
    let directory = repository::root().join("target/dist");
    pack(&provider, &directory, key)?;
    Ok(directory)
}

/// Version and provider of each release before the version of these sources, built from its commit `Release VERSION`.
/// Each takes ten minutes or more at first.
pub fn earlier(home: &Home) -> Result<Vec<(String, PathBuf)>, Error> {
    prerequisite::for_builds(home)?;
    let _lock = home.lock("releases")?;
    let git = |arguments: &[&str]| {
        command::output(
            command(&["git"])
                .args(arguments)
                .current_dir(repository::root()),
        )
    };
    let log = git(&["log", "--format=%H %s"])?;
    let commits = log.lines().filter_map(|line| {
        let (commit, subject) = line.split_once(' ')?;
        Some((commit, subject.strip_prefix("Release ")?))
    });
    let build = |(commit, version): (&str, &str)| {
        let directory = home.releases().join(version);
        let kept = directory.join(PROVIDER);
        if kept.exists() {
            return Ok((version.to_owned(), kept));
        }
        home::make_directory(&directory)?;
        let sources = directory.join("sources.tar").display().to_string();
        git(&["archive", "--output", &sources, commit])?;
        command::output(command(&["tar", "-xf", &sources]).current_dir(&directory))?;
        let helper = workspace::earlier(&directory, workspace::HELPER, None)?;
        let built = workspace::earlier(&directory, PROVIDER, Some(&helper))?;
        fs::rename(built, &kept).map_err(failed(&kept))?;
        Ok((version.to_owned(), kept))
    };
    commits
        .filter(|(_, version)| *version != env!("CARGO_PKG_VERSION"))
        .map(build)
        .collect()
}

/// Packs a built provider with its manifest, checksums and, with a key, their signature into `directory`, which loses
/// what it held. Gives the zip.
pub fn pack(provider: &Path, directory: &Path, key: Option<&str>) -> Result<PathBuf, Error> {
    let told = run(&[provider.as_os_str(), "--version".as_ref()])?;
    let version = told.trim().rsplit(' ').next().unwrap_or_default();
    match fs::remove_dir_all(directory) {
        Err(source) if source.kind() != io::ErrorKind::NotFound => {
            return Err(failed(directory)(source));
        }
        _ => home::make_directory(directory)?,
    }
    let name = |end: &str| format!("{PROVIDER}_{version}_{end}");
    let own = |file: &str| repository::root().join(file);

    let content = directory.join("content");
    let binary = format!("{PROVIDER}_v{version}");
    place(provider, &content.join(&binary), 0o755)?;
    for file in BESIDE {
        place(&own(file), &content.join(file), 0o644)?;
    }
    let zip = name(&format!("linux_{}.zip", architecture()));
    // Without directories and without owners.
    let mut archiver = command(&["zip", "-9", "-q", "-D", "-X", &format!("../{zip}"), &binary]);
    command::output(archiver.args(BESIDE).current_dir(&content).env("TZ", "UTC"))?;
    fs::remove_dir_all(&content).map_err(failed(&content))?;

    let manifest = name("manifest.json");
    place(&own(MANIFEST), &directory.join(&manifest), 0o644)?;
    let path = directory.join(name("SHA256SUMS"));
    let mut sums = File::create(&path).map_err(failed(&path))?;
    for file in [&zip, &manifest] {
        let path = directory.join(file);
        let hash = Sha256::digest(fs::read(&path).map_err(failed(&path))?);
        writeln!(sums, "{}  {file}", hex::encode(hash)).map_err(failed(&path))?;
    }
    if let Some(key) = key {
        run(&[
            "gpg".as_ref(),
            "--batch".as_ref(),
            "--local-user".as_ref(),
            key.as_ref(),
            "--detach-sign".as_ref(),
            path.as_os_str(),
        ])?;
    }
    Ok(directory.join(zip))
}

/// Copies a file, with a mode and a time that do not depend on who builds.
fn place(from: &Path, to: &Path, mode: u32) -> Result<(), Error> {
    home::make_directory(to.parent().expect("a file lies in a directory"))?;
    fs::copy(from, to).map_err(failed(from))?;
    let settle = || {
        fs::set_permissions(to, fs::Permissions::from_mode(mode))?;
        let file = File::options().write(true).open(to)?;
        file.set_modified(SystemTime::UNIX_EPOCH + TIME)
    };
    settle().map_err(failed(to))
}

/// Gives the sources a version, and the changelog its section.
fn cut(version: &str) -> Result<(), Error> {
    let today = run(&["date", "--utc", "+%F"])?;
    let edit = |file: &str, change: &dyn Fn(&str) -> String| {
        let path = repository::root().join(file);
        let text = fs::read_to_string(&path).map_err(failed(&path))?;
        fs::write(&path, change(&text)).map_err(failed(&path))
    };
    edit("Cargo.toml", &|text| with_version(text, version))?;
    edit("CHANGELOG.md", &|text| {
        with_section(text, version, today.trim())
    })
}

/// The workspace's manifest with another version, which is its first.
fn with_version(manifest: &str, version: &str) -> String {
    let is_version = |line: &&str| line.starts_with("version = ");
    let line = manifest.lines().find(is_version).unwrap_or_default();
    manifest.replacen(line, &format!("version = \"{version}\""), 1)
}

/// The changelog with all that is unreleased in the section of `version`; unchanged if it has one.
fn with_section(changelog: &str, version: &str, date: &str) -> String {
    const UNRELEASED: &str = "\n## Unreleased\n";
    if changelog.contains(&format!("\n## {version} - ")) {
        return changelog.to_owned();
    }
    let section = format!("{UNRELEASED}\n## {version} - {date}\n");
    changelog.replacen(UNRELEASED, &section, 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_gets_what_was_unreleased_once() {
        let changelog =
            "# Changelog\n\n## Unreleased\n\n### Added\n\n- A.\n\n## 0.1.0 - 2026-01-01\n";
        let cut = with_section(changelog, "0.2.0", "2026-02-01");
        let wanted = "# Changelog\n\n## Unreleased\n\n## 0.2.0 - 2026-02-01\n\n### Added\n\n- A.\n\n## 0.1.0 - 2026-01-01\n";
        assert_eq!(cut, wanted);
        assert_eq!(with_section(&cut, "0.2.0", "2026-03-01"), wanted);
    }

    #[test]
    fn the_workspace_gets_the_version_and_no_dependency_does() {
        let manifest = "[workspace.package]\nversion = \"0.1.0\"\n\n[workspace.dependencies]\nx = { version = \"0.1.0\" }\n";
        let wanted = manifest.replacen("0.1.0", "0.2.0", 1);
        assert_eq!(with_version(manifest, "0.2.0"), wanted);
    }
}
