//! Parses API responses into data or errors.

use std::collections::BTreeMap;

use hyper::ext::ReasonPhrase;
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::Value;

use crate::{
    ErrorKind,
    api::refusal::{self, Subject},
};

/// A successful response.
#[derive(Debug)]
pub(crate) struct Answer {
    data: Value,
    /// The length of the whole list, if the response is one page of it.
    pub(crate) total: Option<u64>,
}

#[derive(Default, Deserialize)]
struct Envelope {
    #[serde(default)]
    data: Value,
    #[serde(default)]
    errors: BTreeMap<String, Value>,
    message: Option<String>,
    total: Option<u64>,
}

impl Answer {
    /// Deserializes the `data` field.
    pub(crate) fn read<T: DeserializeOwned>(self) -> Result<T, ErrorKind> {
        serde_json::from_value(self.data)
            .map_err(|error| ErrorKind::Answer { message: error.to_string() })
    }
}

/// The size limit of a response. A listing of ten thousand files needs a fifth of it.
const MAX_RESPONSE_BYTES: usize = 16 * 1024 * 1024;

/// Reads a response body. Returns `None` if it exceeds the limit.
async fn read_body(mut response: reqwest::Response) -> Result<Option<Vec<u8>>, reqwest::Error> {
    let mut read = Vec::new();
    while let Some(chunk) = response.chunk().await? {
        if read.len() + chunk.len() > MAX_RESPONSE_BYTES {
            return Ok(None);
        }
        read.extend_from_slice(&chunk);
    }
    Ok(Some(read))
}

/// Reads and parses a response.
///
/// # Errors
///
/// The outer error is a connection error, and the inner one is an API error.
pub(crate) async fn receive(
    response: reqwest::Response,
    subject: Subject<'_>,
) -> Result<Result<Answer, ErrorKind>, reqwest::Error> {
    let status = response.status();
    // hyper keeps the reason phrase only if it is nonstandard, in which case it is Proxmox's error
    // message.
    let reason = response
        .extensions()
        .get::<ReasonPhrase>()
        .map(|phrase| String::from_utf8_lossy(phrase.as_bytes()).into_owned());
    let bytes = match read_body(response).await {
        Ok(Some(bytes)) => bytes,
        // The status line already has the error message.
        Ok(None) | Err(_) if !status.is_success() => Vec::new(),
        Ok(None) => {
            let message = format!("it is longer than {MAX_RESPONSE_BYTES} bytes");
            return Ok(Err(ErrorKind::Answer { message }));
        }
        Err(error) => return Err(error),
    };
    let envelope = serde_json::from_slice::<Envelope>(&bytes);
    if status.is_success() {
        return Ok(envelope
            .map(|envelope| Answer { data: envelope.data, total: envelope.total })
            .map_err(|error| ErrorKind::Answer {
                message: format!("{} bytes that are not JSON: {error}", bytes.len()),
            }));
    }
    let envelope = envelope.unwrap_or_default();
    let canonical = status.canonical_reason().unwrap_or("no reason given");
    // The status line has only the first line of the message. Newer versions repeat all of it in
    // the body.
    let message = envelope
        .message
        .map(|body_message| body_message.trim().to_owned())
        .filter(|body_message| !body_message.is_empty())
        .or(reason)
        .unwrap_or_else(|| canonical.to_owned());
    let errors = envelope
        .errors
        .into_iter()
        .map(|(name, text)| match text {
            Value::String(text) => (name, text),
            other => (name, other.to_string()),
        })
        .collect();
    Ok(Err(refusal::kind(status.as_u16(), &message, errors, subject)))
}
