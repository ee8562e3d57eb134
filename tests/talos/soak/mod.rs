//! Slow or resource-intensive scenarios, which `cargo lab soak` runs.

mod builders;
mod builds;
mod cluster_identity;
mod concurrency;
mod faults;
mod formats;
mod imager;
mod killed;
mod logins;
mod rejections;
mod saved_plans;
mod sharing;
