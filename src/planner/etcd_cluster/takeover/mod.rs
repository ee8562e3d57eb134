//! Taking over a cluster that another tool runs, in place and member by member.
//!
//! Each member keeps its data, its URLs, and so its id; its certificates are kept too (`spec/trust.rs`). First those are
//! copied and everything else is checked, on all hosts: the cluster is adopted, and runs on as it is. When it converges, one
//! member after the other is stopped, and started again by a unit of this provider. What a host wrote down says how far it
//! came, so a run that was cut off is resumed.

mod check;
mod dependents;
mod find;
mod losses;
mod report;
mod upkeep;

pub(crate) use check::warn;
pub(crate) use check::{announce, check, check_change, refuse, why_unfit};
pub use find::options_of;
pub(crate) use report::report;
pub(crate) use upkeep::{stale_copies, upkeep};

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
