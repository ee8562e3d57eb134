//! Rolling restarts, and what must precede them.

pub(crate) mod prepare_upgrade;
pub(crate) mod restart_on_request;
pub(crate) mod rolling_restart;
