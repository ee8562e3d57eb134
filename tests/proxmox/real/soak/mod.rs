//! Slow or resource-intensive scenarios. `cargo lab soak` runs them.

mod download;
mod lists;
mod upload;
