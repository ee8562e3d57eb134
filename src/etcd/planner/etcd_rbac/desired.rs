//! The configured users and roles, validated.

use std::collections::{BTreeMap, BTreeSet};

use formats::pki::role::{self, ROOT_USER};
use model::{Attr, AttributeName, Diagnostics, Model as _, Path, field::Field as _};

use super::{
    config::{Config, PermissionConfig, RoleConfig, UserConfig},
    rules::{Access, Keys, Permission, Rules},
};
use crate::config::suggestion::nearest;

/// The `password_version` of each user that has a password.
pub type Versions = BTreeMap<String, String>;

/// The validated configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Desired {
    pub rules: Rules,
    pub password_versions: Versions,
}

impl Desired {
    /// Validates a configuration, plan or state. If it has errors, the result contains its valid
    /// parts, so that an imported state can be compared too. Returns `None` if anything but a
    /// password is unknown.
    pub fn read(config: &Config, diagnostics: &mut Diagnostics) -> Option<Self> {
        config.check_maps(diagnostics);
        let roles = config.all_roles();
        let mut users = config.all_users();
        let all = users.known_mut().into_iter().flat_map(BTreeMap::values_mut);
        for user in all.filter_map(Attr::known_mut) {
            user.password = Attr::Null;
        }
        if config.enabled.is_unknown() || !roles.is_wholly_known() || !users.is_wholly_known() {
            let listed = config.without_unknown_maps();
            check_access_of_unknown_keys(&listed, diagnostics);
            let mut found = Diagnostics::new();
            Self::of(&listed, !roles.is_unknown(), &mut found);
            diagnostics.extend_known(found, &config.to_value());
            return None;
        }
        Some(Self::of(config, true, diagnostics))
    }

    /// `has_all_roles` is false if unknown values may add roles.
    fn of(config: &Config, has_all_roles: bool, diagnostics: &mut Diagnostics) -> Self {
        let roles = config.all_roles();
        let users = config.all_users();
        let mut desired = Self::default();
        desired.rules.is_enabled = config.enabled.known() != Some(&false);
        for (name, role) in roles.entries() {
            let path = config.role_path(name);
            check_name(Config::ROLE, name, &path, diagnostics);
            let permissions = read_role(name, role, &path, diagnostics);
            desired.rules.roles.insert(name.clone(), permissions);
        }
        for (name, user) in users.entries() {
            let path = config.user_path(name);
            check_name(Config::USER, name, &path, diagnostics);
            check_user(name, user, has_all_roles.then_some(&desired.rules), &path, diagnostics);
            desired.rules.users.insert(name.clone(), user.role_names().cloned().collect());
            if let Some(version) = user.password_version.cloned() {
                desired.password_versions.insert(name.clone(), version);
            }
        }
        desired
    }
}

/// Whether `user` is the common name that client certificates have by default.
pub(super) fn is_default_user(user: &str) -> bool {
    user.ends_with(".client.etcd.internal")
}

fn check_name(block: AttributeName, name: &str, path: &Path, diagnostics: &mut Diagnostics) {
    let detail = if name == ROOT_USER {
        format!(
            "The provider manages the {block} root itself. Remove this block. Other users can \
             have roles = [\"root\"]."
        )
    } else if name.is_empty() || name.chars().any(char::is_control) {
        format!("{name:?} is empty or contains control characters. Choose another name.")
    } else if block == Config::USER && role::is_reserved(name) && !is_default_user(name) {
        format!(
            "Names under etcd.internal identify members and CAs, so \"{name}\" cannot be a user. \
             Choose another name."
        )
    } else {
        return;
    };
    diagnostics.error(path.clone(), format!("Invalid {block} name"), detail);
}

