//! `terraform-provider-etcd mirror`: fills a directory with all archives that hosts need, for
//! air-gapped networks.

use std::{
    fs, io,
    path::{self, Path, PathBuf},
};

use model::Diagnostics;
use planner::release::{checksums, version};
use runtime::diagnostics::chain;
use semver::Version;

use super::{
    arguments::{HostArchitecture, MirrorArguments},
    copy_atomically,
};
use crate::download::{
    self, Architecture, Downloads, Project, Release,
    settings::{Download, read_archives, read_source},
};

/// Why the mirror could not be populated.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("specify the mirror directory: terraform-provider-etcd mirror DIRECTORY [VERSION...]")]
    NoDirectory,
    #[error("{0} is not an etcd version such as 3.5.37")]
    Version(String),
    #[error("{0}")]
    Checksums(String),
    #[error("{}", with_hint(.0))]
    Download(download::Error),
    #[error("using {} failed", path.display())]
    File { path: PathBuf, source: io::Error },
}

/// Adds a hint for a user who is populating a mirror and has no other one.
fn with_hint(error: &download::Error) -> String {
    let hint = match error {
        download::Error::Fetch { .. } | download::Error::Status { .. } => {
            "run this on a machine that reaches the release pages of etcd and step-ca.".to_owned()
        }
        error => error.hint(),
    };
    let hint = (!hint.is_empty()).then(|| format!("\nHint: {hint}"));
    format!("{}{}", chain(error), hint.unwrap_or_default())
}

/// Adds the archives of etcd, step-ca and step to the directory. Other files in it are kept.
pub(super) fn run(arguments: &MirrorArguments) -> Result<String, Error> {
    let MirrorArguments { directory, versions, architectures } = arguments;
    // A version given as the first argument would become the directory name.
    if version::plain(directory).is_some() {
        return Err(Error::NoDirectory);
    }
    let directory = &path::absolute(directory).map_err(failed(Path::new(directory)))?;
    let releases = releases(versions, architectures)?;
    let mut diagnostics = Diagnostics::new();
    // As in a plan, the environment may set another source and custom checksums.
    let archives = read_archives(&Download::default(), &mut diagnostics);
    if let Some(diagnostic) = diagnostics.iter().next() {
        return Err(Error::Checksums(format!("{}: {}", diagnostic.summary, diagnostic.detail())));
    }
    let downloads = Downloads::new(read_source(&Download::default()), None);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(failed(directory))?;
    let mut lines = Vec::new();
    for release in releases {
        let desired = archives.known(&release);
        let archive = runtime
            .block_on(downloads.archive(&release, desired.as_ref()))
            .map_err(Error::Download)?;
        let path = directory.join(release.mirror_path());
        // Readable by a web server, and by other users of this machine.
        copy_atomically(&archive.path, &path, 0o644).map_err(failed(&path))?;
        let line = format!("{}  {}\n", archive.sha256, release.file_name());
        let sums = directory.join(release.mirror_checksum_path());
        record_checksum(&sums, &release.file_name(), &line).map_err(failed(&sums))?;
        lines.push(line);
    }
    Ok(format!(
        "{}\nCopy {} to the machine that runs the provider, and configure it as the \
         mirror:\n\nprovider \"etcd\" {{\n  download {{\n    mirror = \"{}\"\n  }}\n}}\n",
        lines.concat(),
        directory.display(),
        directory.display()
    ))
}

fn failed(path: &Path) -> impl FnOnce(io::Error) -> Error {
    let path = path.to_owned();
    move |source| Error::File { path, source }
}

/// Sets the line of `archive` in a checksum file, which the archives of all architectures share.
fn record_checksum(file: &Path, archive: &str, line: &str) -> io::Result<()> {
    let existing = match input::read(file, input::TEXT_FILE_BYTES) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
        result => planner::text::decode(result?),
    };
    let mut lines: Vec<&str> = existing.lines().collect();
    lines.retain(|other| checksums::listed(other, archive).is_none());
    lines.push(line.trim_end());
    fs::write(file, lines.join("\n") + "\n")
}

/// The archives that hosts of these architectures need for these versions of etcd.
fn releases(
    versions: &[String],
    architectures: &[HostArchitecture],
) -> Result<Vec<Release>, Error> {
    let parse = |text: &String| version::plain(text).ok_or_else(|| Error::Version(text.clone()));
    let mut etcd: Vec<Version> = versions.iter().map(parse).collect::<Result<_, _>>()?;
    if etcd.is_empty() {
        etcd.push(version::latest_version());
    }
    let etcd = etcd.into_iter().map(|version| (Project::Etcd, version));
    let ca = [(Project::StepCa, version::STEP_CA), (Project::Step, version::STEP)];
    let mut releases = Vec::new();
    for (project, version) in etcd.chain(ca) {
        releases.extend(architectures.iter().map(|architecture| Release {
            project,
            version: version.clone(),
            architecture: match architecture {
                HostArchitecture::Amd64 => Architecture::Amd64,
                HostArchitecture::Arm64 => Architecture::Arm64,
            },
        }));
    }
    Ok(releases)
}
