//! The gRPC server that the provider calls over standard input and output.

mod in_flight;
mod serve;
mod service;
mod stdio;
mod summary;

pub use serve::serve;
#[cfg(test)]
pub(crate) use service::Service;
