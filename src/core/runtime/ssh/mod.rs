//! How the provider and the CLI commands log in to hosts.

mod config;
mod openssh;
mod paths;
#[cfg(test)]
mod properties;
mod record;
mod settings;

use std::{collections::BTreeMap, env, sync::Arc, time::Duration};

use host::{FirstUse, Identity, SshTarget};
use model::{Diagnostic, Diagnostics};
use parking_lot::Mutex;
use planning::config::node::NodeConfig;

use self::{config::NamedProfile, record::RecordedProfile};
pub use self::{
    config::{Connection, JumpHostConfig, LoginConfig, SshConfig},
    paths::expand_home,
    record::{Omitted, Record},
    settings::Settings,
};

/// What identifies a machine within one run: host, port, profile and `machine`.
type MachineKey = (String, Option<i64>, Option<String>, Option<String>);

/// The `ssh` and `ssh_profile` blocks of a provider, and the host keys that are pinned in this run.
pub struct Logins {
    default: Settings,
    profiles: BTreeMap<String, Settings>,
    pins: Mutex<BTreeMap<MachineKey, FirstUse>>,
    record: Record,
}

impl Logins {
    /// Reads the provider's configuration, which must be wholly known.
    pub fn read(config: &SshConfig, diagnostics: &mut Diagnostics) -> Self {
        let block = config.ssh.or_default().connection;
        let block = block.with_environment(|name| env::var(name).ok());
        let mut default = Settings::read(&block, &SshConfig::SSH.into(), diagnostics);
        default.is_read_only = config.is_read_only();
        let mut record = Record { default: RecordedProfile::of(&block), ..Record::default() };
        let mut profiles = BTreeMap::new();
        for (index, block) in config.ssh_profile.elements().enumerate() {
            let path = SshConfig::SSH_PROFILE.index(index);
            let name = block.name.or_default();
            let mut settings = Settings::read(&block.connection, &path, diagnostics);
            settings.is_read_only = default.is_read_only;
            record.profiles.insert(name.clone(), RecordedProfile::of(&block.connection));
            if profiles.insert(name.clone(), settings).is_some() {
                let detail = format!("ssh_profile \"{name}\" is defined more than once.");
                diagnostics.error(path.member(NamedProfile::NAME), "Duplicate SSH profile", detail);
            }
        }
        Self { default, profiles, pins: Mutex::default(), record }
    }

    /// The logins of a CLI command: its `options`, then the environment, then the `record` of an
    /// apply, and then the OpenSSH configuration.
    ///
    /// # Errors
    /// The OpenSSH configuration cannot be read.
    pub fn of_command(
        options: &Connection,
        connect_timeout: Option<Duration>,
        record: Option<&Record>,
    ) -> Result<Self, String> {
        let settings = |recorded: Option<&RecordedProfile>| {
            let recorded = recorded.map(RecordedProfile::block);
            Settings::of_command(options.clone(), connect_timeout, recorded.as_ref())
        };
        let mut profiles = BTreeMap::new();
        for (name, profile) in record.iter().flat_map(|record| &record.profiles) {
            profiles.insert(name.clone(), settings(Some(profile))?);
        }
        let default = settings(record.map(|record| &record.default))?;
        Ok(Self { default, profiles, pins: Mutex::default(), record: Record::default() })
    }

    /// What an apply stores, so that commands can log in as it did.
    pub fn record(&self) -> &Record {
        &self.record
    }

    pub fn has_profile(&self, name: &str) -> bool {
        self.profiles.contains_key(name)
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
        let pins: Vec<FirstUse> = self
            .pins
            .lock()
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
            self.pins.lock().entry(key).or_default().clone()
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
