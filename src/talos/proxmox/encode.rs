//! Percent-encoding of path segments and forms.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// Encodes everything except unreserved characters (RFC 3986, 2.3), which is valid in path
/// segments, queries and forms. Volume IDs contain `:` and `/`, and task IDs contain `@` and `!`.
pub(crate) fn percent(text: &str) -> String {
    const SET: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    utf8_percent_encode(text, SET).to_string()
}

/// `application/x-www-form-urlencoded`.
pub(crate) fn form(fields: &[(&str, &str)]) -> String {
    fields
        .iter()
        .map(|(name, value)| format!("{}={}", percent(name), percent(value)))
        .collect::<Vec<_>>()
        .join("&")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encodes_a_volume_id_as_one_segment() {
        assert_eq!(percent("s:iso/a b.iso"), "s%3Aiso%2Fa%20b.iso");
    }

    #[test]
    fn encodes_a_url_in_a_form() {
        assert_eq!(
            form(&[("url", "https://h/x?a=1&b=+"), ("content", "iso")]),
            "url=https%3A%2F%2Fh%2Fx%3Fa%3D1%26b%3D%2B&content=iso"
        );
    }
}
