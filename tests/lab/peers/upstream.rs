//! Third-party providers that the examples use, built from source into a filesystem mirror for both
//! CLIs.

use std::fs;
use std::io;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use crate::home::{self, Home};
use crate::peers::archive::architecture;
use crate::peers::program::{self, Program};
use crate::peers::provider::REGISTRIES;

/// The part of their source addresses that users write.
pub(crate) const SOURCES: [&str; 2] = ["bpg/proxmox", "siderolabs/talos"];

/// A provider could not be built or put into the mirror.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Home(#[from] home::Error),
    #[error(transparent)]
    Program(#[from] program::Error),
    #[error("failed to access {}", path.display())]
    File { path: PathBuf, source: io::Error },
}

/// Builds what is missing and puts it into the mirror.
pub fn ensure(home: &Home) -> Result<(), Error> {
    for source in SOURCES {
        let (_, kind) = source.rsplit_once('/').expect("a source has a namespace");
        let name = format!("terraform-provider-{kind}");
        for program in Program::named(&name)? {
            let binary = program.ensure(home)?.join(&name);
            for registry in REGISTRIES {
                let directory = home
                    .upstream_providers()
                    .join(registry)
                    .join(source)
                    .join(&program.version)
                    .join(format!("linux_{}", architecture()));
                home::make_directory(&directory)?;
                link(&binary, &directory.join(format!("{name}_v{}", program.version)))?;
            }
        }
    }
    Ok(())
}

/// Whether a configuration in `directory` names one of them.
pub fn is_used(directory: &Path) -> Result<bool, Error> {
    let failed = |path: &Path| {
        let path = path.to_owned();
        move |source| Error::File { path, source }
    };
    for entry in fs::read_dir(directory).map_err(failed(directory))? {
        let path = entry.map_err(failed(directory))?.path();
        if path.extension().is_some_and(|extension| extension == "tf") {
            let text = fs::read_to_string(&path).map_err(failed(&path))?;
            if SOURCES.iter().any(|source| text.contains(source)) {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

/// Atomically replaces `path` with a symlink to `target`.
fn link(target: &Path, path: &Path) -> Result<(), Error> {
    if fs::read_link(path).is_ok_and(|there| there == target) {
        return Ok(());
    }
    let failed = |source| Error::File { path: path.to_owned(), source };
    let unfinished = path.with_extension(format!("unfinished-{}", std::process::id()));
    match fs::remove_file(&unfinished) {
        Err(source) if source.kind() != io::ErrorKind::NotFound => return Err(failed(source)),
        _ => {}
    }
    symlink(target, &unfinished).map_err(failed)?;
    fs::rename(&unfinished, path).map_err(failed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replaces_a_link_that_leads_elsewhere() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("link_v0.80.0");
        for target in ["/one", "/other", "/other"] {
            link(Path::new(target), &path).expect("a link");
            assert_eq!(fs::read_link(&path).expect("the link"), Path::new(target));
        }
        let entries = fs::read_dir(directory.path()).expect("the directory").count();
        assert_eq!(entries, 1, "nothing unfinished is left");
    }
}
