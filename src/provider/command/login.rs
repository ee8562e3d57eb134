//! How a person logs in to hosts: by options, by `~/.ssh/config`, with the agent and the keys that `ssh` would take.

use std::{env, path::PathBuf, sync::Arc, time::Duration};

use host::{Bastion, Identity, KnownHosts, Pool, Profile, Target};
use planner::node::NodeConfig;
use tf_plugin::{Diagnostics, Path, Value};

use super::{
    options::{Flag, Given},
    ssh_config::{self, Settings},
};
use crate::{
    context::BadTarget,
    etcd_status::Reach,
    helper,
    ssh::{self, at_home},
};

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

/// A person's settings.
struct Login {
    user: Option<String>,
    identity: Option<PathBuf>,
    known_hosts: Option<PathBuf>,
    config: PathBuf,
    timeout: Duration,
}

/// The way to hosts for a command with these options.
///
/// # Errors
/// A sentence about an option, or the helper cannot be read.
pub(super) fn reach(given: &Given<'_>) -> Result<Reach, Box<dyn std::error::Error>> {
    let seconds = given.value("timeout").map(str::parse).transpose();
    let seconds = seconds.ok().filter(|seconds| *seconds != Some(0));
    let seconds = seconds.ok_or("--timeout is a number of seconds, from 1")?;
    let timeout = Duration::from_secs(seconds.unwrap_or(TIMEOUT));
    let login = Login {
        user: given.value("user").map(str::to_owned),
        identity: given.value("identity").map(at_home),
        known_hosts: given.value("known-hosts").map(at_home),
        config: at_home(given.value("ssh-config").unwrap_or("~/.ssh/config")),
        timeout,
    };
    // `none` names no file, as for `ssh -F`.
    let is_named = given.value("ssh-config").is_some_and(|file| file != "none");
    ssh_config::check_readable(&login.config, is_named)?;
    let operator = format!("status by pid {}", std::process::id());
    Ok(Reach {
        pool: Pool::new(helper::source()?, &operator),
        route: Box::new(move |node| login.target(node)),
        limit: timeout * 2,
    })
}

impl Login {
    /// How to reach a node. Of what a state says, the names of `ssh_profile` blocks mean nothing here.
    fn target(&self, node: &NodeConfig) -> Result<Target, BadTarget> {
        let settings = ssh_config::of_host(&self.config, &node.host);
        let host_key = node.host_key.as_deref().map(str::parse).transpose();
        let host_key = host_key.map_err(|error: host::ParseHostKeyError| BadTarget {
            member: "host_key",
            why: format!("its host key is {error}"),
        })?;
        let port = node.port.and_then(|port| u16::try_from(port).ok());
        Ok(Target {
            port: port.or(settings.port).unwrap_or(22),
            user: self.user.clone().or_else(|| node.user.clone()),
            host_key,
            profile: Arc::new(self.profile(&settings)),
            host: settings.host_name.unwrap_or_else(|| node.host.clone()),
        })
    }

    fn profile(&self, settings: &Settings) -> Profile {
        let mut profile = ssh::profile(
            &Value::Null,
            &Path::attribute("ssh"),
            &mut Diagnostics::new(),
        );
        if let Some(user) = &settings.user {
            profile.user.clone_from(user);
        }
        profile.identities = self.identities(settings, profile.identities);
        if let Some(files) = self.known_hosts(settings) {
            profile.known_hosts = files;
        }
        profile.timing.connect = self.timeout;
        let jumps = settings
            .proxy_jump
            .as_deref()
            .filter(|jumps| *jumps != "none");
        profile.bastion = jumps.and_then(|jumps| self.bastion(jumps));
        profile
    }

