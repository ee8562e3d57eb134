//! The desired contents of a host. The helper applies the items in order.

use std::collections::BTreeSet;

use formats::pki::serial::Serial;

use crate::{host::rendered_file::RenderedFile, name::Name};

/// One managed object on a host. Paths are absolute.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Item {
    /// A system user.
    User {
        name: String,
        /// The home directory, which is not created.
        home: &'static str,
        /// The primary group, which is created if it does not exist.
        group: &'static str,
    },
    /// A directory that is owned by root and shared by several resources.
    SharedDirectory {
        path: String,
        mode: u32,
    },
    /// A data directory. The ownership applies recursively.
    Data {
        path: String,
        user: String,
        group: &'static str,
    },
    File(RenderedFile),
    /// A symbolic link.
    Link {
        path: String,
        target: String,
        /// Whether it is a convenience link that several resources share. An unmanaged link at that
        /// path is left alone.
        is_convenience: bool,
    },
    /// Sets the ownership and mode of a managed file without changing its content.
    Owned {
        path: String,
        user: String,
        group: &'static str,
        mode: u32,
    },
    /// The files of the HTTP gateway, which the helper derives on the host.
    GatewayTrust {
        roots_path: String,
        /// The only name that the anchors permit.
        client_name: String,
        anchors_path: String,
        identity_path: String,
        /// The owner of the identity.
        user: String,
        group: &'static str,
    },
    /// A cluster's revocation list and its CRL, with these serial numbers added.
    Revocations {
        cluster: Name,
        serials: BTreeSet<Serial>,
        /// Only the CRL gets them, because the member's connections have yet to be closed.
        is_provisional: bool,
    },
    /// A file that must not exist.
    Absent(String),
    /// The copy of the helper that timers run.
    TimerHelper,
    /// Reloads systemd if a unit file has changed.
    Reload,
}
