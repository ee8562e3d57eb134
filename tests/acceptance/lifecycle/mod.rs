//! Plans, states and ownership, which all resources share.

pub(crate) mod bad_input;
pub(crate) mod builds;
pub(crate) mod ci;
pub(crate) mod killed;
pub(crate) mod ownership;
pub(crate) mod plans;
pub(crate) mod sharing;
pub(crate) mod sight;