    /// Keys that are named come instead of the usual ones, and before those of the agent.
    fn identities(&self, settings: &Settings, usual: Vec<Identity>) -> Vec<Identity> {
        let named = match &self.identity {
            Some(file) => std::slice::from_ref(file),
            None => &settings.identity_files,
        };
        let key_file = |path: &PathBuf| Identity::KeyFile {
            path: path.clone(),
            passphrase: None,
            certificate_file: None,
        };
        let mut identities: Vec<Identity> = named.iter().map(key_file).collect();
        let is_usual = identities.is_empty();
        let is_agent = |identity: &Identity| matches!(identity, Identity::Agent { .. });
        let may_ask_agent = settings.identities_only != Some(true);
        identities.extend(usual.into_iter().filter(|identity| {
            if is_agent(identity) {
                may_ask_agent
            } else {
                is_usual
            }
        }));
        identities
    }

    fn known_hosts(&self, settings: &Settings) -> Option<Vec<KnownHosts>> {
        let files = match &self.known_hosts {
            Some(file) => vec![file.clone()],
            None => settings.known_hosts.clone()?,
        };
        Some(files.into_iter().map(KnownHosts::File).collect())
    }

    /// `ProxyJump`: `[user@]host[:port]`, several behind each other.
    fn bastion(&self, jumps: &str) -> Option<Bastion> {
        let mut bastion = None;
        for jump in jumps.split(',').map(str::trim) {
            let (user, place) = match jump.rsplit_once('@') {
                Some((user, place)) => (Some(user.to_owned()), place),
                None => (None, jump),
            };
            let (name, port) = match place.rsplit_once(':') {
                Some((name, port)) if !name.contains(':') => (name, port.parse().ok()),
                _ => (place, None),
            };
            let settings = ssh_config::of_host(&self.config, name);
            let own = Profile {
                bastion: None,
                ..self.profile(&Settings {
                    proxy_jump: None,
                    ..settings.clone()
                })
            };
            let user = user.or(settings.user).or_else(|| env::var("USER").ok());
            bastion = Some(Bastion {
                host: settings.host_name.unwrap_or_else(|| name.to_owned()),
                port: port.or(settings.port).unwrap_or(22),
                user: user.unwrap_or(own.user),
                identities: own.identities,
                known_hosts: own.known_hosts,
                host_key: None,
                bastion: bastion.map(Box::new),
            });
        }
        bastion
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn login(config: &std::path::Path) -> Login {
        Login {
            user: None,
            identity: None,
            known_hosts: None,
            config: config.to_owned(),
            timeout: Duration::from_secs(5),
        }
    }

    #[test]
    fn options_win_over_the_state_and_that_over_the_settings_of_ssh() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let text = "Host 10.0.1.11\n  User ops\n  Port 2200\n  IdentityFile /keys/ops\n  ProxyJump a,b@c:2222\n";
        std::fs::write(file.path(), text).expect("written");
        let node = NodeConfig {
            host: "10.0.1.11".to_owned(),
            ..NodeConfig::default()
        };
        let mut login = login(file.path());
        let target = login.target(&node).expect("a target");
        assert_eq!((target.user(), target.port), ("ops", 2200));
        let key = |path: &str| Identity::KeyFile {
            path: path.into(),
            passphrase: None,
            certificate_file: None,
        };
        assert_eq!(target.profile.identities[0], key("/keys/ops"));
        let bastion = target.profile.bastion.as_ref().expect("a bastion");
        assert_eq!(
            (&*bastion.user, &*bastion.host, bastion.port),
            ("b", "c", 2222)
        );
        let before = bastion.bastion.as_ref().expect("another before it");
        assert_eq!(before.host, "a");
        let of_state = NodeConfig {
            user: Some("state".to_owned()),
            port: Some(22),
            ssh_profile: Some("west".to_owned()),
            ..node
        };
        let target = login.target(&of_state).expect("a target");
        assert_eq!((target.user(), target.port), ("state", 22));
        login.user = Some("me".to_owned());
        login.identity = Some("/keys/mine".into());
        let target = login.target(&of_state).expect("a target");
        assert_eq!(target.user(), "me");
        assert_eq!(target.profile.identities[0], key("/keys/mine"));
    }
}
