//! Reads and writes PEM, with the `pem` crate.
//!
//! Its defaults do not suit files that etcd reads: it writes CRLF, ignores a truncated last block,
//! reads one that is commented out or has lost its line breaks, and takes the lines before an empty
//! one for headers. Its errors can also quote a key. This module corrects all of that.
//!
//! Pass a user's text through [`normalize_pem`](crate::text::normalize_pem) first. A file on a host
//! is read as it is, because etcd does the same.

pub use pem::Pem;
use pem::{EncodeConfig, LineEnding};

pub const CERTIFICATE: &str = "CERTIFICATE";
pub const REQUEST: &str = "CERTIFICATE REQUEST";

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("it is not PEM")]
pub struct Malformed;

pub fn encode(label: &str, der: &[u8]) -> String {
    pem::encode_config(&Pem::new(label, der), EncodeConfig::new().set_line_ending(LineEnding::LF))
}

/// Every block, in order. Other text is skipped.
pub fn blocks(text: impl AsRef<[u8]>) -> std::vec::IntoIter<Result<Pem, Malformed>> {
    let parse = |rest: &str| {
        let block = rest.contains("\n-----END ").then(|| format!("-----BEGIN {rest}"));
        let block = block.ok_or(Malformed)?;
        pem::parse(&block).or_else(|_| pem::parse(block.replace('\n', " "))).map_err(|_| Malformed)
    };
    let text = format!("\n{}", String::from_utf8_lossy(text.as_ref()));
    text.split("\n-----BEGIN ").skip(1).map(parse).collect::<Vec<_>>().into_iter()
}

/// The DER of the first block with this label.
pub fn first(label: &str, text: impl AsRef<[u8]>) -> Option<Vec<u8>> {
    labelled(label, text).next()?.ok()
}

/// The DER of each certificate.
pub fn certificates<T: From<Vec<u8>>>(
    text: impl AsRef<[u8]>,
) -> impl Iterator<Item = Result<T, Malformed>> {
    labelled(CERTIFICATE, text).map(|der| der.map(T::from))
}

fn labelled(
    label: &str,
    text: impl AsRef<[u8]>,
) -> impl Iterator<Item = Result<Vec<u8>, Malformed>> {
    let der = move |block: Pem| (block.tag() == label).then(|| block.into_contents());
    blocks(text).filter_map(move |block| block.map(der).transpose())
}

/// Each certificate exactly as it is written, for a file whose hash must not change.
pub fn certificate_texts(text: &str) -> impl Iterator<Item = &str> {
    const END: &str = "-----END CERTIFICATE-----";
    let complete = text.split_inclusive(END).filter(|part| part.ends_with(END));
    complete.filter_map(|part| Some(&part[part.rfind("-----BEGIN CERTIFICATE-----")?..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Vec<Result<Vec<u8>, Malformed>> {
        certificates(text).collect()
    }

    #[test]
    fn writes_lines_of_64_characters_that_end_in_lf() {
        let body = format!("{}\nAAAA", "A".repeat(64));
        assert_eq!(encode("X", &[0; 51]), format!("-----BEGIN X-----\n{body}\n-----END X-----\n"));
    }

    #[test]
    fn skips_empty_lines_comments_and_other_blocks() {
        let one = encode(CERTIFICATE, &[7; 99]);
        let commented = format!("# {}\n", one.trim().replace('\n', "\n# "));
        for text in [
            one.replace('\n', "\r\n"),
            one.replace('\n', "\n\n"),
            format!("subject=CN=a\n{}", one.trim()),
            commented + &one,
            encode("PRIVATE KEY", b"key") + &one,
        ] {
            assert_eq!(read(&text), [Ok(vec![7; 99])], "{text}");
        }
    }

    #[test]
    fn reports_a_truncated_or_flattened_block() {
        let one = encode(CERTIFICATE, &[7; 99]);
        assert_eq!(read(&one.replace('\n', " ")), [Err(Malformed)]);
        assert_eq!(read(&format!("{one}{}", &one[..60])), [Ok(vec![7; 99]), Err(Malformed)]);
        assert_eq!(read(&format!("{}\n{one}", &one[..60])), [Err(Malformed), Ok(vec![7; 99])]);
    }

    #[test]
    fn a_key_after_a_truncated_certificate_is_part_of_no_text() {
        let one = encode(CERTIFICATE, &[7; 99]).replace('\n', "\r\n");
        let text = format!("{}\n{}{one}", &one[..60], encode("PRIVATE KEY", b"key"));
        assert_eq!(certificate_texts(&text).collect::<Vec<_>>(), [one.trim()]);
    }
}
