//! The steps of an apply, and their descriptions.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::{
    desired::Tagged,
    file::{Bytes, VolumeKey},
    imager::ImagerOutput,
};

/// One action of an apply. Every step is safe to repeat and to interrupt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    /// Registers the schematic with the factory.
    EnsureSchematic {
        factory: String,
        /// The ID that the factory is expected to return.
        id: String,
    },
    /// Fetches the image and computes its hash.
    FetchImage {
        origin: Origin,
        /// Whether to cache the image. Otherwise only its checksum is kept.
        keeps_bytes: bool,
    },
    /// Runs the imager.
    Build { output: ImagerOutput, platform: String },
    /// Adopts an existing file of the right size. Writes nothing.
    AdoptFile(FilePlace),
    /// Uploads the image.
    Upload {
        place: FilePlace,
        /// Whether an existing file is overwritten.
        replaces: bool,
    },
    /// Has a node download the image and verify its checksum. Does nothing if a file with that
    /// checksum exists.
    DownloadByNode {
        place: FilePlace,
        /// Whether an existing file is deleted first.
        replaces: bool,
    },
    /// Pushes the installer that the imager built.
    PushInstaller {
        place: Tagged,
        /// Whether an existing tag is overwritten.
        replaces: bool,
    },
    /// Copies the factory's installer.
    CopyInstaller {
        from: String,
        place: Tagged,
        /// Whether an existing tag may be overwritten.
        replaces: bool,
    },
    /// Resolves the digest of the factory's installer, which the factory builds on the first
    /// request. Writes nothing.
    ResolveInstallerDigest { from: String },
    /// Pushes the image to a registry as an OCI artifact.
    PublishArtifact {
        place: Tagged,
        /// Whether an existing tag is overwritten.
        replaces: bool,
    },
    /// Adopts a tag that points to the desired image. Writes nothing.
    AdoptTag { place: Tagged, digest: String },
    /// Points a tag back to the recorded manifest, which the registry still has.
    RestoreTag { place: Tagged, digest: String },
    /// Writes the image to a file on this machine.
    WriteLocal {
        /// As configured in `local_file`.
        path: String,
    },
    /// Adopts a file on this machine that has the image's checksum. Writes nothing.
    AdoptLocal {
        /// As configured in `local_file`.
        path: String,
    },
    /// Removes a file on this machine that this resource wrote.
    RemoveLocal {
        /// As it was configured in `local_file`.
        path: String,
    },
    /// Removes an owned file that is no longer configured.
    RemoveFile {
        storage: String,
        /// The node to send the request to.
        node: String,
        /// `iso/NAME`.
        volume: String,
        /// Whether the removal affects all nodes.
        is_shared: bool,
    },
}

/// The destination of a file on a Proxmox storage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FilePlace {
    pub storage: String,
    /// The nodes that receive the file. A shared storage is written through the first one.
    pub nodes: Vec<String>,
    /// All nodes see the same files.
    pub is_shared: bool,
    /// `iso/NAME`.
    pub volume: String,
    /// The expected build. It may be unknown at plan time, but is always known when the step runs.
    pub bytes: Option<Bytes>,
}

impl FilePlace {
    /// The location that a run records in its journal before it writes the file.
    pub fn key(&self) -> VolumeKey {
        let node = if self.is_shared { None } else { self.nodes.first() };
        VolumeKey {
            storage: self.storage.clone(),
            node: node.cloned().unwrap_or_default(),
            volume: self.volume.clone(),
        }
    }

    /// `STORAGE:iso/NAME`.
    pub fn volid(&self) -> String {
        format!("{}:{}", self.storage, self.volume)
    }
}

/// Where an image is fetched from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Origin {
    /// The image's URL at a factory.
    Factory(String),
    /// An OCI artifact, as `REPOSITORY@DIGEST`.
    Artifact(String),
    /// A file on this machine.
    Path(String),
    /// The source of a copy: its local file, OCI artifact or URL, whichever is available.
    Handle,
}

/// The result of a step.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StepOutcome {
    /// Whether the step wrote anything.
    pub is_changed: bool,
    /// The checksum and size of a fetched or built image.
    pub bytes: Option<Bytes>,
    /// The manifest digest after a push or copy.
    pub digest: Option<String>,
}

impl Step {
    /// Steps of one stage may run concurrently. A later stage waits for a new observation.
    pub fn stage(&self) -> u8 {
        match self {
            Self::EnsureSchematic { .. } => 0,
            Self::FetchImage { .. } | Self::Build { .. } => 1,
            // The registry comes first, so that storages receive the build that it ends up with.
            Self::PublishArtifact { .. } | Self::PushInstaller { .. } => 2,
            Self::RemoveFile { .. } | Self::RemoveLocal { .. } => 4,
            _ => 3,
        }
    }

