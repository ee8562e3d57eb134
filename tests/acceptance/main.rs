//! The provider as users run it: real CLIs, real hosts, real etcd and step-ca.
//!
//! Needs root and boots hosts; run by `cargo lab test acceptance`.

mod access;
mod attacks;
mod backup_key;
mod backups;
mod commands;
mod lifecycle;
mod manual;
mod migration;
mod operations;
mod pki;
mod production;
mod soak;
mod takeover;
mod transport;
