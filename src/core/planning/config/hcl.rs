//! Text in configurations that the provider prints.

use std::fmt::Write as _;

/// Renders a string literal. Template sequences are escaped, because the text comes from a host.
pub fn quoted(text: &str) -> String {
    let mut escaped = String::from("\"");
    let mut characters = text.chars().peekable();
    while let Some(character) = characters.next() {
        match character {
            '"' => escaped.push_str("\\\""),
            '\\' => escaped.push_str("\\\\"),
            '\n' => escaped.push_str("\\n"),
            '\t' => escaped.push_str("\\t"),
            '\r' => escaped.push_str("\\r"),
            control if control.is_control() => {
                let _ = write!(escaped, "\\u{:04x}", u32::from(control));
            }
            '$' | '%' if characters.peek() == Some(&'{') => escaped.extend([character, character]),
            character => escaped.push(character),
        }
    }
    escaped + "\""
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_template_sequences() {
        assert_eq!(quoted("a\"${b}%{c}$\\\u{1b}"), r#""a\"$${b}%%{c}$\\\u001b""#);
    }

    #[test]
    fn keeps_control_characters_as_escapes() {
        assert_eq!(quoted("$\u{1}{file(a)}\r\n"), r#""$\u0001{file(a)}\r\n""#);
    }
}
