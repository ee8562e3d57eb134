//! Proxmox errors and their hints.

use std::{collections::BTreeMap, io, sync::Arc};

use crate::{ContentKind, Fingerprint, Leftover, Missing, NameError, Upid};

/// A failed operation. `Display` gives a sentence fragment without the source, which is the
/// [`ErrorKind`].
#[derive(Clone, Debug, thiserror::Error)]
#[error("failed to {operation} at {endpoint}{left}")]
pub struct Error {
    operation: String,
    endpoint: String,
    #[source]
    kind: Box<ErrorKind>,
    left: Leftover,
}

/// The setting that is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Setting {
    /// The address of the cluster or of a node.
    Endpoint,
    /// Token, user or password.
    Credentials,
    Trust,
}

/// The cause of an [`Error`]. A `message` field holds the text from the server or the system.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ErrorKind {
    /// The name lookup, connection or handshake failed, or the server stopped responding.
    #[error("no response: {message}")]
    Unreachable {
        message: String,
        /// Whether a connection was established, so that the server may have acted on the request.
        connected: bool,
    },
    /// The certificate matches no pinned fingerprint.
    #[error(
        "the certificate has the fingerprint {presented}, which does not match the configured \
         fingerprint"
    )]
    Fingerprint { presented: Fingerprint },
    /// The certificate is not signed by a trusted CA.
    #[error("the certificate with the fingerprint {presented} is not trusted: {message}")]
    Certificate { presented: Fingerprint, message: String },
    /// The token or ticket has expired.
    #[error("the credentials have expired: {message}")]
    Expired { message: String },
    /// The user, password or token is wrong.
    #[error("the credentials were rejected: {message}")]
    Unauthorized { message: String },
    /// A privilege is missing.
    #[error("the user or token lacks {0}")]
    Forbidden(Missing),
    /// There is no such node, storage, volume or task.
    #[error("{message}")]
    NotFound { message: String },
    /// The storage exists, but is disabled, restricted to other nodes or offline.
    #[error("storage {storage} on node {node} is unavailable: {message}")]
    StorageUnavailable { storage: String, node: String, message: String },
    /// The storage does not allow this content type.
    #[error("storage {storage} does not allow content type {content}: {message}")]
    ContentType { storage: String, content: ContentKind, message: String },
    /// The storage, or the node's `/var/tmp`, is full.
    #[error("not enough space: {message}")]
    NoSpace { message: String },
    /// The received data does not match its checksum.
    #[error("checksum mismatch: expected SHA-256 {expected}, got {got}")]
    Checksum { got: String, expected: String },
    /// The file exists, and overwriting was not allowed.
    #[error(
        "{volume_id} already exists{}",
        size_bytes.map_or_else(String::new, |size| format!(" ({size} bytes)"))
    )]
    Exists { volume_id: String, size_bytes: Option<u64> },
    /// A Proxmox task failed.
    #[error("task {upid} failed with {status:?}; its log ends with:\n{}", log.join("\n"))]
    Task {
        upid: Upid,
        status: String,
        /// The last lines of its log.
        log: Vec<String>,
    },
    /// Proxmox rejected a parameter.
    #[error(
        "{message}: {}",
        fields.iter().map(|(name, text)| format!("{name}: {text}")).collect::<Vec<_>>().join("; ")
    )]
    Parameter {
        /// The error of each rejected parameter.
        fields: BTreeMap<String, String>,
        message: String,
    },
    /// The connection was lost during an upload.
    #[error("the connection was lost after {sent_bytes} of {total_bytes} bytes: {message}")]
    Interrupted { sent_bytes: u64, total_bytes: u64, message: String },
    #[error("{waiting_for} timed out")]
    Deadline { waiting_for: String },
    /// The transfer succeeded, but the storage does not list the file.
    #[error("the storage does not list {volume_id} although its task succeeded")]
    NotListed { volume_id: String },
    /// The transfer succeeded, but the storage lists the file with a different size.
    #[error("the storage lists {volume_id} with {found_bytes} bytes instead of {expected_bytes}")]
    Size { volume_id: String, found_bytes: u64, expected_bytes: u64 },
    /// The local file cannot be read, or is shorter than its declared size.
    #[error("the file to upload cannot be read")]
    Source { source: Arc<io::Error> },
    /// The server would reject the file name.
    #[error("the file name {name:?} is invalid: {source}")]
    Name { name: String, source: NameError },
    /// An endpoint, CA file or credential is invalid.
    #[error("{message}")]
    Settings { setting: Setting, message: String },
    /// The user has two-factor authentication, which a client cannot complete unattended.
    #[error("the user requires two-factor authentication")]
    SecondFactor,
    /// Any other error status.
    #[error("status {status}: {message}")]
    Server { status: u16, message: String },
    /// The response does not match the API's documentation.
    #[error("invalid response: {message}")]
    Answer { message: String },
}

