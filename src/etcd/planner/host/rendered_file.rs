//! Files that are ready to be written to a host.

pub use formats::digest::sha256;

/// A file's content and metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RenderedFile {
    /// Absolute path.
    pub path: String,
    pub user: &'static str,
    pub group: &'static str,
    /// Permission bits.
    pub mode: u32,
    pub content: String,
    /// Whether several resources write the same content.
    pub shared: bool,
    /// Whether one resource may update the shared content for all of them.
    pub follows: bool,
    /// Whether it is a systemd unit.
    pub unit: bool,
}

impl RenderedFile {
    /// A world-readable file owned by root.
    pub(crate) fn public(path: String, content: String) -> Self {
        Self {
            path,
            user: "root",
            group: "root",
            mode: 0o644,
            content,
            shared: false,
            follows: false,
            unit: false,
        }
    }

    /// A unit file.
    pub fn unit(name: &str, content: String) -> Self {
        Self { unit: true, ..Self::public(unit_path(name), content) }
    }
}

/// Path of a unit file.
pub fn unit_path(name: &str) -> String {
    format!("/etc/systemd/system/{name}")
}
