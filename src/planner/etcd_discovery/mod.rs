//! What an etcd is that this provider did not make: whose it is, and the way to take it over.

mod foreign;
mod stranger;
mod tool;

pub use foreign::{Foreign, clusters, unseen_hosts};
pub use stranger::Stranger;
pub use tool::Tool;
