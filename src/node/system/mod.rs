//! The host's operating system: accounts, commands, ports and systemd.

pub(crate) mod account;
pub(crate) mod command;
pub(crate) mod latency;
pub(crate) mod name_service;
pub(crate) mod port;
pub(crate) mod route;
pub(crate) mod unit;
