//! The helper's own state on the host: the ledger, the journal, the audit log and locks.

pub(crate) mod audit_log;
pub(crate) mod journal;
pub(crate) mod ledger;
pub(crate) mod loaded;
pub(crate) mod lock;
pub(crate) mod own_files;
pub(crate) mod set_aside;
pub(crate) mod uninstall;
