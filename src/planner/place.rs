//! Places on hosts that a person chooses for files of root's.

use crate::{facts::HostFacts, problem::Problems};

/// Directories that services of ours do not see, or that are gone after a start of the host.
const OUT_OF_REACH: [&str; 7] = [
    "/home", "/root", "/run", "/tmp", "/var/tmp", "/dev", "/proc",
];

/// Refuses what is no absolute path in its shortest form, and places that `who` does not see. Gives whether the path is
/// good.
pub(crate) fn check(
    attribute: &str,
    path: &str,
    who: &str,
    near: &str,
    problems: &mut Problems,
) -> bool {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"/._-".contains(&byte);
    let is_path = path.starts_with('/')
        && path.bytes().all(plain)
        && path[1..]
            .split('/')
            .all(|part| !matches!(part, "" | "." | ".."));
    if !is_path {
        let detail = format!(
            "\"{path}\" is not an absolute path of letters, digits, dots, hyphens and underscores."
        );
        problems.error(&[attribute], "Invalid path", detail);
        return false;
    }
    let is_below = |directory: &&&str| {
        let rest = path.strip_prefix(**directory);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    if let Some(place) = OUT_OF_REACH.iter().find(is_below) {
        let detail = format!("{who} cannot reach {place}. Choose a place such as {near}.");
        problems.error(&[attribute], "A place out of reach", detail);
        return false;
    }
    true
}

/// Refuses a path on a host if others than root can write above it: root writes there by name.
pub(crate) fn is_roots(
    attribute: &str,
    path: &str,
    name: &str,
    host: &HostFacts,
    problems: &mut Problems,
) {
    let open = parents(path).find(|directory| {
        let fact = host.files.get(*directory);
        fact.is_some_and(|fact| fact.user != "root" || fact.mode & 0o022 != 0)
    });
    if let Some(directory) = open {
        problems.error(
            &[attribute],
            format!("{directory} on {name} is not root's alone"),
            format!(
                "Any user with write access there could replace {path}. Choose a place where only root can. Nothing was \
                 changed."
            ),
        );
    }
}

/// Directories above a path, the nearest first.
pub(crate) fn parents(path: &str) -> impl Iterator<Item = &str> {
    let mut ends: Vec<usize> = path.match_indices('/').map(|(index, _)| index).collect();
    ends.retain(|end| *end > 0);
    ends.into_iter().rev().map(|end| &path[..end])
}
