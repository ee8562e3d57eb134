//! The configured users and roles, validated.

use std::collections::{BTreeMap, BTreeSet};

use formats::role::{self, ROOT_USER};
use model::Problems;

use super::rules::{Access, Keys, Permission, Rules};
use crate::config::suggestion::nearest;

/// The `password_version` of each user that has a password.
pub type Versions = BTreeMap<String, String>;

/// The configuration as the user wrote it, without the passwords.
#[derive(Clone, Debug, Default)]
pub struct Config {
    /// Whether authentication is enabled; `true` by default.
    pub enabled: Option<bool>,
    /// The users by name.
    pub users: BTreeMap<String, UserConfig>,
    /// The permissions of each role.
    pub roles: BTreeMap<String, Vec<PermissionConfig>>,
}

/// A `user` block.
#[derive(Clone, Debug, Default)]
#[allow(missing_docs, reason = "some names need no explanation")]
pub struct UserConfig {
    pub roles: Vec<String>,
    pub password_version: Option<String>,
}

/// A `permission` block.
#[derive(Clone, Debug, Default)]
#[allow(missing_docs, reason = "some names need no explanation")]
pub struct PermissionConfig {
    pub access: String,
    pub prefix: Option<String>,
    pub key: Option<String>,
    pub range_end: Option<String>,
}

/// The validated configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[allow(missing_docs, reason = "some names need no explanation")]
pub struct Desired {
    pub rules: Rules,
    pub password_versions: Versions,
}

impl Desired {
    /// Validates a configuration. If it has errors, the result contains its valid parts, so that an imported state can be
    /// compared too.
    pub fn read(config: &Config, problems: &mut Problems) -> Self {
        let mut desired = Self::default();
        desired.rules.is_enabled = config.enabled != Some(false);
        for (name, permissions) in &config.roles {
            check_name("role", name, problems);
            desired
                .rules
                .roles
                .insert(name.clone(), read_role(name, permissions, problems));
        }
        for (name, user) in &config.users {
            check_name("user", name, problems);
            check_user(name, user, config, problems);
            desired
                .rules
                .users
                .insert(name.clone(), user.roles.iter().cloned().collect());
            if let Some(version) = &user.password_version {
                desired
                    .password_versions
                    .insert(name.clone(), version.clone());
            }
        }
        desired
    }
}

/// Whether `user` is the common name that client certificates have by default.
pub(super) fn is_default_user(user: &str) -> bool {
    user.ends_with(".client.etcd.internal")
}

fn check_name(block: &str, name: &str, problems: &mut Problems) {
    let detail = if name == ROOT_USER {
        format!(
            "The provider manages the {block} root itself. Remove this block. Other users can have roles = [\"root\"]."
        )
    } else if name.is_empty() || name.chars().any(char::is_control) {
        format!("{name:?} is empty or contains control characters. Choose another name.")
    } else if block == "user" && role::is_reserved(name) && !is_default_user(name) {
        format!(
            "Names under etcd.internal identify members and CAs, so \"{name}\" cannot be a user. Choose another name."
        )
    } else {
        return;
    };
    problems.error(&[block, name], format!("Invalid {block} name"), detail);
}

fn check_user(name: &str, user: &UserConfig, config: &Config, problems: &mut Problems) {
    for role in &user.roles {
        if role == ROOT_USER && is_default_user(name) {
            problems.error(&["user", name], "The default user cannot have the role root", format!("Every client certificate without its own common_name, and every certificate from may_issue, \
                     authenticates as {name}.")).hint("To let these clients access all keys, give the user a role with \
                     prefix = \"\".");
        } else if role != ROOT_USER && !config.roles.contains_key(role) {
            let near = nearest(role, config.roles.keys().map(String::as_str));
            let near = near.map_or_else(String::new, |near| format!(" Did you mean {near:?}?"));
            let detail =
                format!("User {name:?} has the role {role:?}, but no role has this name.{near}");
            problems.error(&["user", name], "Unknown role", detail);
        }
    }
}

