//! Names and file formats that the planner and the helper share.
//!
//! The helper depends on this crate and not on the planner, so a change to the planner does not
//! rebuild it. Like the planner, this crate must never do I/O, read a clock, draw randomness, log,
//! or be async.

#![expect(missing_docs, reason = "items whose name says everything have no doc comment")]

pub mod alarm;
pub mod backup;
pub mod ca;
pub mod configuration;
pub mod digest;
pub mod divergence;
pub mod domain;
pub mod duration;
pub mod endpoint;
pub mod error;
pub mod etcd_request;
pub mod generation;
pub mod health;
pub mod identity;
pub mod issuer;
mod keywords;
pub mod member;
pub mod metrics;
pub mod mutex;
pub mod name;
pub mod pem;
pub mod pin;
#[cfg(test)]
mod properties;
pub mod quorum;
pub mod revocation;
pub mod role;
pub mod system_user;
pub mod text;
pub mod timestamp;
pub mod unit_state;
