//! Reads step-ca's responses, within limits.

use formats::error::chain;
use reqwest::{Client, Url};
use serde::Deserialize;
use serde_json::Value as Json;

/// Certificates and error responses have only a few kilobytes.
pub const MAX_RESPONSE_BYTES: usize = 64 << 10;

/// step-ca's default page size. Each provisioner includes its certificate templates.
const PAGE_LENGTH: &str = "20";
/// The maximum size of one page.
const PAGE_BYTES: usize = 4 << 20;
/// Guards against an endless list.
const MAX_PAGES: usize = 500;

/// The response to /provisioners (`api/api.go` in smallstep/certificates).
#[derive(Deserialize)]
struct Provisioners {
    provisioners: Vec<Provisioner>,
    /// Empty on the last page.
    #[serde(default, rename = "nextCursor")]
    next_cursor: String,
}

#[derive(Deserialize)]
struct Provisioner {
    #[serde(default)]
    name: String,
    #[serde(default, rename = "encryptedKey")]
    encrypted_key: String,
}

/// Searches all pages for the encrypted key of a provisioner.
///
/// # Errors
/// The CA is unreachable, or has no such provisioner.
pub async fn encrypted_key(client: &Client, url: &str, name: &str) -> Result<String, String> {
    let mut cursor = String::new();
    for _ in 0..MAX_PAGES {
        let query = [("limit", PAGE_LENGTH), ("cursor", cursor.as_str())];
        let page = Url::parse_with_params(&format!("{url}/provisioners"), query)
            .map_err(|error| error.to_string())?;
        let page = read(client.get(page).send().await, PAGE_BYTES).await?;
        let page: Provisioners = serde_json::from_str(&page)
            .map_err(|error| format!("the list of provisioners cannot be parsed: {error}"))?;
        let mut listed = page.provisioners.into_iter();
        let found = listed.find(|one| one.name == name && !one.encrypted_key.is_empty());
        if found.is_some() || page.next_cursor.is_empty() {
            let absent =
                "the CA has no JWK provisioner with this name that publishes its encrypted key";
            return found.map(|one| one.encrypted_key).ok_or_else(|| absent.to_owned());
        }
        cursor = page.next_cursor;
    }
    Err(format!("it is not on the first {MAX_PAGES} pages of the list of provisioners"))
}

/// Returns the body of a successful response.
///
/// # Errors
/// The cause of a failed request, or the message of the CA.
pub async fn read(
    answer: reqwest::Result<reqwest::Response>,
    limit_bytes: usize,
) -> Result<String, String> {
    let answer = answer.map_err(causes)?;
    let status = answer.status();
    // An error body ends up in messages and logs, so keep it short.
    let limit_bytes = if status.is_success() { limit_bytes } else { MAX_RESPONSE_BYTES };
    let text = text_up_to(answer, limit_bytes).await;
    let text = text.map_err(causes)?;
    if status.is_success() {
        Ok(text)
    } else {
        Err(reason(&text).unwrap_or_else(|| status.to_string()))
    }
}

fn causes(error: reqwest::Error) -> String {
    chain(&error.without_url())
}

/// Reads a body up to a limit.
///
/// # Errors
/// The connection failed.
pub async fn text_up_to(
    mut answer: reqwest::Response,
    limit_bytes: usize,
) -> reqwest::Result<String> {
    let mut bytes = Vec::new();
    while let Some(chunk) = answer.chunk().await? {
        let room = limit_bytes - bytes.len();
        bytes.extend_from_slice(&chunk[..chunk.len().min(room)]);
        if chunk.len() >= room {
            break;
        }
    }
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// The message in step-ca's error response (`errs/error.go`).
pub fn reason(text: &str) -> Option<String> {
    let answer: Json = serde_json::from_str(text).ok()?;
    let message = answer["message"].as_str()?.trim_end_matches('.');
    (!message.is_empty()).then(|| message.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn extracts_the_message_of_an_error_response() {
        let text = r#"{"status":403,"message":"The request was forbidden."}"#;
        assert_eq!(reason(text).as_deref(), Some("The request was forbidden"));
        for other in ["", "Bad Gateway", "{}", r#"{"message":""}"#] {
            assert_eq!(reason(other), None, "{other}");
        }
    }
}
