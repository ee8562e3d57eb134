//! The write-only passwords. Only a configuration has them.

use model::Diagnostics;
use planning::config::secret::check_password;

use super::{Step, config::Config};
use crate::config::secrets::Missing;

/// etcd hashes passwords with bcrypt, which accepts at most this many bytes.
const MAX_PASSWORD_BYTES: usize = 72;

impl Config {
    /// The password of a user, if it is set and known.
    pub fn password(&self, user: &str) -> Option<&str> {
        let of_block = || self.user.entry(user)?.known()?.password.as_deref();
        of_block().or_else(|| self.passwords.entry(user)?.as_deref())
    }

    /// The passwords that these steps lack. After a restore, all are set again.
    pub fn missing_passwords(&self, steps: &[Step], is_restored: bool) -> Missing {
        let mut missing = Missing::default();
        for (name, user) in self.all_users().entries() {
            let is_set = |step: &Step| match step {
                Step::CreateUser { user, .. } | Step::SetPassword { user } => user == name,
                _ => false,
            };
            let is_needed = user.password_version.known().is_some()
                && (is_restored || steps.iter().any(is_set));
            missing = missing.and(
                format!("the password of user {name:?}"),
                is_needed && user.password.is_null(),
            );
        }
        missing
    }

    /// Validates the passwords that are known, without quoting them.
    pub fn check_passwords(&self, diagnostics: &mut Diagnostics) {
        for (name, user) in self.all_users().entries() {
            let password = &user.password;
            let version = &user.password_version;
            check_password(
                self.user_path(name),
                password.as_deref().unwrap_or_default(),
                diagnostics,
            );
            let detail = if password.known().is_some() && version.is_null() {
                format!(
                    "User {name:?} must set both password and password_version, or neither. The \
                     password is not stored, so only a new password_version shows that it has \
                     changed."
                )
            } else if password
                .known()
                .is_some_and(|text| text.is_empty() || text.len() > MAX_PASSWORD_BYTES)
            {
                format!(
                    "The password of user {name:?} must be 1 to {MAX_PASSWORD_BYTES} bytes long."
                )
            } else {
                continue;
            };
            diagnostics.error(self.user_path(name), "Invalid password", detail);
        }
    }
}

#[cfg(test)]
mod tests {
    use model::Attr;

    use super::*;
    use crate::etcd_rbac::config::UserConfig;

    #[test]
    fn a_password_is_missing_only_if_a_step_or_a_restore_sets_it() {
        let cause = |password: Attr<String>, steps: &[Step], is_restored| {
            let user =
                UserConfig { password, password_version: "1".into(), ..UserConfig::default() };
            let user = [("app".to_owned(), user)].into_iter().collect();
            Config { user, ..Config::default() }.missing_passwords(steps, is_restored).cause()
        };
        let set_password = |user: &str| [Step::SetPassword { user: user.to_owned() }];
        let missing = Some("the password of user \"app\" is not set");
        assert_eq!(cause(Attr::Null, &[], false), None);
        assert_eq!(cause(Attr::Null, &set_password("other"), false), None);
        assert_eq!(cause(Attr::Null, &set_password("app"), false).as_deref(), missing);
        assert_eq!(cause(Attr::Null, &[], true).as_deref(), missing);
        assert_eq!(cause("secret".into(), &set_password("app"), true), None);
    }
}
