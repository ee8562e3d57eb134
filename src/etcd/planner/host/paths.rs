//! Validates host paths that the user chooses for files that root writes.

use model::{AttributeName, Diagnostics};

use crate::observation::facts::HostFacts;

/// Directories that the provider's sandboxed services cannot access, or that do not survive a
/// reboot.
const UNUSABLE: [&str; 7] = ["/home", "/root", "/run", "/tmp", "/var/tmp", "/dev", "/proc"];

/// Whether a path is absolute and normalized, and needs no quoting in a unit or a command.
pub(crate) fn is_plain(path: &str) -> bool {
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
    let is_plain = |part: &str| !matches!(part, "" | "." | "..") && part.chars().all(is_allowed);
    path.strip_prefix('/').is_some_and(|rest| rest.split('/').all(is_plain))
}

/// A sentence, after a space, with the plain form of a path that has stray slashes or whitespace.
/// Empty for any other text.
pub(crate) fn spelling(path: &str) -> String {
    let parts = formats::text::trim_value(path)
        .strip_prefix('/')
        .into_iter()
        .flat_map(|rest| rest.split('/'));
    let plain: String =
        parts.filter(|part| !matches!(*part, "" | ".")).flat_map(|part| ["/", part]).collect();
    if is_plain(&plain) && plain != path { format!(" Write {plain:?}.") } else { String::new() }
}

/// Rejects paths that are not absolute and normalized, or that `who` cannot access. Returns whether
/// the path is valid.
pub(crate) fn check(
    attribute: AttributeName,
    path: &str,
    who: &str,
    example_path: &str,
    diagnostics: &mut Diagnostics,
) -> bool {
    if !is_plain(path) {
        let detail = format!(
            "\"{path}\" must be a normalized absolute path of letters, digits, dots, hyphens and \
             underscores.{}",
            spelling(path)
        );
        diagnostics.error(attribute, "Invalid path", detail);
        return false;
    }
    let is_below = |directory: &&&str| {
        let rest = path.strip_prefix(**directory);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    if let Some(place) = UNUSABLE.iter().find(is_below) {
        let detail = format!("{who} cannot use {place}. Choose a path such as {example_path}.");
        diagnostics.error(attribute, "Unusable directory", detail);
        return false;
    }
    true
}

/// Rejects a path with a parent directory that other users can write to, because root writes to it
/// by name.
pub(crate) fn check_root_only(
    attribute: AttributeName,
    path: &str,
    name: &str,
    host: &HostFacts,
    diagnostics: &mut Diagnostics,
) {
    let open = parents(path).find(|directory| {
        let fact = host.files.get(*directory);
        fact.is_some_and(|fact| fact.user != "root" || fact.mode & 0o022 != 0)
    });
    if let Some(directory) = open {
        diagnostics.error(
            attribute,
            format!("{directory} on {name} is writable by users other than root"),
            format!(
                "Any user with write access to it could replace {path}. Choose a path whose \
                 parent directories only root can write to. Nothing was changed."
            ),
        ).hint(format!(
            "If no other user needs to write there, run `chown root {directory}` and `chmod go-w \
             {directory}`."
        ));
    }
}

/// The parent directories of a path, nearest first.
pub(crate) fn parents(path: &str) -> impl Iterator<Item = &str> {
    let mut ends: Vec<usize> = path.match_indices('/').map(|(index, _)| index).collect();
    ends.retain(|end| *end > 0);
    ends.into_iter().rev().map(|end| &path[..end])
}
