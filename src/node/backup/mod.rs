//! Scheduled backups. One host of the cluster takes each backup, and the store confirms it.

mod access;
mod attempt;
mod backlog;
mod ca;
mod chain;
mod claim;
mod deltas;
mod destination;
mod job;
mod limits;
mod metrics;
mod on_demand;
mod origin;
mod prune;
mod rehearse;
mod relay;
mod report;
mod run;
mod spool;
mod standing;
mod stock;
mod uninstall;

pub(crate) use access::{read_rules, save_all as save_access};
pub(crate) use deltas::run as save_delta;
pub(crate) use job::{compare_secrets, saved_revision};
pub(crate) use on_demand::{list, newest_points, run_all, run_now};
pub(crate) use origin::{
    send::{Stream, send},
    snapshot::read,
    source::find,
};
pub(crate) use run::once;
pub(crate) use run::{Occasion, rehearse, run};
pub(crate) use uninstall::forget;
