//! The upstream binaries, installed once in the lab's home: the upstream release if it can be
//! downloaded, otherwise a build from the pinned sources.
//!
//! Each is a Go module below `programs/` that names main packages of upstream as its tools;
//! `go.sum` pins every source. A file `ldflags` beside it holds what upstream's own release build
//! sets, such as the version that it prints. A file `conda-forge` names packages that may replace
//! the binaries where the exact version does not matter.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use sha2::{Digest, Sha256};

use crate::command::{self, command};
use crate::home::{self, Home};
use crate::peers::prebuilt::{self, Download};
use crate::platform::Architecture;
use crate::prerequisite;
use crate::progress;
use crate::repository;
use crate::rootless;
use crate::suite::note;

/// A binary could not be built or found.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Home(#[from] home::Error),
    #[error(transparent)]
    NeedsRoot(#[from] rootless::NeedsRoot),
    #[error(transparent)]
    Prerequisite(#[from] prerequisite::Error),
    #[error("failed to access {}", path.display())]
    File { path: PathBuf, source: io::Error },
    /// There is no such module.
    #[error("no program {name} below {}", directory.display())]
    Unknown { name: String, directory: PathBuf },
    /// The module names no tool.
    #[error("{} names no tool", path.display())]
    NoTool {
        /// Its go.mod.
        path: PathBuf,
    },
    #[error("{program} was not downloaded ({cause}), and cannot be built")]
    Unavailable { program: String, cause: String, source: Box<prerequisite::Error> },
    #[error("failed to build {package}")]
    Build { package: String, source: command::Error },
}

/// Why a prebuilt binary is not installed. It is reported only if the fallback fails too.
struct NotDownloaded(String);

/// A Go module of upstream binaries at one version.
#[derive(Debug, Clone)]
pub struct Program {
    /// Its name, such as `etcd`.
    pub name: String,
    /// Its version, without a `v`.
    pub version: String,
    /// The architecture of its binaries. The default is that of this machine.
    pub architecture: Architecture,
    /// What `tests/tiers.tsv` calls it: its name, or `<name>-versions` if a newer version exists.
    need: String,
    module: PathBuf,
}

impl Program {
    /// All modules of this checkout, sorted by name, then by version.
    pub fn all() -> Result<Vec<Self>, Error> {
        let directory = repository::root().join("tests/lab/programs");
        let failed = |source| Error::File { path: directory.clone(), source };
        let mut programs = Vec::new();
        for entry in fs::read_dir(&directory).map_err(failed)? {
            let module = entry.map_err(failed)?.path();
            let name = module.file_name().unwrap_or_default().to_string_lossy().into_owned();
            if let Some((name, version)) = name.rsplit_once('-') {
                programs.push(Self {
                    name: name.to_owned(),
                    version: version.to_owned(),
                    architecture: Architecture::NATIVE,
                    need: format!("{name}-versions"),
                    module,
                });
            }
        }
        programs.sort_by_key(|program| (program.name.clone(), program.version_numbers()));
        for versions in programs.chunk_by_mut(|one, other| one.name == other.name) {
            let newest = versions.last_mut().expect("a chunk is not empty");
            newest.need.clone_from(&newest.name);
        }
        Ok(programs)
    }

    /// All versions of the module `name`; at least one.
    pub fn named(name: &str) -> Result<Vec<Self>, Error> {
        let mut programs = Self::all()?;
        programs.retain(|program| program.name == name);
        if programs.is_empty() {
            let directory = repository::root().join("tests/lab/programs");
            return Err(Error::Unknown { name: name.to_owned(), directory });
        }
        Ok(programs)
    }

    /// The modules that a need in `tests/tiers.tsv` stands for. Empty if it is not a program.
    pub(crate) fn for_need(need: &str) -> Result<Vec<Self>, Error> {
        let mut programs = Self::all()?;
        programs.retain(|program| program.need == need);
        Ok(programs)
    }

    fn version_numbers(&self) -> Vec<u64> {
        self.version.split('.').filter_map(|number| number.parse().ok()).collect()
    }

    /// The newest version of the module `name`.
    pub fn newest(name: &str) -> Result<Self, Error> {
        let newest = Self::named(name)?.pop();
        Ok(newest.expect("a named program has at least one version"))
    }

    /// The oldest version of the module `name`.
    pub fn oldest(name: &str) -> Result<Self, Error> {
        Ok(Self::named(name)?.remove(0))
    }

    /// The output directory, named by a hash of the sources. It may not exist yet.
    pub fn directory(&self, home: &Home) -> Result<PathBuf, Error> {
        let mut hash = Sha256::new();
        for file in ["go.mod", "go.sum"] {
            hash.update(self.read(file)?);
        }
        hash.update(self.beside("ldflags")?.unwrap_or_default());
        let hash = &hex::encode(hash.finalize())[..12];
        let name = format!("{}-{}-{hash}", self.name, self.version);
        // Tests find the binaries that run on this machine by the start of the name.
        Ok(home.programs().join(match self.architecture {
            Architecture::NATIVE => name,
            other => format!("{other}-{name}"),
        }))
    }

    /// The directory of the binaries of exactly this version, which are installed first if
    /// necessary.
    pub fn ensure(&self, home: &Home) -> Result<PathBuf, Error> {
        note::needs(&self.need);
        let directory = self.directory(home)?;
        if let Err(missing) = self.download(home)? {
            self.build_all(home, &directory, missing)?;
        }
        Ok(directory.join("bin"))
    }

    /// Like the exact version, but prefers conda-forge's version to a build from source.
    pub fn ensure_any(&self, home: &Home) -> Result<PathBuf, Error> {
        let Some(package) = self.beside("conda-forge")? else {
            return self.ensure(home);
        };
        note::needs(&self.need);
        let (package, exact) = (package.trim(), self.directory(home)?);
        let substitute = conda_forge_directory(home, package);
        if let Some(installed) = [&exact, &substitute].into_iter().find(|path| path.is_dir()) {
            return Ok(installed.join("bin"));
        }
        if let Err(missing) = self.download(home)? {
            let tools = self.packages()?;
            let names: Vec<&str> = tools.iter().map(|tool| binary(tool)).collect();
            if let Some(binaries) = from_conda_forge(home, package, &names)? {
                return Ok(binaries);
            }
            self.build_all(home, &exact, missing)?;
        }
        Ok(exact.join("bin"))
    }

    /// The upstream archive, if the installed binaries came from it.
    pub(crate) fn release_archive(&self, home: &Home) -> Result<Option<PathBuf>, Error> {
        let path = self.directory(home)?.join(prebuilt::ARCHIVE);
        Ok(path.is_file().then_some(path))
    }

    /// The directory of a Go module that this one requires.
    pub(crate) fn sources(&self, module: &str) -> Result<PathBuf, Error> {
        let go = |arguments: &[&str]| {
            command::output(command(arguments).arg(module).current_dir(&self.module))
        };
        let directory = go(&["go", "mod", "download"])
            .and_then(|_| go(&["go", "list", "-m", "-f", "{{.Dir}}"]));
        directory
            .map(|path| path.trim().into())
            .map_err(|source| Error::Build { package: module.to_owned(), source })
    }

    /// Downloads the upstream release, unless this version is installed.
    fn download(&self, home: &Home) -> Result<Result<(), NotDownloaded>, Error> {
        let directory = self.directory(home)?;
        match Download::of(&self.name, &self.version, self.architecture) {
            Some(release) => install_prebuilt(home, &directory, |into| release.fetch(into)),
            None if directory.is_dir() => Ok(Ok(())),
            None => Ok(Err(NotDownloaded("the lab has no download for it".to_owned()))),
        }
    }

    fn build_all(
        &self,
        home: &Home,
        directory: &Path,
        missing: NotDownloaded,
    ) -> Result<(), Error> {
        let program = format!("{} {}", self.name, self.version);
        prerequisite::for_programs().map_err(|source| Error::Unavailable {
            program: program.clone(),
            cause: missing.0,
            source: Box::new(source),
        })?;
        // One at a time: the compiler itself uses all cores.
        install(home, "programs", directory, |into| {
            let architecture = self.architecture;
            progress::log(&format!("building {program} for {architecture} from source (once)"));
            for package in self.packages()? {
                self.build(home, &package, &into.join("bin").join(binary(&package)))?;
            }
            Ok(true)
        })
        .map(drop)
    }

    fn build(&self, home: &Home, package: &str, output: &Path) -> Result<(), Error> {
        let ldflags = format!("-s -w {}", self.beside("ldflags")?.unwrap_or_default().trim());
        let flags = std::env::var("GOFLAGS").unwrap_or_default();
        // `-s -w` would discard the debug information anyway.
        let gcflags = if home.inlines { "all=-dwarf=false" } else { "all=-dwarf=false -l" };
        let mut go = command(&["nice", "-n", "10", "go", "build"]);
        go.args(["-gcflags", gcflags, "-ldflags", &ldflags, "-o"]);
        go.arg(output).arg(package).current_dir(&self.module);
        // The compiler is too short-lived for garbage collection to matter.
        go.env("GOGC", "400");
        go.env("GOARCH", self.architecture.to_string());
        go.env("CGO_ENABLED", "0")
            .env("GOFLAGS", format!("{flags} -trimpath -buildvcs=false").trim());
        command::long(&format!("building {} {}", binary(package), self.version), &mut go)
            .map_err(|source| Error::Build { package: package.to_owned(), source })?;
        Ok(())
    }

    /// Main packages: the lines of the module's `tool` directives.
    fn packages(&self) -> Result<Vec<String>, Error> {
        let text = self.read("go.mod")?;
        let packages = tools(&text);
        if packages.is_empty() {
            Err(Error::NoTool { path: self.module.join("go.mod") })
        } else {
            Ok(packages)
        }
    }

    /// The content of an optional file of the module.
    fn beside(&self, file: &str) -> Result<Option<String>, Error> {
        if self.module.join(file).exists() { self.read(file).map(Some) } else { Ok(None) }
    }

    fn read(&self, file: &str) -> Result<String, Error> {
        let path = self.module.join(file);
        fs::read_to_string(&path).map_err(|source| Error::File { path, source })
    }
}

/// Installs `binaries` from `package` (`name=version`, or several) if micromamba can, and returns
/// their directory.
pub(crate) fn from_conda_forge(
    home: &Home,
    package: &str,
    binaries: &[&str],
) -> Result<Option<PathBuf>, Error> {
    let directory = conda_forge_directory(home, package);
    let fetch = |into: &Path| prebuilt::from_conda_forge(package, binaries, into);
    let is_installed = directory.is_dir()
        || (prerequisite::is_there("micromamba")
            && install_prebuilt(home, &directory, fetch)?.is_ok());
    Ok(is_installed.then(|| directory.join("bin")))
}

fn conda_forge_directory(home: &Home, package: &str) -> PathBuf {
    let name = format!("conda-forge-{}", package.replace(['=', ' '], "-"));
    home.programs().join(name)
}

/// Installs a prebuilt binary if it is available.
fn install_prebuilt(
    home: &Home,
    directory: &Path,
    fetch: impl FnOnce(&Path) -> Result<(), prebuilt::Error>,
) -> Result<Result<(), NotDownloaded>, Error> {
    let mut result = Ok(());
    install(home, "downloads", directory, |into| {
        result = fetch(into).map_err(|error| match error {
            prebuilt::Error::Command(error) => NotDownloaded(error.first_line()),
            // Someone should look at this, whatever becomes of the fallback.
            prebuilt::Error::Checksum { .. } => {
                progress::show(&format!("Warning: {error}. The archive is not used."));
                NotDownloaded(error.to_string())
            }
            _ => NotDownloaded(error.to_string()),
        });
        Ok(result.is_ok())
    })?;
    Ok(result)
}

/// Creates `directory` atomically from what `fill` writes, unless it exists or `fill` returns
/// `false`. Returns whether it exists afterwards.
fn install(
    home: &Home,
    lock: &str,
    directory: &Path,
    fill: impl FnOnce(&Path) -> Result<bool, Error>,
) -> Result<bool, Error> {
    if directory.is_dir() {
        return Ok(true);
    }
    let _lock = home.lock(lock)?;
    if directory.is_dir() {
        return Ok(true);
    }
    rootless::require_uplink()?;
    let unfinished = home.programs().join(format!("unfinished-{lock}"));
    let failed = |source| Error::File { path: unfinished.clone(), source };
    match fs::remove_dir_all(&unfinished) {
        Err(source) if source.kind() != io::ErrorKind::NotFound => return Err(failed(source)),
        _ => {}
    }
    fs::create_dir_all(unfinished.join("bin")).map_err(failed)?;
    let is_filled = fill(&unfinished)?;
    if is_filled {
        fs::rename(&unfinished, directory).map_err(failed)?;
    }
    Ok(is_filled)
}

/// Arguments of the `tool` directives of a go.mod, in both forms.
fn tools(text: &str) -> Vec<String> {
    let mut tools = Vec::new();
    let mut in_block = false;
    for line in text.lines().map(str::trim) {
        match line.strip_prefix("tool ") {
            Some("(") => in_block = true,
            Some(package) => tools.push(package.to_owned()),
            None if line == ")" => in_block = false,
            None if in_block && !line.is_empty() => tools.push(line.to_owned()),
            None => {}
        }
    }
    tools
}

/// Name of the binary of a main package, as upstream's releases call it.
fn binary(package: &str) -> &str {
    let mut parts = package.rsplit('/');
    let last = parts.next().unwrap_or(package);
    let is_major = last.strip_prefix('v').is_some_and(|digits| digits.parse::<u32>().is_ok());
    match if is_major { parts.next().unwrap_or(last) } else { last } {
        "server" => "etcd",
        name => name,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_tools_in_both_forms() {
        let text = "module m\n\ntool (\n\ta/etcdctl/v3\n\ta/server/v3\n)\n\ntool b/cmd/step-ca\n\n\
                    require (\n\tx v1\n)\n";
        assert_eq!(tools(text), ["a/etcdctl/v3", "a/server/v3", "b/cmd/step-ca"]);
    }

    #[test]
    fn only_the_newest_version_of_etcd_is_installed_for_the_need_etcd() {
        let versions = |need| -> Vec<String> {
            let programs = Program::for_need(need).expect("the modules");
            programs.into_iter().map(|program| program.version).collect()
        };
        assert_eq!(versions("etcd"), [Program::newest("etcd").expect("a module").version]);
        let all = Program::named("etcd").expect("the modules");
        assert_eq!(versions("etcd-versions").len(), all.len() - 1);
        assert_eq!(versions("sshd"), [""; 0]);
    }

    #[test]
    fn names_binaries_as_upstream_does() {
        let names = [
            "go.etcd.io/etcd/server/v3",
            "go.etcd.io/etcd/etcdutl/v3",
            "github.com/x/y/cmd/step-ca",
        ]
        .map(binary);
        assert_eq!(names, ["etcd", "etcdutl", "step-ca"]);
    }
}
