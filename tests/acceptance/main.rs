//! The provider as users run it: real CLIs, real hosts, real etcd and step-ca.
//!
//! Needs root and boots hosts; run by `cargo lab test acceptance`.

mod attacks;
mod authority;
mod backup_faults;
mod backup_key;
mod backups;
mod bad_input;
mod builds;
mod certificates;
mod clients;
mod data;
mod delivery;
mod downloads;
mod drift;
mod examples;
mod faults;
mod fleet;
mod full;
mod installation;
mod joining;
mod killed;
mod logins;
mod lost_ca;
mod members;
mod names;
mod nodes;
mod own_ca;
mod ownership;
mod peers;
mod plans;
mod ports;
mod programs;
mod quickstart;
mod reboots;
mod rejoin;
mod renewal;
mod secrets;
mod sharing;
mod sight;
mod soak;
mod ssh;
mod standbys;
mod surroundings;
mod takeover;
mod upgrades;
