//! The attributes that take roles and users from variables. Labelled blocks cannot be generated from those.

use std::collections::BTreeMap;

use model::{Attribute, Problems, Segment, Type, Value};

const PERMISSION_KEYS: [&str; 4] = ["access", "prefix", "key", "range_end"];

pub(super) fn attributes() -> [Attribute; 4] {
    let map = |element| Type::Map(Box::new(element));
    [
        Attribute::optional(
            "roles",
            map(Type::list(map(Type::String))),
            "The permissions of each role, with the arguments of a `permission` block: `{ app = [{ prefix = \"/app/\", access = \"read\" }] }`.",
        ),
        Attribute::optional(
            "users",
            map(Type::Set(Box::new(Type::String))),
            "The roles of each user: `{ app = [\"app\"] }`.",
        ),
        Attribute::optional(
            "passwords",
            map(Type::String),
            "The passwords of `users` that have one, 1 to 72 bytes long.",
        )
        .sensitive()
        .write_only(),
        Attribute::optional(
            "password_versions",
            map(Type::String),
            "An arbitrary string for each entry of `passwords`. The password is set when the user is created and when this value changes.",
        ),
    ]
}

fn entries(value: &Value) -> BTreeMap<String, Value> {
    value.as_map().cloned().unwrap_or_default()
}

/// The same values, with each entry of the maps added as a block.
pub(super) fn as_blocks(values: &Value) -> Value {
    let mut merged = values.clone();
    let mut add = |block: &str, map: &str, convert: &dyn Fn(&str, Value) -> Value| {
        let mut all = entries(values.get(block));
        all.extend(
            entries(values.get(map))
                .into_iter()
                .map(|(name, value)| (name.clone(), convert(&name, value))),
        );
        let is_unknown = values.get(block).is_unknown() || values.get(map).is_unknown();
        merged.set(
            block,
            if is_unknown {
                Value::unknown()
            } else {
                Value::Map(all)
            },
        );
    };
    let entry = |map: &str, name: &str| match values.get(map) {
        map if map.is_unknown() => Value::unknown(),
        map => map.get(name).clone(),
    };
    add("role", "roles", &|_, permissions| {
        Value::object([("permission", permissions)])
    });
    add("user", "users", &|name, roles| {
        Value::object([
            ("roles", roles),
            ("password", entry("passwords", name)),
            ("password_version", entry("password_versions", name)),
        ])
    });
    merged
}

/// Reports what [`as_blocks`] would drop.
pub(super) fn check(values: &Value, problems: &mut Problems) {
    for (block, map) in [("role", "roles"), ("user", "users")] {
        let blocks = entries(values.get(block));
        for name in entries(values.get(map))
            .keys()
            .filter(|name| blocks.contains_key(*name))
        {
            problems.error(
                &[map],
                format!("Duplicate {block}"),
                format!("{name:?} is both in {map} and in a {block} block. Remove one of them."),
            );
        }
    }
    for (role, permissions) in entries(values.get("roles")) {
        let keys = permissions
            .as_list()
            .unwrap_or_default()
            .iter()
            .flat_map(|permission| entries(permission).into_keys());
        for key in keys.filter(|key| !PERMISSION_KEYS.contains(&key.as_str())) {
            problems.error(
                &["roles"],
                "Invalid permission",
                format!(
                    "A permission of role {role:?} has the key {key:?}. Use {}.",
                    PERMISSION_KEYS.join(", ")
                ),
            );
        }
    }
    let users = entries(values.get("users"));
    for map in ["passwords", "password_versions"]
        .into_iter()
        .filter(|_| !values.get("users").is_unknown())
    {
        for name in entries(values.get(map))
            .keys()
            .filter(|name| !users.contains_key(*name))
        {
            problems.error(&[map], "Unknown user", format!("{map} has an entry for {name:?}, but users does not. Add the user, or remove the entry."));
        }
    }
}

/// Moves the problems of blocks that [`as_blocks`] added to the attribute that the user wrote.
pub(super) fn relocate(values: &Value, problems: &mut Problems) {
    for problem in &mut problems.0 {
        if let [Segment::Attribute(block), Segment::Key(name)] = problem.path.segments()
            && entries(values.get(&format!("{block}s"))).contains_key(name)
        {
            problem.path = format!("{block}s").as_str().into();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{super::config, *};

    fn values(key: &str, role: &str, user: &str) -> Value {
        let permission = Value::object([
            ("access", Value::string("read")),
            (key, Value::string("/app/")),
        ]);
        Value::object([
            (
                "roles",
                Value::object([("app", Value::List(vec![permission]))]),
            ),
            ("users", Value::object([("app", Value::strings([role]))])),
            (
                "password_versions",
                Value::object([(user, Value::string("1"))]),
            ),
        ])
    }

    #[test]
    fn maps_are_read_like_blocks_and_report_their_own_errors() {
        let read = |values: &Value| {
            let mut problems = Problems::default();
            (
                config::read(values, &mut problems),
                problems.0.pop().map(|problem| problem.path.dotted()),
            )
        };
        let mut valid = values("prefix", "app", "app");
        let (desired, place) = read(&valid);
        let desired = desired.expect("known values");
        assert_eq!(
            (
                desired.rules.roles["app"].len(),
                desired.password_versions["app"].as_str(),
                place
            ),
            (1, "1", None)
        );
        for (values, place) in [
            (values("prefx", "app", "app"), "roles"),
            (values("prefix", "ap", "app"), "users"),
            (values("prefix", "app", "ap"), "password_versions"),
        ] {
            assert_eq!(read(&values).1.as_deref(), Some(place));
        }
        valid.set("password_versions", Value::unknown());
        assert_eq!(read(&valid), (None, None));
    }
}
