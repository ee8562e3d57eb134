//! Fresh hosts, and directories in which OpenTofu applies configurations to them.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value as Json, json};

use super::{Error, timed};
use crate::command;
use crate::containers::base::Release;
use crate::containers::host::Host;
use crate::containers::lab::Lab;
use crate::containers::spec::{HostSpec, Spec};
use crate::home::{self, Home};
use crate::peers::provider::{Cli, Provider};
use crate::repository;

/// A lab of new hosts.
pub(super) fn lab(home: &Home, hosts: usize) -> Result<Lab, Error> {
    let name = format!("bench-{}", std::process::id());
    let hosts = vec![HostSpec::new(Release::Bookworm); hosts];
    Ok(Lab::up(home, &Spec::ephemeral(&name, hosts))?)
}

/// The input variables of `clusters.tf`.
pub(super) fn variables(hosts: &[Host], archives: &Path) -> Json {
    json!({
        "hosts": hosts.iter().map(|host| host.address().to_string()).collect::<Vec<_>>(),
        "private_key_file": hosts[0].private_key_file(),
        "known_hosts_file": hosts[0].known_hosts_file(),
        "download_mirror": archives,
    })
}

/// A configuration in its own directory.
pub(super) struct Place<'a> {
    home: &'a Home,
    provider: &'a Provider,
    directory: PathBuf,
    /// Where the provider logs at level debug.
    pub(super) log: Option<PathBuf>,
}

impl<'a> Place<'a> {
    /// `file` is one of this directory's configurations.
    pub(super) fn new(
        home: &'a Home,
        provider: &'a Provider,
        directory: PathBuf,
        file: &str,
        variables: &Json,
    ) -> Result<Self, Error> {
        home::make_directory(&directory)?;
        let from = repository::root().join("tests/lab/bench").join(file);
        fs::copy(&from, directory.join("main.tf"))
            .map_err(|source| Error::File { path: from, source })?;
        let path = directory.join("terraform.tfvars.json");
        fs::write(&path, format!("{variables:#}\n"))
            .map_err(|source| Error::File { path, source })?;
        let place = Self { home, provider, directory, log: None };
        place.tofu("init", &["init"])?;
        Ok(place)
    }

    /// Times an apply, in seconds.
    pub(super) fn apply(&self, what: &'static str, variables: &[&str]) -> Result<f64, Error> {
        self.tofu(what, &[&["apply", "-auto-approve"], variables].concat())
    }

    /// Times a plan in seconds, and fails if it has changes.
    pub(super) fn plan(&self, what: &'static str, variables: &[&str]) -> Result<f64, Error> {
        self.tofu(what, &[&["plan", "-detailed-exitcode"], variables].concat())
    }

    /// Times a subcommand of the provider binary in seconds, with the login of `host`.
    pub(super) fn on_call(
        &self,
        what: &'static str,
        host: &Host,
        arguments: &[&str],
    ) -> Result<f64, Error> {
        let mut program = command::command(&[&self.provider.binary]);
        program.current_dir(&self.directory).args(arguments).args(host.login_arguments());
        let mut once = || {
            timed(|| {
                command::output(&mut program)
                    .map(drop)
                    .map_err(|source| Error::Measure { what, source })
            })
        };
        // On a loaded machine a member may respond late, and a warning exits with code 1.
        once().or_else(|_| once())
    }

    /// Times a command, in seconds.
    pub(super) fn tofu(&self, what: &'static str, arguments: &[&str]) -> Result<f64, Error> {
        let mut tofu = self.provider.command(self.home, Cli::Tofu, &self.directory)?;
        tofu.args(arguments)
            .env("TF_INPUT", "0")
            .env("XDG_CACHE_HOME", self.directory.with_file_name("cache"));
        if let Some(log) = &self.log {
            tofu.env("TF_LOG_PROVIDER", "debug").env("TF_LOG_PATH", log);
        }
        timed(|| {
            command::output(&mut tofu).map(drop).map_err(|source| Error::Measure { what, source })
        })
    }
}
