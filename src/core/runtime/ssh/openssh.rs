//! The OpenSSH client configuration of a host, as `ssh -G` evaluates it.
//!
//! OpenSSH handles `Host`, `Match` and `Include` itself, so the result cannot differ from that of
//! `ssh HOST`. No default of the provider is added to the file: OpenSSH keeps the first value that
//! it reads, and `Match final` or `CanonicalizeHostname` select values in a second pass.

use std::{
    collections::HashMap,
    env,
    fs::File,
    io::{ErrorKind, Write as _},
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::Duration,
};

use parking_lot::Mutex;

use super::expand_home;

/// Stands for a value that the file does not set, because `ssh -G` does not mark its defaults.
const UNSET: &str = "unset.invalid";

const DEFAULT_KNOWN_HOSTS: &str = "~/.ssh/known_hosts";

/// Returns the value of a token such as `%l`.
type Expand<'a> = &'a dyn Fn(char) -> Result<String, String>;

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
    pub(super) is_from_file: bool,
    pub(super) host_name: String,
    pub(super) user: String,
    pub(super) port: u16,
    pub(super) identity_files: Vec<PathBuf>,
    pub(super) certificate_files: Vec<PathBuf>,
    pub(super) identities_only: bool,
    #[expect(clippy::option_option, reason = "`IdentityAgent none` differs from no such line")]
    pub(super) identity_agent: Option<Option<PathBuf>>,
    pub(super) known_hosts_files: Vec<PathBuf>,
    pub(super) revoked_host_keys: Option<PathBuf>,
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
        let mut answers = self.answers.lock();
        let answer = answers.entry(query.clone());
        answer.or_insert_with(|| self.look_up(query)).clone()
    }

    fn look_up(&self, query: &Query) -> Result<HostConfig, String> {
        let mut query = query.clone();
        if query.user.is_none() && query.default_user.is_some() && !self.sets_user(&query)? {
            // As on the command line, so that `Match user` and `%r` see it.
            query.user = query.default_user.map(str::to_owned);
        }
        // OpenSSH prints this option with its tokens expanded.
        let expand = |token: char| {
            let output = self.evaluate(&query, "", &["-o", &format!("ControlPath=/%{token}")])?;
            let path = values(&output, "controlpath").next().unwrap_or_default();
            Ok(path.trim_start_matches('/').to_owned())
        };
        // This option accumulates, so a further value replaces only OpenSSH's default keys.
        let output = self.evaluate(&query, "", &["-o", &format!("IdentityFile={UNSET}")])?;
        HostConfig::parse(&output, &query, &expand)
    }

    /// Whether the file has a `User` for the host. It may equal the local user, which is OpenSSH's
    /// default. The last pass that shows this can match other blocks than `ssh` would.
    fn sets_user(&self, query: &Query) -> Result<bool, String> {
        let user = |appendix: &str| {
            let output = self.evaluate(query, appendix, &[])?;
            Ok::<_, String>(values(&output, "user").next().map(str::to_owned))
        };
        let last = user(&format!("Match final\nUser {UNSET}\n"))?;
        Ok(last.is_some() && last == user("")?)
    }

    fn evaluate(&self, query: &Query, appendix: &str, options: &[&str]) -> Result<String, String> {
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
        let text = format!("{}\n{appendix}", self.text()?);
        let copy = tempfile::NamedTempFile::new()
            .and_then(|mut copy| copy.write_all(text.as_bytes()).map(|()| copy))
            .map_err(|error| format!("Writing a temporary copy of {path} failed: {error}."))?;
        #[expect(clippy::disallowed_methods, reason = "takes milliseconds, once per host")]
        let mut command = Command::new("ssh");
        command.args(["-G", "-T", "-F"]).arg(copy.path()).args(options).stdin(Stdio::null());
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
            return Ok(String::from_utf8_lossy_owned(output.stdout));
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
            known_hosts_files: vec![expand_home(DEFAULT_KNOWN_HOSTS)],
            ..Self::default()
        }
    }

    /// Parses the output of `ssh -G`.
    pub(super) fn parse(output: &str, query: &Query, expand: Expand<'_>) -> Result<Self, String> {
        let all = |keyword| values(output, keyword);
        let one = |keyword| all(keyword).next().filter(|value| *value != "none");
        let mut config = Self::defaults(query);
        one("hostname").unwrap_or(&query.host).clone_into(&mut config.host_name);
        one("user").unwrap_or_default().clone_into(&mut config.user);
        config.port = one("port").and_then(|port| port.parse().ok()).unwrap_or(22);
        // A path that cannot be expanded names no file. Only a login that needs it fails.
        let path =
            |text: &str| config.expand_path(text, query, expand).unwrap_or_else(|_| text.into());
        let identity_files = all("identityfile").filter(|file| *file != "none");
        let identity_agent = match all("identityagent").next() {
            None | Some("SSH_AUTH_SOCK") => None,
            Some("none") => Some(None),
            Some(text) => {
                Some(match text.strip_prefix('$').filter(|name| !name.starts_with('{')) {
                    Some(name) => env::var_os(name).map(PathBuf::from),
                    None => Some(path(text)),
                })
            }
        };
        let proxy_command = one("proxycommand").map(|command| {
            host::expand_tokens(&command.replace("%%", "%%%%"), |token| match token {
                'n' => Ok(query.host.clone()),
                'k' => Ok(one("hostkeyalias").unwrap_or(&query.host).to_owned()),
                'h' | 'p' | 'r' => Ok(format!("%{token}")),
                other => Err(format!("the token %{other} is not supported")),
            })
        });
        let jumps = one("proxyjump").into_iter().flat_map(|hops| hops.split(','));
        let connect_timeout = one("connecttimeout").and_then(|seconds| seconds.parse().ok());
        Ok(Self {
            is_from_file: true,
            identity_files: identity_files.map(path).collect(),
            certificate_files: all("certificatefile").map(path).collect(),
            identities_only: one("identitiesonly") == Some("yes"),
            identity_agent,
            known_hosts_files: known_hosts_files(output),
            revoked_host_keys: one("revokedhostkeys").map(expand_home),
            host_key_alias: one("hostkeyalias").map(str::to_owned),
            connect_timeout: connect_timeout
                .filter(|seconds| *seconds > 0)
                .map(Duration::from_secs),
            jump_hosts: jumps.map(parse_jump).collect(),
            proxy_command: proxy_command.transpose().map_err(|reason| {
                let host = &query.host;
                format!("ProxyCommand of {host} in the SSH configuration cannot be used: {reason}.")
            })?,
            ..config.clone()
        })
    }

    /// `ssh -G` prints the paths of keys with their tokens and `${VARIABLES}`.
    fn expand_path(
        &self,
        text: &str,
        query: &Query,
        expand: Expand<'_>,
    ) -> Result<PathBuf, String> {
        let variable =
            |name: &str| env::var(name).map_err(|_| format!("the variable {name} is not set"));
        let expanded = host::expand_tokens(text, |token| match token {
            'd' => variable("HOME"),
            'h' => Ok(self.host_name.clone()),
            'n' => Ok(query.host.clone()),
            'p' => Ok(self.port.to_string()),
            'r' => Ok(self.user.clone()),
            'u' => variable("USER").or_else(|_| expand('u')),
            other => expand(other),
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

/// The values of an option in the output of `ssh -G`, which has a lower-case keyword and its value
/// on each line.
fn values<'a>(output: &'a str, keyword: &'a str) -> impl Iterator<Item = &'a str> {
    let values =
        output.lines().filter_map(move |line| line.strip_prefix(keyword)?.strip_prefix(' '));
    values.filter(|value| *value != UNSET)
}

/// The user's files, then the system's. Like OpenSSH, this skips what cannot be read. The first
/// file may be missing, so that a hint can name it.
fn known_hosts_files(output: &str) -> Vec<PathBuf> {
    let files = |keyword| values(output, keyword).flat_map(split_paths);
    let mut all: Vec<PathBuf> = files("userknownhostsfile").collect();
    // OpenSSH's default is in the account's home directory, which may differ from `$HOME`.
    let own = expand_home(DEFAULT_KNOWN_HOSTS);
    if matches!(&all[..], [first, second] if *first != own && second.ends_with(".ssh/known_hosts2"))
    {
        all.insert(0, own);
    }
    all.extend(files("globalknownhostsfile"));
    let is_usable = |(index, path): &(usize, PathBuf)| match File::open(path) {
        Ok(_) => !path.is_dir(),
        Err(error) => *index == 0 && error.kind() == ErrorKind::NotFound,
    };
    all.into_iter().enumerate().filter(is_usable).map(|(_, path)| path).collect()
}

/// `ssh -G` joins paths with spaces and does not quote them, so a new path starts only at `/` or
/// `~`, or at a word that names a file.
fn split_paths(text: &str) -> Vec<PathBuf> {
    let mut paths: Vec<String> = Vec::new();
    for word in text.split(' ') {
        match paths.last_mut() {
            Some(last) if !word.starts_with(['/', '~']) && !Path::new(word).is_file() => {
                last.extend([" ", word]);
            }
            _ => paths.push(word.to_owned()),
        }
    }
    paths.iter().filter(|path| *path != "none").map(|path| expand_home(path)).collect()
}

/// `[ssh://][user@]host[:port]`, with an address possibly in brackets.
fn parse_jump(hop: &str) -> Query {
    let hop = hop.trim().trim_prefix("ssh://");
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