fn check_user(
    name: &str,
    user: &UserConfig,
    rules: Option<&Rules>,
    path: &Path,
    diagnostics: &mut Diagnostics,
) {
    for role in user.role_names() {
        if role == ROOT_USER && is_default_user(name) {
            diagnostics
                .error(
                    path.clone(),
                    "The default user cannot have the role root",
                    format!(
                        "Every client certificate without its own common_name, and every \
                         certificate from may_issue, authenticates as {name}."
                    ),
                )
                .hint(
                    "To let these clients access all keys, give the user a role with prefix = \
                     \"\".",
                );
        } else if let Some(rules) = rules
            && role != ROOT_USER
            && !rules.roles.contains_key(role)
        {
            let near = nearest(role, rules.roles.keys().map(String::as_str));
            let near = near.map_or_else(String::new, |near| format!(" Did you mean {near:?}?"));
            let detail =
                format!("User {name:?} has the role {role:?}, but no role has this name.{near}");
            diagnostics.error(path.clone(), "Unknown role", detail);
        }
    }
}

/// Checks `access` in the roles that cannot be validated as a whole yet.
fn check_access_of_unknown_keys(config: &Config, diagnostics: &mut Diagnostics) {
    let roles = config.all_roles();
    for (name, role) in roles.entries().filter(|(_, role)| !role.to_value().is_wholly_known()) {
        for (index, block) in role.permission.indexed() {
            if let Some(Err(why)) = block.access.as_deref().map(read_access) {
                let detail = format!("Permission {} of role {name:?} {why}.", index + 1);
                diagnostics.error(config.role_path(name), "Invalid permission", detail);
            }
        }
    }
}

fn read_access(given: &str) -> Result<Access, String> {
    let access = Access::ALL.into_iter().find(|access| access.as_str() == given);
    access
        .ok_or_else(|| format!("has access = {given:?}. Use \"read\", \"write\" or \"readwrite\""))
}

fn read_role(
    name: &str,
    role: &RoleConfig,
    path: &Path,
    diagnostics: &mut Diagnostics,
) -> BTreeSet<Permission> {
    let mut permissions = BTreeSet::<Permission>::new();
    for (number, block) in (1_usize..).zip(role.permission.known().into_iter().flatten()) {
        let why = match read_permission(&block.or_default()) {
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
        diagnostics.error(path.clone(), "Invalid permission", detail);
    }
    permissions
}

fn read_permission(block: &PermissionConfig) -> Result<Permission, String> {
    let access = read_access(&block.access.or_default())?;
    let keys = match (block.prefix.as_deref(), block.key.as_deref(), block.range_end.as_deref()) {
        (Some(prefix), None, None) => Keys::with_prefix(prefix),
        (None, Some(""), _) => {
            return Err("has an empty key. For all keys, use prefix = \"\"".to_owned());
        }
        (None, Some(key), Some(end)) if end <= key && end != "\0" => {
            return Err(format!(
                "is empty, because range_end {end:?} does not sort after key {key:?}"
            ));
        }
        (None, Some(key), end) => {
            Keys { key: key.into(), range_end: end.unwrap_or_default().into() }
        }
        _ => return Err("must set either prefix, or key with an optional range_end".to_owned()),
    };
    Ok(Permission { keys, access })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_rbac::fixture::config;

    fn errors(config: &Config) -> Vec<String> {
        let mut diagnostics = Diagnostics::default();
        Desired::read(config, &mut diagnostics);
        diagnostics.0.into_iter().map(|diagnostic| diagnostic.summary).collect()
    }

    #[test]
    fn rejects_users_that_would_expose_the_administrator() {
        for (user, expected) in [
            ("root: a", "Invalid user name"),
            ("k8s.server.etcd.internal: a", "Invalid user name"),
            ("k8s.client.etcd.internal: root", "The default user cannot have the role root"),
            ("app: b", "Unknown role"),
        ] {
            assert_eq!(errors(&config(&["a:"], &[user])), [expected], "{user}");
        }
        assert_eq!(errors(&config(&["root:"], &[])), ["Invalid role name"]);
        assert_eq!(
            errors(&config(&["a:"], &["ops: root", "k8s.client.etcd.internal: a"])),
            [""; 0]
        );
        assert_eq!(errors(&config(&["a: read=/a write=/a"], &[])), ["Invalid permission"]);
    }

    #[test]
    fn reads_keys_prefixes_and_ranges() {
        let read = |access: &str, [prefix, key, range_end]: [Option<&str>; 3]| {
            let block = PermissionConfig {
                access: access.into(),
                prefix: prefix.into(),
                key: key.into(),
                range_end: range_end.into(),
            };
            read_permission(&block).ok().map(|permission| permission.keys.to_string())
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
