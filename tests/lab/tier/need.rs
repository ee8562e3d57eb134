//! What a test needs besides the build, and its installation ahead of the test.
//!
//! As root, a test also installs whatever it finds missing, so a need that the table omits only
//! costs time.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::OnceLock;
use std::thread;

use crate::command;
use crate::containers::base::{self, Release};
use crate::containers::workstation::Workstation;
use crate::home::Home;
use crate::peers::archive;
use crate::peers::program::Program;
use crate::prerequisite;

/// The need of a test that runs commands on a new user's machine.
pub(crate) const WORKSTATION: &str = "workstation";

enum Need<'a> {
    Hosts(Release),
    Workstation,
    /// The privileges that hosts need, for a test that boots none.
    Root,
    /// Versions of an upstream binary.
    Programs(Vec<Program>),
    /// A binary from a system package.
    Tool(&'a str),
}

impl<'a> Need<'a> {
    fn named(name: &'a str) -> Self {
        match (name.parse(), Program::for_need(name)) {
            (Ok(release), _) => Self::Hosts(release),
            (_, Ok(programs)) if !programs.is_empty() => Self::Programs(programs),
            _ if name == WORKSTATION => Self::Workstation,
            _ if name == "root" => Self::Root,
            _ => Self::Tool(name),
        }
    }

    fn install(&self, home: &Home) -> Result<(), Box<dyn Error>> {
        match self {
            Self::Hosts(release) => drop(base::ensure(home, *release)?),
            Self::Workstation => drop(Workstation::ensure(home)?),
            Self::Root => {}
            Self::Programs(programs) => {
                for program in programs {
                    program.ensure_any(home)?;
                }
                if programs.iter().all(archive::is_released) {
                    archive::ensure_these(home, programs)?;
                }
            }
            Self::Tool(name) => prerequisite::for_tool(home, name)?,
        }
        Ok(())
    }
}

pub(crate) fn needs_root(name: &str) -> bool {
    matches!(Need::named(name), Need::Hosts(_) | Need::Workstation | Need::Root)
}

/// Why this machine cannot provide a need. `no_hosts` is the reason why it cannot boot hosts, if
/// there is one.
pub(crate) fn why_unavailable(home: &Home, name: &str, no_hosts: Option<&str>) -> Option<String> {
    let need = Need::named(name);
    match need {
        Need::Hosts(_) | Need::Workstation | Need::Root => no_hosts.map(str::to_owned),
        Need::Programs(_) if !cfg!(target_os = "linux") => {
            Some("the lab installs upstream binaries only on Linux".to_owned())
        }
        Need::Programs(_) if prerequisite::for_programs().is_ok() => None,
        // The tests without hosts run in a root that has it.
        Need::Tool(name) if no_hosts.is_none() && prerequisite::is_in_test_root(name) => None,
        // Without Go, this only downloads.
        Need::Programs(_) | Need::Tool(_) => {
            need.install(home).err().map(|error| command::causes(&*error))
        }
    }
}

/// Installs needs in the background, and reports which are ready.
#[derive(Debug, Default)]
pub struct Installer {
    order: Vec<String>,
    results: BTreeMap<String, OnceLock<Result<(), String>>>,
}

impl Installer {
    /// `needs` are installed in the order of their first mention.
    pub(crate) fn new<'a>(needs: impl IntoIterator<Item = &'a String>) -> Self {
        let mut installer = Self::default();
        for need in needs {
            if installer.results.insert(need.clone(), OnceLock::new()).is_none() {
                installer.order.push(need.clone());
            }
        }
        installer
    }

    /// Starts no installation once `is_stopped`. Roots wait for the network and compilers for the
    /// processor, so they overlap.
    pub(crate) fn run(&self, home: &Home, is_stopped: &(dyn Fn() -> bool + Sync)) {
        let install = |compiles: bool| {
            for name in &self.order {
                let need = Need::named(name);
                // `why_unavailable` has installed the tools.
                let is_tool = matches!(need, Need::Tool(_));
                if matches!(need, Need::Programs(_)) == compiles && !is_stopped() {
                    self.results[name].get_or_init(|| {
                        let result = if is_tool { Ok(()) } else { need.install(home) };
                        result.map_err(|error| {
                            format!("failed to install {name}: {}", command::causes(&*error))
                        })
                    });
                }
            }
        };
        thread::scope(|scope| {
            scope.spawn(|| install(false));
            install(true);
        });
    }

    /// `None` while one of `needs` is still to be installed.
    pub(crate) fn result<'a>(
        &self,
        needs: impl IntoIterator<Item = &'a String>,
    ) -> Option<Result<(), String>> {
        let known = needs.into_iter().filter_map(|need| self.results.get(need));
        let results: Option<Vec<_>> = known.map(|result| result.get().cloned()).collect();
        results.map(|results| results.into_iter().collect())
    }
}
