//! A real registry and a real Image Factory on this machine, for tests.
//!
//! The lab installs the binaries.
//! Everything listens on loopback, waits for conditions instead of sleeping, and stops when
//! dropped.
//!
//! The factory cannot build images here, because its inputs take gigabytes. [`Factory`] therefore
//! proxies the real one and substitutes stand-ins for builds. All other responses are real.

#![allow(missing_docs, reason = "self-explanatory items need no doc comment")]

mod catalog;
mod cosign;
mod cut;
mod factory;
mod front;
mod http;
mod layout;
mod process;
mod registry_server;
mod stand_in;
mod token;

pub use catalog::{Catalog, Extension, Overlay, Release};
pub use cut::Cut;
pub use factory::Factory;
pub use front::{Fault, Front};
pub use layout::{Layer, docker_archive, layer, layout};
pub use registry_server::{Login, Options, PASSWORD, RegistryServer, USER};
pub use stand_in::StandIn;
pub use token::IDENTITY;
