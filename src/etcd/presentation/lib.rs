//! Renders the planner's status reports for terminals and browsers, and generates the monitoring
//! configuration.
//!
//! This crate only formats. It performs no I/O, and the planner decides what is healthy.

pub mod backups;
#[cfg(test)]
mod fixture;
mod grid;
pub mod history;
pub mod html;
pub mod logs;
pub mod monitoring;
mod tables;
pub mod terminal;
pub mod undo;
pub mod usage;
