//! How the provider and the CLI commands log in to hosts.

mod config;
mod openssh;
#[cfg(test)]
mod properties;
mod settings;

use std::{
    collections::BTreeMap,
    env,
    path::{Path as FilePath, PathBuf},
    sync::{Arc, Mutex},
};

use host::{FirstUse, Identity, SshTarget};
use model::{Diagnostic, Diagnostics};
use planning::config::node::NodeConfig;

use self::config::NamedProfile;
pub use self::{
    config::{Connection, JumpHostConfig, LoginConfig, SshConfig},
    settings::Settings,
};
use formats::mutex::lock_ignoring_poison;

/// What identifies a machine within one run: host, port, profile and `machine`.
type MachineKey = (String, Option<i64>, Option<String>, Option<String>);

/// The `ssh` and `ssh_profile` blocks of a provider, and the host keys that are pinned in this run.
pub struct Logins {
    default: Settings,
    profiles: BTreeMap<String, Settings>,
    pins: Mutex<BTreeMap<MachineKey, FirstUse>>,
}

impl Logins {
    /// Reads the provider's configuration, which must be wholly known.
    pub fn read(config: &SshConfig, diagnostics: &mut Diagnostics) -> Self {
        let block = config.ssh.or_default().connection;
        let block = block.with_environment(|name| env::var(name).ok());
        let mut default = Settings::read(&block, &SshConfig::SSH.into(), diagnostics);
        default.is_read_only = config.is_read_only();
        let mut profiles = BTreeMap::new();
        for (index, block) in config.ssh_profile.elements().enumerate() {
            let path = SshConfig::SSH_PROFILE.index(index);
            let name = block.name.or_default();
            let mut settings = Settings::read(&block.connection, &path, diagnostics);
            settings.is_read_only = default.is_read_only;
            if profiles.insert(name.clone(), settings).is_some() {
                let detail = format!("ssh_profile \"{name}\" is defined more than once.");
                diagnostics.error(path.member(NamedProfile::NAME), "Duplicate SSH profile", detail);
            }
        }
        Self { default, profiles, pins: Mutex::default() }
    }

    /// The only login of a CLI command.
    pub fn of_command(settings: Settings) -> Self {
        Self { default: settings, profiles: BTreeMap::new(), pins: Mutex::default() }
    }

    /// How to reach a node. A diagnostic points at an attribute of the node.
    pub fn target(&self, node: &NodeConfig) -> Result<SshTarget, Diagnostic> {
        let mut target = self.settings(node)?.target(node)?;
        Arc::make_mut(&mut target.profile).first_use = self.first_use(node);
        Ok(target)
    }

    /// Like [`Self::target`], for callers that store no pin and therefore must not trust a key on
    /// first use.
    pub fn known_target(&self, node: &NodeConfig) -> Result<SshTarget, Diagnostic> {
        let mut target = self.settings(node)?.target(node)?;
        Arc::make_mut(&mut target.profile).first_use = self.existing_pin(node);
        Ok(target)
    }

    /// The key that a resource has pinned for this host. Data sources do not know `machine`, so a
    /// pin under any value of it counts, unless such pins differ.
    pub fn existing_pin(&self, node: &NodeConfig) -> Option<FirstUse> {
        let own = self.first_use(node)?;
        if own.key().is_some() {
            return Some(own);
        }
        let pins: Vec<FirstUse> = lock_ignoring_poison(&self.pins)
            .iter()
            .filter(|((host, port, profile, _), pin)| {
                *host == node.host
                    && *port == node.port
                    && *profile == node.ssh_profile
                    && pin.key().is_some()
            })
            .map(|(_, pin)| pin.clone())
            .collect();
        let first = pins.first()?;
        pins.iter().all(|pin| pin.key() == first.key()).then(|| first.clone())
    }

    fn settings(&self, node: &NodeConfig) -> Result<&Settings, Diagnostic> {
        let Some(name) = &node.ssh_profile else {
            return Ok(&self.default);
        };
        self.profiles.get(name).ok_or_else(|| {
            let names: Vec<&str> = self.profiles.keys().map(String::as_str).collect();
            let names = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
            let cause =
                format!("The provider has no ssh_profile named \"{name}\" (it has: {names}).");
            Diagnostic::refusal(cause, "").at(NodeConfig::SSH_PROFILE)
        })
    }

    /// The pin of a node's machine; `None` unless its host key is trusted on first use.
    pub fn first_use(&self, node: &NodeConfig) -> Option<FirstUse> {
        let applies = node.host_key.is_none() && self.settings(node).ok()?.trusts_first_use;
        applies.then(|| {
            let node = node.clone();
            let key = (node.host, node.port, node.ssh_profile, node.machine);
            lock_ignoring_poison(&self.pins).entry(key).or_default().clone()
        })
    }

    pub fn is_read_only(&self) -> bool {
        self.default.is_read_only
    }

    pub fn any_trusts_first_use(&self) -> bool {
        let mut all = std::iter::once(&self.default).chain(self.profiles.values());
        all.any(|settings| settings.trusts_first_use)
    }
}

impl SshConfig {
    /// Whether `read_only` or `ETCD_READ_ONLY` is set. The setting is a protection, so an invalid
    /// value of the variable turns it on.
    pub fn is_read_only(&self) -> bool {
        self.read_only.cloned().unwrap_or_else(|| {
            let value = env::var_os("ETCD_READ_ONLY").unwrap_or_default();
            !["", "false", "0", "no", "off"].iter().any(|off| value.eq_ignore_ascii_case(off))
        })
    }
}

/// Whether a configured credential does not exist here, as in a job that is given no secrets.
pub fn is_missing(identity: &Identity) -> bool {
    match identity {
        Identity::KeyFile { path, .. } => !path.exists(),
        Identity::Agent { socket } => !socket.exists(),
        Identity::Key { pem: secret, .. } | Identity::Password(secret) => {
            secret.expose().trim().is_empty()
        }
        // This identity only signs with the keys that key files select, so it is no credential of
        // its own.
        Identity::AgentSelection { .. } => true,
    }
}

/// Expands a leading `~/` to the home directory.
pub fn expand_home(path: &str) -> PathBuf {
    let path = formats::text::line(path);
    let home = env::var_os("HOME").filter(|home| !home.is_empty());
    match (path.strip_prefix("~/"), home) {
        (Some(rest), Some(home)) => FilePath::new(&home).join(rest),
        _ => PathBuf::from(path),
    }
}
