//! What a user is told: errors and warnings at the user's own attribute.

use crate::{cli::Cli, path::Path, printable::printable, tfplugin5};

/// One error or warning.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnostic {
    /// Whether it stops the operation.
    pub severity: Severity,
    /// What failed, in one line.
    pub summary: String,
    /// Why, what holds now, what to do next.
    pub detail: String,
    /// The attribute at fault, if one is.
    pub path: Option<Path>,
}

/// How bad it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// Stops the operation.
    Error,
    /// Is shown and stops nothing.
    Warning,
}

/// All that an operation has to say, errors and warnings in the order found.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Diagnostics(Vec<Diagnostic>);

impl Diagnostic {
    /// An error.
    pub fn error(summary: impl Into<String>, detail: impl Into<String>) -> Self {
        Self {
            severity: Severity::Error,
            summary: summary.into(),
            detail: detail.into(),
            path: None,
        }
    }

    /// A warning.
    pub fn warning(summary: impl Into<String>, detail: impl Into<String>) -> Self {
        Self {
            severity: Severity::Warning,
            ..Self::error(summary, detail)
        }
    }

    /// The same at an attribute.
    #[must_use]
    pub fn at(mut self, path: Path) -> Self {
        self.path = Some(path);
        self
    }
}

impl Diagnostics {
    /// Nothing to say.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds one.
    pub fn push(&mut self, diagnostic: Diagnostic) {
        self.0.push(diagnostic);
    }

    /// Adds an error without a place.
    pub fn error(&mut self, summary: impl Into<String>, detail: impl Into<String>) {
        self.push(Diagnostic::error(summary, detail));
    }

    /// Adds a warning without a place.
    pub fn warning(&mut self, summary: impl Into<String>, detail: impl Into<String>) {
        self.push(Diagnostic::warning(summary, detail));
    }

    /// Adds all of another.
    pub fn extend(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    /// Whether one of them is an error.
    pub fn has_errors(&self) -> bool {
        self.0
            .iter()
            .any(|diagnostic| diagnostic.severity == Severity::Error)
    }

    /// All of them.
    pub fn iter(&self) -> impl Iterator<Item = &Diagnostic> {
        self.0.iter()
    }

    /// Makes each of them at most that bad.
    pub fn soften(&mut self, severity: Severity) {
        for diagnostic in &mut self.0 {
            diagnostic.severity = severity;
        }
    }

    pub(crate) fn into_wire(self) -> Vec<tfplugin5::Diagnostic> {
        let wire = |diagnostic: Diagnostic| tfplugin5::Diagnostic {
            severity: match diagnostic.severity {
                Severity::Error => tfplugin5::diagnostic::Severity::Error,
                Severity::Warning => tfplugin5::diagnostic::Severity::Warning,
            }
            .into(),
            summary: printable(&Cli::current().adapt(&diagnostic.summary)),
            detail: printable(&Cli::current().adapt(&diagnostic.detail)),
            attribute: diagnostic.path.map(|path| path.to_wire()),
        };
        self.0.into_iter().map(wire).collect()
    }
}

impl From<Diagnostic> for Diagnostics {
    fn from(diagnostic: Diagnostic) -> Self {
        Self(vec![diagnostic])
    }
}
