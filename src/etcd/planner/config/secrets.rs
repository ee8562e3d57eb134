//! Secrets that a configuration calls for, and that this run was not given.
//!
//! A job that only plans, as for a pull request, gets no secret. So a missing one is a warning in
//! a plan that would use it, and an error in the apply, before the resource's first change.

use model::{Attr, Diagnostic, Diagnostics};
use planning::text::sentence;

const UNCHANGED: &str = " The stored secrets were not changed.";

/// CI systems pass a secret that they do not have as an empty string.
pub fn is_unset(secret: &Attr<String>) -> bool {
    secret.is_null() || secret.known().is_some_and(|text| text.trim().is_empty())
}

/// The missing secrets, each by its name in messages, such as `s3.secret_access_key`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Missing(Vec<String>);

impl Missing {
    #[must_use]
    pub fn and(mut self, name: impl Into<String>, is_missing: bool) -> Self {
        self.0.extend(is_missing.then(|| name.into()));
        self
    }

    /// A clause such as `passphrase.value is not set`, or `None` if no secret is missing.
    pub fn cause(&self) -> Option<String> {
        let verb = if self.0.len() == 1 { "is" } else { "are" };
        (!self.0.is_empty()).then(|| format!("{} {verb} not set", self.0.join(", ")))
    }

    pub fn warning(&self) -> Diagnostics {
        Diagnostics(self.require().err().iter().map(Self::to_plan_warning).collect())
    }

    /// Converts the error with which an apply would fail into the warning of its plan.
    pub fn to_plan_warning(refusal: &Diagnostic) -> Diagnostic {
        let cause = refusal.cause.trim_end_matches(UNCHANGED);
        let detail = format!(
            "{cause} An apply that needs a missing secret fails before it changes this resource."
        );
        Diagnostic::warning("This plan lacks secrets for its apply", detail)
    }

    pub fn require(&self) -> Result<(), Diagnostic> {
        let Some(cause) = self.cause() else { return Ok(()) };
        let detail = sentence(&cause) + UNCHANGED;
        Err(Diagnostic::error("Missing secret", detail)
            .with_hint("Set each of them for the apply, also from an ephemeral variable."))
    }
}
