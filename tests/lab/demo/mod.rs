//! Creates and destroys the demo: a healthy cluster on three hosts.

mod cli;
mod source;
mod tour;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::thread;

use serde_json::json;

use self::cli::Runner;
pub use self::source::Source;
use crate::command;
use crate::containers::base::{self, Release};
use crate::containers::host;
use crate::containers::lab::{self, Lab};
use crate::containers::spec::{DEFAULT_LAB, HostSpec, Spec};
use crate::home::{self, Home};
use crate::peers::archive;
use crate::peers::prebuilt::Download;
use crate::peers::program;
use crate::peers::provider::{self, Cli};
use crate::prerequisite;
use crate::progress::{self, Activity};
use crate::repository;
use crate::rootless;
use crate::runner::preflight;

/// The number of hosts that the quickstart needs.
const HOSTS: usize = 3;
const NO_PANIC: &str = "preparing the demo does not panic";

/// The demo could not be created or removed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Home(#[from] home::Error),
    #[error(transparent)]
    Preflight(#[from] preflight::Error),
    #[error(transparent)]
    Prerequisite(#[from] prerequisite::Error),
    #[error(transparent)]
    Base(#[from] base::Error),
    /// An upstream binary is unavailable.
    #[error(transparent)]
    Program(#[from] program::Error),
    #[error(transparent)]
    Archive(#[from] archive::Error),
    #[error(transparent)]
    Provider(#[from] provider::Error),
    #[error(transparent)]
    Lab(#[from] lab::Error),
    #[error(transparent)]
    Host(#[from] host::Error),
    #[error("failed to access {}", path.display())]
    File { path: PathBuf, source: io::Error },
    #[error(transparent)]
    Command(#[from] command::Error),
    #[error("failed to parse the JSON output of the CLI")]
    Json(#[from] serde_json::Error),
    #[error("the manual edit was not {0}")]
    Drift(&'static str),
}

/// Creates the demo, or updates an existing one.
pub fn create(home: &Home) -> Result<(), Error> {
    start_log(home)?;
    let programs = archive::defaults()?;
    prerequisite::for_hosts(home)?;
    let source = Source::choose(home);
    preflight::require_space_for_demo(home, matches!(source, Source::Build))?;
    progress::show(&source.announcement());
    if prerequisite::for_programs().is_err() {
        // Without Go, a download that fails is final, and should not wait for the build.
        archive::ensure_these(home, &programs)?;
        choose_cli(home)?;
    }
    // In parallel: each of them waits for the network or leaves a core idle at times.
    let (runner, archives) = thread::scope(|scope| {
        let base = scope.spawn(|| base::ensure(home, Release::Bookworm));
        let cli = scope.spawn(|| choose_cli(home));
        let archives = scope.spawn(|| archive::ensure_these(home, &programs));
        let provider = source.provider(home)?;
        base.join().expect(NO_PANIC)?;
        let (cli, binary) = cli.join().expect(NO_PANIC)?;
        Ok::<_, Error>((Runner { home, provider, cli, binary }, archives.join().expect(NO_PANIC)?))
    })?;
    // Where the lab could download the upstream releases, the provider downloads them too, as it
    // does for a user. The network of a rootless lab has no uplink.
    let mut is_online = Download::uses_default_origin() && !rootless::is_active();
    for program in &programs {
        is_online &= program.release_archive(home)?.is_some();
    }
    let mirror = (!is_online).then_some(archives.as_path());
    let lab = hosts(home)?;
    configuration(&home.demo(), &lab, mirror)?;
    runner.run("init", &[])?;
    tour::show(&runner, &lab.hosts()[..HOSTS])
}

/// Destroys the cluster, then removes the hosts and the directory. Succeeds if there is no demo.
pub fn destroy(home: &Home) -> Result<(), Error> {
    start_log(home)?;
    let directory = home.demo();
    if directory.join("terraform.tfstate").exists() {
        provider::forget_lock(&directory)?;
        let (cli, binary) = choose_cli(home)?;
        let provider = Source::choose(home).provider(home)?;
        let runner = Runner { home, provider, cli, binary };
        hosts(home)?;
        runner.run("init", &[])?;
        // Deletion protection must be disabled by an apply first.
        let unprotected = ["-auto-approve", "-var=protected=false"];
        runner.run("apply", &unprotected)?;
        runner.run("destroy", &unprotected)?;
    }
    match Lab::open(home, DEFAULT_LAB) {
        Err(lab::Error::NotUp { .. }) => {}
        lab => lab?.down()?,
    }
    progress::show("The demo is removed.");
    Ok(())
}

/// A supported CLI from the PATH, or else the lab's OpenTofu.
fn choose_cli(home: &Home) -> Result<(Cli, PathBuf), Error> {
    let mut on_path = [Cli::Tofu, Cli::Terraform].into_iter();
    let cli = on_path.find(|cli| cli.is_on_path()).unwrap_or(Cli::Tofu);
    Ok((cli, cli.interactive_binary(home)?))
}

fn start_log(home: &Home) -> Result<(), Error> {
    let path = home.demo_log();
    progress::divert(&path).map_err(|source| Error::File { path, source })
}

fn hosts(home: &Home) -> Result<Lab, Error> {
    let _activity = Activity::start("starting the hosts");
    let spec = || HostSpec::new(Release::Bookworm);
    let mut lab = match Lab::open(home, DEFAULT_LAB) {
        Ok(lab) => lab,
        Err(lab::Error::NotUp { .. }) => {
            let hosts = std::iter::repeat_with(spec).take(HOSTS).collect();
            let spec = Spec { name: DEFAULT_LAB.to_owned(), hosts, is_ephemeral: false };
            return Ok(Lab::up(home, &spec)?);
        }
        Err(error) => return Err(error.into()),
    };
    let missing: Vec<_> =
        std::iter::repeat_with(spec).take(HOSTS.saturating_sub(lab.hosts().len())).collect();
    if !missing.is_empty() {
        lab.add(&missing)?;
    }
    for host in lab.hosts().iter().filter(|host| !host.is_on()) {
        host.boot()?;
    }
    Ok(lab)
}

/// The quickstart, copied out of the repository, with the lab's hosts as its variables.
fn configuration(directory: &Path, lab: &Lab, mirror: Option<&Path>) -> Result<(), Error> {
    home::make_directory(directory)?;
    let copy = |name: &str| {
        let from = repository::root().join("examples/quickstart").join(name);
        fs::copy(&from, directory.join(name))
            .map(drop)
            .map_err(|source| Error::File { path: from, source })
    };
    copy("main.tf")?;
    let hosts = &lab.hosts()[..HOSTS];
    let variables = json!({
        "hosts": hosts.iter().map(|host| host.address().to_string()).collect::<Vec<_>>(),
        "ssh_user": hosts[0].user(),
        "private_key_file": hosts[0].private_key_file(),
        "known_hosts_file": hosts[0].known_hosts_file(),
        "download_mirror": mirror,
    });
    let path = directory.join("terraform.tfvars.json");
    fs::write(&path, format!("{variables:#}\n")).map_err(|source| Error::File { path, source })?;
    Ok(provider::forget_lock(directory)?)
}
