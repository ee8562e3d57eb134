//! What provider and helper send each other, generated from `proto/node.proto`.
//!
//! The client is in the crate `host` and the server in `node`, so that neither links the other.

#![expect(
    missing_docs,
    clippy::allow_attributes_without_reason,
    clippy::pedantic,
    reason = "generated; the comments are in proto/"
)]

include!("gen/node.rs");
