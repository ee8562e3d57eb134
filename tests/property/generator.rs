//! Random values, biased towards those that parsers get wrong.

use std::ops::RangeInclusive;

/// Characters of two, three and four bytes. Lowercasing changes the length of `İ`.
pub(crate) const MULTI_BYTE: [&str; 6] = ["é", "İ", "\u{a0}", "€", "e\u{301}", "\u{1f600}"];

/// Numbers at and beyond the limits of integer types, and in unusual notations.
pub(crate) const NUMBERS: [&str; 16] = [
    "0",
    "-1",
    "+1",
    "007",
    "256",
    "65536",
    "2147483647",
    "4294967296",
    "9223372036854775807",
    "9223372036854775808",
    "-9223372036854775808",
    "18446744073709551615",
    "18446744073709551616",
    "9223372036854775.999",
    "1e999",
    "340282366920938463463374607431768211456",
];

const INVISIBLE: [&str; 9] =
    ["\0", "\t", "\n", "\r", "\r\n", "\u{1b}", "\u{85}", "\u{2028}", "\u{feff}"];

const PUNCTUATION: &str = " !\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~";

/// A deterministic source of test inputs.
#[derive(Debug)]
pub struct Generator(fastrand::Rng);

impl Generator {
    pub(crate) fn new(seed: u64) -> Self {
        Self(fastrand::Rng::with_seed(seed))
    }

    /// A number below `end`, which is not 0.
    pub fn below(&mut self, end: usize) -> usize {
        self.0.usize(..end)
    }

    /// A number in the range.
    pub fn between(&mut self, range: RangeInclusive<i64>) -> i64 {
        self.0.i64(range)
    }

    /// A number of any magnitude: small ones are as likely as large ones.
    pub fn number(&mut self) -> u64 {
        self.0.u64(..) >> self.below(64)
    }

    /// A TCP port other than 0.
    pub fn port(&mut self) -> u16 {
        self.0.u16(1..)
    }

    /// True or false.
    pub fn flag(&mut self) -> bool {
        self.0.bool()
    }

    /// Any byte.
    pub fn byte(&mut self) -> u8 {
        self.0.u8(..)
    }

    /// An element of a non-empty slice.
    pub fn pick<T: Clone>(&mut self, from: &[T]) -> T {
        from[self.below(from.len())].clone()
    }

    /// A list with a length in the range.
    pub fn list<T>(
        &mut self,
        length: RangeInclusive<usize>,
        mut item: impl FnMut(&mut Self) -> T,
    ) -> Vec<T> {
        (0..self.0.usize(length)).map(|_| item(self)).collect()
    }

    /// Any bytes.
    pub fn bytes(&mut self, length: RangeInclusive<usize>) -> Vec<u8> {
        self.list(length, Self::byte)
    }

    /// Characters of an ASCII alphabet.
    pub fn string(&mut self, alphabet: &str, length: RangeInclusive<usize>) -> String {
        let bytes = self.list(length, |random| random.pick(alphabet.as_bytes()));
        bytes.into_iter().map(char::from).collect()
    }

    /// One to eight lowercase letters.
    pub fn word(&mut self) -> String {
        self.string("abcdefghijklmnopqrstuvwxyz", 1..=8)
    }

    /// Lowercase hexadecimal digits.
    pub fn hex(&mut self, digits: usize) -> String {
        self.string("0123456789abcdef", digits..=digits)
    }

    /// A short text, possibly empty, with any kind of character.
    pub fn text(&mut self) -> String {
        self.list(0..=6, Self::fragment).concat()
    }

    /// Like [`Self::text`], without control characters, line separators and byte order marks.
    pub fn line(&mut self) -> String {
        self.list(0..=6, Self::visible_fragment).concat()
    }

    pub(crate) fn fragment(&mut self) -> String {
        if self.below(5) == 0 { self.pick(&INVISIBLE).to_owned() } else { self.visible_fragment() }
    }

    fn visible_fragment(&mut self) -> String {
        match self.below(6) {
            0 => self.pick(&MULTI_BYTE).to_owned(),
            1 => self.pick(&NUMBERS).to_owned(),
            2 => self.word(),
            _ => self.string(PUNCTUATION, 1..=1),
        }
    }
}