impl Error {
    pub(crate) fn new(
        operation: impl Into<String>,
        endpoint: impl Into<String>,
        kind: ErrorKind,
    ) -> Self {
        Self {
            operation: operation.into(),
            endpoint: endpoint.into(),
            kind: Box::new(kind),
            left: Leftover::Nothing,
        }
    }

    pub(crate) fn with_leftover(mut self, left: Leftover) -> Self {
        self.left = left;
        self
    }

    /// Attributes the error to an enclosing operation.
    pub(crate) fn operation(mut self, operation: &str) -> Self {
        operation.clone_into(&mut self.operation);
        self
    }

    pub fn kind(&self) -> &ErrorKind {
        &self.kind
    }

    /// What the failed operation left on the storage.
    pub fn left(&self) -> &Leftover {
        &self.left
    }

    pub fn endpoint(&self) -> &str {
        &self.endpoint
    }

    /// Whether the object is known not to exist. After any other error, its existence is unknown.
    pub fn is_not_found(&self) -> bool {
        matches!(*self.kind, ErrorKind::NotFound { .. })
    }

    /// Whether a retry may succeed without intervention.
    pub fn is_transient(&self) -> bool {
        match &*self.kind {
            ErrorKind::Unreachable { .. } | ErrorKind::Interrupted { .. } => true,
            ErrorKind::Server { status, message } => {
                matches!(status, 502..=504 | 595..=599)
                    || *status == 500
                        && (message.contains("timeout") || message.contains("cfs-lock"))
            }
            _ => false,
        }
    }

    /// What the user should do next. Empty if there is no general advice.
    pub fn hint(&self) -> String {
        match &*self.kind {
            ErrorKind::Unreachable { .. } => {
                "check that the node is running and that this machine can \
                                         reach its API port."
                    .to_owned()
            }
            ErrorKind::Fingerprint { presented } => format!(
                "compare {presented} with the fingerprint in the node's web interface, and trust \
                 it if they match."
            ),
            ErrorKind::Certificate { presented, .. } => format!(
                "trust the cluster's CA (/etc/pve/pve-root-ca.pem), or the fingerprint \
                 {presented} after comparing it with the node's."
            ),
            ErrorKind::Expired { .. } => {
                "create a new API token, or extend the expiry date of this one.".to_owned()
            }
            ErrorKind::Unauthorized { .. } => {
                "check the user, realm, token ID and secret. A token has \
                                          the form USER@REALM!TOKENID=UUID."
                    .to_owned()
            }
            ErrorKind::Forbidden(missing) => format!(
                "grant {missing}. With privilege separation, both the token and its user need the \
                 privilege."
            ),
            ErrorKind::StorageUnavailable { .. } => {
                "enable the storage for this node, or bring its \
                                                disk or network share back online."
                    .to_owned()
            }
            ErrorKind::ContentType { content, .. } => format!(
                "add {content} to the storage's content types, or use a file-based storage \
                 (directory, NFS, CIFS, CephFS or Btrfs)."
            ),
            ErrorKind::NoSpace { .. } => {
                "free up space on the storage, and in /var/tmp on the node \
                                     that receives the upload."
                    .to_owned()
            }
            ErrorKind::Exists { volume_id, .. } => {
                format!(
                    "choose another file name, delete {volume_id}, or allow it to be overwritten."
                )
            }
            ErrorKind::Interrupted { .. } => {
                "try again. The upload restarts from the beginning.".to_owned()
            }
            ErrorKind::SecondFactor => "use an API token.".to_owned(),
            _ => String::new(),
        }
    }
}
