//! One set of SSH settings, and the target that it gives for a node.
//!
//! The order of precedence is: a value of the node, these settings, the OpenSSH configuration, and
//! the default.

mod command;
mod export;

use std::{env, path::PathBuf, sync::Arc, time::Duration};

use formats::text::{line, trim_value};
use host::{Bastion, HostKey, Identity, KnownHosts, Profile, Secret, SshTarget};
use model::{Attr, AttributeName, Diagnostic, Diagnostics, Path};
use planning::config::{address, duration::milliseconds, node::NodeConfig, secret::check_password};

use super::{
    config::{Connection, JumpHostConfig, LoginConfig, SshConfig},
    openssh::{ConfigFile, HostConfig, Query},
    paths::expand_home,
};

/// The keys that are tried if no credential is configured.
const DEFAULT_KEY_FILES: [&str; 3] = ["~/.ssh/id_ed25519", "~/.ssh/id_ecdsa", "~/.ssh/id_rsa"];

/// A longer chain of `ProxyJump` lines is taken for a loop.
const MAX_JUMP_DEPTH: usize = 8;

/// An `ssh` or `ssh_profile` block, or the options of a command.
#[derive(Default)]
pub struct Settings {
    login: Login,
    sudo_password: Option<Secret>,
    connect_timeout: Option<Duration>,
    /// The connect timeout of a CLI command for which the user has set none.
    command_timeout: Option<Duration>,
    jump_hosts: Vec<JumpHost>,
    proxy_command: Option<String>,
    config: Option<ConfigFile>,
    /// Whether a route in `config` replaces `jump_hosts`, which are then those of a record.
    prefers_config_route: bool,
    pub(super) trusts_first_use: bool,
    pub(super) is_read_only: bool,
}

/// The settings that hosts and jump hosts have in common.
#[derive(Default)]
struct Login {
    user: Option<String>,
    port: Option<u16>,
    keys: Vec<Identity>,
    /// The keys of an apply. A command tries them first, and they hide no others.
    recorded_keys: Vec<Identity>,
    passphrase: Option<Secret>,
    password: Option<Secret>,
    agent: Option<bool>,
    known_hosts: Vec<KnownHosts>,
}

struct JumpHost {
    host: String,
    host_key: Option<HostKey>,
    login: Login,
}

/// The route to a host: the last jump host, and the command that reaches the first hop.
type Route = (Option<Bastion>, Option<String>);

impl Settings {
    /// Reads a block. Diagnostics point below `path`.
    pub(super) fn read(block: &Connection, path: &Path, diagnostics: &mut Diagnostics) -> Self {
        let mut error = |name: AttributeName, summary: &str, detail: String| {
            diagnostics.error(path.clone().member(name), summary, detail);
        };
        let connect_timeout = block.connect_timeout.as_deref().and_then(|text| {
            let limit = milliseconds(text).filter(|limit| *limit > 0);
            if limit.is_none() {
                let detail = format!("\"{text}\" is not a duration such as \"10s\".");
                error(Connection::CONNECT_TIMEOUT, "Invalid timeout", detail);
            }
            limit.map(Duration::from_millis)
        });
        // sudo reads one line, and the helper would get the rest.
        let sudo_password = block.sudo_password.as_deref().map(line);
        if sudo_password.is_some_and(|password| password.contains('\n')) {
            let detail = "It contains a line break, but sudo reads only one line.".to_owned();
            error(Connection::SUDO_PASSWORD, "Invalid sudo password", detail);
        }
        let proxy_command = block.proxy_command.as_deref();
        if let Some(Err(reason)) = proxy_command.map(check_proxy_command) {
            error(
                Connection::PROXY_COMMAND,
                "Invalid proxy command",
                format!("The command cannot be used: {reason}."),
            );
        }
        if !block.bastion.is_null() && block.jump_host.elements().next().is_some() {
            let detail = "Set either bastion or jump_host. To put the bastion into the chain, \
                          rename its block to jump_host.";
            error(Connection::BASTION, "Conflicting jump hosts", detail.to_owned());
        }
        let config = block.config_file.as_deref().filter(|file| *file != "none");
        let mut jump_hosts = Vec::new();
        if let Some(bastion) = block.bastion.known() {
            let path = path.clone().member(Connection::BASTION);
            jump_hosts.push(JumpHost::read(bastion, config.is_some(), &path, diagnostics));
        }
        for (index, hop) in block.jump_host.elements().enumerate() {
            let path = path.clone().member(Connection::JUMP_HOST).index(index);
            jump_hosts.push(JumpHost::read(hop, config.is_some(), &path, diagnostics));
        }
        Self {
            login: Login::read(&block.login, path, diagnostics),
            sudo_password: sudo_password.map(Secret::new),
            connect_timeout,
            command_timeout: None,
            jump_hosts,
            proxy_command: proxy_command.map(str::to_owned),
            config: config.map(|file| ConfigFile::new(expand_home(file))),
            prefers_config_route: false,
            trusts_first_use: block.trust_on_first_use.is_true(),
            is_read_only: false,
        }
    }

