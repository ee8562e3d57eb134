//! Names and file formats that the planner and the helper share.
//!
//! The helper depends on this crate and not on the planner, so a change to the planner does not
//! rebuild it. Like the planner, this crate must never do I/O, read a clock, draw randomness, log,
//! or be async.

#![expect(missing_docs, reason = "items whose name says everything have no doc comment")]

pub mod backup;
pub mod digest;
pub mod duration;
pub mod endpoint;
pub mod error;
pub mod etcd;
pub mod generation;
mod keywords;
pub mod leave;
pub mod metrics;
pub mod name;
pub mod pki;
#[cfg(test)]
mod properties;
pub mod report;
pub mod system_user;
pub mod terminal;
pub mod text;
pub mod timestamp;
pub mod unit_state;
