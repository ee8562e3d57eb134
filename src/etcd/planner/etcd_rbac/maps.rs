//! The attributes that take roles and users from variables. Labelled blocks cannot be generated
//! from those.

use model::{Attr, Diagnostics, Map, Model as _, Path, field::Field};

use super::config::{Config, PermissionConfig, RoleConfig, UserConfig};

fn keys<T>(map: &Map<T>) -> impl Iterator<Item = &String> {
    map.known().into_iter().flatten().map(|(key, _)| key)
}

/// The blocks, with each entry of `map` added as one.
fn merge<B: Clone, T>(
    blocks: &Map<B>,
    map: &Map<T>,
    as_block: impl Fn(&str, &Attr<T>) -> B,
) -> Map<B> {
    if blocks.is_unknown() || map.is_unknown() {
        return Attr::unknown();
    }
    let mut all = blocks.or_default();
    for (name, entry) in map.known().into_iter().flatten() {
        all.insert(name.clone(), as_block(name, entry).into());
    }
    all.into()
}

impl Config {
    /// The `role` blocks and the entries of `roles`.
    pub(super) fn all_roles(&self) -> Map<RoleConfig> {
        merge(&self.role, &self.roles, |_, permissions| RoleConfig {
            permission: Field::decode(&permissions.encode(), &mut Diagnostics::new()),
        })
    }

    /// The `user` blocks and the entries of `users`.
    pub(super) fn all_users(&self) -> Map<UserConfig> {
        let entry =
            |map: &Map<String>, name: &str| map.member(|map| map.get(name).unwrap_or(&Attr::Null));
        merge(&self.user, &self.users, |name, roles| UserConfig {
            roles: roles.clone(),
            password: entry(&self.passwords, name),
            password_version: entry(&self.password_versions, name),
        })
    }

    /// A copy without the blocks and maps that are unknown as a whole, and would hide the others.
    pub(super) fn without_unknown_maps(&self) -> Self {
        Self {
            role: self.role.or_default().into(),
            roles: self.roles.or_default().into(),
            user: self.user.or_default().into(),
            users: self.users.or_default().into(),
            ..self.clone()
        }
    }

    /// Where the configuration defines a role.
    pub(super) fn role_path(&self, name: &str) -> Path {
        match self.roles.entry(name) {
            Some(_) => Self::ROLES.into(),
            None => Self::ROLE.key(name),
        }
    }

    /// Where the configuration defines a user.
    pub(super) fn user_path(&self, name: &str) -> Path {
        match self.users.entry(name) {
            Some(_) => Self::USERS.into(),
            None => Self::USER.key(name),
        }
    }

    /// Reports what merging the maps with the blocks would drop.
    pub(super) fn check_maps(&self, diagnostics: &mut Diagnostics) {
        let roles = keys(&self.roles).filter(|name| self.role.entry(name).is_some());
        let users = keys(&self.users).filter(|name| self.user.entry(name).is_some());
        let roles = roles.map(|name| (Self::ROLE, Self::ROLES, name));
        for (block, map, name) in roles.chain(users.map(|name| (Self::USER, Self::USERS, name))) {
            diagnostics.error(
                map,
                format!("Duplicate {block}"),
                format!("{name:?} is both in {map} and in a {block} block. Remove one of them."),
            );
        }
        let attributes = PermissionConfig::block().attributes;
        let valid: Vec<&str> = attributes.iter().map(|attribute| attribute.name).collect();
        for (role, permissions) in self.roles.entries() {
            let given = permissions.iter().flat_map(keys);
            for key in given.filter(|key| !valid.contains(&key.as_str())) {
                let cause = format!(
                    "A permission of role {role:?} has the key {key:?}. Use {}.",
                    valid.join(", ")
                );
                diagnostics.error(Self::ROLES, "Invalid permission", cause);
            }
        }
        let is_missing =
            |name: &&String| !self.users.is_unknown() && self.users.entry(name).is_none();
        for (map, entries) in
            [(Self::PASSWORDS, &self.passwords), (Self::PASSWORD_VERSIONS, &self.password_versions)]
        {
            for name in keys(entries).filter(is_missing) {
                let cause = format!(
                    "{map} has an entry for {name:?}, but users does not. Add the user, or remove \
                     the entry."
                );
                diagnostics.error(map, "Unknown user", cause);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_rbac::Desired;

    fn values(key: &str, role: &str, user: &str) -> Config {
        let permission: Map<String> = [("access", "read"), (key, "/app/")].into_iter().collect();
        let roles = UserConfig::with_roles([role].into_iter()).roles;
        Config {
            roles: [("app", vec![permission])].into_iter().collect(),
            users: [("app", roles)].into_iter().collect(),
            password_versions: [(user, "1")].into_iter().collect(),
            ..Config::default()
        }
    }

    #[test]
    fn maps_are_read_like_blocks_and_report_their_own_errors() {
        let read = |values: &Config| {
            let mut diagnostics = Diagnostics::default();
            (
                Desired::read(values, &mut diagnostics),
                diagnostics.0.pop().map(|diagnostic| diagnostic.path.dotted()),
            )
        };
        let mut valid = values("prefix", "app", "app");
        let (desired, place) = read(&valid);
        let desired = desired.expect("known values");
        assert_eq!(
            (desired.rules.roles["app"].len(), desired.password_versions["app"].as_str(), place),
            (1, "1", None)
        );
        for (values, place) in [
            (values("prefx", "app", "app"), "roles"),
            (values("prefix", "ap", "app"), "users"),
            (values("prefix", "app", "ap"), "password_versions"),
        ] {
            assert_eq!(read(&values).1.as_deref(), Some(place));
        }
        valid.password_versions = Attr::unknown();
        assert_eq!(read(&valid), (None, None));
    }
}
