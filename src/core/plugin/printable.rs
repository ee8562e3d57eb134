//! Removes secrets and terminal control characters.
//!
//! Core prints diagnostics and log lines unescaped. Much of the text that they quote comes from
//! other machines, and could otherwise colour, hide or overwrite the surrounding output.

pub(crate) fn printable(text: &str) -> String {
    formats::terminal::printable_lines(&secret::redact(text))
}
