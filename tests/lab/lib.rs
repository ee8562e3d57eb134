//! Real hosts and upstream binaries for tests, the demo and benchmarks, as a library and as `cargo
//! lab`.
//!
//! A host is a Debian root booted by systemd-nspawn, with real systemd and sshd and its own address
//! on a bridge without an uplink. The binaries (etcd, step-ca, tofu) are downloaded or built from
//! source once, and cached. Hosts need a Debian-like Linux. As root, the lab installs missing
//! prerequisites. It removes the leftovers of killed runs, and touches nothing else.
//!
//! The lab knows nothing about the provider's behaviour: all expectations are in the tests.

// Its unit tests need Linux.
#![cfg(any(target_os = "linux", not(test)))]
#![allow(missing_docs, reason = "self-explanatory items need no doc comment")]

pub mod alone;
pub mod bench;
pub mod bucket;
pub mod command;
pub mod containers;
pub mod demo;
pub mod home;
pub mod install;
pub mod loopback;
mod mutex;
pub mod peers;
pub mod platform;
pub mod prerequisite;
pub mod process;
pub mod progress;
pub mod release;
pub mod repository;
pub mod rootless;
pub mod runner;
pub mod soak;
pub mod suite;
pub mod talos;
pub mod tier;
pub mod vm;

pub use containers::base::Release;
pub use containers::bridge::Family;
pub use containers::host::Host;
pub use containers::lab::Lab;
pub use containers::spec::{Access, HostSpec, Spec};
pub use home::Home;
