//! `terraform-provider-etcd mirror`: a directory with all archives that hosts need, for networks without internet.

use std::{
    fs, io,
    path::{self, Path, PathBuf},
};

use planner::version;
use semver::Version;
use tf_plugin::{Diagnostics, Value};

use super::{arguments::MirrorArguments, place};
use crate::{
    download::{self, Architecture, Downloads, Program, Release},
    provider::{read_archives, read_source},
    report::chain,
};

/// Why the directory is not complete.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("name the directory to fill: terraform-provider-etcd mirror DIRECTORY [VERSION...]")]
    NoDirectory,
    #[error("{0} is no version of etcd such as 3.5.35")]
    Version(String),
    #[error("there are no archives for this machine's architecture")]
    Architecture,
    #[error("{0}")]
    Checksums(String),
    #[error("{}", with_hint(.0))]
    Download(download::Error),
    #[error("using {} failed", path.display())]
    File { path: PathBuf, source: io::Error },
}

/// With the next step of a user who fills a mirror, and has no other one.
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

/// Fills the directory that the first word names with these versions of etcd, or with the default one, and with the
/// programs of a CA. What is there already stays.
pub(super) fn run(arguments: &MirrorArguments) -> Result<String, Error> {
    let MirrorArguments {
        directory,
        versions,
    } = arguments;
    // A version in its place would become a directory.
    if version::plain(directory).is_some() {
        return Err(Error::NoDirectory);
    }
    let directory = &path::absolute(directory).map_err(failed(Path::new(directory)))?;
    let releases = releases(versions)?;
    let mut diagnostics = Diagnostics::new();
    // As for a plan, the environment may name another source, and checksums of one's own.
    let archives = read_archives(&Value::Null, &mut diagnostics);
    if let Some(problem) = diagnostics.iter().next() {
        return Err(Error::Checksums(format!(
            "{}: {}",
            problem.summary, problem.detail
        )));
    }
    let downloads = Downloads::new(read_source(&Value::Null), None);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(failed(directory))?;
    let mut lines = Vec::new();
    for release in releases {
        let wanted = archives.known(&release);
        let archive = runtime
            .block_on(downloads.archive(&release, wanted.as_ref()))
            .map_err(Error::Download)?;
        let path = directory.join(release.mirror_path());
        // Readable by a web server, and by other users of this machine.
        place(&archive.path, &path, 0o644).map_err(failed(&path))?;
        let line = format!("{}  {}\n", archive.sha256, release.file_name());
        let sums = directory.join(release.mirror_checksum_path());
        fs::write(&sums, &line).map_err(failed(&sums))?;
        lines.push(line);
    }
    Ok(format!(
        "{}\nCopy {} to where the provider runs, and name it there:\n\nprovider \"etcd\" {{\n  download {{\n    \
         mirror = \"{}\"\n  }}\n}}\n",
        lines.concat(),
        directory.display(),
        directory.display()
    ))
}

fn failed(path: &Path) -> impl FnOnce(io::Error) -> Error {
    let path = path.to_owned();
    move |source| Error::File { path, source }
}

/// All that hosts need for these versions of etcd: those hosts that this program has a helper for.
fn releases(versions: &[String]) -> Result<Vec<Release>, Error> {
    let architecture =
        Architecture::from_machine(std::env::consts::ARCH).ok_or(Error::Architecture)?;
    let release = |program, version| Release {
        program,
        version,
        architecture,
    };
    let parse = |text: &String| version::plain(text).ok_or_else(|| Error::Version(text.clone()));
    let mut etcd: Vec<Version> = versions.iter().map(parse).collect::<Result<_, _>>()?;
    if etcd.is_empty() {
        etcd.push(version::default_version());
    }
    let etcd = etcd
        .into_iter()
        .map(|version| release(Program::Etcd, version));
    let ca = [
        release(Program::StepCa, version::STEP_CA),
        release(Program::Step, version::STEP),
    ];
    Ok(etcd.chain(ca).collect())
}
