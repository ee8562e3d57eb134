//! Uploads, and downloads by a node.

pub(crate) mod distribute;
pub(crate) mod download;
pub(crate) mod leftover;
pub(crate) mod source;
pub(crate) mod upload;
