//! Turns desired and observed state into a plan.
//!
//! The planner is pure: the same input gives the same plan on any machine at any time. It receives
//! everything that it knows as facts, and returns steps as data that can be printed, compared and
//! checked. It must never do I/O, read a clock, use randomness, log, or be async.

mod access;
pub mod address;
mod admission;
pub mod archives;
pub mod check;
pub mod consent;
pub mod creation;
mod drop_in;
pub mod duration;
pub mod etcd_backup_schedule;
pub mod etcd_client_certificate;
pub mod etcd_cluster;
pub mod etcd_discovery;
pub mod etcd_status;
pub mod etcd_step_ca;
pub mod facts;
mod finding;
#[cfg(test)]
mod fixture;
pub mod issuer;
pub mod item;
pub mod near;
pub mod node;
pub mod observed;
pub mod on_hosts;
pub mod options;
mod place;
mod program;
pub mod release;
pub mod rendered;
mod renewal;
pub mod roots;
pub mod space;
mod steady;
mod step;
mod stored;
pub mod talos_artifact;
pub mod version;

pub use formats::{backup, name, problem, system_user, text, timestamp};
