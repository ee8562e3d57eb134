//! Converts a registry's error responses to [`Error`].

use std::time::Duration;

use formats::terminal::printable;
use reqwest::{
    Response, StatusCode,
    header::{DATE, HeaderMap, RETRY_AFTER},
};
use serde::Deserialize;
use time::{OffsetDateTime, UtcDateTime, format_description::well_known::Rfc2822};

use crate::error::{Error, RequestContext};

/// How many characters of a response an error quotes.
const MAX_QUOTED_CHARS: usize = 300;
/// How many bytes of an error response are read.
const MAX_ERROR_BYTES: usize = 64 * 1024;

/// The body of an error response (distribution-spec, "Error Codes").
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct ErrorBody {
    /// Error codes, such as `DENIED`.
    pub(crate) codes: Vec<String>,
    /// All messages on one line.
    pub(crate) message: String,
}

#[derive(Deserialize)]
struct Errors {
    errors: Vec<OneError>,
}

#[derive(Deserialize)]
struct OneError {
    #[serde(default)]
    code: String,
    #[serde(default)]
    message: String,
}

impl ErrorBody {
    /// Parses an error body. Not every server uses the specified JSON format.
    pub(crate) fn parse(body: &[u8]) -> Self {
        if let Ok(Errors { errors }) = serde_json::from_slice(body) {
            let mut error_body = Self::default();
            let mut messages: Vec<String> = Vec::new();
            for OneError { code, message } in errors {
                let text = match (code.is_empty(), message.is_empty()) {
                    (false, false) => format!("{code} ({message})"),
                    (false, true) => code.clone(),
                    _ => message,
                };
                if !messages.contains(&text) {
                    messages.push(text);
                }
                error_body.codes.push(code);
            }
            error_body.message = one_line(&messages.join("; "));
            return error_body;
        }
        let text = String::from_utf8_lossy(body);
        // An HTML error page from a proxy has no useful content.
        let text = if text.trim_start().starts_with('<') { "" } else { text.trim() };
        Self { codes: Vec::new(), message: one_line(text) }
    }

    pub(crate) fn has(&self, code: &str) -> bool {
        self.codes.iter().any(|known| known == code)
    }

    /// Whether the registry rejected the write because the tag is immutable. There is no standard
    /// code: Harbor returns 412 with "configured as immutable", ECR returns 400 with "already
    /// exists … cannot be overwritten because the tag is immutable", and Artifact Registry and Zot
    /// are similar.
    pub(crate) fn is_immutable(&self, status: StatusCode) -> bool {
        let message = self.message.to_ascii_lowercase();
        let phrases = ["immutable", "cannot be overwritten", "already exists"];
        phrases.iter().any(|words| message.contains(words))
            || matches!(status, StatusCode::CONFLICT | StatusCode::PRECONDITION_FAILED)
    }
}

/// Whether the same request may succeed later.
pub fn is_transient(status: StatusCode) -> bool {
    matches!(status, StatusCode::TOO_MANY_REQUESTS | StatusCode::REQUEST_TIMEOUT)
        || status.is_server_error() && status != StatusCode::NOT_IMPLEMENTED
}

/// Truncates `text` to one line of printable characters.
fn one_line(text: &str) -> String {
    let mut line: String = printable(text).chars().take(MAX_QUOTED_CHARS).collect();
    if text.chars().count() > MAX_QUOTED_CHARS {
        line.push('…');
    }
    line.trim().to_owned()
}

/// Reads and parses the start of an error response.
pub(crate) async fn read_error_body(mut response: Response) -> ErrorBody {
    let mut body = Vec::new();
    while let Ok(Some(chunk)) = response.chunk().await {
        body.extend_from_slice(&chunk);
        if body.len() > MAX_ERROR_BYTES {
            break;
        }
    }
    ErrorBody::parse(&body)
}

/// The size limit of a token service's response.
const MAX_BODY_BYTES: usize = 8 * 1024 * 1024;

/// Reads a response body. Returns `None` if it exceeds the limit.
pub(crate) async fn read_body(mut response: Response) -> Result<Option<Vec<u8>>, reqwest::Error> {
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await? {
        if body.len() + chunk.len() > MAX_BODY_BYTES {
            return Ok(None);
        }
        body.extend_from_slice(&chunk);
    }
    Ok(Some(body))
}

/// Converts an error response. `who` describes the credentials that were used.
pub(crate) async fn error(response: Response, context: RequestContext, who: String) -> Error {
    let status = response.status();
    let retry_after = retry_after(response.headers());
    let error_body = read_error_body(response).await;
    from_body(status, retry_after, error_body, context, who)
}

/// Like [`error`], for a response that has already been read.
pub(crate) fn from_body(
    status: StatusCode,
    retry_after: Option<Duration>,
    error_body: ErrorBody,
    context: RequestContext,
    who: String,
) -> Error {
    let ErrorBody { codes, message } = error_body;
    let is = |code: &str| codes.iter().any(|known| known == code);
    match status {
        StatusCode::UNAUTHORIZED => Error::Unauthorised { context, who, message },
        StatusCode::FORBIDDEN => Error::Denied { context, who, message },
        StatusCode::NOT_FOUND => Error::NotFound { context, message },
        StatusCode::TOO_MANY_REQUESTS => Error::RateLimited { context, retry_after },
        _ if is("TOOMANYREQUESTS") => Error::RateLimited { context, retry_after },
        _ if is("DENIED") => Error::Denied { context, who, message },
        status if is_transient(status) => {
            Error::Server { context, status: status.as_u16(), message }
        }
        status if status.is_client_error() || status.is_server_error() => {
            Error::Refused { context, status: status.as_u16(), codes, message }
        }
        status => Error::Protocol { context, what: format!("status {}", status.as_u16()) },
    }
}

