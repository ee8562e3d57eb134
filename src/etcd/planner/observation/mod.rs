//! Facts observed on hosts, and their encoding in the private state.

pub mod facts;
mod machine;
pub mod observed;
pub mod previous_ca;

pub use formats::generation;