    /// How to reach a node. Its `ssh_profile` is the caller's concern.
    pub fn target(&self, node: &NodeConfig) -> Result<SshTarget, Diagnostic> {
        let bad = |member: AttributeName, why: String| Diagnostic::refusal(why, "").at(member);
        let host = address::plain(&node.host);
        // OpenSSH accepts a user, and any alias.
        if self.config.is_none() && address::spelling(host).is_some() {
            return Err(bad(NodeConfig::HOST, address::invalid(host)));
        }
        let port =
            node.port.map(parse_port).transpose().map_err(|why| bad(NodeConfig::PORT, why))?;
        let host_key = node.host_key.as_deref().map(str::parse::<HostKey>).transpose();
        let host_key =
            host_key.map_err(|error| bad(NodeConfig::HOST_KEY, format!("It is {error}.")))?;
        let has_route = !self.jump_hosts.is_empty() || self.proxy_command.is_some();
        let query = Query {
            host: host.to_owned(),
            user: node.user.clone().or_else(|| self.login.user.clone()),
            port: port.or(self.login.port),
            default_user: Some(LoginConfig::DEFAULT_USER),
            ignores_route: has_route && !self.prefers_config_route,
        };
        let config = self.resolve(&query).map_err(|why| bad(NodeConfig::HOST, why))?;
        let config_has_route = !config.jump_hosts.is_empty() || config.proxy_command.is_some();
        let route = if !query.ignores_route && config_has_route {
            self.route_to(&config, 0)
        } else {
            self.configured_route()
        };
        let mut profile = Profile::new(&config.user);
        (profile.bastion, profile.proxy_command) =
            route.map_err(|why| bad(NodeConfig::HOST, why))?;
        profile.identities = self.login.identities(&config);
        profile.known_hosts = self.login.known_hosts(&config);
        profile.is_read_only = self.is_read_only;
        profile.host_key_alias = config.host_key_alias;
        profile.sudo_password.clone_from(&self.sudo_password);
        if let Some(limit) = self.connect_timeout.or(config.connect_timeout) {
            profile.timing.connect = limit;
            profile.timing.brief = None;
        }
        if self.connect_timeout.is_none()
            && let Some(limit) = self.command_timeout
        {
            profile.timing.connect = limit;
        }
        Ok(SshTarget {
            host: config.host_name,
            port: config.port,
            user: None,
            host_key,
            profile: Arc::new(profile),
        })
    }

    fn resolve(&self, query: &Query) -> Result<HostConfig, String> {
        match &self.config {
            Some(config) => config.resolve(query),
            None => Ok(HostConfig::defaults(query)),
        }
    }

