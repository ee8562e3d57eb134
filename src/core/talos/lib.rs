//! Takes snapshots of the etcd of a Talos cluster, for the timers and for the provider (ADR 47).

mod api;
mod authority;
mod messages;
mod source;

pub use api::Api;
pub use authority::Authority;
pub use source::Source;

/// Why there is no certificate or no backup.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe them")]
pub enum Error {
    #[error("the credentials for the Talos API are unusable: {0}")]
    Credentials(&'static str),
    #[error("no control plane provided a snapshot: {}", .0.join("; "))]
    Unavailable(Vec<String>),
    #[error(transparent)]
    Store(#[from] store::Error),
}

impl Error {
    /// What to do next.
    pub fn hint(&self) -> String {
        match self {
            Self::Credentials(_) => {
                "Set talos.ca_certificate and talos.ca_key to machine.ca of a control plane's \
                 configuration, and apply."
                    .to_owned()
            }
            Self::Unavailable(_) => {
                "Check `talosctl etcd status`, and that the Talos API is reachable from here. \
                 Without quorum, save a surviving control plane's data with \
                 `talosctl etcd snapshot FILE`, or if that fails with \
                 `talosctl cp /var/lib/etcd/member/snap/db DIR`."
                    .to_owned()
            }
            Self::Store(error) => error.hint().to_owned(),
        }
    }
}
