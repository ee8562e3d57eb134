//! Who answers where, and what may fail. Plans, `status` and `doctor` all read this.
//!
//! An answer proves nothing by itself. The name of a member may still lead to its former host, and
//! three healthy members tolerate no failure if only the leader reaches both others.

pub(crate) mod failures;
pub(crate) mod names;
pub(crate) mod peer_urls;
pub(crate) mod port_conflict;
pub(crate) mod reachability;
