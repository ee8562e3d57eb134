//! What to do about a host that a command or a data source cannot log in to.

use std::collections::BTreeSet;

use host::Refusal;
use runtime::{diagnostics::chain, ssh::Omitted};

#[derive(Default)]
pub(crate) struct LoginHints {
    /// Where to correct the user or the key.
    pub(crate) fallback: &'static str,
    /// Whether the settings are those that an apply has recorded.
    pub(crate) has_record: bool,
    /// The settings of the apply's login that a command does not have.
    pub(crate) omitted: BTreeSet<Omitted>,
}

impl LoginHints {
    /// Why a host is unreachable. An unknown key gets its hint, because the user needs the line in
    /// it.
    pub(super) fn explain(&self, error: &host::Error, has_proxy_command: bool) -> String {
        let lacks = |setting| self.omitted.contains(&setting);
        let mut cause = error;
        while let host::Error::Bastion { source, .. } = cause {
            cause = source;
        }
        let hint = match cause {
            host::Error::Login { .. }
                if self.has_record && matches!(error, host::Error::Bastion { .. }) =>
            {
                Some(format!(
                    "{}. For another user on the jump host, pass --ssh-config with a file that has \
                     ProxyJump",
                    self.credential_hint()
                ))
            }
            host::Error::Login { .. } => Some(self.credential_hint().to_owned()),
            host::Error::Start { refusal: Refusal::ReadOnlyLogin, .. } => Some(error.hint()),
            host::Error::Start { refusal: Refusal::SudoPasswordNeeded, .. }
                if lacks(Omitted::SudoPassword) =>
            {
                let hint = "the state does not record sudo_password, so pass --user with root, \
                            or with a user whose sudo needs no password";
                Some(hint.to_owned())
            }
            _ if error.is_unreachable() && lacks(Omitted::ProxyCommand) && !has_proxy_command => {
                let hint = "the state does not record proxy_command, so add it as ProxyCommand \
                            to ~/.ssh/config, or to a file that you pass with --ssh-config";
                Some(hint.to_owned())
            }
            _ => error.unknown_key_hint(),
        };
        match hint {
            Some(hint) => format!("{}. Hint: {hint}", chain(error)),
            None => chain(error),
        }
    }

    fn credential_hint(&self) -> &'static str {
        if self.omitted.contains(&Omitted::PrivateKey) {
            "the state does not record private_key, so pass --identity, or set \
             ETCD_SSH_PRIVATE_KEY"
        } else if self.omitted.contains(&Omitted::Passphrase) {
            "the state does not record passphrase, so add the key to your SSH agent, or set \
             ETCD_SSH_PASSPHRASE"
        } else if self.omitted.contains(&Omitted::Password) {
            "the state does not record password, so pass --identity with a key that the host \
             accepts"
        } else {
            self.fallback
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use host::HostKeyError;

    use super::*;

    #[test]
    fn an_unknown_host_key_is_reported_with_its_known_hosts_line() {
        let unknown = HostKeyError::Unknown {
            host: "etcd-1".to_owned(),
            kind: "ssh-ed25519".to_owned(),
            fingerprint: "SHA256:abc".to_owned(),
            line: "etcd-1 ssh-ed25519 AAAA".to_owned(),
            sources: vec!["known_hosts".to_owned()],
            others: Vec::new(),
        };
        let text = LoginHints::default().explain(&Arc::new(unknown).into(), false);
        assert!(
            text.contains("SHA256:abc. Hint: compare the fingerprint")
                && text.ends_with(": etcd-1 ssh-ed25519 AAAA"),
            "{text}"
        );
    }

    #[test]
    fn a_failed_login_says_where_its_settings_come_from() {
        let rejected = host::Error::Login {
            banner: "".into(),
            sent_password: false,
            host: "etcd-1".to_owned(),
            user: "root".to_owned(),
            tried: Vec::new(),
            accepted: Vec::new(),
            was_disconnected: false,
            was_rejected: true,
        };
        let mut hints = LoginHints { fallback: "pass --user", ..LoginHints::default() };
        let text = hints.explain(&rejected, false);
        assert!(text.ends_with("tried: nothing. Hint: pass --user"), "{text}");
        hints.omitted.insert(Omitted::Passphrase);
        assert!(hints.explain(&rejected, false).ends_with("ETCD_SSH_PASSPHRASE"));
    }
}
