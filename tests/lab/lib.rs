//! Real hosts and upstream binaries for tests, the demo and benchmarks, as a library and as `cargo
//! lab`.
//!
//! A host is a Debian root booted by systemd-nspawn, with real systemd and sshd and its own address
//! on a bridge without an uplink. The binaries (etcd, step-ca, tofu) are downloaded or built from
//! source once, and cached. Hosts need root on a Debian-like Linux. The lab installs missing
//! prerequisites, removes the leftovers of killed runs, and touches nothing else.
//!
//! The lab knows nothing about the provider's behaviour: all expectations are in the tests.

// Its unit tests need Linux.
#![cfg(any(target_os = "linux", not(test)))]
#![allow(missing_docs, reason = "self-explanatory items need no doc comment")]

pub mod alone;
pub mod archive;
pub mod base;
pub mod bench;
pub mod bridge;
pub mod bucket;
pub mod build_host;
pub mod cgroup;
mod change;
pub mod cli;
pub mod clients;
pub mod command;
pub mod credentials;
pub mod demo;
mod dependencies;
mod enter;
pub mod home;
pub mod host;
pub mod lab;
pub mod link;
pub mod loopback;
pub mod machine;
pub mod mirror;
pub mod overlay;
mod package;
pub mod platform;
pub mod prebuilt;
pub mod preflight;
pub mod prerequisite;
pub mod pristine;
pub mod process;
pub mod program;
pub mod progress;
pub mod provider;
pub mod record;
pub mod release;
pub mod repository;
pub mod root;
pub mod run;
pub mod soak;
pub mod spec;
pub mod stage;
pub mod suite;
pub mod talos;
pub mod tier;
pub mod times;
pub mod upstream;
pub mod vm;
pub mod workspace;
pub mod workstation;

pub use base::Release;
pub use bridge::Family;
pub use home::Home;
pub use host::Host;
pub use lab::Lab;
pub use spec::{Access, HostSpec, Spec};
