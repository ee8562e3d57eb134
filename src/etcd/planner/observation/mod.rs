//! Facts observed on hosts, and their encoding in the private state.

pub mod facts;
pub mod holdings;
mod machine;
pub mod observed;

pub use formats::generation;
