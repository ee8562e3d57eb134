//! Suggestions for misspelled words.

/// The closest word of `known` within an edit distance of three.
pub fn nearest<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    known
        .into_iter()
        .map(|known| (strsim::levenshtein(known, word), known))
        .filter(|(distance, _)| *distance <= 3)
        .min()
        .map(|(_, known)| known)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_nearest_word_and_nothing_far() {
        assert_eq!(nearest("adress", ["host", "address"]), Some("address"));
        assert_eq!(nearest("zzzzzzzz", ["host", "address"]), None);
    }
}
