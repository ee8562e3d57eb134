//! Image files: their formats, checksums and locations, and Proxmox's rules for file, storage and
//! node names.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The checksum and size that identify one build of an image.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bytes {
    pub sha256: String,
    pub size_bytes: u64,
}

/// The location of a file on a Proxmox storage.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct VolumeKey {
    pub storage: String,
    /// Empty on a shared storage.
    pub node: String,
    /// `iso/NAME`.
    pub volume: String,
}

/// The `image_format` attribute.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Format {
    #[default]
    Iso,
    /// A disk image for import.
    Qcow2,
    /// An uncompressed raw disk image.
    Raw,
    /// No boot image, only an installer.
    None,
}

impl Format {
    pub const ALL: [Self; 4] = [Self::Iso, Self::Qcow2, Self::Raw, Self::None];

    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|known| known.as_str() == text)
    }

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Iso => "iso",
            Self::Qcow2 => "qcow2",
            Self::Raw => "raw",
            Self::None => "none",
        }
    }

    /// The file extension that the factory and the imager use. Raw images are fetched compressed
    /// with zstd, at about a tenth of their size.
    pub fn fetched_suffix(self) -> &'static str {
        match self {
            Self::Raw => "raw.zst",
            other => other.as_str(),
        }
    }

    /// The file extensions allowed for this format.
    fn suffixes(self) -> &'static [&'static str] {
        match self {
            Self::Iso => &[".iso", ".img"],
            Self::Qcow2 => &[".qcow2"],
            Self::Raw => &[".raw", ".img"],
            Self::None => &[],
        }
    }
}

impl fmt::Display for Format {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.as_str())
    }
}

/// A content type of a Proxmox storage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ContentKind {
    /// Images for a virtual CD-ROM drive.
    Iso,
    /// Images for import as a disk.
    Import,
}

impl ContentKind {
    /// Proxmox stores `.iso` and `.img` files as `iso` content, and other images as `import`.
    pub fn of(file_name: &str) -> Self {
        // Proxmox matches lowercase extensions only.
        match file_name.rsplit_once('.') {
            Some((_, "iso" | "img")) => Self::Iso,
            _ => Self::Import,
        }
    }

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Iso => "iso",
            Self::Import => "import",
        }
    }
}

impl fmt::Display for ContentKind {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.as_str())
    }
}

/// The longest file name that Proxmox accepts, in bytes.
const MAX_NAME_BYTES: usize = 255;

/// Normalises a file name as Proxmox does: drops the directory and replaces each unsupported
/// character with `_` (pve-storage 9.1, `Storage.pm`). The Proxmox client applies the same rule;
/// this copy only explains why a name is rejected.
fn normalised(name: &str) -> String {
    let name = name.rsplit(['/', '\\']).next().unwrap_or_default();
    name.chars()
        .map(|char| match char {
            'a'..='z' | 'A'..='Z' | '0'..='9' | '_' | '.' | '-' => char,
            _ => '_',
        })
        .collect()
}

/// Explains why a file name is invalid, if it is.
pub(super) fn name_error(name: &str, format: Format) -> Option<String> {
    let normal = normalised(name);
    if name.is_empty() || name.len() > MAX_NAME_BYTES {
        return Some(format!("A file name must have 1 to {MAX_NAME_BYTES} characters."));
    }
    if normal != name {
        return Some(format!(
            "Proxmox would rename the file to \"{normal}\". Use only letters, digits, \"_\", \
             \".\" and \"-\", without a directory."
        ));
    }
    if name.starts_with('.') || name.contains("..") {
        return Some("A file name must not start with a dot or contain \"..\".".to_owned());
    }
    let suffixes = format.suffixes();
    let fits = suffixes.iter().any(|suffix| name.len() > suffix.len() && name.ends_with(suffix));
    (!fits).then(|| {
        let is_compressed = [".xz", ".zst", ".gz"].iter().any(|end| name.ends_with(end));
        let hint = if is_compressed {
            " Proxmox cannot use compressed images, so the provider decompresses raw images before \
             the upload."
        } else {
            ""
        };
        format!(
            "With image_format \"{format}\", the file name must end with {}.{hint}",
            suffixes.join(" or ")
        )
    })
}

/// The volume ID: `STORAGE:iso/NAME`.
pub fn volid(storage: &str, file_name: &str) -> String {
    format!("{storage}:{}/{file_name}", ContentKind::of(file_name))
}

/// Whether `text` is a valid Proxmox storage ID.
pub(super) fn is_storage(text: &str) -> bool {
    text.len() >= 2
        && !text.contains("..")
        && text.starts_with(|char: char| char.is_ascii_alphabetic())
        && text.ends_with(|char: char| char.is_ascii_alphanumeric())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
}

/// Whether `text` is a valid Proxmox node name.
pub(super) fn is_node(text: &str) -> bool {
    let at_ends = |char: char| char.is_ascii_alphanumeric();
    text.len() <= 63
        && text.starts_with(at_ends)
        && text.ends_with(at_ends)
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn normalises_names_as_proxmox_does() {
        for (name, normal) in [
            ("talos-frr-v1.11.5-nocloud-amd64.iso", "talos-frr-v1.11.5-nocloud-amd64.iso"),
            ("a b+c.iso", "a_b_c.iso"),
            ("/srv/images/x.iso", "x.iso"),
            ("c:\\x.iso", "x.iso"),
            ("ü.iso", "_.iso"),
        ] {
            assert_eq!(normalised(name), normal);
        }
    }

    #[test]
    fn rejects_invalid_file_names() {
        for (name, format, good) in [
            ("x.iso", Format::Iso, true),
            ("x.img", Format::Iso, true),
            ("x.qcow2", Format::Qcow2, true),
            ("x.raw", Format::Raw, true),
            ("x.img", Format::Raw, true),
            ("x.iso", Format::Qcow2, false),
            ("x.raw.xz", Format::Raw, false),
            ("x.raw.zst", Format::Raw, false),
            ("x y.iso", Format::Iso, false),
            (".iso", Format::Iso, false),
            (".x.iso", Format::Iso, false),
            ("x..iso", Format::Iso, false),
            ("../x.iso", Format::Iso, false),
            ("", Format::Iso, false),
        ] {
            assert_eq!(name_error(name, format).is_none(), good, "{name} {format}");
        }
        assert!(name_error(&format!("{}.iso", "a".repeat(252)), Format::Iso).is_some());
    }

    #[test]
    fn volume_id_includes_the_content_type() {
        assert_eq!(volid("resources", "x.iso"), "resources:iso/x.iso");
        assert_eq!(volid("local", "x.qcow2"), "local:import/x.qcow2");
        assert_eq!(volid("local", "x.raw"), "local:import/x.raw");
        assert_eq!(volid("local", "x.img"), "local:iso/x.img");
    }

    #[test]
    fn validates_storage_ids_and_node_names() {
        assert!(is_storage("rbd-vm") && is_storage("local") && is_storage("a.b_c1"));
        assert!(!is_storage("1a") && !is_storage("a-") && !is_storage("") && !is_storage("a:b"));
        assert!(!is_storage("a..b") && !is_storage("../a") && !is_storage("a/b"));
        assert!(!is_node("") && !is_node("..") && !is_node("a/b"));
        assert!(is_node("pve01") && is_node("a") && !is_node("pve.example") && !is_node("-a"));
    }
}
