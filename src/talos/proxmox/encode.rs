//! Percent-encoding of path segments and forms.

/// Encodes everything except unreserved characters (RFC 3986, 2.3), which is valid in path
/// segments, queries and forms. Volume IDs contain `:` and `/`, and task IDs contain `@` and `!`.
pub(crate) fn percent(text: &str) -> String {
    use std::fmt::Write as _;

    let mut encoded = String::with_capacity(text.len());
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            encoded.push(char::from(byte));
        } else {
            write!(encoded, "%{byte:02X}").expect("writing to a String cannot fail");
        }
    }
    encoded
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
