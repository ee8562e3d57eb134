//! Stories that take long, or need what takes minutes to build: `cargo lab soak` tells them.

mod api_servers;
mod cases;
mod changes;
mod guides;
mod kms;
mod new_vms;
mod other_ca;
mod random;
mod releases;
