//! Errors and warnings for the user.

use crate::path::{AttributeName, Path};

/// An error or a warning. Whatever reaches a user is one; the plugin turns it into a diagnostic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    pub severity: Severity,
    /// [`Path::NONE`] if the problem does not belong to one attribute.
    pub path: Path,
    /// What failed, in one line.
    pub summary: String,
    /// Why it failed, and what state things are in.
    pub cause: String,
    /// What to do next; may be empty.
    pub hint: String,
    /// See [`Problems::error_if_new`].
    pub is_error_if_new: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    Error,
    Warning,
}

/// The problems of one operation, in the order in which they were found. Validation does not stop
/// at the first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Problems(pub Vec<Problem>);

impl Problem {
    pub fn error(summary: impl Into<String>, cause: impl Into<String>) -> Self {
        Self {
            severity: Severity::Error,
            path: Path::NONE,
            summary: summary.into(),
            cause: cause.into(),
            hint: String::new(),
            is_error_if_new: false,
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

    /// Points the problem at an attribute.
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

impl Problems {
    pub fn new() -> Self {
        Self::default()
    }

    pub fn push(&mut self, problem: Problem) -> &mut Problem {
        self.0.push_mut(problem)
    }

    /// Adds an error, and returns it for a [hint](Problem::hint).
    pub fn error(
        &mut self,
        path: impl Into<Path>,
        summary: impl Into<String>,
        cause: impl Into<String>,
    ) -> &mut Problem {
        self.push(Problem::error(summary, cause).at(path))
    }

    /// Adds a warning, and returns it for a [hint](Problem::hint).
    pub fn warning(
        &mut self,
        path: impl Into<Path>,
        summary: impl Into<String>,
        cause: impl Into<String>,
    ) -> &mut Problem {
        self.push(Problem::warning(summary, cause).at(path))
    }

    /// Reports a wrong value that an earlier release accepted. It is a warning, which
    /// [`Self::errors_since`] turns into an error unless the state has the same value.
    pub fn error_if_new(
        &mut self,
        path: impl Into<Path>,
        summary: impl Into<String>,
        cause: impl Into<String>,
    ) {
        self.warning(path, summary, cause).is_error_if_new = true;
    }

    /// Like [`Self::errors`], with those of [`Self::error_if_new`] that `before` does not have.
    #[must_use]
    pub fn errors_since(mut self, before: &Self) -> Self {
        for problem in &mut self.0 {
            if problem.is_error_if_new && !before.0.contains(problem) {
                problem.severity = Severity::Error;
            }
        }
        self.errors()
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

    /// Adds the problems of a nested block, prefixing their paths with `block`.
    pub fn extend_in(&mut self, block: impl Into<Path>, found: Self) {
        let block = block.into();
        self.0.extend(
            found
                .0
                .into_iter()
                .map(|problem| Problem { path: block.clone().member(problem.path), ..problem }),
        );
    }

    /// Drops the problems at these attributes, which have already been reported in another way.
    pub fn leave_out(&mut self, attributes: &[AttributeName]) {
        let is_reported = |path: &Path| attributes.iter().any(|name| path.is_in(*name));
        self.0.retain(|problem| !is_reported(&problem.path));
    }

    pub fn iter(&self) -> impl Iterator<Item = &Problem> {
        self.0.iter()
    }

    pub fn has_errors(&self) -> bool {
        self.iter().any(Problem::is_error)
    }

    /// Drops the warnings, for example because validation has already reported them.
    #[must_use]
    pub fn errors(mut self) -> Self {
        self.0.retain(Problem::is_error);
        self
    }

    pub fn set_severity(&mut self, severity: Severity) {
        for problem in &mut self.0 {
            problem.severity = severity;
        }
    }
}

impl From<Problem> for Problems {
    fn from(problem: Problem) -> Self {
        Self(vec![problem])
    }
}
