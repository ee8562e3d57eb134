//! The commands for whole backups. `backup` and `backups` act through the hosts of each schedule,
//! so they need no credentials for the bucket. `recover` reads it directly.

pub(super) mod list;
pub(super) mod read;
pub(super) mod recover;
mod schedules;
pub(super) mod take;
