//! The `ssh` block with which the provider logs in as a command did.

use host::{Identity, KnownHosts, SshTarget};
use model::{Attr, Diagnostic};
use planning::config::node::NodeConfig;

use super::{Connection, DEFAULT_KEY_FILES, JumpHostConfig, LoginConfig, Settings, expand_home};
use crate::ssh::paths::portable;

impl Settings {
    /// The attributes of the block, without secrets. `node` is the host that the user named.
    pub fn export(&self, node: &NodeConfig) -> Result<Connection, Diagnostic> {
        let target = self.target(node)?;
        // Resources name hosts by address, so the options of an alias have to be spelled out.
        let by_address = NodeConfig { host: target.host.clone(), ..node.clone() };
        Ok(match &self.config {
            Some(config) if self.target(&by_address).as_ref() == Ok(&target) => Connection {
                login: LoginConfig {
                    user: self.login.user.clone().into(),
                    agent: self.login.agent.into(),
                    ..credentials(&self.login.keys, &self.login.known_hosts)
                },
                config_file: portable(config.path()).into(),
                ..Connection::default()
            },
            _ => explicit_settings(&target),
        })
    }
}

fn explicit_settings(target: &SshTarget) -> Connection {
    let login = |identities, known_hosts, user: &str, port: u16| LoginConfig {
        user: user.into(),
        port: (port != 22).then(|| i64::from(port)).into(),
        ..credentials(identities, known_hosts)
    };
    let profile = &target.profile;
    let hops = std::iter::successors(profile.bastion.as_ref(), |hop| hop.bastion.as_deref());
    let hops: Vec<_> = hops.collect();
    let hops = hops.into_iter().rev().map(|hop| JumpHostConfig {
        host: hop.host.as_str().into(),
        login: login(&hop.identities, &hop.known_hosts, &hop.user, hop.port),
        host_key: Attr::Null,
    });
    Connection {
        login: login(&profile.identities, &profile.known_hosts, target.user(), target.port),
        proxy_command: profile.proxy_command.clone().into(),
        jump_host: hops.collect(),
        ..Connection::default()
    }
}

fn credentials(identities: &[Identity], known_hosts: &[KnownHosts]) -> LoginConfig {
    let mut block = LoginConfig::default();
    let defaults = DEFAULT_KEY_FILES.map(expand_home);
    if let Some(Identity::KeyFile { path, .. }) = identities.first()
        && (identities.len() == 1 || !defaults.contains(path))
    {
        block.private_key_file = portable(path).into();
        if identities.iter().any(|identity| matches!(identity, Identity::Agent { .. })) {
            block.agent = true.into();
        }
    }
    if let Some(KnownHosts::File(path)) = known_hosts.first() {
        block.known_hosts_file = portable(path).into();
    }
    block
}
