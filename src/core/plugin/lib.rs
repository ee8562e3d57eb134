//! Terraform plugin protocol 5 for providers written in Rust.
//!
//! This crate implements the handshake, mutual TLS, all RPCs of `tfplugin5` 5.10 and go-plugin's
//! own services, and maps them to the traits in [`provider`]. It handles the wire format and knows
//! nothing about specific resources.
//!
//! It must never depend on etcd, SSH or Talos, open a network connection, or print anything but the
//! handshake line to standard output.

#![allow(missing_docs, reason = "self-explanatory items need no doc comment")]

mod cli;
mod connection;
mod diagnostic;
pub mod docs;
mod fit;
mod handshake;
pub mod json;
mod listener;
mod log;
pub mod msgpack;
mod number;
mod path;
mod printable;
pub mod provider;
mod rpc;
mod schema;
mod server;
mod services;
mod tls;
mod types;
mod value;

#[allow(
    warnings,
    clippy::all,
    clippy::pedantic,
    reason = "generated from proto/"
)]
#[rustfmt::skip]
#[path = "gen/tfplugin5.rs"]
pub mod tfplugin5;

#[allow(
    warnings,
    clippy::all,
    clippy::pedantic,
    reason = "generated from proto/"
)]
#[rustfmt::skip]
#[path = "gen/plugin.rs"]
pub mod go_plugin;

#[allow(
    warnings,
    clippy::all,
    clippy::pedantic,
    reason = "generated from proto/"
)]
#[rustfmt::skip]
#[path = "gen/health.rs"]
pub mod health;

pub use cli::Cli;
pub use diagnostic::{Diagnostic, Diagnostics, Severity};
pub use handshake::is_started_by_core;
pub use number::Number;
pub use path::Path;
pub use schema::{Attribute, Block, Mode, NestedBlock, Nesting, Schema};
pub use server::serve;
pub use types::{InvalidType, Object, Type};
pub use value::{Refinement, Value};
