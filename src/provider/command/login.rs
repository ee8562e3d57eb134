//! The SSH login of the commands, from their options, the environment and `~/.ssh/config`.

use std::time::Duration;

use host::Pool;
use planner::node::NodeConfig;
use tf_plugin::Value;

use super::options::{Flag, Given};
use crate::{etcd_status::Reach, helper, ssh::Settings};

/// Options of all commands that ask hosts.
pub(super) const FLAGS: &[Flag] = &[
    Flag {
        name: "user",
        value: "USER",
        about: "log in as this user (default: what the state or ~/.ssh/config says, else root)",
    },
    Flag {
        name: "identity",
        value: "FILE",
        about: "private key (default: those of ~/.ssh/config, the agent, ~/.ssh/id_*)",
    },
    Flag {
        name: "known-hosts",
        value: "FILE",
        about: "known host keys (default: ~/.ssh/known_hosts)",
    },
    Flag {
        name: "ssh-config",
        value: "FILE",
        about: "settings of ssh (default: ~/.ssh/config)",
    },
    Flag {
        name: "timeout",
        value: "SECONDS",
        about: "how long to wait for a host (default: 5)",
    },
];

/// How long a host is waited for, in seconds.
const TIMEOUT: u64 = 5;

/// The way to hosts for a command with these options.
///
/// # Errors
/// A sentence about an option, or the helper cannot be read.
pub(super) fn reach(given: &Given<'_>) -> Result<Reach, Box<dyn std::error::Error>> {
    let settings = settings(given)?;
    let user = given.value("user").map(str::to_owned);
    let operator = format!("status by pid {}", std::process::id());
    Ok(Reach {
        pool: Pool::new(helper::source()?, &operator),
        route: Box::new(move |node| {
            let user = user.clone().or_else(|| node.user.clone());
            settings.target(&NodeConfig {
                user,
                ..node.clone()
            })
        }),
        limit: timeout(given)? * 2,
    })
}

/// The SSH settings that these options give.
pub(super) fn settings(given: &Given<'_>) -> Result<Settings, String> {
    let options = [
        ("user", "user"),
        ("private_key_file", "identity"),
        ("known_hosts_file", "known-hosts"),
        ("config_file", "ssh-config"),
    ];
    let options = options.map(|(name, flag)| (name, Value::optional_string(given.value(flag))));
    Settings::of_command(&Value::object(options), timeout(given)?)
}

fn timeout(given: &Given<'_>) -> Result<Duration, &'static str> {
    let seconds = given.value("timeout").map(str::parse).transpose();
    let seconds = seconds.ok().filter(|seconds| *seconds != Some(0));
    let seconds = seconds.ok_or("--timeout is a number of seconds, from 1")?;
    Ok(Duration::from_secs(seconds.unwrap_or(TIMEOUT)))
}
