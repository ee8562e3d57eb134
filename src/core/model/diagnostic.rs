//! Errors and warnings for the user.

use crate::path::{AttributeName, Path};

/// An error or a warning, as Terraform shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnostic {
    pub severity: Severity,
    /// [`Path::NONE`] if the diagnostic does not belong to one attribute.
    pub path: Path,
    /// What failed, in one line.
    pub summary: String,
    /// Why it failed, and what state things are in.
    pub cause: String,
    /// What to do next; may be empty.
    pub hint: String,
    /// See [`Diagnostics::error_if_configured`].
    pub is_error_if_configured: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    Error,
    Warning,
}

/// The diagnostics of one operation, in the order in which they were found. Validation does not
/// stop at the first error.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Diagnostics(pub Vec<Diagnostic>);

impl Diagnostic {
    pub fn error(summary: impl Into<String>, cause: impl Into<String>) -> Self {
        Self {
            severity: Severity::Error,
            path: Path::NONE,
            summary: summary.into(),
            cause: cause.into(),
            hint: String::new(),
            is_error_if_configured: false,
        }
    }

    pub fn warning(summary: impl Into<String>, cause: impl Into<String>) -> Self {
        Self { severity: Severity::Warning, ..Self::error(summary, cause) }
    }

    /// Why an operation must stop, as a lowercase fragment. The caller knows the operation, and
    /// adds the summary.
    pub fn refusal(cause: impl Into<String>, hint: impl Into<String>) -> Self {
        Self::error("", cause).with_hint(hint)
    }

    /// Points the diagnostic at an attribute.
    #[must_use]
    pub fn at(mut self, path: impl Into<Path>) -> Self {
        self.path = path.into();
        self
    }

    #[must_use]
    pub fn with_hint(mut self, hint: impl Into<String>) -> Self {
        self.hint(hint);
        self
    }

    pub fn hint(&mut self, hint: impl Into<String>) {
        self.hint = hint.into();
    }

    /// Appends a line to the end of the detail.
    pub fn add_line(&mut self, line: &str) {
        let last = if self.hint.is_empty() { &mut self.cause } else { &mut self.hint };
        *last = format!("{last}\n{line}");
    }

    pub fn is_error(&self) -> bool {
        self.severity == Severity::Error
    }

    /// The text below the summary.
    pub fn detail(&self) -> String {
        if self.hint.is_empty() {
            self.cause.clone()
        } else {
            format!("{}\nHint: {}", self.cause, self.hint)
        }
    }
}

impl Diagnostics {
    pub fn new() -> Self {
        Self::default()
    }

    pub fn push(&mut self, diagnostic: Diagnostic) -> &mut Diagnostic {
        self.0.push_mut(diagnostic)
    }

    /// Adds an error, and returns it for a [hint](Diagnostic::hint).
    pub fn error(
        &mut self,
        path: impl Into<Path>,
        summary: impl Into<String>,
        cause: impl Into<String>,
    ) -> &mut Diagnostic {
        self.push(Diagnostic::error(summary, cause).at(path))
    }

    /// Adds a warning, and returns it for a [hint](Diagnostic::hint).
    pub fn warning(
        &mut self,
        path: impl Into<Path>,
        summary: impl Into<String>,
        cause: impl Into<String>,
    ) -> &mut Diagnostic {
        self.push(Diagnostic::warning(summary, cause).at(path))
    }

    /// Reports a wrong value that a state may have. It is a warning, so that such a state can still
    /// be read and destroyed, until [`Self::of_configuration`] turns it into an error.
    pub fn error_if_configured(
        &mut self,
        path: impl Into<Path>,
        summary: impl Into<String>,
        cause: impl Into<String>,
    ) {
        self.warning(path, summary, cause).is_error_if_configured = true;
    }

    /// Turns each warning of [`Self::error_if_configured`] into an error.
    #[must_use]
    pub fn of_configuration(mut self) -> Self {
        for diagnostic in self.0.iter_mut().filter(|one| one.is_error_if_configured) {
            diagnostic.severity = Severity::Error;
        }
        self
    }

    /// Adds an error for each attribute that changes in the same apply as `what`, which needs a
    /// separate apply. `others` pairs each attribute with whether it changes.
    pub fn reject_combined_changes<const N: usize>(
        &mut self,
        what: &str,
        cause: &str,
        others: [(impl Into<Path>, bool); N],
    ) {
        for (attribute, _) in others.into_iter().filter(|(_, changes)| *changes) {
            let path = attribute.into();
            let summary = format!("{path} cannot change together with {what}");
            self.error(path, summary, cause);
        }
    }

    pub fn extend(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    /// Adds the diagnostics of a nested block, prefixing their paths with `block`.
    pub fn extend_in(&mut self, block: impl Into<Path>, found: Self) {
        let block = block.into();
        self.0.extend(found.0.into_iter().map(|diagnostic| Diagnostic {
            path: block.clone().member(diagnostic.path),
            ..diagnostic
        }));
    }

    /// Drops the diagnostics at these attributes, which have already been reported in another way.
    pub fn remove_at_attributes(&mut self, attributes: &[AttributeName]) {
        let is_reported = |path: &Path| attributes.iter().any(|name| path.is_in(*name));
        self.0.retain(|diagnostic| !is_reported(&diagnostic.path));
    }

    pub fn iter(&self) -> impl Iterator<Item = &Diagnostic> {
        self.0.iter()
    }

    pub fn has_errors(&self) -> bool {
        self.iter().any(Diagnostic::is_error)
    }

    /// Drops the warnings, for example because validation has already reported them.
    #[must_use]
    pub fn errors(mut self) -> Self {
        self.0.retain(Diagnostic::is_error);
        self
    }

    pub fn set_severity(&mut self, severity: Severity) {
        for diagnostic in &mut self.0 {
            diagnostic.severity = severity;
        }
    }
}

impl From<Diagnostic> for Diagnostics {
    fn from(diagnostic: Diagnostic) -> Self {
        Self(vec![diagnostic])
    }
}
