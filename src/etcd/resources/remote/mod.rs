//! Work on hosts through the helper: connections, locks, facts and binaries.

pub(crate) mod archives;
pub(crate) mod binaries;
pub(crate) mod connections;
pub(crate) mod copies;
pub(crate) mod credentials;
pub(crate) mod facts;
pub(crate) mod hosts;
pub(crate) mod requests;
pub(crate) mod session;
