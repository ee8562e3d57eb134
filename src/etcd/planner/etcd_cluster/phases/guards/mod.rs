//! Phases that stop a plan before it changes anything.

pub(crate) mod check_ports;
pub(crate) mod detect_split_brain;
pub(crate) mod verify_hosts;