    /// The route that the block itself describes.
    fn configured_route(&self) -> Result<Route, String> {
        let mut last = None;
        let mut command = self.proxy_command.clone();
        for hop in &self.jump_hosts {
            let query = Query {
                host: hop.host.clone(),
                user: hop.login.user.clone(),
                port: hop.login.port,
                default_user: Some(LoginConfig::DEFAULT_USER),
                ignores_route: last.is_some() || command.is_some(),
            };
            let config = self.resolve(&query)?;
            if !query.ignores_route {
                (last, command) = self.route_to(&config, 0)?;
            }
            last =
                Some(Bastion { host_key: hop.host_key.clone(), ..hop.login.bastion(config, last) });
        }
        Ok((last, command))
    }

    /// The route of `ProxyJump` and `ProxyCommand`. As in OpenSSH, only the first hop of a list has
    /// a route of its own.
    fn route_to(&self, config: &HostConfig, depth: usize) -> Result<Route, String> {
        if depth > MAX_JUMP_DEPTH {
            return Err(format!(
                "ProxyJump of {} in the SSH configuration forms a loop.",
                config.host_name
            ));
        }
        // The password and the user are those of the target; keys and known hosts serve the whole
        // route.
        let login = Login {
            keys: self.login.keys.clone(),
            recorded_keys: self.login.recorded_keys.clone(),
            passphrase: self.login.passphrase.clone(),
            agent: self.login.agent,
            known_hosts: self.login.known_hosts.clone(),
            ..Login::default()
        };
        let mut last = None;
        let mut command = config.proxy_command.clone();
        for (index, hop) in config.jump_hosts.iter().enumerate() {
            let config = self.resolve(&Query { ignores_route: index > 0, ..hop.clone() })?;
            if index == 0 {
                (last, command) = self.route_to(&config, depth + 1)?;
            }
            let own = Login::default().identities(&config);
            let mut bastion = login.bastion(config, last);
            for identity in own {
                if login.agent != Some(false) && !bastion.identities.contains(&identity) {
                    bastion.identities.push(identity);
                }
            }
            last = Some(bastion);
        }
        Ok((last, command))
    }
}

impl Login {
    fn read(block: &LoginConfig, path: &Path, diagnostics: &mut Diagnostics) -> Self {
        for (name, given) in
            [(LoginConfig::PASSWORD, &block.password), (LoginConfig::PASSPHRASE, &block.passphrase)]
        {
            check_password(
                path.clone().member(name),
                given.as_deref().unwrap_or_default(),
                diagnostics,
            );
        }
        let passphrase = secret(&block.passphrase);
        let file = block.private_key_file.as_deref().map(|file| Identity::KeyFile {
            path: expand_home(file),
            passphrase: passphrase.clone(),
            certificate_files: block
                .certificate_file
                .as_deref()
                .map(expand_home)
                .into_iter()
                .collect(),
        });
        let inline = secret(&block.private_key).map(|pem| Identity::Key {
            pem,
            passphrase: passphrase.clone(),
            certificate: block.certificate.cloned(),
        });
        let port_path = path.clone().member(LoginConfig::PORT);
        let port = block.port.cloned().and_then(|port| {
            let report =
                |detail| diagnostics.push(Diagnostic::error("Invalid port", detail).at(port_path));
            parse_port(port).map_err(report).ok()
        });
        let known_file =
            block.known_hosts_file.as_deref().map(|file| KnownHosts::File(expand_home(file)));
        let known_text = block
            .known_hosts
            .cloned()
            .map(|text| KnownHosts::Text { name: "known_hosts".to_owned(), text });
        Self {
            user: block.user.as_deref().map(|user| trim_value(user).to_owned()),
            port,
            keys: file.into_iter().chain(inline).collect(),
            recorded_keys: Vec::new(),
            passphrase,
            password: secret(&block.password),
            agent: block.agent.cloned(),
            known_hosts: known_file.into_iter().chain(known_text).collect(),
        }
    }

