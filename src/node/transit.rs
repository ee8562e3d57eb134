//! Encrypts keys on their way from one helper to another (`docs/adr/0015-keys-between-hosts.md`).

use std::sync::LazyLock;

use store::Transient;

use crate::{failure::Failed, proto::failure::Kind, secret::Secret};

/// Lives only as long as this process, which serves one provider run.
static OFFERED: LazyLock<Transient> = LazyLock::new(Transient::generate);

/// The recipient that another host encrypts to.
pub(crate) fn offer() -> String {
    OFFERED.recipient()
}

/// Encrypts to the recipient that another helper offered.
pub(crate) fn seal(secret: &Secret, recipient: &str) -> Result<Vec<u8>, Failed> {
    store::seal(secret.expose(), &[recipient.to_owned()])
        .map_err(|error| Failed::invalid("recipient", error.to_string()))
}

/// Decrypts `what`, which is meant for `path`.
pub(crate) fn open(sealed: &[u8], path: &str, what: &str) -> Result<Secret, Failed> {
    OFFERED.open(sealed).map(Secret::new).map_err(|error| {
        // The recipient was offered by an earlier helper process, whose connection has dropped.
        let message = format!("{what} cannot be decrypted: {error}");
        Failed::new(Kind::NotYet, path, message)
    })
}
