//! The types of option values, and their literals in the configuration file.

use formats::endpoint::Endpoint;

use super::token::{SIGN_METHODS, Token};
use crate::config::duration;

/// The type of an option.
#[derive(Clone, Copy, Debug)]
pub(super) enum Value {
    Bool,
    /// An integer in an inclusive range.
    Number(u64, u64),
    Text,
    /// One of these words. With any other, etcd fails to start or silently uses its default.
    Word(&'static [&'static str]),
    /// `periodic` or `revision`. It is written without quotes, because changing the file's bytes
    /// would restart members.
    Mode,
    /// Hours, a duration, or a number of revisions.
    Retention,
    /// `simple`, or `jwt` with its parameters (`auth.NewTokenProvider`).
    Token,
    /// Comma-separated words, written as a YAML list.
    List(&'static [&'static str]),
    /// `*`, or comma-separated URLs. etcd panics on anything else.
    Origins,
    /// A duration of at least this many milliseconds, written as an integer of nanoseconds.
    Duration(u64),
}

/// The levels that zap accepts (`zapcore.Level`).
pub(super) const LOG_LEVELS: [&str; 7] =
    ["debug", "info", "warn", "error", "dpanic", "panic", "fatal"];

/// The largest integer that etcd can represent.
pub(super) const LARGEST: u64 = i64::MAX.cast_unsigned();

const MODES: [&str; 2] = ["periodic", "revision"];

/// The suites that Go considers secure (`crypto/tls`, `CipherSuites`), and two legacy names that
/// etcd accepts.
pub(super) const CIPHER_SUITES: [&str; 15] = [
    "TLS_AES_128_GCM_SHA256",
    "TLS_AES_256_GCM_SHA384",
    "TLS_CHACHA20_POLY1305_SHA256",
    "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
    "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
    "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
    "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
    "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
    "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
    "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305",
    "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305",
];

impl Value {
    /// Describes the valid values.
    pub(super) fn describe(self) -> String {
        match self {
            Self::Bool => "\"true\" or \"false\"".to_owned(),
            Self::Number(0, max) if max >= LARGEST => "a whole number".to_owned(),
            Self::Number(min, max) if max >= LARGEST => {
                format!("a whole number, at least {min}")
            }
            Self::Number(min, max) => format!("a whole number from {min} to {max}"),
            Self::Text => "a single-line string".to_owned(),
            Self::Word(words) => format!("one of {}", words.join(", ")),
            Self::Mode => format!("one of {}", MODES.join(", ")),
            Self::Retention => "a number of hours or a duration such as \"30m\", or a number of \
                                revisions in mode \"revision\""
                .to_owned(),
            Self::Token => format!(
                "\"simple\", or \"jwt\" with parameters such as \
                 \"jwt,sign-method=RS256,pub-key=PATH,priv-key=PATH\" (sign-method is one of {})",
                SIGN_METHODS.join(", ")
            ),
            Self::List(words) => {
                format!("a comma-separated list of {}", words.join(", "))
            }
            Self::Origins => "\"*\" or a list of URLs such as \"https://a.example:443\"".to_owned(),
            Self::Duration(_) => "a duration such as \"5s\"".to_owned(),
        }
    }

    /// The literal for the configuration file, or `None` if `text` has the wrong type.
    pub(super) fn literal(self, text: &str) -> Option<String> {
        match self {
            Self::Bool => matches!(text, "true" | "false").then(|| text.to_owned()),
            Self::Number(..) => text.parse::<i128>().ok().map(|number| number.to_string()),
            Self::Text => (!text.contains(['\n', '\r'])).then(|| quote(text)),
            Self::Word(words) => words.contains(&text).then(|| quote(text)),
            Self::Mode => MODES.contains(&text).then(|| text.to_owned()),
            Self::Retention if text.parse::<u32>().is_ok() => Some(quote(text)),
            Self::Retention => duration::go_syntax(text).map(|text| quote(&text)),
            Self::Token => Token::parse(text).map(|_| quote(text)),
            Self::List(words) => {
                let given: Vec<&str> = text.split(',').map(str::trim).collect();
                let is_known = given.iter().all(|word| words.contains(word));
                is_known.then(|| format!("[{}]", given.join(", ")))
            }
            Self::Origins => (text == "*" || text.split(',').all(is_origin)).then(|| quote(text)),
            Self::Duration(_) => {
                let nanoseconds = duration::milliseconds(text)?.checked_mul(1_000_000)?;
                let nanoseconds = i64::try_from(nanoseconds).ok()?;
                Some(nanoseconds.to_string())
            }
        }
    }

    /// Describes the limit that a value violates, if any.
    pub(super) fn violated_limit(self, literal: &str) -> Option<String> {
        let number: i128 = literal.parse().ok()?;
        let (min, max) = match self {
            Self::Number(min, max) => (min, max),
            Self::Duration(min) if number < i128::from(min) * 1_000_000 => {
                return Some(format!("at least {min}ms"));
            }
            _ => return None,
        };
        if number < min.into() {
            Some(format!("at least {min}"))
        } else if number > max.into() {
            Some(format!("at most {max}"))
        } else {
            None
        }
    }
}

/// Whether `types.NewURLs` accepts it, which requires a port and no path.
fn is_origin(text: &str) -> bool {
    Endpoint::split(text).is_some_and(|url| url.is_origin() && url.port.is_some())
}

/// Quotes a string so that YAML cannot interpret it as another type.
pub(crate) fn quote(text: &str) -> String {
    serde_json::to_string(text).expect("a string serializes to JSON, which is valid YAML")
}
