//! Removes secrets and terminal control characters.
//!
//! Core prints diagnostics and log lines unescaped. Much of the text that they quote comes from
//! other machines, and could otherwise colour, hide or overwrite the surrounding output.

/// Redacts secrets, and replaces each control or invisible formatting character, except newlines,
/// with a space.
pub(crate) fn printable(text: &str) -> String {
    secret::redact(text).replace(|character| character != '\n' && acts_on_terminal(character), " ")
}

fn acts_on_terminal(character: char) -> bool {
    character.is_control()
        || matches!(character,
            '\u{61c}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}'
                | '\u{feff}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replaces_control_characters_except_newlines() {
        let evil = "Größe:\u{1b}]0;x\u{7}\n\u{202e}txt\r\u{9b}2J";
        assert_eq!(printable(evil), "Größe: ]0;x \n txt  2J");
    }
}
