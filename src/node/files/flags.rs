//! Flags that only Linux has. The helper runs nowhere else, but the simulation links this crate on
//! every system.

use rustix::fs::{AtFlags, OFlags, StatVfsMountFlags};

cfg_select! {
    target_os = "linux" => {
        pub(crate) const PATH: OFlags = OFlags::PATH;
        pub(crate) const EMPTY_PATH: AtFlags = AtFlags::EMPTY_PATH;
        pub(crate) const NOEXEC: StatVfsMountFlags = StatVfsMountFlags::NOEXEC;
    }
    _ => {
        pub(crate) const PATH: OFlags = OFlags::empty();
        pub(crate) const EMPTY_PATH: AtFlags = AtFlags::empty();
        pub(crate) const NOEXEC: StatVfsMountFlags = StatVfsMountFlags::empty();
    }
}
