//! Files for a host, ready to be written.

pub use formats::digest::sha256;

/// One file with everything that writing it needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RenderedFile {
    /// Absolute path.
    pub path: String,
    /// Owner.
    pub user: &'static str,
    /// Group.
    pub group: &'static str,
    /// Permission bits.
    pub mode: u32,
    /// Text.
    pub content: String,
    /// Several owners write the same bytes.
    pub shared: bool,
    /// Its other users take new bytes over.
    pub follows: bool,
    /// A systemd unit.
    pub unit: bool,
}

impl RenderedFile {
    /// A file of root's that any user may read.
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
        Self {
            unit: true,
            ..Self::public(unit_path(name), content)
        }
    }
}

/// Path of the file of a unit.
pub fn unit_path(name: &str) -> String {
    format!("/etc/systemd/system/{name}")
}
