//! Classifies Proxmox's error responses. This is the only module that matches on Proxmox's
//! messages. Most errors can be identified only by the text in the status line, because every
//! exception has status 500.

use std::collections::BTreeMap;

use crate::{ContentKind, ErrorKind, Missing};

/// The objects that a request refers to, for its errors.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Subject<'a> {
    pub(crate) node: &'a str,
    pub(crate) storage: &'a str,
    pub(crate) content: Option<ContentKind>,
}

/// Classifies a response with an error status.
pub(crate) fn kind(
    status: u16,
    message: &str,
    errors: BTreeMap<String, String>,
    subject: Subject<'_>,
) -> ErrorKind {
    let message = message.trim().to_owned();
    match status {
        401 if message.contains("expired") => ErrorKind::Expired { message },
        401 => ErrorKind::Unauthorized { message },
        403 => forbidden(&message),
        400 if errors.get("storage").is_some_and(|text| text.contains("No such storage")) => {
            ErrorKind::NotFound { message: format!("storage {} does not exist", subject.storage) }
        }
        400 => ErrorKind::Parameter {
            fields: errors.into_iter().map(|(name, text)| (name, text.trim().to_owned())).collect(),
            message,
        },
        404 => ErrorKind::NotFound { message },
        _ => classify_exception(&message, subject).unwrap_or(ErrorKind::Server { status, message }),
    }
}

/// Classifies an exception message from a status line or a task.
pub(crate) fn classify_exception(message: &str, subject: Subject<'_>) -> Option<ErrorKind> {
    let message = message.trim();
    let owned = || message.to_owned();
    if is_no_space(message) {
        return Some(ErrorKind::NoSpace { message: owned() });
    }
    if let Some((got, expected)) = checksum(message) {
        return Some(ErrorKind::Checksum { got, expected });
    }
    if message.starts_with("hostname lookup") {
        return Some(ErrorKind::NotFound {
            message: format!("node {} does not exist", subject.node),
        });
    }
    if message.starts_with("storage '") {
        if message.ends_with("does not exist") {
            return Some(ErrorKind::NotFound { message: owned() });
        }
        let off = ["is disabled", "is not available on node", "is not online"];
        if off.iter().any(|words| message.contains(words)) {
            return Some(storage_unavailable(message, subject));
        }
    }
    if message.starts_with("can't activate storage")
        || message.starts_with("unable to activate storage")
    {
        return Some(storage_unavailable(message, subject));
    }
    let content = subject.content?;
    let wrong =
        ["can't upload to storage type", "does not support", "is not configured for content-type"];
    wrong.iter().any(|words| message.contains(words)).then(|| ErrorKind::ContentType {
        storage: subject.storage.to_owned(),
        content,
        message: owned(),
    })
}

/// Classifies a failed task by its status, or else by the last lines of its log.
pub(crate) fn of_task(status: &str, log: &[String], subject: Subject<'_>) -> Option<ErrorKind> {
    std::iter::once(status)
        .chain(log.iter().rev().map(String::as_str))
        .find_map(|message| classify_exception(message, subject))
}

/// Whether a 400 response reports an unknown task.
pub(crate) fn is_unknown_task(fields: &BTreeMap<String, String>) -> bool {
    fields.get("upid").is_some_and(|text| text.contains("no such task"))
}

/// Whether a download task failed because a different file has the name.
pub(crate) fn is_refusal_to_override(status: &str) -> bool {
    status.contains("refusing to override existing file")
        || status.contains("checksum mismatch") && status.trim_end().ends_with("aborting")
}

fn is_no_space(message: &str) -> bool {
    let message = message.to_ascii_lowercase();
    ["no space left on device", "disk quota exceeded", "out of space"]
        .iter()
        .any(|words| message.contains(words))
}

/// Parses the message `checksum mismatch: got 'A' != expect 'B'` into `A` and `B`.
fn checksum(message: &str) -> Option<(String, String)> {
    let rest = message.split_once("checksum mismatch: got '")?.1;
    let (got, rest) = rest.split_once("' != expect '")?;
    let expected = rest.split_once('\'')?.0;
    Some((got.to_owned(), expected.to_owned()))
}

fn storage_unavailable(message: &str, subject: Subject<'_>) -> ErrorKind {
    ErrorKind::StorageUnavailable {
        storage: subject.storage.to_owned(),
        node: subject.node.to_owned(),
        message: message.to_owned(),
    }
}

/// Parses a message such as
/// `Permission check failed (/storage/x, Datastore.Audit|Datastore.AllocateSpace)`.
fn forbidden(message: &str) -> ErrorKind {
    let named = message
        .split_once('(')
        .and_then(|(_, rest)| rest.strip_suffix(')'))
        .and_then(|inner| inner.split_once(", "));
    ErrorKind::Forbidden(match named {
        Some((path, privileges)) => Missing {
            privileges: privileges
                .split(['|', ','])
                .map(|privilege| privilege.trim().to_owned())
                .collect(),
            path: path.to_owned(),
        },
        None => Missing {
            privileges: vec![format!("a privilege ({message})")],
            path: "the object".to_owned(),
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const SUBJECT: Subject<'_> =
        Subject { node: "pve01", storage: "resources", content: Some(ContentKind::Iso) };

    fn classify(status: u16, message: &str) -> String {
        format!("{:?}", kind(status, message, BTreeMap::new(), SUBJECT))
    }

    #[test]
    fn a_403_names_privilege_and_path() {
        let ErrorKind::Forbidden(Missing { privileges, path }) = forbidden(
            "Permission check failed (/storage/x, Datastore.Audit|Datastore.AllocateSpace)",
        ) else {
            panic!("a refusal");
        };
        assert_eq!(privileges, ["Datastore.Audit", "Datastore.AllocateSpace"]);
        assert_eq!(path, "/storage/x");
        assert!(classify(403, "Permission check failed").contains("Permission check failed"));
    }

    #[test]
    fn classifies_exception_messages() {
        for (message, expected) in [
            ("storage 'x' does not exist", "NotFound"),
            ("storage 'x' is disabled", "StorageUnavailable"),
            ("storage 'x' is not available on node 'pve01'", "StorageUnavailable"),
            ("storage 'x' is not online", "StorageUnavailable"),
            ("can't upload to storage type 'rbd'", "ContentType"),
            ("storage 'x' does not support 'iso' content", "ContentType"),
            ("storage 'x' is not configured for content-type 'iso'", "ContentType"),
            ("write to temporary file failed - No space left on device", "NoSpace"),
            ("hostname lookup 'pve01' failed - failed to get address info", "NotFound"),
            ("checksum mismatch: got 'aa' != expect 'bb'", "Checksum"),
            ("something else", "Server"),
        ] {
            assert!(
                classify(500, message).starts_with(expected),
                "{message}: {}",
                classify(500, message)
            );
        }
    }

    #[test]
    fn distinguishes_expired_from_invalid_tokens() {
        assert!(classify(401, "token 'ci' access expired").starts_with("Expired"));
        assert!(classify(401, "invalid token value!").starts_with("Unauthorized"));
    }
}
