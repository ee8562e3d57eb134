//! The settings of a CLI command.

use std::{env, mem, time::Duration};

use host::{Identity, KnownHosts};
use model::Diagnostics;

use super::{
    Connection, DEFAULT_KEY_FILES, JumpHost, Login, Settings, SshConfig, agent_socket, expand_home,
};

impl Settings {
    /// The default connect timeout of a command.
    pub const COMMAND_TIMEOUT: Duration = Duration::from_secs(5);

    /// `recorded` is the block of an apply, which supplies what `options` and the environment
    /// omit. Unlike the provider, a command reads `~/.ssh/config` by default, and offers the
    /// agent's keys in addition to a named one.
    ///
    /// # Errors
    /// The OpenSSH configuration cannot be read.
    pub fn of_command(
        options: Connection,
        connect_timeout: Option<Duration>,
        recorded: Option<&Connection>,
    ) -> Result<Self, String> {
        let read = |block| Self::read(block, &SshConfig::SSH.into(), &mut Diagnostics::new());
        let mut block = options.with_environment(|name| env::var(name).ok());
        let names_config = !block.config_file.is_null();
        if let Some(recorded) = recorded.filter(|_| !names_config) {
            block.config_file = recorded.config_file.clone();
        }
        if block.config_file.is_null() && expand_home("~/.ssh/config").is_file() {
            block.config_file = "~/.ssh/config".into();
        }
        let mut settings = read(&block);
        settings.is_read_only = SshConfig::default().is_read_only();
        if let Some(config) = &settings.config {
            config.text()?;
        }
        if !settings.login.keys.is_empty() && agent_socket().is_some() {
            settings.login.agent = Some(true);
        }
        if let Some(recorded) = recorded {
            settings.complete_from(read(recorded));
            settings.prefers_config_route = names_config;
        }
        settings.connect_timeout = connect_timeout;
        settings.command_timeout = Some(Self::COMMAND_TIMEOUT);
        Ok(settings)
    }

    fn complete_from(&mut self, recorded: Self) {
        let Self { login: mut recorded, jump_hosts, config, .. } = recorded;
        let own = &mut self.login;
        for JumpHost { host, host_key, mut login } in jump_hosts {
            // No flag is specific to a jump host, so it is offered the command's own keys too.
            let keys = take_keys(&mut login, own, config.is_none());
            login.recorded_keys = [own.keys.clone(), keys].concat();
            login.passphrase.clone_from(&own.passphrase);
            if login.known_hosts.is_empty() && !own.known_hosts.is_empty() {
                login.known_hosts.push(KnownHosts::File(expand_home("~/.ssh/known_hosts")));
            }
            login.known_hosts.extend(own.known_hosts.iter().cloned());
            self.jump_hosts.push(JumpHost { host, host_key, login });
        }
        if own.keys.is_empty() {
            own.recorded_keys = take_keys(&mut recorded, own, config.is_none());
        }
        if own.known_hosts.is_empty() {
            own.known_hosts = recorded.known_hosts;
        }
        own.user = own.user.take().or(recorded.user);
        own.port = own.port.or(recorded.port);
    }
}

/// The key files that an apply has tried, with the passphrase of the command's `own` login.
fn take_keys(recorded: &mut Login, own: &Login, has_default_files: bool) -> Vec<Identity> {
    let mut keys = mem::take(&mut recorded.keys);
    if keys.is_empty() && has_default_files {
        let files = DEFAULT_KEY_FILES.map(expand_home).into_iter().filter(|path| path.is_file());
        let key =
            |path| Identity::KeyFile { path, passphrase: None, certificate_files: Vec::new() };
        keys.extend(files.map(key));
    }
    for key in &mut keys {
        if let Identity::KeyFile { passphrase, .. } = key {
            passphrase.clone_from(&own.passphrase);
        }
    }
    keys
}
