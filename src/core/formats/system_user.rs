//! Names of system users and groups, as `useradd(8)` accepts them.

use crate::digest::sha256;

/// The maximum length of a name.
pub const LONGEST: usize = 32;

/// Whether `text` is a valid user or group name.
pub fn is_name(text: &str) -> bool {
    let plain =
        |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"_-".contains(&byte);
    let starts_well = text.starts_with(|first: char| first.is_ascii_lowercase() || first == '_');
    starts_well && text.len() <= LONGEST && text.bytes().all(plain)
}

/// Returns `name`, or a prefix of it followed by its hash if it is too long.
pub fn shortened(name: String) -> String {
    if name.len() <= LONGEST {
        return name;
    }
    let hash = &sha256(name.as_bytes())[..8];
    let beginning: String = name.chars().take(LONGEST - hash.len() - 1).collect();
    format!("{}-{hash}", beginning.trim_end_matches('-'))
}

/// Explains why services must not run as root.
pub const ROOT_RISK: &str = "A compromised service would control the whole host. Omit `user`, or \
                             set it to a dedicated user.";
