//! Builds the results of read, create, update and delete for Core.

use model::{Model, Problems};
use planner::config::common::Common;
use tf_plugin::provider::{Current, Outcome};

use crate::lifecycle::identity;

/// An object on hosts, with its identity.
pub(crate) fn present<M: Model + AsRef<Common>>(
    state: M,
    private: Vec<u8>,
    diagnostics: Problems,
) -> Outcome<M> {
    let identity = identity::of(state.as_ref());
    Outcome { state: Some(state), private, identity, diagnostics }
}

/// The result of a deletion. After an error the object stays in the state, and the next deletion
/// resumes.
pub(crate) fn deleted<M: Model>(
    current: Current<M>,
    result: Result<Problems, Problems>,
) -> Outcome<M> {
    match result {
        Ok(diagnostics) => Outcome::absent(diagnostics),
        Err(diagnostics) => Outcome::unchanged(current, diagnostics),
    }
}
