//! Plans `talos_artifact` and `talos_artifact_copy`: the content of an image, its destinations, and
//! the steps that put it there.

#![allow(missing_docs, reason = "self-explanatory items need no doc comment")]

mod approval;
mod attribute;
mod catalog;
mod config;
mod desired;
mod extension;
mod file;
mod findings;
#[cfg(test)]
mod fixture;
mod imager;
mod import;
mod imported_file;
mod observed;
mod overlay;
mod plan;
mod platform;
#[cfg(test)]
mod properties;
mod read;
mod recorded;
mod reference;
mod release;
mod schematic;
mod step;
mod warnings;

pub use approval::first_unapproved_step;
pub use attribute::attribute;
pub use catalog::{FactoryCatalog, check_catalog};
pub use config::{
    BuilderConfig, Common, Config, CopyConfig, Handle, InstallerConfig, OverlayConfig,
    ProxmoxConfig,
};
pub use desired::{Desired, Installer, Source, StorageTarget, Tagged, Transfer};
pub use extension::{Lookup, look_up};
pub use file::{Bytes, ContentKind, Format, VolumeKey, volid};
pub use findings::{MODIFIED_FILE, Wait, forget_unreachable};
pub use imager::{
    ImagerInputs, ImagerLayout, ImagerOutput, ImagerOverlay, ImagerRun, default_base_installer,
    default_imager,
};
pub use import::check_imported;
pub use imported_file::ImportedFile;
pub use observed::{
    Absent, Observed, ObservedLocalFile, ObservedStorage, ObservedTag, Refused, schematic_key,
};
pub use overlay::check_overlay;
pub use plan::{
    Plan, Query, describe_creation, drift, kept_modified_files, plan, plan_removal, queries,
    sentences, status, tags,
};
pub use platform::{Architecture, PLATFORMS, Platform};
pub use read::FactoryInputs;
pub use recorded::{
    Recorded, RecordedFile, RecordedImage, RecordedInstaller, RecordedLocal, RecordedTag,
};
pub use reference::{
    FactoryUrl, PUBLIC_FACTORY, Variant, artifact_tag, default_tag, factory_installer, is_digest,
};
pub use release::{
    InvalidVersion, KubernetesVersion, TalosVersion, mismatch, suggest_available_version,
};
pub use schematic::{
    Bootloader, EnrollKeys, InvalidSchematic, Meta, Overlay, ParseError, Schematic, SchematicId,
    Value,
};
pub use step::{FilePlace, Origin, Step, StepOutcome, listed, wave};
