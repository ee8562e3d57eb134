//! Names of system users and groups, as `useradd(8)` takes them.

use crate::{digest::sha256, problem::Problems};

/// Longest name.
pub const LONGEST: usize = 32;

/// Whether a user or group can have this name.
pub fn is_name(text: &str) -> bool {
    let plain =
        |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"_-".contains(&byte);
    let starts_well = text.starts_with(|first: char| first.is_ascii_lowercase() || first == '_');
    starts_well && text.len() <= LONGEST && text.bytes().all(plain)
}

/// `name`, or its beginning and a hash of all of it if it is too long.
pub fn shortened(name: String) -> String {
    if name.len() <= LONGEST {
        return name;
    }
    let hash = &sha256(name.as_bytes())[..8];
    let beginning: String = name.chars().take(LONGEST - hash.len() - 1).collect();
    format!("{}-{hash}", beginning.trim_end_matches('-'))
}

/// Refuses what is no name of a user, and root.
pub fn check(user: &str, problems: &mut Problems) {
    if !is_name(user) {
        problems.error(
            &["user"],
            "Invalid user",
            format!(
                "\"{user}\" is no name of a system user: 1 to {LONGEST} lower-case letters, digits, hyphens and \
                 underscores, with a letter first."
            ),
        );
    } else if user == "root" {
        problems.error(&["user"], "Members do not run as root", OWNS_ALL);
    }
}

/// Why nothing runs as root.
pub const OWNS_ALL: &str = "A break-in into one would give away the host. Leave `user` out, or name a \
                                   user that nothing else has.";
