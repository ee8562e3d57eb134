//! What a host should have, as data: the helper makes it so, in the order given.

use crate::rendered::RenderedFile;

/// One thing on a host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Item {
    /// A system user in a group of its own or of others.
    User {
        /// Its name.
        name: String,
        /// Its home, which is not made.
        home: &'static str,
        /// Its group, made where there is none.
        group: &'static str,
    },
    /// A directory of root's that several owners use.
    SharedDirectory {
        /// Absolute path.
        path: String,
        /// Permission bits.
        mode: u32,
    },
    /// A directory with data, and everything in it.
    Data {
        /// Absolute path.
        path: String,
        /// Owner of all of it.
        user: String,
        /// Group of all of it.
        group: &'static str,
    },
    /// A file.
    File(RenderedFile),
    /// A link.
    Link {
        /// Absolute path.
        path: String,
        /// Where it leads.
        target: String,
        /// A name that people look for, with several owners: a foreign one stays.
        is_courtesy: bool,
    },
    /// Gives a file of the owner to a user, and leaves its content.
    Owned {
        /// Absolute path.
        path: String,
        /// Owner.
        user: String,
        /// Group.
        group: &'static str,
        /// Permission bits.
        mode: u32,
    },
    /// No such file.
    Absent(String),
    /// The program that timers run.
    TimerHelper,
    /// systemd reads its units anew if one of them has changed.
    Reload,
}
