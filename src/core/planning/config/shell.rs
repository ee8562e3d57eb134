//! Values in the shell commands that hints suggest.

use formats::terminal::printable;

/// Quotes a value for a shell. Any user of a host can choose the arguments and the certificate of a
/// process.
pub fn quote(text: &str) -> String {
    let is_plain =
        |character: char| character.is_ascii_alphanumeric() || "/._:@,=+-[]".contains(character);
    if !text.is_empty() && text.chars().all(is_plain) {
        return text.to_owned();
    }
    format!("'{}'", printable(text).replace('\'', "'\\''"))
}
