//! Creates and destroys the demo: a healthy cluster on three hosts.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use serde::Deserialize;
use serde_json::json;

use crate::command;
use crate::containers::base::{self, Release};
use crate::containers::host;
use crate::containers::lab::{self, Lab};
use crate::containers::spec::{DEFAULT_LAB, HostSpec, Spec};
use crate::home::{self, Home};
use crate::peers::archive;
use crate::peers::prebuilt::Download;
use crate::peers::program;
use crate::peers::provider::{self, Cli, Provider};
use crate::prerequisite;
use crate::progress;
use crate::repository;
use crate::rootless;
use crate::runner::preflight;

/// The number of hosts that the quickstart needs.
const HOSTS: usize = 3;
/// etcd's own client as the provider installs it on hosts.
const ETCDCTL: &str = "/opt/bin/etcdctl";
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
    #[error("failed to inspect the cluster from a host")]
    Look { source: host::Error },
    #[error("failed to access {}", path.display())]
    File { path: PathBuf, source: io::Error },
    /// The CLI failed and has printed the reason.
    #[error("failed to run `{step}` in the demo's directory")]
    Tofu { step: &'static str, source: command::Error },
    /// The configuration's outputs are not those of the quickstart.
    #[error("failed to read the outputs of the quickstart")]
    Outputs { source: serde_json::Error },
}

