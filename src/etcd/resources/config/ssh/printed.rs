//! The `ssh` command that a hint prints for a host.
//!
//! It must log in as the provider does, so it has the key and the jump hosts, such as
//! `ssh -i /keys/deploy -J ops@gate:22 root@10.0.1.10`. A `proxy_command` may contain a token, and
//! is never printed.

use host::{Bastion, Identity, SshTarget};
use planner::config::shell::quote;

pub(crate) fn ssh_command(target: &SshTarget) -> String {
    let profile = &target.profile;
    let options = options(target.port, &profile.identities, profile.bastion.as_ref());
    format!("ssh {options}{}@{}", quote(target.user()), quote(&target.host))
}

/// Each option is followed by a space.
fn options(port: u16, identities: &[Identity], bastion: Option<&Bastion>) -> String {
    let port = (port != 22).then(|| format!("-p {port} "));
    let key = key_file(identities).map(|path| format!("-i {} ", quote(path)));
    [port, key, bastion.map(jump)].into_iter().flatten().collect()
}

fn jump(last: &Bastion) -> String {
    let key = key_file(&last.identities);
    if key.is_none() && last.bastion.is_none() && !last.host.contains(':') {
        return format!("-J {} ", quote(&format!("{}@{}:{}", last.user, last.host, last.port)));
    }
    // `-J` takes no key. Each level of `ssh` expands the percent signs once.
    let options = options(last.port, &last.identities, last.bastion.as_deref());
    let login = format!("{options}{}@{}", quote(&last.user), quote(&last.host));
    let command = format!("ProxyCommand=ssh -W \"[%h]:%p\" {}", login.replace('%', "%%"));
    format!("-o {} ", quote(&command))
}

/// The first key file, unless `ssh` tries it by default.
fn key_file(identities: &[Identity]) -> Option<&str> {
    let path = identities.iter().find_map(|identity| match identity {
        Identity::KeyFile { path, .. } => Some(path),
        _ => None,
    })?;
    let is_default = |name| path.ends_with(format!(".ssh/id_{name}"));
    path.to_str().filter(|_| !["ed25519", "ecdsa", "rsa"].into_iter().any(is_default))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use host::Profile;

    use super::*;

    fn key(path: &str) -> Vec<Identity> {
        vec![Identity::KeyFile { path: path.into(), passphrase: None, certificate_files: vec![] }]
    }

    fn gate(identities: Vec<Identity>) -> Bastion {
        Bastion {
            host: "gate".to_owned(),
            port: 2222,
            user: "ops".to_owned(),
            identities,
            known_hosts: Vec::new(),
            host_key_alias: None,
            host_key: None,
            bastion: None,
        }
    }

    fn printed(identities: Vec<Identity>, bastion: Option<Bastion>) -> String {
        let profile = Arc::new(Profile { identities, bastion, ..Profile::new("root") });
        let host = "10.0.1.10".to_owned();
        ssh_command(&SshTarget { host, port: 22, user: None, host_key: None, profile })
    }

    #[test]
    fn has_the_key_and_the_jump_host_that_ssh_would_not_use_by_itself() {
        assert_eq!(printed(key("/home/a/.ssh/id_rsa"), None), "ssh root@10.0.1.10");
        assert_eq!(
            printed(key("/my keys/a"), Some(gate(Vec::new()))),
            "ssh -i '/my keys/a' -J ops@gate:2222 root@10.0.1.10"
        );
        assert_eq!(
            printed(Vec::new(), Some(gate(key("/100%")))),
            r#"ssh -o 'ProxyCommand=ssh -W "[%h]:%p" -p 2222 -i '\''/100%%'\'' ops@gate' "#
                .to_owned()
                + "root@10.0.1.10"
        );
    }
}
