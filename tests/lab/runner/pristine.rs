//! The Debian root in which the tests without hosts run, if the machine can boot hosts.
//!
//! It has an SSH server, which the lab must not install on the machine itself, and none of the
//! machine's other packages. The test binaries are static. The repository and the build output keep
//! their paths.

use std::ffi::OsStr;
use std::path::PathBuf;
use std::process::Command;

use crate::command::{self, command, run};
use crate::containers::base::{self, Release};
use crate::containers::enter::{PATH, View};
use crate::home::Home;
use crate::repository;
use crate::runner::workspace;

/// Variables that control tests, and are therefore passed into the root.
const PASSED_ON: [&str; 7] = [
    "FREEZE",
    "PROPTEST_CASES",
    "PROPTEST_RNG_SEED",
    "RUST_BACKTRACE",
    "SIMULATION_RUNS",
    "SIMULATION_SEED",
    "UPDATE_EXPECT",
];

/// The root could not be created.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Base(#[from] base::Error),
    #[error("failed to find the Rust toolchain")]
    Toolchain { source: command::Error },
    /// Crates are downloaded outside the root, which has no CA certificates.
    #[error("failed to download the crates of Cargo.lock")]
    Fetch { source: command::Error },
}

/// The root, and the parts of this machine that are visible in it.
#[derive(Debug)]
pub(crate) struct Pristine {
    root: PathBuf,
    toolchain: PathBuf,
    cargo_home: PathBuf,
}

impl Pristine {
    /// Creates the root if necessary, and downloads crates.
    pub(crate) fn ensure(home: &Home) -> Result<Self, Error> {
        let [_, root] = base::ensure(home, Release::Bookworm)?;
        let toolchain =
            run(&["rustc", "--print", "sysroot"]).map_err(|source| Error::Toolchain { source })?;
        let mut fetch = command(&["cargo", "fetch", "--locked", "--quiet"]);
        command::long("downloading crates", fetch.current_dir(repository::root()))
            .map_err(|source| Error::Fetch { source })?;
        Ok(Self { root, toolchain: PathBuf::from(toolchain.trim()), cargo_home: cargo_home() })
    }

    /// Wraps a command to run in the root, with its directory, its explicitly set variables, and
    /// [`PASSED_ON`].
    pub(crate) fn inside(&self, outside: &Command) -> Command {
        let repository = repository::root();
        let own = [
            ("PATH", format!("{}/bin:{PATH}", self.toolchain.display())),
            ("CARGO_HOME", self.cargo_home.display().to_string()),
            ("CARGO_NET_OFFLINE", "true".to_owned()),
        ];
        let own = own.map(|(name, value)| (name.to_owned(), value));
        let set = outside.get_envs().filter_map(|(name, value)| {
            let text = |text: &OsStr| text.to_string_lossy().into_owned();
            Some((text(name), text(value?)))
        });
        let passed_on = PASSED_ON
            .into_iter()
            .filter_map(|name| Some((name.to_owned(), std::env::var(name).ok()?)));
        let view = View {
            shared: vec![
                self.cargo_home.clone(),
                repository.clone(),
                workspace::target_directory(),
            ],
            shown: vec![self.toolchain.clone()],
            // Cargo searches there first for subcommands, and would find those of rustup.
            hidden: vec![self.cargo_home.join("bin")],
            variables: own.into_iter().chain(passed_on).chain(set).collect(),
        };
        let directory = outside.get_current_dir().unwrap_or(&repository);
        let mut inside = view.enter(&self.root, directory);
        inside.arg(outside.get_program()).args(outside.get_args());
        inside
    }
}

/// Where cargo keeps what it downloads (`CARGO_HOME`, by default `~/.cargo`).
pub(crate) fn cargo_home() -> PathBuf {
    let named = std::env::var_os("CARGO_HOME").map(PathBuf::from);
    named.unwrap_or_else(|| {
        let home = std::env::var_os("HOME").map_or_else(|| PathBuf::from("/root"), PathBuf::from);
        home.join(".cargo")
    })
}
