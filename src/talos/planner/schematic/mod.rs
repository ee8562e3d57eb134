//! Image Factory schematics and their IDs.
//!
//! The ID is the SHA-256 of the canonical YAML, so it can be computed offline. The sources are
//! image-factory v1.0.3 `pkg/schematic`, and the v1.5 reference for newer keys. Parsing is as
//! strict as the factory's, and also rejects input that the factory would silently drop.

mod node;
mod plain;
mod read;
mod write;

use std::fmt;

use formats::digest::sha256;
use serde::{Deserialize, Serialize};

use write::Tree;

/// The customisations of an image.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Schematic {
    /// The owning account. Only factories with accounts support it.
    pub owner: String,
    pub overlay: Overlay,
    pub embedded_machine_configuration: String,
    pub kernel_args: Vec<String>,
    pub meta: Vec<Meta>,
    /// Names of official system extensions; the order is part of the id.
    pub extensions: Vec<String>,
    pub bootloader: Bootloader,
    /// `None` means `if-safe`.
    pub enroll_keys: Option<EnrollKeys>,
    /// Whether to also enrol the well-known UEFI certificates.
    pub well_known_certificates: bool,
    /// The sector size of disk images in bytes, or 0 for the default.
    pub sector_size: u64,
}

/// Firmware and settings for a single-board computer.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Overlay {
    pub image: String,
    pub name: String,
    /// Serialized in natural key order.
    pub options: Vec<(String, Value)>,
}

/// One value in the META partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Meta {
    /// Tag of the value, such as 10 (network) or 12 (reserved for users).
    pub key: u8,
    pub value: String,
}

/// An arbitrary YAML value in the overlay's options.
#[derive(Clone, Debug, PartialEq)]
pub enum Value {
    Null,
    Bool(bool),
    Int(i64),
    /// An integer above `i64::MAX`.
    Uint(u64),
    Float(f64),
    /// In RFC 3339 format.
    Timestamp(String),
    Text(String),
    List(Vec<Self>),
    Map(Vec<(Self, Self)>),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Bootloader {
    /// Talos chooses the bootloader.
    #[default]
    Automatic,
    /// sd-boot for UEFI, GRUB for BIOS.
    DualBoot,
    SdBoot,
    Grub,
}

impl Bootloader {
    pub const ALL: [Self; 4] = [Self::Automatic, Self::DualBoot, Self::SdBoot, Self::Grub];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Automatic => "none",
            Self::DualBoot => "dual-boot",
            Self::SdBoot => "sd-boot",
            Self::Grub => "grub",
        }
    }
}

/// When the firmware enrols the Secure Boot keys.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum EnrollKeys {
    #[default]
    Off,
    /// On request from the boot menu.
    Manual,
    /// Automatically.
    Force,
}

impl EnrollKeys {
    pub const ALL: [Self; 3] = [Self::Off, Self::Manual, Self::Force];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::Manual => "manual",
            Self::Force => "force",
        }
    }
}

/// All errors found in a schematic.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))]
pub struct InvalidSchematic(pub Vec<ParseError>);

/// One error and its position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParseError {
    /// 1-based.
    pub line: usize,
    /// 1-based.
    pub column: usize,
    /// A lowercase sentence fragment.
    pub message: String,
}

impl fmt::Display for ParseError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { line, column, message } = self;
        write!(formatter, "line {line}, column {column}: {message}")
    }
}

/// 64 lowercase hexadecimal digits.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SchematicId(String);

impl SchematicId {
    pub fn parse(text: &str) -> Option<Self> {
        let is_hex = |byte: u8| byte.is_ascii_digit() || (b'a'..=b'f').contains(&byte);
        (text.len() == 64 && text.bytes().all(is_hex)).then(|| Self(text.to_owned()))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The first 8 digits, for file names and tags.
    pub fn short(&self) -> &str {
        &self.0[..8]
    }
}

impl fmt::Display for SchematicId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl Schematic {
    /// Parses YAML or JSON.
    ///
    /// # Errors
    ///
    /// [`InvalidSchematic`] lists every unknown field, duplicate key and wrong type with its
    /// position.
    pub fn parse(yaml: &str) -> Result<Self, InvalidSchematic> {
        read::read(yaml)
    }

    /// The YAML that the factory would serialize, from which the ID is hashed.
    pub fn canonical(&self) -> String {
        write::document(&self.tree())
    }

    /// The ID that a factory without accounts assigns.
    pub fn id(&self) -> SchematicId {
        SchematicId(sha256(self.canonical().as_bytes()))
    }

    fn tree(&self) -> Tree {
        let mut top = Vec::new();
        if !self.owner.is_empty() {
            top.push(("owner", Tree::text(&self.owner)));
        }
        if self.overlay != Overlay::default() {
            top.push(("overlay", self.overlay.tree()));
        }
        top.push(("customization", self.customization()));
        Tree::map(top)
    }

    fn customization(&self) -> Tree {
        let texts =
            |texts: &[String]| Tree::List(texts.iter().map(|text| Tree::text(text)).collect());
        let mut fields = Vec::new();
        if !self.embedded_machine_configuration.is_empty() {
            let text = Tree::text(&self.embedded_machine_configuration);
            fields.push(("embeddedMachineConfiguration", text));
        }
        if !self.kernel_args.is_empty() {
            fields.push(("extraKernelArgs", texts(&self.kernel_args)));
        }
        if !self.meta.is_empty() {
            let entry = |meta: &Meta| {
                Tree::map([
                    ("key", Tree::Plain(meta.key.to_string())),
                    ("value", Tree::text(&meta.value)),
                ])
            };
            fields.push(("meta", Tree::List(self.meta.iter().map(entry).collect())));
        }
        if !self.extensions.is_empty() {
            let extensions = Tree::map([("officialExtensions", texts(&self.extensions))]);
            fields.push(("systemExtensions", extensions));
        }
        if self.bootloader != Bootloader::Automatic {
            fields.push(("bootloader", Tree::text(self.bootloader.as_str())));
        }
        let mut secure_boot = Vec::new();
        if let Some(keys) = self.enroll_keys {
            secure_boot.push(("enrollKeys", Tree::text(keys.as_str())));
        }
        if self.well_known_certificates {
            secure_boot.push(("includeWellKnownCertificates", Tree::Plain("true".to_owned())));
        }
        if !secure_boot.is_empty() {
            fields.push(("secureboot", Tree::map(secure_boot)));
        }
        if self.sector_size != 0 {
            let size = Tree::Plain(self.sector_size.to_string());
            fields.push(("diskImage", Tree::map([("sectorSize", size)])));
        }
        Tree::map(fields)
    }
}

impl Overlay {
    fn tree(&self) -> Tree {
        let mut fields = vec![("image", Tree::text(&self.image)), ("name", Tree::text(&self.name))];
        if !self.options.is_empty() {
            let options = self.options.iter();
            let options = options.map(|(name, value)| (Value::Text(name.clone()), value.clone()));
            fields.push(("options", Tree::from(&Value::Map(options.collect()))));
        }
        Tree::map(fields)
    }
}

#[cfg(test)]
mod tests;
