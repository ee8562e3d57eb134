//! Images made by a builder in a container, and sent to the caller.
//!
//! No resource needs a build on this host once it was read, so none has an owner in the ledger: what lies
//! below `/var/lib/etcd-node/builds` is ours by its place alone, and goes with the build.

mod build;
mod engine;
mod event;
mod line;
mod process;
mod progress;
mod request;
mod workspace;

pub(crate) use build::{Built, build};
pub(crate) use engine::probe;
pub(crate) use event::{Events, Stream};

#[cfg(test)]
mod fake_engine;
#[cfg(test)]
mod tests;
