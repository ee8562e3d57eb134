//! Taking over a cluster that another tool runs, in place and member by member.
//!
//! Each member keeps its data, its URLs, and so its id; its certificates are kept too ([`super::kept`]). First those are
//! copied and everything else is checked, on all hosts. Then one member after the other is stopped, and started again by a
//! unit of this provider. What a host wrote down says how far it came, so a run that was cut off is resumed.

mod check;
mod find;
mod plan;

pub(crate) use check::warn;
pub(super) use check::{announce, check, refuse};
pub use find::options_of;
pub(super) use plan::plan;

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