    fn identities(&self, config: &HostConfig) -> Vec<Identity> {
        let key_file = |path: PathBuf| Identity::KeyFile {
            path,
            passphrase: self.passphrase.clone(),
            certificate_files: config.certificate_files.clone(),
        };
        let has_credential = !self.keys.is_empty() || self.password.is_some();
        let mut identities = self.keys.clone();
        if !has_credential {
            identities.extend(config.identity_files.iter().cloned().map(key_file));
        }
        if !has_credential && identities.is_empty() && self.agent != Some(true) {
            let files = DEFAULT_KEY_FILES.map(expand_home).into_iter();
            identities.extend(files.filter(|path| path.is_file()).map(key_file));
        }
        identities.retain(|identity| !self.recorded_keys.contains(identity));
        identities.splice(..0, self.recorded_keys.iter().cloned());
        let socket = config.identity_agent.clone().unwrap_or_else(agent_socket);
        let offers_all = self.agent.unwrap_or(!has_credential) && !config.identities_only;
        identities.extend(match (self.agent, socket) {
            // The login then reports that there is no agent.
            (Some(true), None) => Some(Identity::Agent { socket: PathBuf::new() }),
            (Some(false), _) | (None, None) => None,
            (_, Some(socket)) if offers_all => Some(Identity::Agent { socket }),
            (_, Some(socket)) => Some(Identity::AgentSelection { socket }),
        });
        identities.extend(self.password.clone().map(Identity::Password));
        identities
    }

    /// Known hosts in the block replace those of the OpenSSH configuration, but not its
    /// revocations.
    fn known_hosts(&self, config: &HostConfig) -> Vec<KnownHosts> {
        let files = config.known_hosts_files.iter().cloned();
        let mut sources = self.known_hosts.clone();
        if sources.is_empty() {
            sources.extend(files.map(KnownHosts::File));
        } else if config.is_from_file {
            sources.extend(files.map(KnownHosts::RevocationsIn));
        }
        sources.extend(config.revoked_host_keys.clone().map(KnownHosts::RevokedKeys));
        sources
    }

    fn bastion(&self, config: HostConfig, previous: Option<Bastion>) -> Bastion {
        Bastion {
            identities: self.identities(&config),
            known_hosts: self.known_hosts(&config),
            host: config.host_name,
            port: config.port,
            user: config.user,
            host_key_alias: config.host_key_alias,
            host_key: None,
            bastion: previous.map(Box::new),
        }
    }
}

impl JumpHost {
    fn read(
        block: &JumpHostConfig,
        has_config: bool,
        path: &Path,
        diagnostics: &mut Diagnostics,
    ) -> Self {
        let host_key = block.host_key.as_deref().and_then(|text| {
            let report = |error| {
                let diagnostic = Diagnostic::error("Invalid host key", format!("It is {error}."));
                diagnostics.push(diagnostic.at(path.clone().member(JumpHostConfig::HOST_KEY)));
            };
            text.parse::<HostKey>().map_err(report).ok()
        });
        let host = address::plain(block.host.as_deref().unwrap_or_default()).to_owned();
        let place = path.clone().member(JumpHostConfig::HOST);
        if !has_config && address::spelling(&host).is_some() {
            diagnostics.error(place, "Invalid host", address::invalid(&host));
        } else if !has_config && address::is_mistyped(&host) {
            diagnostics.warning(place, "Invalid host", address::mistyped(&host));
        }
        Self { host, host_key, login: Login::read(&block.login, path, diagnostics) }
    }
}

fn check_proxy_command(command: &str) -> Result<String, String> {
    if command.trim().is_empty() {
        return Err("it is empty".to_owned());
    }
    host::expand_tokens(command, |token| match token {
        'h' | 'p' | 'r' => Ok(String::new()),
        other => Err(format!("%{other} is not one of the tokens %h, %p, %r and %%")),
    })
}

fn parse_port(port: i64) -> Result<u16, String> {
    let parsed = u16::try_from(port).ok().filter(|port| *port > 0);
    parsed.ok_or_else(|| format!("{port} is not a port (1 to 65535)."))
}

fn agent_socket() -> Option<PathBuf> {
    env::var_os("SSH_AUTH_SOCK").filter(|path| !path.is_empty()).map(PathBuf::from)
}

fn secret(value: &Attr<String>) -> Option<Secret> {
    value.as_deref().map(Secret::new)
}

#[cfg(test)]
mod tests;
