//! The gRPC server that the provider calls over standard input and output.

mod call;
mod commands;
mod dispatch;
mod image;
mod in_flight;
mod locks;
mod member;
mod restore;
mod serve;
mod service;
mod stdio;
mod summary;
mod upload;

pub(crate) use serve::serve;
#[cfg(test)]
pub(crate) use service::Service;
