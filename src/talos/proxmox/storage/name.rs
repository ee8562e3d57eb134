//! Normalises and validates file names as the server does (`normalize_content_filename` and the
//! extension patterns of pve-storage, `src/PVE/Storage.pm`).

use std::{fmt, str::FromStr};

/// A content type of a storage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ContentKind {
    /// Boot images for a CD drive: `.iso`, `.img`.
    Iso,
    /// Disk images to import: `.qcow2`, `.raw`, `.vmdk`, `.ova`.
    Import,
}

impl ContentKind {
    /// The API's name for the type, which is also the directory in a volume ID.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Iso => "iso",
            Self::Import => "import",
        }
    }

    /// The file extensions that the server accepts.
    pub fn extensions(self) -> &'static [&'static str] {
        match self {
            Self::Iso => &[".iso", ".img"],
            Self::Import => &[".qcow2", ".raw", ".vmdk", ".ova"],
        }
    }

    /// `STORAGE:KIND/NAME`, with the name normalised.
    pub fn volume_id(self, storage: &str, file_name: &str) -> String {
        format!("{storage}:{}/{}", self.as_str(), normalise_file_name(file_name))
    }
}

impl fmt::Display for ContentKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for ContentKind {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        [Self::Iso, Self::Import].into_iter().find(|kind| kind.as_str() == text).ok_or(())
    }
}

/// The server would reject the file name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NameError {
    #[error("the name has {length} characters, but the limit is 255")]
    TooLong { length: usize },
    /// The extension is wrong, or nothing precedes it.
    #[error("a file of content type {kind} must be named *{}", kind.extensions().join(", *"))]
    Extension { kind: ContentKind },
}

/// The name under which the server stores a file: without a directory, and with `_` for every
/// character except ASCII letters, digits, `_`, `.` and `-`.
pub fn normalise_file_name(name: &str) -> String {
    let name = name.trim_suffix('\n');
    let name = name.rsplit(['/', '\\']).next().unwrap_or(name);
    name.chars()
        .map(
            |letter| {
                if letter.is_ascii_alphanumeric() || "_.-".contains(letter) { letter } else { '_' }
            },
        )
        .collect()
}

/// Checks that the server would accept this name for this content type.
pub fn check_file_name(kind: ContentKind, name: &str) -> Result<(), NameError> {
    let length = name.chars().count();
    if length > 255 {
        return Err(NameError::TooLong { length });
    }
    let name = normalise_file_name(name);
    // Extensions are case-sensitive only for disk images.
    let compared = match kind {
        ContentKind::Import => name.clone(),
        ContentKind::Iso => name.to_ascii_lowercase(),
    };
    let fits = kind
        .extensions()
        .iter()
        .any(|extension| compared.len() > extension.len() && compared.ends_with(extension));
    if fits { Ok(()) } else { Err(NameError::Extension { kind }) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn normalises_names_as_the_server_does() {
        for (given, kept) in [
            ("talos-v1.11.5.iso", "talos-v1.11.5.iso"),
            ("a b+c.iso", "a_b_c.iso"),
            ("../x/y.iso", "y.iso"),
            ("c:\\images\\y.iso", "y.iso"),
            ("größe.iso", "gr__e.iso"),
            ("y.iso\n", "y.iso"),
        ] {
            assert_eq!(normalise_file_name(given), kept);
        }
        assert_eq!(ContentKind::Iso.volume_id("resources", "a b.iso"), "resources:iso/a_b.iso");
    }

    #[test]
    fn rejects_names_that_the_server_rejects() {
        assert_eq!(check_file_name(ContentKind::Iso, "x.ISO"), Ok(()));
        assert_eq!(check_file_name(ContentKind::Import, "x.qcow2"), Ok(()));
        let extension = |kind| Err(NameError::Extension { kind });
        assert_eq!(check_file_name(ContentKind::Import, "x.QCOW2"), extension(ContentKind::Import));
        assert_eq!(check_file_name(ContentKind::Iso, ".iso"), extension(ContentKind::Iso));
        assert_eq!(
            check_file_name(ContentKind::Iso, "nocloud-amd64.raw.xz"),
            extension(ContentKind::Iso)
        );
        let long = format!("{}.iso", "x".repeat(252));
        assert_eq!(
            check_file_name(ContentKind::Iso, &long),
            Err(NameError::TooLong { length: 256 })
        );
    }
}
