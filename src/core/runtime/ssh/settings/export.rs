//! The `ssh` block with which the provider logs in as a command did.

use std::path::Path;

use host::{Identity, KnownHosts, Target};
use model::{Problem, Value};
use planning::config::node::NodeConfig;

use super::{DEFAULT_KEY_FILES, Settings, at_home};

impl Settings {
    /// The attributes of the block, without secrets. `node` is the host that the user named.
    pub fn export(&self, node: &NodeConfig) -> Result<Value, Problem> {
        let target = self.target(node)?;
        // Resources name hosts by address, so the options of an alias have to be spelled out.
        let by_address = NodeConfig {
            host: target.host.clone(),
            ..node.clone()
        };
        Ok(match &self.config {
            Some(config) if self.target(&by_address).as_ref() == Ok(&target) => {
                let mut block = credentials(&self.login.keys, &self.login.known_hosts);
                block.set("user", Value::optional_string(self.login.user.as_deref()));
                block.set("agent", self.login.agent.map_or(Value::Null, Value::Bool));
                block.set("config_file", portable(config.path()));
                block
            }
            _ => explicit_settings(&target),
        })
    }
}

fn explicit_settings(target: &Target) -> Value {
    let login = |identities, known_hosts, user: &str, port: u16| {
        let mut block = credentials(identities, known_hosts);
        block.set("user", Value::string(user));
        if port != 22 {
            block.set("port", Value::integer(port));
        }
        block
    };
    let profile = &target.profile;
    let hops = std::iter::successors(profile.bastion.as_ref(), |hop| hop.bastion.as_deref());
    let mut hops: Vec<Value> = hops
        .map(|hop| {
            let mut block = login(&hop.identities, &hop.known_hosts, &hop.user, hop.port);
            block.set("host", Value::string(&hop.host));
            block
        })
        .collect();
    hops.reverse();
    let mut block = login(
        &profile.identities,
        &profile.known_hosts,
        target.user(),
        target.port,
    );
    block.set(
        "proxy_command",
        Value::optional_string(profile.proxy_command.as_deref()),
    );
    block.set("jump_host", Value::List(hops));
    block
}

fn credentials(identities: &[Identity], known_hosts: &[KnownHosts]) -> Value {
    let mut block = Value::object([("private_key_file", Value::Null)]);
    let defaults = DEFAULT_KEY_FILES.map(at_home);
    if let Some(Identity::KeyFile { path, .. }) = identities.first()
        && (identities.len() == 1 || !defaults.contains(path))
    {
        block.set("private_key_file", portable(path));
        if identities
            .iter()
            .any(|identity| matches!(identity, Identity::Agent { .. }))
        {
            block.set("agent", Value::Bool(true));
        }
    }
    if let Some(KnownHosts::File(path)) = known_hosts.first() {
        block.set("known_hosts_file", portable(path));
    }
    block
}

/// An absolute path, or one that starts with `~/.ssh`.
fn portable(path: &Path) -> Value {
    let absolute = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    Value::string(match absolute.strip_prefix(at_home("~/.ssh")) {
        Ok(rest) => format!("~/.ssh/{}", rest.display()),
        Err(_) => absolute.display().to_string(),
    })
}
