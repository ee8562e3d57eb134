//! The OpenSSH client configuration of a host, as `ssh -G` evaluates it.
//!
//! OpenSSH handles `Host`, `Match` and `Include` itself, so the result cannot differ from that of
//! `ssh HOST`.

use std::{
    collections::HashMap,
    env,
    io::Write as _,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::Mutex,
    time::Duration,
};

use formats::mutex::lock_ignoring_poison;

use super::expand_home;

/// Appended to the configuration as a last value, because `ssh -G` does not mark its defaults.
const UNSET: &str = "/nonexistent/unset";

/// A configuration file, and its answers so far.
pub(super) struct ConfigFile {
    path: PathBuf,
    answers: Mutex<HashMap<Query, Result<HostConfig, String>>>,
}

/// What would be given on the command line of `ssh`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Query {
    pub(super) host: String,
    pub(super) user: Option<String>,
    pub(super) port: Option<u16>,
    /// The user if the file names none. `None` leaves OpenSSH's default, the local user.
    pub(super) default_user: Option<&'static str>,
    /// The caller knows the route, so `ProxyJump` and `ProxyCommand` do not apply.
    pub(super) ignores_route: bool,
}

/// The options of a host that the provider supports.
#[derive(Clone, Debug, Default)]
pub(super) struct HostConfig {
    pub(super) host_name: String,
    pub(super) user: String,
    pub(super) port: u16,
    pub(super) identity_files: Vec<PathBuf>,
    pub(super) certificate_file: Option<PathBuf>,
    pub(super) identities_only: bool,
    #[expect(clippy::option_option, reason = "`IdentityAgent none` differs from no such line")]
    pub(super) identity_agent: Option<Option<PathBuf>>,
    pub(super) known_hosts_files: Option<Vec<PathBuf>>,
    pub(super) host_key_alias: Option<String>,
    pub(super) connect_timeout: Option<Duration>,
    pub(super) jump_hosts: Vec<Query>,
    /// With the tokens `%h`, `%p`, `%r` and `%%` left in it.
    pub(super) proxy_command: Option<String>,
}

impl ConfigFile {
    pub(super) fn new(path: PathBuf) -> Self {
        Self { path, answers: Mutex::default() }
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// The content, converted from UTF-16 or CRLF if necessary.
    pub(super) fn text(&self) -> Result<String, String> {
        input::read(&self.path, input::TEXT_FILE_BYTES).map(formats::text::decode).map_err(
            |error| {
                format!("Reading the SSH configuration {} failed: {error}.", self.path.display())
            },
        )
    }

    pub(super) fn resolve(&self, query: &Query) -> Result<HostConfig, String> {
        let mut answers = lock_ignoring_poison(&self.answers);
        let answer = answers.entry(query.clone());
        answer.or_insert_with(|| HostConfig::parse(&self.evaluate(query)?, query)).clone()
    }

    fn evaluate(&self, query: &Query) -> Result<String, String> {
        let host = &query.host;
        let path = self.path.display().to_string();
        // `discover` takes names from remote ledgers, and `Match exec` passes them to a shell.
        let is_plain = |text: &str| {
            !text.starts_with('-')
                && text.chars().all(|c| c.is_ascii_alphanumeric() || "._-:@".contains(c))
        };
        if !is_plain(host) {
            return Err(format!("{host:?} is not a host name or an IP address."));
        }
        if let Some(user) = query.user.as_ref().filter(|user| !is_plain(user)) {
            return Err(format!("The user name {user:?} cannot be passed to ssh."));
        }
        let user = query.default_user.map(|user| format!("User {user}\n"));
        let text = format!(
            "{}\nHost *\nIdentityFile {UNSET}\nUserKnownHostsFile {UNSET}\n{}",
            self.text()?,
            user.unwrap_or_default()
        );
        let copy = tempfile::NamedTempFile::new()
            .and_then(|mut copy| copy.write_all(text.as_bytes()).map(|()| copy))
            .map_err(|error| format!("Writing a temporary copy of {path} failed: {error}."))?;
        #[expect(clippy::disallowed_methods, reason = "takes milliseconds, once per host")]
        let mut command = Command::new("ssh");
        command.args(["-G", "-T", "-F"]).arg(copy.path()).stdin(Stdio::null());
        command.env_remove("ETCD_SSH_PRIVATE_KEY").env_remove("ETCD_SSH_PASSPHRASE");
        if let Some(user) = &query.user {
            command.args(["-l", user]);
        }
        if let Some(port) = query.port {
            command.args(["-p", &port.to_string()]);
        }
        if query.ignores_route {
            command.args(["-o", "ProxyCommand=none"]);
        }
        let output = command.args(["--", host]).output().map_err(|error| {
            format!(
                "Running ssh to evaluate {path} failed: {error}. Install the OpenSSH client, or \
                 set config_file (for a command: --ssh-config) to none."
            )
        })?;
        if output.status.success() {
            return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
        }
        let errors = String::from_utf8_lossy(&output.stderr);
        let errors = errors.replace(&copy.path().display().to_string(), &path);
        Err(format!(
            "OpenSSH rejects the configuration for {host}: {}",
            host::sanitize(errors.trim())
        ))
    }
}

impl HostConfig {
    /// The options without a configuration file.
    pub(super) fn defaults(query: &Query) -> Self {
        let user = query.user.as_deref().or(query.default_user);
        Self {
            host_name: query.host.clone(),
            user: user.unwrap_or_default().to_owned(),
            port: query.port.unwrap_or(22),
            ..Self::default()
        }
    }