fn read_role(
    name: &str,
    blocks: &[PermissionConfig],
    problems: &mut Problems,
) -> BTreeSet<Permission> {
    let mut permissions = BTreeSet::<Permission>::new();
    for (number, block) in (1_usize..).zip(blocks) {
        let why = match read_permission(block) {
            Ok(new) if permissions.iter().any(|other| other.keys == new.keys) => {
                format!("repeats {}. Merge the two blocks", new.keys)
            }
            Ok(new) => {
                permissions.insert(new);
                continue;
            }
            Err(why) => why,
        };
        let detail = format!("Permission {number} of role {name:?} {why}.");
        problems.error(&["role", name], "Invalid permission", detail);
    }
    permissions
}

fn read_permission(block: &PermissionConfig) -> Result<Permission, String> {
    let access = Access::ALL
        .into_iter()
        .find(|access| access.as_str() == block.access);
    let access = access.ok_or_else(|| {
        format!(
            "has access = {:?}. Use \"read\", \"write\" or \"readwrite\"",
            block.access
        )
    })?;
    let keys = match (
        block.prefix.as_deref(),
        block.key.as_deref(),
        block.range_end.as_deref(),
    ) {
        (Some(prefix), None, None) => Keys::with_prefix(prefix),
        (None, Some(""), _) => {
            return Err("has an empty key. For all keys, use prefix = \"\"".to_owned());
        }
        (None, Some(key), Some(end)) if end <= key && end != "\0" => {
            return Err(format!(
                "is empty, because range_end {end:?} does not sort after key {key:?}"
            ));
        }
        (None, Some(key), end) => Keys {
            key: key.into(),
            range_end: end.unwrap_or_default().into(),
        },
        _ => return Err("must set either prefix, or key with an optional range_end".to_owned()),
    };
    Ok(Permission { keys, access })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_rbac::fixture::config;

    fn errors(config: &Config) -> Vec<String> {
        let mut problems = Problems::default();
        Desired::read(config, &mut problems);
        problems
            .0
            .into_iter()
            .map(|problem| problem.summary)
            .collect()
    }

    #[test]
    fn rejects_users_that_would_expose_the_administrator() {
        for (user, expected) in [
            ("root: a", "Invalid user name"),
            ("k8s.server.etcd.internal: a", "Invalid user name"),
            (
                "k8s.client.etcd.internal: root",
                "The default user cannot have the role root",
            ),
            ("app: b", "Unknown role"),
        ] {
            assert_eq!(errors(&config(&["a:"], &[user])), [expected], "{user}");
        }
        assert_eq!(errors(&config(&["root:"], &[])), ["Invalid role name"]);
        assert_eq!(
            errors(&config(
                &["a:"],
                &["ops: root", "k8s.client.etcd.internal: a"]
            )),
            [""; 0]
        );
        assert_eq!(
            errors(&config(&["a: read=/a write=/a"], &[])),
            ["Invalid permission"]
        );
    }

    #[test]
    fn reads_keys_prefixes_and_ranges() {
        let read = |access: &str, [prefix, key, range_end]: [Option<&str>; 3]| {
            let block = PermissionConfig {
                access: access.to_owned(),
                prefix: prefix.map(str::to_owned),
                key: key.map(str::to_owned),
                range_end: range_end.map(str::to_owned),
            };
            read_permission(&block)
                .ok()
                .map(|permission| permission.keys.to_string())
        };
        for (block, expected) in [
            ([Some(""), None, None], Some("all keys")),
            ([Some("/a/"), None, None], Some(r#"prefix "/a/""#)),
            ([None, Some("/a/"), Some("/a0")], Some(r#"prefix "/a/""#)),
            ([None, Some("a"), None], Some(r#"key "a""#)),
            ([None, Some("a"), Some("c")], Some(r#"range ["a", "c")"#)),
            ([None, Some("a"), Some("\0")], Some(r#"all keys from "a""#)),
            ([None, Some("a"), Some("a")], None),
            ([None, Some("a"), Some("")], None),
            ([None, Some(""), None], None),
            ([Some("a"), Some("a"), None], None),
            ([Some("a"), None, Some("b")], None),
            ([None, None, None], None),
        ] {
            assert_eq!(read("read", block).as_deref(), expected, "{block:?}");
        }
        assert_eq!(read("rw", [Some("a"), None, None]), None);
    }
}
