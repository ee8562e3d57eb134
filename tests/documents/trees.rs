//! Root uses open file descriptors wherever a service user can replace names with symlinks.
//!
//! A path-based call there follows whatever the path resolves to at that moment. With a well-timed
//! symlink, the user could make root chown, move or remove other users' files.

use std::fs;

use crate::root;

/// The modules that work below a service user's directories.
const MODULES: [(&str, &str); 2] = [
    ("src/node/files/tree.rs", "walks, gives and removes data directories"),
    (
        "src/node/remove/data.rs",
        "removes data directories or sets them aside, for removals and for members that join again",
    ),
];

/// Calls that act on a path, or follow it.
const REFUSED: [&str; 18] = [
    "fs::read(",
    "fs::read_to_string(",
    "fs::read_dir(",
    "fs::write(",
    "fs::copy(",
    "fs::rename(",
    "fs::remove_",
    "fs::create_",
    "fs::set_permissions(",
    "fs::metadata(",
    "fs::symlink_metadata(",
    "File::open(",
    "File::create",
    "OpenOptions",
    "DirBuilder",
    " chown(",
    "lchown(",
    "symlink(",
];

/// Methods of `Path` that also do.
const METHODS: [&str; 7] = [
    ".exists()",
    ".try_exists()",
    ".is_dir()",
    ".is_file()",
    ".is_symlink()",
    ".read_dir()",
    ".canonicalize()",
];

/// The path-based calls in a module, excluding its tests.
fn path_calls(code: &str) -> Vec<String> {
    let code = code.split("#[cfg(test)]").next().unwrap_or_default();
    let lines = code.lines().enumerate();
    let bad = lines.filter(|(_, line)| {
        let is_comment = line.trim_start().starts_with("//");
        // It takes an open file descriptor.
        let line = line.replace("fchown(", "");
        !is_comment && REFUSED.iter().chain(&METHODS).any(|call| line.contains(call))
    });
    bad.map(|(index, line)| format!("line {}: {}", index + 1, line.trim())).collect()
}

#[test]
fn service_user_directories_are_never_accessed_by_path() {
    assert_eq!(path_calls("fs::rename(&from, &to)?;").len(), 1);
    for (path, what) in MODULES {
        let code = fs::read_to_string(root().join(path)).expect("the module is there");
        let found = path_calls(&code);
        assert!(
            found.is_empty(),
            "{path} {what}. Open the directory and work on that (`Tree`), instead of:\n{}",
            found.join("\n")
        );
    }
}
