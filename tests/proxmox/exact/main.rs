//! Byte-exact tests of the behaviour that Proxmox VE clients commonly get wrong.

mod form;
mod raw;
mod refusals;
