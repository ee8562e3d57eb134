//! Small edits of valid input, which reach deeper into a parser than random input does.

use proptest::{collection::vec, prelude::*, sample::Index};

use crate::values::{MULTI_BYTE, NUMBERS, fragment, one_of};

#[derive(Clone, Debug)]
enum Edit {
    Insert(String),
    Replace(String),
    Remove(usize),
    Truncate,
    Repeat(usize),
    /// Replaces the next number.
    Number(&'static str),
    /// A character from the text itself often keeps it valid.
    CopyFrom(Index),
}

/// One of the samples, edited in a few places.
pub fn mutated(samples: &[&str]) -> impl Strategy<Value = String> + use<> {
    let edit = prop_oneof![
        1 => fragment().prop_map(Edit::Insert),
        1 => fragment().prop_map(Edit::Replace),
        1 => one_of(MULTI_BYTE.map(str::to_owned)).prop_map(Edit::Replace),
        1 => (1..=12_usize).prop_map(Edit::Remove),
        1 => Just(Edit::Truncate),
        1 => (1..=12_usize).prop_map(Edit::Repeat),
        1 => one_of(NUMBERS).prop_map(Edit::Number),
        2 => any::<Index>().prop_map(Edit::CopyFrom),
    ];
    let placed = (any::<Index>(), edit).boxed();
    let edits = prop_oneof![vec(placed.clone(), 1), vec(placed, 2..=4)];
    let samples: Vec<Vec<char>> = samples.iter().map(|text| text.chars().collect()).collect();
    (one_of(samples), edits).prop_map(|(mut text, edits)| {
        for (at, edit) in edits {
            apply(at.index(text.len() + 1), edit, &mut text);
        }
        text.into_iter().collect()
    })
}

fn apply(at: usize, edit: Edit, text: &mut Vec<char>) {
    let span = |length: usize| at..text.len().min(at + length);
    let (range, replacement): (_, String) = match edit {
        Edit::Insert(new) => (span(0), new),
        Edit::Replace(new) => (span(1), new),
        Edit::Remove(length) => (span(length), String::new()),
        Edit::Truncate => (span(text.len()), String::new()),
        Edit::Repeat(length) => (span(0), text[span(length)].iter().collect()),
        Edit::Number(new) => {
            let is_digit = |index: &usize| text[*index].is_ascii_digit();
            let start = (at..text.len()).find(is_digit).unwrap_or(at);
            (start..start + (start..text.len()).take_while(is_digit).count(), new.to_owned())
        }
        Edit::CopyFrom(other) => {
            (span(1), text.get(other.index(text.len() + 1)).into_iter().collect())
        }
    };
    text.splice(range, replacement.chars());
}

/// The bytes with a few changed, removed or inserted, or truncated.
pub fn mutated_bytes(bytes: Vec<u8>) -> impl Strategy<Value = Vec<u8>> {
    vec((any::<Index>(), 0..5, any::<u8>()), 1..=4).prop_map(move |edits| {
        let mut bytes = bytes.clone();
        for (at, kind, new) in edits {
            let at = at.index(bytes.len() + 1);
            match (kind, bytes.get_mut(at)) {
                (0, Some(byte)) => *byte = new,
                (1, Some(byte)) => *byte ^= 1 << (new % 8),
                (2, Some(_)) => bytes.truncate(at),
                (3, Some(_)) => drop(bytes.remove(at)),
                _ => bytes.insert(at, new),
            }
        }
        bytes
    })
}
