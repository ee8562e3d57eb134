//! The SSH login of the commands: from their flags, then the environment, then the record of the
//! last apply in the state, and then `~/.ssh/config`.

use std::{cmp::Reverse, error::Error, sync::OnceLock, time::Duration};

use host::{HelperError, HelperSource, Pool};
use planner::config::node::NodeConfig;
use runtime::ssh::{Connection, LoginConfig, Record, SshConfig};

use super::arguments::LoginArguments;
use crate::{
    config::ssh::{Logins, Settings},
    etcd_status::{HostAccess, LoginHints, ProviderLogin, Scope},
};

/// The binary passes the helpers down, so that a change of the helper does not recompile this
/// crate.
pub(super) static HELPERS: OnceLock<fn() -> Result<HelperSource, HelperError>> = OnceLock::new();

/// How long the helper may wait for a slow or hung member. The host is not unreachable meanwhile.
const SLOW_MEMBER: Duration = Duration::from_secs(25);

pub(super) fn helpers() -> Result<HelperSource, Box<dyn Error>> {
    Ok(HELPERS.get().ok_or("this build has no helper")?()?)
}

/// Refuses a command that reads `what`, which the read-only login does not reveal.
pub(super) fn require_full_login(what: &str) -> Result<(), String> {
    if SshConfig::default().is_read_only() {
        return Err(format!("the read-only login cannot read {what}. Use the full login"));
    }
    Ok(())
}

/// Prepares connections to the hosts of a scope.
pub(super) fn host_access(
    arguments: &LoginArguments,
    scope: &Scope,
) -> Result<HostAccess, Box<dyn Error>> {
    let operator = format!("the CLI with pid {}", std::process::id());
    access_through(Pool::new(helpers()?, &operator), arguments, scope)
}

pub(super) fn access_through(
    pool: Pool,
    arguments: &LoginArguments,
    scope: &Scope,
) -> Result<HostAccess, Box<dyn Error>> {
    let providers = recorded_logins(scope);
    let mut routes = Vec::new();
    for (provider, record) in &providers {
        routes.push((provider.hosts.clone(), logins(arguments, Some(record))?));
    }
    // For a host that no state has, such as an old member during a migration.
    let newest = logins(arguments, providers.first().map(|(_, record)| *record))?;
    let user = arguments.user.clone();
    Ok(HostAccess {
        hints: LoginHints {
            fallback: if providers.is_empty() {
                "no apply has recorded its login in a given state, so pass --user and --identity"
            } else {
                "pass --user and --identity if your login differs from that of the last apply"
            },
            has_record: !providers.is_empty(),
            omitted: providers.iter().flat_map(|(_, record)| record.omitted()).collect(),
        },
        pool,
        route: Box::new(move |node| {
            // States that share a host may have different profiles.
            let own = routes.iter().filter(|(hosts, _)| hosts.contains(&node.host)).min_by_key(
                |(_, logins)| {
                    node.ssh_profile.as_ref().is_some_and(|name| !logins.has_profile(name))
                },
            );
            let logins = own.map_or(&newest, |(_, logins)| logins);
            logins.known_target(&for_command(node, user.as_ref(), logins))
        }),
        // `--watch` must notice a host that returns.
        patience: host::Patience::Brief,
        timeout: connect_timeout(arguments).unwrap_or(Settings::COMMAND_TIMEOUT) * 2 + SLOW_MEMBER,
    })
}

/// The logins with which [`host_access`] reaches `host`.
pub(super) fn logins_for(
    arguments: &LoginArguments,
    scope: &Scope,
    host: &str,
) -> Result<Logins, String> {
    let providers = recorded_logins(scope);
    let own = providers.iter().find(|(provider, _)| provider.hosts.contains(host));
    logins(arguments, own.or_else(|| providers.first()).map(|(_, record)| *record))
}

/// `--user` overrides the user of a node. A profile applies only if an apply has recorded it.
pub(super) fn for_command(node: &NodeConfig, user: Option<&String>, logins: &Logins) -> NodeConfig {
    NodeConfig {
        user: user.or(node.user.as_ref()).cloned(),
        ssh_profile: node.ssh_profile.clone().filter(|name| logins.has_profile(name)),
        ..node.clone()
    }
}

/// The newest first. The read-only login is never that of an apply, so it uses none.
fn recorded_logins(scope: &Scope) -> Vec<(&ProviderLogin, &Record)> {
    if SshConfig::default().is_read_only() {
        return Vec::new();
    }
    let mut providers: Vec<_> = scope.logins.iter().collect();
    providers.sort_by_key(|one| Reverse(one.stored.as_ref().map(|stored| stored.at_ms)));
    providers.into_iter().filter_map(|one| Some((one, &one.stored.as_ref()?.record))).collect()
}

fn logins(arguments: &LoginArguments, record: Option<&Record>) -> Result<Logins, String> {
    let direct = record.filter(|_| arguments.no_jump_hosts).map(Record::without_jump_hosts);
    Logins::of_command(&options(arguments), connect_timeout(arguments), direct.as_ref().or(record))
}

/// The settings of a command that has no state.
pub(super) fn ssh_settings(arguments: &LoginArguments) -> Result<Settings, String> {
    Settings::of_command(options(arguments), connect_timeout(arguments), None)
}

/// The flags as the equivalent `ssh` block.
fn options(arguments: &LoginArguments) -> Connection {
    Connection {
        login: LoginConfig {
            user: arguments.user.clone().into(),
            private_key_file: arguments.identity.clone().into(),
            known_hosts_file: arguments.known_hosts.clone().into(),
            ..LoginConfig::default()
        },
        config_file: arguments.ssh_config.clone().into(),
        ..Connection::default()
    }
}

fn connect_timeout(arguments: &LoginArguments) -> Option<Duration> {
    arguments.timeout.map(|seconds| Duration::from_secs(seconds.into()))
}
