//! The commands for single keys: `history` reads their past, and `undo` writes it back. The rules
//! are in [`planner::undo`].

mod backups;
pub(super) mod history;
mod past;
pub(super) mod undo;
mod writer;
