//! What an etcd is that this provider did not make: whose it is, and the way to take it over.

mod stranger;
mod tool;

pub use stranger::Stranger;
pub use tool::Tool;
