//! What the planners of both products share. Like them, it is pure.

#![allow(missing_docs, reason = "some names need no explanation")]

pub mod config;
pub mod fact;
pub mod private_state;
pub mod text;
