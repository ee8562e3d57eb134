//! Text files as editors and shells save them. Every file that a user gives to the provider is
//! decoded here.
//!
//! Notepad writes a byte order mark and CRLF, a redirection in Windows PowerShell writes UTF-16,
//! and old files have Latin-1 in their comments. OpenSSH, OpenSSL and `sha256sum` read bytes, so
//! such a comment does not disturb them.

const BYTE_ORDER_MARK: char = '\u{feff}';

/// The text of a file, as [`normalize`] returns it. Bytes that are not valid in its encoding become
/// U+FFFD.
///
/// Plain UTF-8 keeps its buffer, so a caller that wipes a secret leaves no copy of it.
pub fn decode(bytes: Vec<u8>) -> String {
    let text = match bytes[..] {
        // Without a byte order mark, UTF-16 is detected by the zero byte in its first character.
        [0xff, 0xfe, ..] | [1..=0x7f, 0, ..] => String::from_utf16le_lossy(&bytes),
        [0xfe, 0xff, ..] | [0, 1..=0x7f, ..] => String::from_utf16be_lossy(&bytes),
        _ => String::from_utf8_lossy_owned(bytes),
    };
    if text.contains([BYTE_ORDER_MARK, '\r']) { normalize(&text) } else { text }
}

/// Text with LF line endings and without byte order marks, which Terraform's `file()` keeps.
/// Concatenated files have one at the start of a later line.
pub fn normalize(text: &str) -> String {
    let separator = if text.contains('\n') { '\n' } else { '\r' };
    let lines = text.split(separator);
    let lines = lines.map(|line| line.trim_start_matches(BYTE_ORDER_MARK).trim_end_matches('\r'));
    lines.collect::<Vec<_>>().join("\n")
}

/// A value of one line, such as a host, a token or an access key, without the whitespace and the
/// byte order mark that `file()`, `echo` and pasting leave around it.
pub fn trim_value(text: &str) -> &str {
    text.trim_matches(|letter: char| letter.is_whitespace() || letter == BYTE_ORDER_MARK)
}

/// Like [`trim_value`], for a password, in which spaces count.
pub fn line(text: &str) -> &str {
    text.trim_start_matches(BYTE_ORDER_MARK).trim_end_matches(['\r', '\n'])
}

/// Like [`normalize`], for keys and certificates. In PEM, it also trims the whitespace that pasting
/// leaves around lines, and corrects the label that keytool and certreq give a request.
pub fn normalize_pem(text: &str) -> String {
    if !text.contains("-----BEGIN ") {
        return normalize(text);
    }
    let lines = text.split(if text.contains('\n') { '\n' } else { '\r' });
    let lines = lines.map(|line| line.trim_start_matches(BYTE_ORDER_MARK).trim());
    let text = lines.collect::<Vec<_>>().join("\n");
    // A private key is not copied again.
    if text.contains(" NEW CERTIFICATE REQUEST-----") {
        return text.replace(" NEW CERTIFICATE REQUEST-----", " CERTIFICATE REQUEST-----");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_encoding_and_line_ending_gives_the_same_text() {
        let text = "a \u{fc}\nb\n";
        for saved in [text, "\u{feff}a \u{fc}\r\n\u{feff}b\r\n", "a \u{fc}\rb\r"] {
            let utf16 = |bytes: fn(u16) -> [u8; 2]| saved.encode_utf16().flat_map(bytes).collect();
            for bytes in
                [saved.as_bytes().to_vec(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)]
            {
                assert_eq!(decode(bytes), text, "{saved:?}");
            }
        }
        assert_eq!(decode(b"# M\xfcller\nb".to_vec()), "# M\u{fffd}ller\nb");
        assert_eq!(decode(Vec::new()), "");
    }

    #[test]
    fn only_pem_loses_whitespace() {
        assert_eq!(
            normalize_pem("\u{feff}  -----BEGIN X----- \r\n  AA\t\r\n"),
            "-----BEGIN X-----\nAA\n"
        );
        // A key in PuTTY's format authenticates its comment.
        assert_eq!(normalize_pem("Comment: \r\n"), "Comment: \n");
    }
}
