//! The manual and its examples, followed as a user would.

pub(crate) mod examples;
pub(crate) mod fleet;
pub(crate) mod guide_blocks;
pub(crate) mod installation;
mod plans;
mod production;
pub(crate) mod quickstart;
