//! How the provider reaches hosts, and what it sends them.

pub(crate) mod delivery;
pub(crate) mod downloads;
pub(crate) mod logins;
pub(crate) mod programs;
pub(crate) mod ssh;
