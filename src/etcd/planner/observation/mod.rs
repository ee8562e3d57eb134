//! Facts observed on hosts, and their encoding in the private state.

pub mod facts;
pub mod generation;
mod machine;
pub mod observed;
pub mod previous_ca;
