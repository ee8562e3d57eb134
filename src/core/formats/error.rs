//! The text of an error for a message or a log.

use std::error::Error;

/// The messages in which the layers of the HTTP clients wrap a cause. They add no information.
const WRAPPER_MESSAGES: [&str; 7] = [
    "client error (Connect)",
    "client error (SendRequest)",
    "dispatch failure",
    "error sending request",
    "io error",
    "tcp connect error",
    "transport error",
];

/// An error and its causes, outermost first and without repetitions. A library's own message often
/// omits the cause.
pub fn chain(error: &dyn Error) -> String {
    let mut parts: Vec<String> = Vec::new();
    for error in std::iter::successors(Some(error), |&error| error.source()) {
        let text = error.to_string();
        let is_layer = error.source().is_some() && WRAPPER_MESSAGES.contains(&text.as_str());
        if !is_layer && !parts.iter().any(|earlier| earlier.contains(&text)) {
            parts.push(text);
        }
    }
    parts.join(": ")
}
