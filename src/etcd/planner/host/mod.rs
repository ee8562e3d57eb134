//! Files, units, permissions and disk space on a host.

pub mod conventional_home;
pub mod disk_space;
pub(crate) mod drop_in;
pub(crate) mod expected;
pub(crate) mod firewall;
pub mod item;
pub mod layout;
pub(crate) mod loaded;
pub(crate) mod managed;
pub(crate) mod paths;
pub(crate) mod permissions;
pub mod rendered_file;
pub(crate) mod unmanaged;
