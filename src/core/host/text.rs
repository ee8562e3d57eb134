//! Sanitizes output from hosts for display: bounded, printable and redacted.

use std::collections::VecDeque;

use formats::terminal::{is_unprintable, printable};

/// The number of output bytes that are kept for display.
const SHOWN_BYTES: usize = 1024;

/// Words that are likely to precede a secret.
const SECRET_WORDS: [&str; 5] = ["password", "passwd", "passphrase", "secret", "token"];

/// The last bytes of a stream.
#[derive(Debug, Default)]
pub(crate) struct Tail {
    bytes: VecDeque<u8>,
}

impl Tail {
    pub(crate) fn push(&mut self, bytes: &[u8]) {
        self.bytes.extend(bytes);
        let surplus = self.bytes.len().saturating_sub(SHOWN_BYTES);
        self.bytes.drain(..surplus);
    }

    /// The raw bytes.
    pub(crate) fn text(&self) -> String {
        let bytes: Vec<u8> = self.bytes.iter().copied().collect();
        String::from_utf8_lossy(&bytes).into_owned()
    }

    /// The sanitized text.
    pub(crate) fn excerpt(&self) -> String {
        redacted_excerpt(&self.text(), &[])
    }
}

/// The maximum length of a string in a response, in bytes. A path has up to 4096 (`PATH_MAX`).
const MAX_STRING_BYTES: usize = 4096;

/// Joins the lines of `text` with " / ", and removes control characters and `secrets`. Also redacts
/// the value after a word such as "password" and a colon or an equals sign.
pub(crate) fn redacted_excerpt(text: &str, secrets: &[&str]) -> String {
    let mut text = text.to_owned();
    for secret in secrets.iter().filter(|secret| !secret.is_empty()) {
        text = text.replace(secret, "…");
    }
    excerpt(&in_one_line(&text, redact))
}

/// The end of `text` as one line without control characters. Nothing is redacted.
pub(crate) fn excerpt(text: &str) -> String {
    let joined = in_one_line(text, |line| line.trim().to_owned());
    let surplus = joined.len().saturating_sub(SHOWN_BYTES);
    let start = (surplus..joined.len()).find(|at| joined.is_char_boundary(*at)).unwrap_or(0);
    joined[start..].to_owned()
}

/// `text` as one line of bounded length without control characters. Returns `None` if it needs no
/// change, which is the usual case.
pub(crate) fn sanitize_if_needed(text: &str) -> Option<String> {
    if text.len() <= MAX_STRING_BYTES && !text.contains(is_unprintable) {
        return None;
    }
    let end = text.floor_char_boundary(MAX_STRING_BYTES);
    let mut plain = in_one_line(&text[..end], |line| line.trim().to_owned());
    if end < text.len() {
        plain.push('…');
    }
    Some(plain)
}

/// Sanitizes an excerpt of content from a host, such as a value in a file.
pub fn sanitize(text: &str) -> String {
    sanitize_if_needed(text).unwrap_or_else(|| text.to_owned())
}

/// Replaces a line break in text from a host, so that no host can print a line that passes for a
/// diagnostic.
const LINE_SEPARATOR: &str = " / ";

/// The lines of a text from a host, whose line breaks were replaced when it was received.
pub fn lines(text: &str) -> Vec<&str> {
    text.split(LINE_SEPARATOR).filter(|line| !line.is_empty()).collect()
}

/// Formats a log excerpt from a host with each entry on its own indented line, starting with a line
/// break.
pub fn indented(excerpt: &str) -> String {
    format!("\n  {}", sanitize(excerpt).replace(LINE_SEPARATOR, "\n  "))
}

fn in_one_line(text: &str, line: impl Fn(&str) -> String) -> String {
    let lines = text.split(['\n', '\r']);
    let lines: Vec<String> =
        lines.map(|found| line(&printable(found))).filter(|line| !line.is_empty()).collect();
    lines.join(LINE_SEPARATOR)
}

fn redact(line: &str) -> String {
    let line = line.trim();
    let lower = line.to_ascii_lowercase();
    for word in SECRET_WORDS {
        let Some(at) = lower.find(word) else { continue };
        let Some(sign) = lower[at..].find([':', '=']) else {
            continue;
        };
        let end = at + sign + 1;
        if sign < word.len() + 16 && !line[end..].trim().is_empty() {
            return format!("{} …", &line[..end]);
        }
    }
    line.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_text_has_no_lines() {
        assert_eq!(lines(""), [""; 0]);
        assert_eq!(lines("a / b"), ["a", "b"]);
    }

    #[test]
    fn log_entries_are_indented_on_their_own_lines() {
        let received = sanitize("wal: bad crc\nError: forged");
        assert_eq!(lines(&received), ["wal: bad crc", "Error: forged"]);
        assert_eq!(indented(&received), "\n  wal: bad crc\n  Error: forged");
    }

    #[test]
    fn output_is_shown_in_one_line_without_secrets() {
        let text = "welcome\x1b[0m\r\n\nmy password is: hunter2\nsudo: a password is \
                    required\ntoken=abc\nxhunter3x\n";
        let shown = redacted_excerpt(text, &["hunter3"]);
        assert_eq!(
            shown,
            "welcome [0m / my password is: … / sudo: a password is required / token= … / x…x"
        );
    }

    #[test]
    fn response_text_is_one_line_of_bounded_length() {
        assert_eq!(sanitize_if_needed("/opt/bin/etcd --name=ü --token=x"), None);
        let forged = sanitize_if_needed("a\u{9b}31m\r\nError: b\u{2066}");
        assert_eq!(forged.as_deref(), Some("a 31m / Error: b"));
        let long = sanitize_if_needed(&"ä".repeat(MAX_STRING_BYTES)).expect("it is cut");
        assert!(long.len() <= MAX_STRING_BYTES + 3 && long.ends_with("ä…"), "{long}");
    }

    #[test]
    fn keeps_only_the_tail_of_long_output() {
        let mut tail = Tail::default();
        tail.push("ä".repeat(SHOWN_BYTES).as_bytes());
        tail.push(b"the end");
        let shown = tail.excerpt();
        assert!(shown.len() <= SHOWN_BYTES + 2 && shown.ends_with("the end"), "{shown}");
    }
}
