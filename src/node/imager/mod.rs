//! Builds images in a container and streams them to the caller.
//!
//! No resource needs a build after it has been streamed, so builds have no owner in the ledger.
//! Everything under `/var/lib/etcd-node/builds` is managed, and is removed when its build ends.

mod build;
mod engine;
mod event;
mod line;
mod process;
mod progress;
mod request;
mod staged;
mod workspace;

pub(crate) use build::{Built, build};
pub(crate) use engine::probe;
pub(crate) use event::{Events, Stream};
pub(crate) use staged::Staged;

#[cfg(test)]
mod fake_engine;
#[cfg(test)]
mod tests;
