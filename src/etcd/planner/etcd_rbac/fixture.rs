//! Test fixtures: configurations in a short notation.

use model::Problems;

use super::desired::{Config, Desired, PermissionConfig, UserConfig};

fn split(line: &str) -> (String, std::str::SplitWhitespace<'_>) {
    let (name, words) = line.split_once(':').expect("a name");
    (name.to_owned(), words.split_whitespace())
}

/// A role is `name: access=prefix ...`, and a user is `name: role ...`.
pub(super) fn config(roles: &[&str], users: &[&str]) -> Config {
    let permission = |word: &str| {
        let (access, prefix) = word.split_once('=').expect("a permission");
        PermissionConfig {
            access: access.to_owned(),
            prefix: Some(prefix.to_owned()),
            ..PermissionConfig::default()
        }
    };
    let mut config = Config::default();
    for (name, words) in roles.iter().copied().map(split) {
        config.roles.insert(name, words.map(permission).collect());
    }
    for (name, words) in users.iter().copied().map(split) {
        let user = UserConfig {
            roles: words.map(str::to_owned).collect(),
            password_version: None,
        };
        config.users.insert(name, user);
    }
    config
}

pub(super) fn desired(roles: &[&str], users: &[&str]) -> Desired {
    Desired::read(&config(roles, users), &mut Problems::default())
}
