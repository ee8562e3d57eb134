//! Slow or resource-intensive scenarios. `cargo lab soak` runs them.

mod artifacts;
mod clusters;
mod credentials;
mod guide;
mod imager;
mod modules;
mod networks;
mod overrides;
mod plans;
mod releases;
mod state;
