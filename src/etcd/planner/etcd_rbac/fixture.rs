//! Test fixtures: configurations in a short notation.

use model::Diagnostics;

use super::{
    config::{Config, PermissionConfig, RoleConfig, UserConfig},
    desired::Desired,
};

fn split(line: &str) -> (String, std::str::SplitWhitespace<'_>) {
    let (name, words) = line.split_once(':').expect("a name");
    (name.to_owned(), words.split_whitespace())
}

/// A role is `name: access=prefix ...`, and a user is `name: role ...`.
pub(super) fn config(roles: &[&str], users: &[&str]) -> Config {
    let permission = |word: &str| {
        let (access, prefix) = word.split_once('=').expect("a permission");
        PermissionConfig {
            access: access.into(),
            prefix: prefix.into(),
            ..PermissionConfig::default()
        }
    };
    let role = |line: &&str| {
        let (name, words) = split(line);
        (name, RoleConfig { permission: words.map(permission).collect() })
    };
    let user = |line: &&str| {
        let (name, words) = split(line);
        (name, UserConfig::with_roles(words))
    };
    Config {
        role: roles.iter().map(role).collect(),
        user: users.iter().map(user).collect(),
        ..Config::default()
    }
}

pub(super) fn desired(roles: &[&str], users: &[&str]) -> Desired {
    Desired::read(&config(roles, users), &mut Diagnostics::default()).expect("known values")
}
