//! The record of an apply's login, from which the CLI logs in.
//!
//! A command does not read the provider block, so it would need flags that repeat the block, and a
//! bastion has none. An apply therefore stores the settings that are no secrets in private state.
//! For example, it records `user = "ops"` and `private_key_file = "~/.ssh/deploy"`, but of
//! `private_key = var.key` only that there was one, so that an error can say what to pass.

use std::collections::{BTreeMap, BTreeSet};

use model::Attr;
use serde::{Deserialize, Serialize};

use super::{
    config::{Connection, JumpHostConfig, LoginConfig},
    paths::{expand_home, portable},
};

/// Each resource has a copy of the record, so a longer `known_hosts` is omitted.
const MAX_KNOWN_HOSTS_BYTES: usize = 64 << 10;

/// The `ssh` and `ssh_profile` blocks of a provider.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Record {
    pub(super) default: RecordedProfile,
    pub(super) profiles: BTreeMap<String, RecordedProfile>,
}

/// A setting that the apply has used, and that the record lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Omitted {
    PrivateKey,
    Passphrase,
    Password,
    SudoPassword,
    /// It may contain a token, and a state must not choose what a command runs.
    ProxyCommand,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct RecordedProfile {
    login: RecordedLogin,
    config_file: Option<String>,
    jump_hosts: Vec<RecordedJumpHost>,
    omitted: BTreeSet<Omitted>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct RecordedJumpHost {
    host: String,
    host_key: Option<String>,
    login: RecordedLogin,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct RecordedLogin {
    user: Option<String>,
    port: Option<i64>,
    private_key_file: Option<String>,
    certificate_file: Option<String>,
    known_hosts_file: Option<String>,
    known_hosts: Option<String>,
}

impl Record {
    /// What any of its profiles lacks.
    pub fn omitted(&self) -> impl Iterator<Item = Omitted> {
        let all = std::iter::once(&self.default).chain(self.profiles.values());
        all.flat_map(|profile| profile.omitted.iter().copied())
    }

    /// The same login for a machine that reaches the hosts directly.
    #[must_use]
    pub fn without_jump_hosts(&self) -> Self {
        let mut record = self.clone();
        for profile in std::iter::once(&mut record.default).chain(record.profiles.values_mut()) {
            profile.jump_hosts.clear();
        }
        record
    }
}

impl RecordedProfile {
    pub(super) fn of(block: &Connection) -> Self {
        let hops = || block.bastion.known().into_iter().chain(block.jump_host.elements());
        let logins = || hops().map(|hop| &hop.login).chain([&block.login]);
        let is_set = |value: &Attr<String>| value.known().is_some();
        let used = [
            (Omitted::PrivateKey, logins().any(|login| is_set(&login.private_key))),
            (Omitted::Passphrase, logins().any(|login| is_set(&login.passphrase))),
            (Omitted::Password, logins().any(|login| is_set(&login.password))),
            (Omitted::SudoPassword, is_set(&block.sudo_password)),
            (Omitted::ProxyCommand, is_set(&block.proxy_command)),
        ];
        let config_file = block.config_file.as_deref().filter(|file| *file != "none");
        let hop = |hop: &JumpHostConfig| RecordedJumpHost {
            host: hop.host.or_default(),
            host_key: hop.host_key.cloned(),
            login: RecordedLogin::of(&hop.login, config_file.is_some()),
        };
        Self {
            login: RecordedLogin::of(&block.login, config_file.is_some()),
            config_file: config_file.and_then(recorded_path),
            jump_hosts: hops().map(hop).collect(),
            omitted: used
                .into_iter()
                .filter_map(|(name, is_used)| is_used.then_some(name))
                .collect(),
        }
    }

    /// The block, without the files that do not exist on this machine.
    pub(super) fn block(&self) -> Connection {
        let hop = |hop: &RecordedJumpHost| JumpHostConfig {
            host: hop.host.as_str().into(),
            host_key: hop.host_key.clone().into(),
            login: hop.login.block(),
        };
        Connection {
            login: self.login.block(),
            config_file: if_present(self.config_file.as_ref()),
            jump_host: self.jump_hosts.iter().map(hop).collect(),
            ..Connection::default()
        }
    }
}

impl RecordedLogin {
    fn of(block: &LoginConfig, has_config_file: bool) -> Self {
        // A command reads `~/.ssh/config` even if the apply did not, and that may name other users.
        let default_user = (!has_config_file).then(|| LoginConfig::DEFAULT_USER.to_owned());
        Self {
            user: block.user.cloned().or(default_user),
            port: block.port.cloned(),
            private_key_file: block.private_key_file.as_deref().and_then(recorded_path),
            certificate_file: block.certificate_file.as_deref().and_then(recorded_path),
            known_hosts_file: block.known_hosts_file.as_deref().and_then(recorded_path),
            known_hosts: block
                .known_hosts
                .cloned()
                .filter(|text| text.len() <= MAX_KNOWN_HOSTS_BYTES),
        }
    }

    fn block(&self) -> LoginConfig {
        LoginConfig {
            user: self.user.clone().into(),
            port: self.port.into(),
            private_key_file: if_present(self.private_key_file.as_ref()),
            certificate_file: if_present(self.certificate_file.as_ref()),
            known_hosts_file: if_present(self.known_hosts_file.as_ref()),
            known_hosts: self.known_hosts.clone().into(),
            ..LoginConfig::default()
        }
    }
}

/// A path that does not depend on the working directory, which Terragrunt changes.
/// `None` unless it names a file, because it may be a key that was given in place of its path.
fn recorded_path(path: &str) -> Option<String> {
    let expanded = expand_home(path);
    let recorded = if path.starts_with("~/") { path.to_owned() } else { portable(&expanded) };
    expanded.is_file().then_some(recorded)
}

fn if_present(path: Option<&String>) -> Attr<String> {
    path.filter(|path| expand_home(path).is_file()).cloned().into()
}

#[cfg(test)]
mod tests {
    use host::{Identity, KnownHosts, SshTarget};
    use planning::config::node::NodeConfig;

    use super::*;
    use crate::ssh::Logins;

    fn login(user: &str, key_file: &str) -> LoginConfig {
        LoginConfig { user: user.into(), private_key_file: key_file.into(), ..Default::default() }
    }

    fn behind_bastion() -> Connection {
        let bastion = JumpHostConfig {
            host: "bastion.example".into(),
            login: login("jump", "lib.rs"),
            host_key: Attr::Null,
        };
        let login = LoginConfig { known_hosts_file: "lib.rs".into(), ..login("ops", "Cargo.toml") };
        Connection { login, bastion: bastion.into(), ..Connection::default() }
    }

    fn target(record: RecordedProfile, mut options: Connection) -> SshTarget {
        if options.config_file.is_null() {
            options.config_file = "none".into();
        }
        let record = Record { default: record, ..Record::default() };
        let logins = Logins::of_command(&options, None, Some(&record)).expect("logins");
        let node = NodeConfig { host: "10.0.1.11".to_owned(), ..NodeConfig::default() };
        logins.known_target(&node).expect("a target")
    }

    fn has_key(identities: &[Identity], name: &str) -> bool {
        identities.iter().any(
            |identity| matches!(identity, Identity::KeyFile { path, .. } if path.ends_with(name)),
        )
    }

    #[test]
    fn a_command_logs_in_as_the_apply_did() {
        let target = target(RecordedProfile::of(&behind_bastion()), Connection::default());
        assert_eq!(target.user(), "ops");
        assert!(has_key(&target.profile.identities[..1], "Cargo.toml"));
        let absolute = std::path::absolute("lib.rs").expect("a directory");
        assert_eq!(target.profile.known_hosts, [KnownHosts::File(absolute)]);
        let bastion = target.profile.bastion.as_ref().expect("a bastion");
        assert_eq!((&*bastion.host, &*bastion.user), ("bastion.example", "jump"));
        assert!(has_key(&bastion.identities[..1], "lib.rs"));
    }

    #[test]
    fn the_recorded_login_works_without_its_jump_hosts() {
        let default = RecordedProfile::of(&behind_bastion());
        let direct = Record { default, ..Record::default() }.without_jump_hosts();
        let target = target(direct.default, Connection::default());
        assert_eq!(target.user(), "ops");
        assert!(target.profile.bastion.is_none());
    }

    #[test]
    fn flags_replace_the_record() {
        let options = Connection { login: login("colleague", "/keys/own"), ..Default::default() };
        let target = target(RecordedProfile::of(&behind_bastion()), options);
        assert_eq!(target.user(), "colleague");
        assert!(has_key(&target.profile.identities, "own"));
        assert!(!has_key(&target.profile.identities, "Cargo.toml"));
        assert!(has_key(&target.profile.bastion.as_ref().expect("a bastion").identities, "own"));
    }

    #[test]
    #[ignore = "needs ssh; runs in `cargo lab test`"]
    fn the_ssh_configuration_follows_the_record_and_supplies_what_is_missing_here() {
        let mut record = RecordedProfile::of(&behind_bastion());
        record.login.private_key_file = Some("/home/other/key".to_owned());
        record.login.known_hosts_file = Some("/home/other/known_hosts".to_owned());
        let file = tempfile::NamedTempFile::new().expect("a temporary file");
        let config_file = file.path().display().to_string().into();
        let options = Connection { config_file, ..Connection::default() };
        for (route, jump_host) in [("", "bastion.example"), ("ProxyJump own", "own")] {
            let text = format!("Host 10.*\nUser me\nIdentityFile /keys/mine\n{route}\n");
            std::fs::write(&file, text).expect("a writable file");
            let target = target(record.clone(), options.clone());
            assert_eq!(target.user(), "ops");
            assert!(has_key(&target.profile.identities, "mine"));
            assert!(!format!("{target:?}").contains("/home/other"));
            assert_eq!(target.profile.bastion.as_ref().expect("a bastion").host, jump_host);
        }
    }

    #[test]
    fn no_secret_is_recorded() {
        let login = LoginConfig {
            private_key: "s3cret".into(),
            private_key_file: "s3cret in place of a path".into(),
            passphrase: "s3cret".into(),
            password: "s3cret".into(),
            ..LoginConfig::default()
        };
        let hop = JumpHostConfig { login: login.clone(), ..JumpHostConfig::default() };
        let record = RecordedProfile::of(&Connection {
            login,
            sudo_password: "s3cret".into(),
            proxy_command: "tunnel --token s3cret".into(),
            bastion: hop.into(),
            ..Connection::default()
        });
        assert!(!serde_json::to_string(&record).expect("JSON").contains("s3cret"));
        assert_eq!(record.omitted.len(), 5);
    }
}
