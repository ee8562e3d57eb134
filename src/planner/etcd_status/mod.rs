//! What a person on call wants to know of clusters and CAs, as text and as a page.
//!
//! Made from the same facts as a plan. It asks no host and changes nothing.

mod authority;
mod cluster;
mod diagnosis;
#[cfg(test)]
mod fixture;
mod fleet;
mod grid;
mod health;
mod instant;
mod page;
mod table;
mod words;

pub use authority::Authority;
pub use cluster::{Attached, Backup, Cluster, Expiry, Member};
pub use diagnosis::{Finding, diagnose, diagnosis};
pub use fleet::Fleet;
pub use health::{Health, Problem};
pub use instant::Instant;
pub use page::page;
pub use table::{details, table};
