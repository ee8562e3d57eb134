//! The parts of a log line that may leave the host.
//!
//! etcd logs the key of a slow request and every token that it rejects, and step-ca logs the token
//! of each signature. No list of such fields would stay complete, so only known ones are passed on.
//! For example, `{"level":"warn","msg":"invalid auth token","token":"abc.7"}` becomes `invalid auth
//! token`. A line in an unknown format is omitted.

use std::fmt::Write as _;

use serde_json::{Map, Value};

const ETCD_FIELDS: [&str; 25] = [
    "local-member-id",
    "member-id",
    "cluster-id",
    "remote-peer-id",
    "remote-peer-urls",
    "added-peer-id",
    "added-peer-peer-urls",
    "removed-remote-peer-id",
    "remote-addr",
    "address",
    "etcd-version",
    "cluster-version",
    "signal",
    "alarm",
    "revision",
    "compact-revision",
    "current-db-size",
    "current-db-size-in-use",
    "took",
    "duration",
    "time spent",
    "expected-duration",
    "exceeded-duration",
    "heartbeat-interval",
    "error",
];

const CA_FIELDS: [&str; 8] =
    ["method", "path", "status", "remote-address", "subject", "serial", "duration", "error"];

const LEVELS: [&str; 6] = ["debug", "info", "warn", "error", "panic", "fatal"];

/// The level and the text of a line that `program` has written. `None` if its format is unknown.
pub(super) fn known_parts(program: &str, line: &str) -> Option<(Option<&'static str>, String)> {
    let json = serde_json::from_str(line).ok();
    match (program, json) {
        // The helper logs no key and no secret.
        ("etcd-node", _) => Some((None, line.to_owned())),
        ("step-ca", Some(fields)) => Some(select(&fields, &CA_FIELDS)),
        ("step-ca", None) if line.starts_with("time=") => Some(select(&logfmt(line)?, &CA_FIELDS)),
        // Go's standard log, and the error with which it exits.
        ("step-ca", None) if line.starts_with(char::is_numeric) || line.starts_with("error") => {
            Some((None, without_quotation(line)))
        }
        (_, Some(fields)) => Some(select(&fields, &ETCD_FIELDS)),
        // These are the Go runtime's own messages.
        _ if line.starts_with("fatal error: ") => Some((Some("fatal"), line.to_owned())),
        _ if line.starts_with("panic: ") => {
            Some((Some("panic"), "the journal on the host has the cause".to_owned()))
        }
        _ => None,
    }
}

fn logfmt(line: &str) -> Option<Map<String, Value>> {
    let words = shlex::split(line)?;
    let pairs = words.iter().filter_map(|word| word.split_once('='));
    Some(pairs.map(|(name, value)| (name.to_owned(), value.into())).collect())
}

fn select(fields: &Map<String, Value>, names: &[&str]) -> (Option<&'static str>, String) {
    let text_of = |name: &str| fields.get(name).and_then(Value::as_str).unwrap_or_default();
    let mut text = without_quotation(text_of("msg"));
    for name in names {
        let value = match fields.get(*name) {
            Some(Value::String(value)) => without_quotation(value),
            Some(Value::Number(number)) => number.to_string(),
            Some(Value::Array(items)) => {
                items.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(",")
            }
            _ => continue,
        };
        let _ = write!(text, " {}={value}", name.replace(' ', "-"));
    }
    let level = LEVELS.into_iter().find(|level| text_of("level").contains(level));
    (level, text.trim_start().to_owned())
}

/// Go's libraries quote what a client has sent, such as a malformed request.
fn without_quotation(text: &str) -> String {
    let Some((before, quoted)) = text.split_once('"') else {
        return text.to_owned();
    };
    let after = quoted.rsplit_once('"').map_or("", |(_, after)| after);
    format!("{before}\"…\"{after}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passes_on_only_known_fields() {
        let cases = [
            (
                "etcd-3.5.35",
                r#"{"level":"warn","msg":"invalid auth token","token":"s3cret"}"#,
                Some((Some("warn"), "invalid auth token")),
            ),
            (
                "etcd-3.5.35",
                r#"{"level":"warn","msg":"too long","took":"2s","request":"key:\"/s3cret\""}"#,
                Some((Some("warn"), "too long took=2s")),
            ),
            (
                "etcd-3.5.35",
                r#"{"level":"info","msg":"greeting: \"GET /s3cret\"","error":"a \"s3cret"}"#,
                Some((Some("info"), r#"greeting: "…" error=a "…""#)),
            ),
            ("etcd", "2026-12-21 W | auth: invalid auth token: s3cret", None),
            (
                "step-ca",
                r#"time="now" level=warning method=POST ott=s3cret error="no \"s3cret\" here""#,
                Some((Some("warn"), r#"method=POST error=no "…" here"#)),
            ),
            ("step-ca", "2026/12/21 Serving HTTPS", Some((None, "2026/12/21 Serving HTTPS"))),
            ("step-ca", "main.sign(s3cret)", None),
        ];
        for (program, line, expected) in cases {
            let found = known_parts(program, line);
            assert_eq!(found.as_ref().map(|(level, text)| (*level, text.as_str())), expected);
        }
    }
}
