//! The SSH login of the commands, from their flags, the environment and `~/.ssh/config`.

use std::{error::Error, sync::OnceLock, time::Duration};

use host::{HelperError, HelperSource, Pool};
use planner::config::node::NodeConfig;
use runtime::ssh::{Connection, LoginConfig};

use super::arguments::LoginArguments;
use crate::{config::ssh::Settings, etcd_status::HostAccess};

/// The binary passes the helpers down, so that a change of the helper does not recompile this
/// crate.
pub(super) static HELPERS: OnceLock<fn() -> Result<HelperSource, HelperError>> = OnceLock::new();

/// How long the helper may wait for a slow or hung member. The host is not unreachable meanwhile.
const SLOW_MEMBER: Duration = Duration::from_secs(25);

pub(super) fn helpers() -> Result<HelperSource, Box<dyn Error>> {
    Ok(HELPERS.get().ok_or("this build has no helper")?()?)
}

/// Prepares connections to hosts. `--user` overrides the user of a node in the state.
pub(super) fn host_access(arguments: &LoginArguments) -> Result<HostAccess, Box<dyn Error>> {
    let operator = format!("the CLI with pid {}", std::process::id());
    access_through(Pool::new(helpers()?, &operator), arguments)
}

pub(super) fn access_through(
    pool: Pool,
    arguments: &LoginArguments,
) -> Result<HostAccess, Box<dyn Error>> {
    let settings = ssh_settings(arguments)?;
    let user = arguments.user.clone();
    Ok(HostAccess {
        login_hint: "this command does not read the provider block, so pass --user and --identity",
        pool,
        route: Box::new(move |node| {
            let user = user.clone().or_else(|| node.user.clone());
            settings.target(&NodeConfig { user, ..node.clone() })
        }),
        // `--watch` must notice a host that returns.
        patience: host::Patience::Brief,
        timeout: connect_timeout(arguments).unwrap_or(Settings::COMMAND_TIMEOUT) * 2 + SLOW_MEMBER,
    })
}

/// The flags as the equivalent `ssh` block.
pub(super) fn ssh_settings(arguments: &LoginArguments) -> Result<Settings, String> {
    let options = Connection {
        login: LoginConfig {
            user: arguments.user.clone().into(),
            private_key_file: arguments.identity.clone().into(),
            known_hosts_file: arguments.known_hosts.clone().into(),
            ..LoginConfig::default()
        },
        config_file: arguments.ssh_config.clone().into(),
        ..Connection::default()
    };
    Settings::of_command(options, connect_timeout(arguments))
}

fn connect_timeout(arguments: &LoginArguments) -> Option<Duration> {
    arguments.timeout.map(|seconds| Duration::from_secs(seconds.into()))
}
