//! The encoding of facts in private state: JSON with a format number. It is compressed, because the
//! facts of nine hosts would bloat the state.

use std::io::{Read, Write};

use flate2::{Compression, read::DeflateDecoder, write::DeflateEncoder};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

/// The format that is written, and the newest one that can be read.
const FORMAT: u32 = 1;

/// Maximum decompressed size, far above that of any real facts.
const LIMIT: u64 = 16 << 20;

/// The private state was written by a newer provider.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the state was written by a newer version of this provider (format {0}); use that version")]
pub struct TooNew(pub u32);

#[derive(Serialize)]
struct Stored<'a, T, C> {
    format: u32,
    observed: &'a T,
    /// Only in planned private state. Releases that do not know a field ignore it.
    #[serde(flatten)]
    planned: Option<&'a C>,
}

#[derive(Deserialize)]
struct Head {
    format: u32,
}

#[derive(Deserialize)]
struct Body<T> {
    observed: T,
}

/// Encodes facts deterministically.
pub fn store<T: Serialize>(observed: &T) -> Vec<u8> {
    store_with(observed, None::<&()>)
}

/// Encodes facts together with what a plan passes to its apply.
pub fn store_with<T: Serialize, C: Serialize>(observed: &T, planned: Option<&C>) -> Vec<u8> {
    let stored = Stored { format: FORMAT, observed, planned };
    let text = serde_json::to_vec(&stored).expect("facts serialize to JSON");
    let mut encoder = DeflateEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(&text).and_then(|()| encoder.finish()).expect("writing to memory cannot fail")
}

/// Decodes facts. Returns `None` if the bytes are empty or unreadable, and [`TooNew`] if a newer
/// provider wrote them.
pub fn load<T: DeserializeOwned>(bytes: &[u8]) -> Result<Option<T>, TooNew> {
    let Some(text) = inflate(bytes) else {
        return Ok(None);
    };
    match serde_json::from_slice::<Head>(&text) {
        Ok(head) if head.format > FORMAT => Err(TooNew(head.format)),
        Ok(_) => Ok(serde_json::from_slice::<Body<T>>(&text).ok().map(|body| body.observed)),
        Err(_) => Ok(None),
    }
}

/// What a plan has passed to its apply; the default if there is nothing.
pub fn load_planned<C: DeserializeOwned + Default>(bytes: &[u8]) -> C {
    inflate(bytes).and_then(|text| serde_json::from_slice(&text).ok()).unwrap_or_default()
}

fn inflate(bytes: &[u8]) -> Option<Vec<u8>> {
    let mut text = Vec::new();
    let decoder = DeflateDecoder::new(bytes);
    decoder.take(LIMIT).read_to_end(&mut text).ok()?;
    Some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn round_trips() {
        let facts = vec!["one".to_owned(), "two".to_owned()];
        assert_eq!(load(&store(&facts)), Ok(Some(facts)));
    }

    #[test]
    fn ignores_unreadable_bytes_and_rejects_a_newer_format() {
        for bytes in [&b""[..], b"{}", b"nonsense", &store(&1)[..4]] {
            assert_eq!(load::<String>(bytes), Ok(None), "{bytes:?}");
        }
        assert_eq!(load::<String>(&store(&1)), Ok(None));
        let mut encoder = DeflateEncoder::new(Vec::new(), Compression::default());
        let text = br#"{"format":2,"facts":[]}"#;
        encoder.write_all(text).expect("memory");
        let newer = encoder.finish().expect("memory");
        assert_eq!(load::<String>(&newer), Err(TooNew(2)));
    }
}
