//! Converts between attribute values and the planner's types.

use std::collections::BTreeSet;

use model::{Problems, Value};
use planner::etcd_rbac::{Config, Desired, Permission, PermissionConfig, Rules, UserConfig};
use runtime::values::{text, texts};

use super::maps;

/// bcrypt, which etcd hashes passwords with, accepts no more.
const MAX_PASSWORD_BYTES: usize = 72;

fn blocks<'a>(
    values: &'a Value,
    name: &str,
) -> impl Iterator<Item = (&'a String, &'a Value)> + use<'a> {
    values.get(name).as_map().into_iter().flatten()
}

/// Reads a configuration, plan or state. Returns `None` if anything but a password is unknown.
pub(super) fn read(given: &Value, problems: &mut Problems) -> Option<Desired> {
    maps::check(given, problems);
    let values = &maps::as_blocks(given);
    let is_user_known = |user: &Value| {
        !user.is_unknown()
            && user.get("roles").is_wholly_known()
            && user.get("password_version").is_wholly_known()
    };
    let is_known = values.get("enabled").is_wholly_known()
        && values.get("role").is_wholly_known()
        && !values.get("user").is_unknown()
        && blocks(values, "user").all(|(_, user)| is_user_known(user));
    if !is_known {
        return None;
    }
    let mut config = Config {
        enabled: values.get("enabled").as_bool(),
        ..Config::default()
    };
    for (name, user) in blocks(values, "user") {
        let user = UserConfig {
            roles: texts(user, "roles"),
            password_version: text(user, "password_version"),
        };
        config.users.insert(name.clone(), user);
    }
    for (name, role) in blocks(values, "role") {
        let permissions = role.get("permission").as_list().unwrap_or_default();
        let permissions = permissions.iter().map(|block| PermissionConfig {
            access: text(block, "access").unwrap_or_default(),
            prefix: text(block, "prefix"),
            key: text(block, "key"),
            range_end: text(block, "range_end"),
        });
        config.roles.insert(name.clone(), permissions.collect());
    }
    let desired = Desired::read(&config, problems);
    maps::relocate(given, problems);
    Some(desired)
}

/// The write-only password of a user. Only a configuration has it.
pub(super) fn password<'a>(config: &'a Value, user: &str) -> Option<&'a str> {
    let of_block = config.get("user").get(user).get("password").as_str();
    of_block.or_else(|| config.get("passwords").get(user).as_str())
}

/// Validates the passwords that are known, without quoting them.
pub(super) fn check_passwords(config: &Value, problems: &mut Problems) {
    for (name, user) in blocks(&maps::as_blocks(config), "user") {
        let (password, version) = (user.get("password"), user.get("password_version"));
        let is_known = !password.is_unknown() && !version.is_unknown();
        let detail = if is_known && password.is_null() != version.is_null() {
            format!(
                "User {name:?} must set both password and password_version, or neither. The password is not stored, so only \
                 a new password_version shows that it has changed."
            )
        } else if password
            .as_str()
            .is_some_and(|text| text.is_empty() || text.len() > MAX_PASSWORD_BYTES)
        {
            format!("The password of user {name:?} must be 1 to {MAX_PASSWORD_BYTES} bytes long.")
        } else {
            continue;
        };
        problems.error(&["user", name], "Invalid password", detail);
    }
    maps::relocate(config, problems);
}

/// Sets the arguments that describe `rules`, for an import.
pub(super) fn describe(state: &mut Value, rules: &Rules) {
    let user = |roles: &BTreeSet<String>| {
        Value::object([
            ("roles", Value::strings(roles)),
            ("password", Value::Null),
            ("password_version", Value::Null),
        ])
    };
    let role = |permissions: &BTreeSet<Permission>| {
        let blocks = permissions.iter().filter_map(permission_block);
        Value::object([("permission", Value::List(blocks.collect()))])
    };
    state.set(
        "user",
        Value::object(rules.users.iter().map(|(name, roles)| (name, user(roles)))),
    );
    state.set(
        "role",
        Value::object(
            rules
                .roles
                .iter()
                .map(|(name, permissions)| (name, role(permissions))),
        ),
    );
    state.set(
        "enabled",
        if rules.is_enabled {
            Value::Null
        } else {
            Value::Bool(false)
        },
    );
}

/// Returns `None` for keys that are not UTF-8. No configuration can express them, so they are reported as drift.
fn permission_block(Permission { keys, access }: &Permission) -> Option<Value> {
    let (mut key, mut range_end) = (None, None);
    if keys.prefix().is_none() {
        key = Some(str::from_utf8(&keys.key).ok()?);
        range_end = Some(str::from_utf8(&keys.range_end).ok()?).filter(|end| !end.is_empty());
    }
    Some(Value::object([
        ("access", Value::string(access.as_str())),
        ("prefix", Value::optional_string(keys.prefix())),
        ("key", Value::optional_string(key)),
        ("range_end", Value::optional_string(range_end)),
    ]))
}
