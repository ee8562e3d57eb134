//! The commands for single keys: `history` reads their past, and `undo` writes it back. The rules
//! are in [`planner::undo`].

mod cluster;
pub(super) mod history;
mod source;
pub(super) mod undo;
