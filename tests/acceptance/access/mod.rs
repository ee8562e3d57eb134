//! Who can reach the data and the secrets.

pub(crate) mod clients;
pub(crate) mod rbac;
pub(crate) mod secrets;
