//! The attributes that several resources share.

#![allow(missing_docs, reason = "the doc comments of a model are the descriptions in its schema")]

pub mod cluster_handle;
pub mod common;
pub mod issuer_handle;

pub use planning::config::{
    address, descriptions, duration, endpoint, node, nodes, reports, shell, suggestion, timeouts,
};
