//! Small edits of valid input, which reach deeper into a parser than random input does.

use crate::generator::{Generator, MULTI_BYTE, NUMBERS};

impl Generator {
    /// Edits the text in a few places.
    pub fn mutate(&mut self, text: &str) -> String {
        let mut text: Vec<char> = text.chars().collect();
        for _ in 0..self.pick(&[1, 1, 2, 4]) {
            self.edit(&mut text);
        }
        text.into_iter().collect()
    }

    /// Changes, removes or inserts a few bytes, or truncates the input.
    pub fn mutate_bytes(&mut self, bytes: &[u8]) -> Vec<u8> {
        let mut bytes = bytes.to_vec();
        for _ in 0..=self.below(4) {
            let place = self.below(bytes.len() + 1);
            match (self.below(5), bytes.get_mut(place)) {
                (0, Some(byte)) => *byte = self.byte(),
                (1, Some(byte)) => *byte ^= 1 << self.below(8),
                (2, Some(_)) => bytes.truncate(place),
                (3, Some(_)) => {
                    bytes.remove(place);
                }
                _ => bytes.insert(place, self.byte()),
            }
        }
        bytes
    }

    fn edit(&mut self, text: &mut Vec<char>) {
        let at = self.below(text.len() + 1);
        let next = text.len().min(at + 1);
        let span = at..text.len().min(next + self.below(12));
        let (range, replacement): (_, String) = match self.below(9) {
            0 => (at..at, self.fragment()),
            1 => (at..next, self.fragment()),
            2 => (at..next, self.pick(&MULTI_BYTE).to_owned()),
            3 => (span, String::new()),
            4 => (at..text.len(), String::new()),
            5 => (at..at, text[span].iter().collect()),
            6 => {
                let is_digit = |index: &usize| text[*index].is_ascii_digit();
                let start = (at..text.len()).find(is_digit).unwrap_or(at);
                let digits = (start..text.len()).take_while(is_digit).count();
                (start..start + digits, self.pick(&NUMBERS).to_owned())
            }
            // A character from the text itself often keeps it valid.
            _ => {
                let other = text.get(self.below(text.len() + 1));
                (at..next, other.into_iter().collect())
            }
        };
        text.splice(range, replacement.chars());
    }
}
