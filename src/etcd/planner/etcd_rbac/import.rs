//! The arguments that an import derives from a cluster's rules.

use std::collections::BTreeSet;

use super::{
    config::{Config, PermissionConfig, RoleConfig, UserConfig},
    rules::{Permission, Rules},
};

impl Config {
    /// Sets the arguments that describe `rules`.
    pub fn set_from_rules(&mut self, rules: &Rules) {
        let user =
            |roles: &BTreeSet<String>| UserConfig::with_roles(roles.iter().map(String::as_str));
        let role = |permissions: &BTreeSet<Permission>| RoleConfig {
            permission: permissions.iter().filter_map(permission_block).collect(),
        };
        self.user = rules.users.iter().map(|(name, roles)| (name, user(roles))).collect();
        self.role =
            rules.roles.iter().map(|(name, permissions)| (name, role(permissions))).collect();
        self.enabled = (!rules.is_enabled).then_some(false).into();
    }
}

/// Returns `None` for keys that are not UTF-8. No configuration can express them, so they are
/// reported as drift.
fn permission_block(Permission { keys, access }: &Permission) -> Option<PermissionConfig> {
    let mut key = None;
    let mut range_end = None;
    if keys.prefix().is_none() {
        key = Some(str::from_utf8(&keys.key).ok()?);
        range_end = Some(str::from_utf8(&keys.range_end).ok()?).filter(|end| !end.is_empty());
    }
    Some(PermissionConfig {
        access: access.as_str().into(),
        prefix: keys.prefix().into(),
        key: key.into(),
        range_end: range_end.into(),
    })
}
