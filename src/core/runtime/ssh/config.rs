//! The `ssh` and `ssh_profile` blocks of the provider.

#![allow(clippy::doc_markdown, reason = "the doc comments are the descriptions in the schema")]

use model::{Attr, AttributeName, Block, List, Model};

/// The SSH blocks of the provider's configuration.
#[derive(Clone, Default, PartialEq, Model)]
pub struct SshConfig {
    /// Whether the SSH settings are those of the [read-only login](guides/read-only-login.md).
    /// Plans then upload nothing, and no resource can be created, changed or destroyed. Can also be
    /// set with `ETCD_READ_ONLY`. Default: `false`.
    #[tf(optional)]
    pub(super) read_only: Attr<bool>,
    /// SSH settings for all hosts.
    #[tf(block)]
    pub(super) ssh: Attr<DefaultProfile>,
    /// Alternative SSH settings for the nodes that select them. A profile inherits nothing from the
    /// `ssh` block or its environment variables.
    #[tf(block)]
    pub(super) ssh_profile: List<NamedProfile>,
}

#[derive(Clone, Default, PartialEq, Model)]
pub(super) struct DefaultProfile {
    #[tf(flatten = Connection::block_with_variables())]
    pub(super) connection: Connection,
}

#[derive(Clone, Default, PartialEq, Model)]
pub(super) struct NamedProfile {
    /// Name by which a node selects this profile in its `ssh_profile`.
    pub(super) name: Attr<String>,
    #[tf(flatten)]
    pub(super) connection: Connection,
}

/// The settings of an `ssh` or `ssh_profile` block.
#[derive(Clone, Default, PartialEq, Model)]
pub struct Connection {
    #[tf(flatten)]
    pub login: LoginConfig,
    /// Password for sudo on the hosts. Not needed for root or with `NOPASSWD`.
    #[tf(optional, sensitive)]
    pub sudo_password: Attr<String>,
    /// Timeout of each connection attempt. Default: `"10s"`, except that a plan gives up after 4 s
    /// on a directly reached host that does not accept the TCP connection. So does the clean-up of
    /// such a host when it is replaced.
    #[tf(optional)]
    pub connect_timeout: Attr<String>,
    /// Path of an OpenSSH client configuration, such as `~/.ssh/config`, which supplies the
    /// settings that this block omits. Requires the `ssh` binary. By default no such file is read.
    #[tf(optional)]
    pub config_file: Attr<String>,
    /// Shell command whose standard input and output carry the connection, like OpenSSH's
    /// `ProxyCommand`. `%h`, `%p` and `%r` are replaced with the host, port and user. With jump
    /// hosts, it connects to the first one.
    #[tf(optional)]
    pub proxy_command: Attr<String>,
    /// Accepts the key of a host that is not in known hosts at the first login, pins it in the
    /// resource's `host_keys`, and enforces it until the node's `machine` changes. The first
    /// connection is not verified; prefer `host_key` where you can. Does not apply to jump hosts.
    /// Default: `false`.
    #[tf(optional)]
    pub trust_on_first_use: Attr<bool>,
    /// The jump host through which all hosts are reached. Use it if there is one, and `jump_host`
    /// if there are several. The two conflict.
    #[tf(block)]
    pub bastion: Attr<JumpHostConfig>,
    /// A chain of jump hosts, in the order in which they are connected. For a single one, use
    /// `bastion`. The two conflict.
    #[tf(block)]
    pub jump_host: List<JumpHostConfig>,
}

#[derive(Clone, Default, PartialEq, Model)]
pub struct JumpHostConfig {
    /// Name or address of the jump host.
    pub host: Attr<String>,
    #[tf(flatten)]
    pub login: LoginConfig,
    /// Public key or `SHA256:` fingerprint of the jump host. If set, known hosts are not consulted.
    #[tf(optional)]
    pub host_key: Attr<String>,
}

