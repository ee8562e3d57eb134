//! The `backup` and `backups` commands. Both act through the hosts of each backup schedule, so they
//! need no credentials for the bucket.

pub(super) mod list;
pub(super) mod recover;
mod schedules;
pub(super) mod take;