    /// Parses the output of `ssh -G`: a lower-case keyword and its value on each line.
    pub(super) fn parse(output: &str, query: &Query) -> Result<Self, String> {
        let lines = output.lines().filter_map(|line| line.split_once(' '));
        let all = |keyword: &'static str| {
            let lines = lines.clone().filter(move |(name, _)| *name == keyword);
            lines.map(|(_, value)| value).filter(|value| *value != UNSET)
        };
        let one = |keyword| all(keyword).next().filter(|value| *value != "none");
        let mut config = Self::defaults(query);
        one("hostname").unwrap_or(&query.host).clone_into(&mut config.host_name);
        one("user").unwrap_or_default().clone_into(&mut config.user);
        config.port = one("port").and_then(|port| port.parse().ok()).unwrap_or(22);
        let invalid = |option: &str, reason: String| {
            format!("{option} of {} in the SSH configuration cannot be used: {reason}.", query.host)
        };
        let path = |option, text| {
            config.expand_path(text, query).map_err(|reason| invalid(option, reason))
        };
        let identity_files = all("identityfile").filter(|file| *file != "none");
        let identity_agent = match all("identityagent").next() {
            None | Some("SSH_AUTH_SOCK") => None,
            Some("none") => Some(None),
            Some(text) => {
                Some(match text.strip_prefix('$').filter(|name| !name.starts_with('{')) {
                    Some(name) => env::var_os(name).map(PathBuf::from),
                    None => Some(path("IdentityAgent", text)?),
                })
            }
        };
        let proxy_command = one("proxycommand").map(|command| {
            host::expand_tokens(&command.replace("%%", "%%%%"), |token| match token {
                'n' => Ok(query.host.clone()),
                'h' | 'p' | 'r' => Ok(format!("%{token}")),
                other => Err(unsupported(other)),
            })
        });
        let jumps = one("proxyjump").into_iter().flat_map(|hops| hops.split(','));
        let connect_timeout = one("connecttimeout").and_then(|seconds| seconds.parse().ok());
        Ok(Self {
            identity_files: identity_files
                .map(|file| path("IdentityFile", file))
                .collect::<Result<_, _>>()?,
            certificate_file: one("certificatefile")
                .map(|file| path("CertificateFile", file))
                .transpose()?,
            identities_only: one("identitiesonly") == Some("yes"),
            identity_agent,
            known_hosts_files: all("userknownhostsfile").next().map(split_paths),
            host_key_alias: one("hostkeyalias").map(str::to_owned),
            connect_timeout: connect_timeout
                .filter(|seconds| *seconds > 0)
                .map(Duration::from_secs),
            jump_hosts: jumps.map(parse_jump).collect(),
            proxy_command: proxy_command
                .transpose()
                .map_err(|reason| invalid("ProxyCommand", reason))?,
            ..config.clone()
        })
    }

    /// `ssh -G` prints the paths of keys with their tokens and `${VARIABLES}`.
    fn expand_path(&self, text: &str, query: &Query) -> Result<PathBuf, String> {
        let variable =
            |name: &str| env::var(name).map_err(|_| format!("the variable {name} is not set"));
        let expanded = host::expand_tokens(text, |token| match token {
            'd' => variable("HOME"),
            'h' => Ok(self.host_name.clone()),
            'n' => Ok(query.host.clone()),
            'p' => Ok(self.port.to_string()),
            'r' => Ok(self.user.clone()),
            'u' => variable("USER"),
            other => Err(unsupported(other)),
        })?;
        let mut parts = expanded.split("${");
        let mut path = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let (name, rest) = part.split_once('}').ok_or("a ${ is not closed")?;
            path.extend([&variable(name)?, rest]);
        }
        Ok(expand_home(&path))
    }
}

fn unsupported(token: char) -> String {
    format!("the token %{token} is not supported")
}

/// `ssh -G` joins paths with spaces and does not quote them, so a new path starts only at `/` or
/// `~`.
fn split_paths(text: &str) -> Vec<PathBuf> {
    let mut paths: Vec<String> = Vec::new();
    for word in text.split(' ') {
        match paths.last_mut() {
            Some(last) if !word.starts_with(['/', '~']) => last.extend([" ", word]),
            _ => paths.push(word.to_owned()),
        }
    }
    paths.iter().filter(|path| *path != "none").map(|path| expand_home(path)).collect()
}

/// `[ssh://][user@]host[:port]`, with an address possibly in brackets.
fn parse_jump(hop: &str) -> Query {
    let hop = hop.trim().trim_start_matches("ssh://");
    let (user, address) = match hop.rsplit_once('@') {
        Some((user, address)) => (Some(user.to_owned()), address),
        None => (None, hop),
    };
    let (host, port) = match address.rsplit_once(':') {
        Some((host, port)) if !host.contains(':') || host.ends_with(']') => {
            (host, port.parse().ok())
        }
        _ => (address, None),
    };
    Query {
        host: host.trim_matches(['[', ']']).to_owned(),
        user,
        port,
        default_user: None,
        ignores_route: false,
    }
}
