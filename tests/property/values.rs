//! Values that parsers tend to get wrong.

use std::{fmt::Debug, ops::RangeInclusive};

use proptest::{collection::vec, prelude::*, sample::select, string::string_regex};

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

/// One of the values.
pub fn one_of<T: Clone + Debug + 'static>(values: impl Into<Vec<T>>) -> BoxedStrategy<T> {
    select(values.into()).boxed()
}

/// A number of any magnitude: small ones are as likely as large ones.
pub fn number() -> impl Strategy<Value = u64> {
    (any::<u64>(), 0..64).prop_map(|(bits, shift)| bits >> shift)
}

/// A TCP port other than 0.
pub fn port() -> impl Strategy<Value = u16> {
    1..=u16::MAX
}

/// Any bytes.
pub fn bytes(length: RangeInclusive<usize>) -> impl Strategy<Value = Vec<u8>> {
    vec(any::<u8>(), length)
}

/// One to eight lowercase letters.
pub fn word() -> impl Strategy<Value = String> {
    matching("[a-z]{1,8}")
}

/// Lowercase hexadecimal digits.
pub fn hex(digits: usize) -> impl Strategy<Value = String> {
    matching(&format!("[0-9a-f]{{{digits}}}"))
}

/// A short text, possibly empty, with any kind of character.
pub fn text() -> impl Strategy<Value = String> {
    vec(fragment(), 0..=6).prop_map(|parts| parts.concat())
}

/// Like [`text`], without control characters, line separators and byte order marks.
pub fn line() -> impl Strategy<Value = String> {
    vec(visible_fragment(), 0..=6).prop_map(|parts| parts.concat())
}

pub(crate) fn fragment() -> impl Strategy<Value = String> {
    prop_oneof![1 => one_of(INVISIBLE.map(str::to_owned)), 4 => visible_fragment()]
}

fn visible_fragment() -> impl Strategy<Value = String> {
    prop_oneof![
        1 => one_of(MULTI_BYTE.map(str::to_owned)),
        1 => one_of(NUMBERS.map(str::to_owned)),
        1 => word(),
        3 => matching("[ [:punct:]]"),
    ]
}

/// Compiles the expression once. As a strategy, a `&str` does so for each value.
fn matching(expression: &str) -> BoxedStrategy<String> {
    string_regex(expression).expect("a regular expression").boxed()
}
