//! Text from other machines that is printed to a terminal, where it could colour, hide or overwrite
//! the surrounding output.

/// Whether a character is invisible, or moves, colours or reverses the surrounding text.
pub fn is_unprintable(character: char) -> bool {
    character.is_control()
        || matches!(character,
            '\u{ad}' | '\u{61c}' | '\u{180e}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}'
            | '\u{2060}'..='\u{206f}' | '\u{feff}' | '\u{fff9}'..='\u{fffb}'
            | '\u{e0000}'..='\u{e007f}')
}

/// One line, with a space for each such character.
pub fn printable(text: &str) -> String {
    text.replace(is_unprintable, " ")
}

/// Like [`printable`], but keeps the line feeds.
pub fn printable_lines(text: &str) -> String {
    text.replace(|character| character != '\n' && is_unprintable(character), " ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replaces_control_and_formatting_characters() {
        let evil = "Größe:\u{1b}]0;x\u{7}\n\u{202e}txt\r\u{9b}2J";
        assert_eq!(printable_lines(evil), "Größe: ]0;x \n txt  2J");
        assert_eq!(printable(evil), "Größe: ]0;x   txt  2J");
    }
}
