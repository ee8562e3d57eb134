//! The schema of the `ssh` and `ssh_profile` blocks.

use model::{Attribute, Block, NestedBlock, Nesting, Type};

use super::settings::VARIABLES;

/// The SSH blocks of the provider's configuration.
pub fn blocks() -> Vec<NestedBlock> {
    let mut default = connection();
    for attribute in &mut default {
        if let Some((_, variable)) = VARIABLES.iter().find(|(name, _)| *name == attribute.name) {
            attribute.description = format!(
                "{} Can also be set with `{variable}`.",
                attribute.description
            );
        }
    }
    let mut named = connection();
    named.insert(
        0,
        Attribute::required(
            "name",
            Type::String,
            "Name by which a node selects this profile in its `ssh_profile`.",
        ),
    );
    let jump_hosts = || {
        vec![
            jump_host(
                "bastion",
                Nesting::Single,
                "A jump host through which all hosts are reached. Conflicts with `jump_host`.",
            ),
            jump_host(
                "jump_host",
                Nesting::List,
                "A chain of jump hosts, in the order in which they are connected. Conflicts with `bastion`.",
            ),
        ]
    };
    vec![
        block(
            "ssh",
            Nesting::Single,
            "SSH settings for all hosts.",
            default,
            jump_hosts(),
        ),
        block(
            "ssh_profile",
            Nesting::List,
            "Alternative SSH settings for the nodes that select them. A profile inherits nothing from the `ssh` block or \
             its environment variables.",
            named,
            jump_hosts(),
        ),
    ]
}

fn block(
    name: &'static str,
    nesting: Nesting,
    description: &str,
    attributes: Vec<Attribute>,
    blocks: Vec<NestedBlock>,
) -> NestedBlock {
    let block = Block {
        description: description.to_owned(),
        attributes,
        blocks,
    };
    NestedBlock {
        name,
        nesting,
        block,
    }
}

fn text(name: &'static str, description: &str) -> Attribute {
    Attribute::optional(name, Type::String, description)
}

fn credentials() -> Vec<Attribute> {
    vec![
        text("user", "User to log in as. Default: `root`."),
        text(
            "private_key_file",
            "Path of the private key. A public key file, or an encrypted key without `passphrase`, selects that key in the \
             SSH agent. If no credential is configured, the provider tries the agent and the files `~/.ssh/id_ed25519`, `id_ecdsa` and `id_rsa`.",
        ),
        text(
            "private_key",
            "The private key, in OpenSSH, PEM or PuTTY format. OpenSSH and PEM keys may be base64-encoded, or have escaped or \
             missing line breaks.",
        )
        .sensitive(),
        text("passphrase", "Passphrase of the private key.").sensitive(),
        text(
            "certificate_file",
            "Path of an SSH certificate for `private_key_file`. Default: the key's path with `-cert.pub` appended, if it exists.",
        ),
        text("certificate", "An SSH certificate for `private_key`."),
        Attribute::optional(
            "agent",
            Type::Bool,
            "`true` offers all keys of the SSH agent at `SSH_AUTH_SOCK`, and `false` never uses the agent. By default the \
             agent is used if no credential is configured, or if `private_key_file` selects one of its keys.",
        ),
        text("password", "Password to log in with.").sensitive(),
        text(
            "known_hosts_file",
            "Path of the file against which host keys are verified. Default: `~/.ssh/known_hosts`, unless `known_hosts` is set.",
        ),
        text("known_hosts", "Content of a known_hosts file. It is used in addition to `known_hosts_file`, if that is set."),
        Attribute::optional("port", Type::Number, "SSH port. Default: `22`."),
    ]
}

fn connection() -> Vec<Attribute> {
    let mut attributes = credentials();
    attributes.extend([
        text("sudo_password", "Password for sudo on the hosts. Not needed for root or with `NOPASSWD`.").sensitive(),
        text("connect_timeout", "Timeout of each connection attempt. Default: `\"10s\"`."),
        text(
            "config_file",
            "Path of an OpenSSH client configuration, such as `~/.ssh/config`, which supplies the settings that this block \
             omits. Requires the `ssh` binary. By default no such file is read.",
        ),
        text(
            "proxy_command",
            "Shell command whose standard input and output carry the connection, like OpenSSH's `ProxyCommand`. `%h`, `%p` and \
             `%r` are replaced with the host, port and user. With jump hosts, it connects to the first one.",
        ),
        Attribute::optional(
            "trust_on_first_use",
            Type::Bool,
            "Accepts the key of a host that is not in known hosts at the first login, pins it in the resource's `host_keys`, and \
             enforces it until the node's `machine` changes. The first connection is not verified; prefer `host_key` where \
             you can. Does not apply to jump hosts. Default: `false`.",
        ),
    ]);
    attributes
}

fn jump_host(name: &'static str, nesting: Nesting, description: &str) -> NestedBlock {
    let mut attributes = vec![Attribute::required(
        "host",
        Type::String,
        "Name or address of the jump host.",
    )];
    attributes.extend(credentials());
    attributes.push(text(
        "host_key",
        "Public key or `SHA256:` fingerprint of the jump host. If set, known hosts are not consulted.",
    ));
    block(name, nesting, description, attributes, Vec::new())
}