/// The settings that hosts and jump hosts have in common.
#[derive(Clone, Default, PartialEq, Model)]
pub struct LoginConfig {
    /// User to log in as. Default: `root`.
    #[tf(optional)]
    pub user: Attr<String>,
    /// Path of the private key. A public key file, or an encrypted key without `passphrase`,
    /// selects that key in the SSH agent. If no credential is configured, the provider tries the
    /// agent and the files `~/.ssh/id_ed25519`, `id_ecdsa` and `id_rsa`.
    #[tf(optional)]
    pub private_key_file: Attr<String>,
    /// The private key, in OpenSSH, PEM or PuTTY format. OpenSSH and PEM keys may be
    /// base64-encoded, or have escaped or missing line breaks.
    #[tf(optional, sensitive)]
    pub private_key: Attr<String>,
    /// Passphrase of the private key.
    #[tf(optional, sensitive)]
    pub passphrase: Attr<String>,
    /// Path of an SSH certificate for `private_key_file`. Default: the key's path with `-cert.pub`
    /// appended, if it exists.
    #[tf(optional)]
    pub certificate_file: Attr<String>,
    /// An SSH certificate for `private_key`.
    #[tf(optional)]
    pub certificate: Attr<String>,
    /// `true` offers all keys of the SSH agent at `SSH_AUTH_SOCK`, and `false` never uses the
    /// agent. By default the agent is used if no credential is configured, or if `private_key_file`
    /// selects one of its keys.
    #[tf(optional)]
    pub agent: Attr<bool>,
    /// Password to log in with.
    #[tf(optional, sensitive)]
    pub password: Attr<String>,
    /// Path of the file against which host keys are verified. Default: `~/.ssh/known_hosts`, unless
    /// `known_hosts` is set.
    #[tf(optional)]
    pub known_hosts_file: Attr<String>,
    /// Content of a known_hosts file. It is used in addition to `known_hosts_file`, if that is set.
    #[tf(optional)]
    pub known_hosts: Attr<String>,
    /// SSH port. Default: `22`.
    #[tf(optional)]
    pub port: Attr<i64>,
}

impl LoginConfig {
    pub(super) const DEFAULT_USER: &str = "root";
}

/// An attribute, its environment variable, and its value.
type Variable<'a> = (AttributeName, &'static str, &'a mut Attr<String>);

impl Connection {
    /// The attributes that the environment supplies. Those in one group are forms of the same
    /// setting.
    fn variables(&mut self) -> [Vec<Variable<'_>>; 5] {
        let login = &mut self.login;
        [
            vec![(LoginConfig::USER, "ETCD_SSH_USER", &mut login.user)],
            vec![
                (LoginConfig::PRIVATE_KEY, "ETCD_SSH_PRIVATE_KEY", &mut login.private_key),
                (
                    LoginConfig::PRIVATE_KEY_FILE,
                    "ETCD_SSH_PRIVATE_KEY_FILE",
                    &mut login.private_key_file,
                ),
            ],
            vec![(LoginConfig::PASSPHRASE, "ETCD_SSH_PASSPHRASE", &mut login.passphrase)],
            vec![
                (LoginConfig::KNOWN_HOSTS, "ETCD_SSH_KNOWN_HOSTS", &mut login.known_hosts),
                (
                    LoginConfig::KNOWN_HOSTS_FILE,
                    "ETCD_SSH_KNOWN_HOSTS_FILE",
                    &mut login.known_hosts_file,
                ),
            ],
            vec![(Self::CONFIG_FILE, "ETCD_SSH_CONFIG_FILE", &mut self.config_file)],
        ]
    }

    fn block_with_variables() -> Block {
        let mut block = Self::block();
        for (name, variable, _) in Self::default().variables().into_iter().flatten() {
            let sentence = format!(" Can also be set with `{variable}`.");
            block = block.adjust(name, |attribute| attribute.description += &sentence);
        }
        block
    }

    /// Fills in the block from the environment. A value that is set in either form, such as
    /// `private_key` or `private_key_file`, hides the variables of both forms.
    pub(super) fn with_environment(mut self, read: impl Fn(&str) -> Option<String>) -> Self {
        for forms in self.variables() {
            if forms.iter().all(|(_, _, value)| value.is_null()) {
                for (_, variable, value) in forms {
                    *value = read(variable).filter(|text| !text.is_empty()).into();
                }
            }
        }
        self
    }
}