/// Parses `Retry-After`, which holds seconds or a date (RFC 9110, 10.2.3).
pub(crate) fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let text = headers.get(RETRY_AFTER)?.to_str().ok()?.trim();
    if let Ok(seconds) = text.parse() {
        return Some(Duration::from_secs(seconds));
    }
    let then = http_date(text)?;
    let now = server_time(headers).unwrap_or_else(now);
    Some(Duration::try_from(then - now).unwrap_or_default())
}

/// The server's time, from the `Date` header.
pub(crate) fn server_time(headers: &HeaderMap) -> Option<OffsetDateTime> {
    http_date(headers.get(DATE)?.to_str().ok()?)
}

pub(crate) fn now() -> OffsetDateTime {
    UtcDateTime::now().into()
}

fn http_date(text: &str) -> Option<OffsetDateTime> {
    // An HTTP date is an RFC 2822 date, except for the zone name.
    let text = text.trim().replace("GMT", "+0000");
    OffsetDateTime::parse(&text, &Rfc2822).ok()
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use reqwest::header::HeaderValue;

    use super::*;

    #[test]
    fn parses_standard_and_nonstandard_error_bodies() {
        let error_body = ErrorBody::parse(
            br#"{"errors":[{"code":"DENIED","message":"requested access\nis denied","detail":null},
            {"code":"UNKNOWN"}]}"#,
        );
        assert!(error_body.has("DENIED"));
        assert_eq!(error_body.message, "DENIED (requested access is denied); UNKNOWN");
        let error_body = ErrorBody::parse(b"schematic not found\n");
        assert_eq!(error_body.message, "schematic not found");
        assert_eq!(ErrorBody::parse(b"<html>502</html>").message, "");
        assert_eq!(ErrorBody::parse(b"").message, "");
        let long = ErrorBody::parse("ä".repeat(1000).as_bytes());
        assert_eq!(long.message.chars().count(), MAX_QUOTED_CHARS + 1);
    }

    #[test]
    fn recognises_an_immutable_tag() {
        let phrases = [
            (
                412,
                r#"{"errors":[{"code":"PRECONDITION","message":"Failed to process request due to 'x:v1' configured as immutable."}]}"#,
            ),
            (
                400,
                r#"{"errors":[{"code":"TAG_INVALID","message":"The image tag 'v1' already exists in the 'x' repository and cannot be overwritten because the tag is immutable."}]}"#,
            ),
            (409, "{}"),
        ];
        for (status, body) in phrases {
            let status = StatusCode::from_u16(status).expect("a status");
            assert!(ErrorBody::parse(body.as_bytes()).is_immutable(status), "{body}");
        }
        let other = ErrorBody::parse(br#"{"errors":[{"code":"MANIFEST_INVALID","message":"no"}]}"#);
        assert!(!other.is_immutable(StatusCode::BAD_REQUEST));
    }

    #[test]
    fn parses_retry_after() {
        let after = |value: &'static str| {
            let mut headers = HeaderMap::new();
            headers.insert(RETRY_AFTER, HeaderValue::from_static(value));
            let date = HeaderValue::from_static("Sun, 06 Nov 1994 08:49:37 GMT");
            headers.insert(DATE, date);
            retry_after(&headers)
        };
        assert_eq!(after("7"), Some(Duration::from_secs(7)));
        assert_eq!(after("Sun, 06 Nov 1994 08:50:07 GMT"), Some(Duration::from_secs(30)));
        assert_eq!(after("Sun, 06 Nov 1994 08:49:07 GMT"), Some(Duration::ZERO));
        assert_eq!(after("soon"), None);
    }

    #[test]
    fn maps_each_status_to_an_error() {
        let kind = |status: u16, body: &str| {
            let context = RequestContext { host: "a.example".into(), what: "read".into() };
            let status = StatusCode::from_u16(status).expect("a status");
            let error_body = ErrorBody::parse(body.as_bytes());
            from_body(status, None, error_body, context, "user \"u\"".into())
        };
        assert_matches!(kind(401, ""), Error::Unauthorised { .. });
        assert_matches!(kind(403, ""), Error::Denied { .. });
        assert_matches!(kind(404, ""), Error::NotFound { .. });
        assert_matches!(kind(429, ""), Error::RateLimited { .. });
        assert_matches!(kind(502, ""), Error::Server { .. });
        assert_matches!(kind(405, ""), Error::Refused { .. });
        assert_matches!(kind(302, ""), Error::Protocol { .. });
        let denied = r#"{"errors":[{"code":"DENIED","message":"no"}]}"#;
        let text = kind(400, denied).to_string();
        assert_eq!(text, "failed to read: a.example denied access to user \"u\": DENIED (no)");
    }
}
