//! Tests of the protocol layer, using a small sample provider with injectable faults.

mod action;
mod answers;
mod debug;
mod end;
mod faults;
mod handshake;
mod lines;
mod list_resource;
mod resource;
mod sample;
