//! A client for OCI registries that uses the credentials of Docker and Podman.
//!
//! [`Registries`] pushes Docker archives and OCI layouts ([`Image::open`]) without overwriting
//! other content unless allowed to ([`Registries::push`]), copies images between registries, and
//! stores files as artifacts. Blobs are streamed, so memory use does not depend on their size.
//!
//! Out of scope: running, modifying or deleting images, signatures, referrers, and any knowledge of
//! what an image is for.

#![allow(missing_docs, reason = "self-explanatory items need no doc comment")]

mod artifact;
mod blob;
mod challenge;
mod client;
mod content;
mod credentials;
mod digest;
mod endpoint;
mod error;
mod export;
mod image;
mod manifest;
mod progress;
#[cfg(test)]
mod properties;
mod push;
mod reference;
mod response;
mod source;
mod tag;
mod token;

pub use artifact::{Artifact, FoundArtifact, TITLE, hash};
pub use client::{Registries, Settings};
pub use credentials::{Credentials, CredentialsError, CredentialsFileError, HelperError, Keychain};
pub use digest::{Digest, DigestError, Hasher};
pub use error::{Error, ImageError, RequestContext};
pub use export::PlatformImage;
pub use image::Image;
pub use manifest::{
    Body, Descriptor, ImageManifest, Index, Manifest, ManifestError, Platform, media_type,
};
pub use progress::{Progress, Transferred};
pub use push::{Outcome, Pushed};
pub use reference::{Reference, ReferenceError, Repository};
pub use response::is_transient;
pub use secret::Secret;
pub use tag::Found;
