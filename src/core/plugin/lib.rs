//! Terraform plugin protocol 5 for providers written in Rust.
//!
//! This crate implements the handshake, mutual TLS, all RPCs of `tfplugin5` 5.10 and go-plugin's
//! own services, and maps them to the traits in [`provider`]. It handles the wire format and knows
//! nothing about specific resources.
//!
//! It must never depend on etcd, SSH or Talos, open a network connection, or print anything but the
//! handshake line to standard output.

#![allow(missing_docs, reason = "self-explanatory items need no doc comment")]
#![allow(clippy::disallowed_methods, reason = "works on values of any schema")]

mod cli;
mod connection;
pub mod docs;
mod fit;
mod handshake;
mod listener;
mod log;
pub mod msgpack;
mod printable;
pub mod provider;
mod rpc;
mod server;
mod services;
mod tls;
mod to_wire;
mod typed;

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

pub use cli::Cli;
pub use handshake::is_started_by_core;
pub use server::{STACK_BYTES, serve};
pub use typed::Typed;
