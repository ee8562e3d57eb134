//! In-place takeover of a cluster that another tool manages, one member at a time.
//!
//! Each member keeps its data, URLs, member ID and certificates (see `spec/trust.rs`). Adoption
//! copies the certificates and runs all checks on every host, without restarting anything.
//! Convergence then stops each member in turn and starts it under this provider's unit. Each host
//! records its progress, so an interrupted run can resume.

mod check;
mod credentials;
mod dependents;
mod find;
mod losses;
mod options;
pub(crate) mod peer_url;
mod report;
mod retirement;
mod rollback;
mod server_names;
mod unconverged;
mod upkeep;

pub(crate) use check::expiring_certificates;
pub(crate) use check::{announce, check, check_change, refuse, why_unsuitable};
pub use credentials::Credentials;
pub(crate) use credentials::{access_refusal, check_new_credentials};
pub(crate) use find::other_route;
pub use options::options_of;
pub(crate) use options::read_options;
pub(crate) use report::report;
pub(crate) use retirement::warn_of_last_backup;
pub(crate) use rollback::check_destroy;
pub(crate) use upkeep::{check_originals, stale_copies, upkeep};
pub use upkeep::{needs_copies, original_certificates, server_certificates};

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
