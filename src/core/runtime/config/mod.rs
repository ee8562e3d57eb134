//! Attributes and blocks that several resources have.

pub mod attributes;
pub mod change_plan;
pub use planning::config::nodes;
pub mod settings;
pub mod timeouts;