/// What the demo has created.
#[derive(Debug)]
pub struct Demo {
    /// The CLI that applied the configuration.
    pub cli: Cli,
    /// Working directory of the configuration.
    pub directory: PathBuf,
    pub lab: Lab,
    /// The tables that etcdctl prints on the first host over TLS.
    pub tables: Vec<String>,
    /// The stages and their durations, in order.
    pub times: Vec<(&'static str, Duration)>,
}

/// Outputs of `examples/quickstart`.
#[derive(Deserialize)]
struct Outputs {
    endpoints: Output<Vec<String>>,
    client_certificate: Output<ClientCertificate>,
}

#[derive(Deserialize)]
struct Output<T> {
    value: T,
}

/// Paths on each host.
#[derive(Deserialize)]
struct ClientCertificate {
    #[serde(rename = "ca_file")]
    ca: String,
    #[serde(rename = "certificate_file")]
    certificate: String,
    #[serde(rename = "key_file")]
    key: String,
}

/// Creates the demo, or updates an existing one.
pub fn create(home: &Home) -> Result<Demo, Error> {
    let programs = archive::quickstart()?;
    let mut times = Vec::new();
    timed(&mut times, "prerequisites", || {
        preflight::require_space_for_demo(home)?;
        prerequisite::for_hosts(home)?;
        prerequisite::for_builds(home)?;
        if prerequisite::for_programs().is_err() {
            // Without Go, a download that fails is final, and should not wait for the build.
            archive::ensure_these(home, &programs)?;
            choose_cli(home)?;
        }
        Ok(())
    })?;
    // In parallel: each of them waits for the network or leaves a core idle at times.
    let (cli, archives, provider) =
        timed(&mut times, "provider, etcd, step-ca, CLI, Debian", || {
            thread::scope(|scope| {
                let base = scope.spawn(|| base::ensure(home, Release::Bookworm));
                let cli = scope.spawn(|| choose_cli(home));
                let archives = scope.spawn(|| archive::ensure_these(home, &programs));
                let provider = Provider::ensure(home)?;
                base.join().expect(NO_PANIC)?;
                Ok((cli.join().expect(NO_PANIC)?, archives.join().expect(NO_PANIC)?, provider))
            })
        })?;
    let (cli, binary) = cli;
    let runner = Runner { home, provider, binary, directory: home.demo() };
    // Where the lab could download the upstream releases, the provider downloads them too, as it
    // does for a user. The network of a rootless lab has no uplink.
    let mut is_online = Download::uses_default_origin() && !rootless::is_active();
    for program in &programs {
        is_online &= program.release_archive(home)?.is_some();
    }
    let mirror = (!is_online).then_some(archives.as_path());
    let lab = timed(&mut times, "three hosts", || hosts(home))?;
    configuration(&runner.directory, &lab, mirror)?;
    timed(&mut times, "init", || runner.run("init", &[]))?;
    timed(&mut times, "apply: a CA and three members", || runner.run("apply", &["-auto-approve"]))?;
    let tables = timed(&mut times, "health by etcdctl over TLS", || inspect(&runner, &lab))?;
    timed(&mut times, "plan: no changes", || runner.run("plan", &["-detailed-exitcode"]))?;
    Ok(Demo { cli, directory: runner.directory, lab, tables, times })
}

/// Destroys the cluster, then removes the hosts and the directory. Succeeds if there is no demo.
pub fn destroy(home: &Home) -> Result<(), Error> {
    let directory = home.demo();
    if directory.join("terraform.tfstate").exists() {
        provider::forget_lock(&directory)?;
        let runner = Runner {
            home,
            provider: Provider::ensure(home)?,
            binary: choose_cli(home)?.1,
            directory,
        };
        hosts(home)?;
        runner.run("init", &[])?;
        // Deletion protection must be disabled by an apply first.
        let unprotected = ["-auto-approve", "-var=protected=false"];
        runner.run("apply", &unprotected)?;
        runner.run("destroy", &unprotected)?;
    }
    match Lab::open(home, DEFAULT_LAB) {
        Err(lab::Error::NotUp { .. }) => Ok(()),
        lab => Ok(lab?.down()?),
    }
}

/// A supported CLI from the PATH, or else the lab's OpenTofu.
fn choose_cli(home: &Home) -> Result<(Cli, PathBuf), Error> {
    let mut on_path = [Cli::Tofu, Cli::Terraform].into_iter();
    let cli = on_path.find(|cli| cli.is_on_path()).unwrap_or(Cli::Tofu);
    Ok((cli, cli.interactive_binary(home)?))
}

fn timed<T>(
    times: &mut Vec<(&'static str, Duration)>,
    what: &'static str,
    act: impl FnOnce() -> Result<T, Error>,
) -> Result<T, Error> {
    let started = Instant::now();
    let result = act()?;
    times.push((what, started.elapsed()));
    Ok(result)
}

fn hosts(home: &Home) -> Result<Lab, Error> {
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
        host.boot().map_err(|source| Error::Look { source })?;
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

/// The CLI in the demo's directory.
struct Runner<'a> {
    home: &'a Home,
    provider: Provider,
    binary: PathBuf,
    directory: PathBuf,
}

impl Runner<'_> {
    fn command(&self) -> Command {
        self.provider.command_of(self.home, &self.binary, &self.directory)
    }

    /// Runs a subcommand and shows its output.
    fn run(&self, step: &'static str, arguments: &[&str]) -> Result<(), Error> {
        progress::log(&format!("{} {step}", self.binary.display()));
        let mut cli = self.command();
        cli.args([step, "-input=false"])
            .args(arguments)
            .stdout(Stdio::inherit())
            .stderr(Stdio::inherit());
        command::output(&mut cli).map(drop).map_err(|source| Error::Tofu { step, source })
    }
}

/// Queries etcd from a host, with the client certificate that the provider issued there.
fn inspect(runner: &Runner<'_>, lab: &Lab) -> Result<Vec<String>, Error> {
    let text = command::output(runner.command().args(["output", "-json"]))
        .map_err(|source| Error::Tofu { step: "output", source })?;
    let outputs: Outputs =
        serde_json::from_str(&text).map_err(|source| Error::Outputs { source })?;
    let certificate = &outputs.client_certificate.value;
    let flags = [
        format!("--endpoints={}", outputs.endpoints.value.join(",")),
        format!("--cacert={}", certificate.ca),
        format!("--cert={}", certificate.certificate),
        format!("--key={}", certificate.key),
        "--write-out=table".to_owned(),
    ];
    let questions = [["member", "list"], ["endpoint", "health"], ["endpoint", "status"]];
    questions
        .iter()
        .map(|question| {
            let mut argv = vec![ETCDCTL];
            argv.extend(flags.iter().map(String::as_str));
            argv.extend(question);
            lab.hosts()[0].root_text(&argv).map_err(|source| Error::Look { source })
        })
        .collect()
}
