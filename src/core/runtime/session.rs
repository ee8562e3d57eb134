//! What all resources of one run share: connections, logins, and who is running.

use std::{env, sync::Arc, time::Duration};

use aws_lc_rs::rand;
use host::{Dial, HelperSource, Pool, SshTarget};
use model::Diagnostic;
use planning::config::node::NodeConfig;
use tokio::sync::watch;

use crate::{executor::Limits, ssh::Logins};

/// The state of one run. Each Configure call creates a new session, so in a process that serves
/// several runs (`-debug`), stopping one run does not affect the next.
pub struct Session {
    pub pool: Pool,
    pub logins: Logins,
    /// Whether hosts may pass the helper to each other.
    relays_helper: bool,
    /// False for the simulation's model hosts, which do not boot and need no login.
    pub uses_ssh: bool,
    /// Identifies this run in locks and logs on the hosts.
    pub operator: String,
    /// The user and working directory, for the hosts' journals.
    pub origin: String,
    /// Becomes `true` when Core asks the provider to stop.
    pub stop: watch::Sender<bool>,
}

impl Session {
    /// A timeout, together with the signal that cancels a run.
    pub fn limits(&self, timeout: Duration) -> Limits {
        Limits { timeout, stop: self.stop.subscribe() }
    }

    /// With `dial`, hosts are not reached by SSH.
    pub fn new(
        logins: Logins,
        helpers: HelperSource,
        relays_helper: bool,
        dial: Option<Arc<dyn Dial>>,
    ) -> Self {
        let user = user();
        let operator = operator("apply", &user);
        Self {
            uses_ssh: dial.is_none(),
            pool: match dial {
                Some(dial) => Pool::over(dial, &operator),
                None => Pool::new(helpers, &operator),
            },
            logins,
            relays_helper,
            operator,
            origin: origin(&user),
            stop: watch::Sender::new(false),
        }
    }

    /// The session of a CLI command that takes locks. It shares the command's connections.
    pub fn of_command(name: &str, logins: Logins, pool: Pool) -> Self {
        let user = user();
        Self {
            uses_ssh: true,
            pool,
            logins,
            relays_helper: false,
            operator: operator(name, &user),
            origin: origin(&user),
            stop: watch::Sender::new(false),
        }
    }

    /// Resolves a node's SSH settings.
    pub fn target(&self, node: &NodeConfig) -> Result<SshTarget, Diagnostic> {
        let target = self.logins.target(node)?;
        if self.relays_helper
            && let Ok(address) = node.address.as_ref().unwrap_or(&node.host).parse()
        {
            self.pool.relay_helper(&target, address);
        }
        Ok(target)
    }
}

/// This process's user and machine, such as "root@ci".
fn user() -> String {
    let user = ["LOGNAME", "USER"]
        .iter()
        .find_map(|name| env::var(name).ok().filter(|user| !user.is_empty()))
        .unwrap_or_else(|| format!("uid {}", rustix::process::geteuid().as_raw()));
    let system = rustix::system::uname();
    format!("{user}@{}", system.nodename().to_string_lossy())
}

/// Identifies this run to others that wait for its lock, such as "apply by root@ci pid 4711".
fn operator(command: &str, user: &str) -> String {
    format!("{command} by {user} pid {}", std::process::id())
}

/// Identifies this run to later ones that find its unfinished creation, such as "root@ci in
/// /live/clusters/k8s".
fn origin(user: &str) -> String {
    match env::current_dir() {
        Ok(directory) => format!("{user} in {}", directory.display()),
        Err(_) => user.to_owned(),
    }
}

/// A new uid: 16 hexadecimal digits.
pub fn new_id() -> String {
    let mut bytes = [0; 8];
    rand::fill(&mut bytes).expect("the system provides random numbers");
    hex::encode(bytes)
}
