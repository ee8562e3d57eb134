//! The procedures of four guides, with the commands that their pages and the hints print.

mod certificates;
mod copies;
mod dead_host;
mod lost_ca;
mod lost_data;
mod lost_hosts;
mod machines;
mod members;
mod operator;
