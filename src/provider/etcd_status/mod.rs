//! How all clusters are: for a person at a terminal, and for configurations.

mod gather;
mod object;
mod source;
mod states;

pub(crate) use gather::{Asked, Reach, gather};
pub(crate) use object::Depth;
pub(crate) use source::EtcdStatus;
pub(crate) use states::{Error as StateError, objects_of_state};
