//! Identifies etcd members that this provider does not manage, and works out how to take them over.

mod authority;
mod cluster;
mod member;
mod tool;

pub use authority::UnmanagedCa;
pub use cluster::{UnmanagedCluster, clusters, undiscovered_hosts};
pub use member::UnmanagedMember;
pub use tool::Tool;
