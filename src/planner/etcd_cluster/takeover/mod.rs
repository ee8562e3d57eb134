//! Taking over a cluster that another tool runs, in place and member by member.
//!
//! Each member keeps its data, its URLs, and so its id; its certificates are kept too ([`super::kept`]). First those are
//! copied and everything else is checked, on all hosts: the cluster is adopted, and runs on as it is. When it converges, one
//! member after the other is stopped, and started again by a unit of this provider. What a host wrote down says how far it
//! came, so a run that was cut off is resumed.

mod check;
mod dependents;
mod find;
mod losses;
mod plan;
mod report;
mod upkeep;

pub(crate) use check::warn;
pub(super) use check::{announce, check, check_change, refuse};
pub use find::options_of;
pub(super) use plan::{is_next_change, plan};
pub(super) use report::report;
pub(super) use upkeep::{stale_copies, upkeep};

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