    /// Steps of one lane run sequentially, because they share a build host or a node's storage.
    pub fn lane(&self) -> String {
        match self {
            Self::EnsureSchematic { .. } | Self::FetchImage { .. } => "factory".to_owned(),
            Self::Build { .. } => "builder".to_owned(),
            Self::AdoptFile(place)
            | Self::Upload { place, .. }
            | Self::DownloadByNode { place, .. } => {
                format!("{} {}", place.storage, place.nodes.join(","))
            }
            Self::RemoveFile { storage, node, .. } => format!("{storage} {node}"),
            Self::PushInstaller { place, .. }
            | Self::CopyInstaller { place, .. }
            | Self::PublishArtifact { place, .. }
            | Self::AdoptTag { place, .. }
            | Self::RestoreTag { place, .. } => place.to_string(),
            Self::ResolveInstallerDigest { from } => from.clone(),
            Self::WriteLocal { path } | Self::AdoptLocal { path } | Self::RemoveLocal { path } => {
                path.clone()
            }
        }
    }
}

/// The steps of the earliest stage, which may run now.
pub fn wave(steps: &[Step]) -> Vec<Step> {
    let first = steps.iter().map(Step::stage).min();
    steps.iter().filter(|step| Some(step.stage()) == first).cloned().collect()
}

/// `a`, `a and b`, `a, b and c`.
pub fn listed(words: &[String]) -> String {
    match words {
        [] => String::new(),
        [one] => one.clone(),
        [most @ .., last] => format!("{} and {last}", most.join(", ")),
    }
}

impl fmt::Display for FilePlace {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shared = if self.is_shared { " (shared)" } else { "" };
        write!(formatter, "{} on {}{shared}", self.volid(), listed(&self.nodes))
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Factory(url) => formatter.write_str(url),
            Self::Artifact(reference) => formatter.write_str(reference),
            Self::Path(path) => formatter.write_str(path),
            Self::Handle => formatter.write_str("the source artifact"),
        }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let instead = |replaces: &bool| {
            if *replaces { ", replacing the existing one" } else { "" }
        };
        match self {
            Self::EnsureSchematic { factory, id } => {
                write!(formatter, "register schematic {id} with {factory}")
            }
            Self::FetchImage { origin, keeps_bytes: true } => {
                write!(formatter, "fetch the image from {origin}")
            }
            Self::FetchImage { origin, .. } => {
                write!(formatter, "compute the checksum of the image from {origin}")
            }
            Self::Build { output, platform } => {
                let what = match output {
                    ImagerOutput::Iso => "ISO",
                    ImagerOutput::Disk => "disk image",
                    ImagerOutput::Installer => "installer",
                };
                write!(formatter, "build the {what} for {platform}")
            }
            Self::AdoptFile(place) => {
                write!(formatter, "adopt {place} if its size matches the image")
            }
            Self::Upload { place, replaces } => {
                write!(formatter, "upload {place}{}", instead(replaces))
            }
            Self::DownloadByNode { place, replaces } => {
                write!(formatter, "download {place} directly from the factory{}", instead(replaces))
            }
            Self::PushInstaller { place, replaces } => {
                write!(formatter, "push the installer to {place}{}", instead(replaces))
            }
            Self::CopyInstaller { from, place, .. } => {
                write!(formatter, "copy the installer {from} to {place}")
            }
            Self::ResolveInstallerDigest { from } => {
                write!(formatter, "resolve the digest of installer {from}")
            }
            Self::PublishArtifact { place, replaces } => {
                write!(formatter, "push the image to {place}{}", instead(replaces))
            }
            Self::AdoptTag { place, digest } => {
                write!(formatter, "adopt tag {place}, which points to {digest}")
            }
            Self::RestoreTag { place, digest } => {
                write!(formatter, "restore tag {place} to {digest}")
            }
            Self::WriteLocal { path } => write!(formatter, "write the image to {path}"),
            Self::AdoptLocal { path } => {
                write!(formatter, "adopt {path} if its checksum matches the image")
            }
            Self::RemoveLocal { path } => write!(formatter, "remove {path}"),
            Self::RemoveFile { storage, node, volume, is_shared } => {
                let shared = if *is_shared { " (shared)" } else { "" };
                write!(formatter, "remove {storage}:{volume} on {node}{shared}")
            }
        }
    }
}
