//! Upstream releases: supported versions, archives, checksums and installed binaries.

pub mod archive;
pub mod binaries;
pub mod checksums;
pub mod tools;
pub mod version;
