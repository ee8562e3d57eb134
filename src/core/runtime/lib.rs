//! What the resources of both products run on: the session, hosts, the executor and diagnostics.

#![allow(missing_docs, reason = "some names need no explanation")]

pub mod cache;
pub mod computed;
pub mod diagnostics;
pub mod executor;
pub mod hosts;
pub mod progress;
pub mod session;
pub mod setup;
pub mod ssh;
