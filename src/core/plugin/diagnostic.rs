//! Errors and warnings for the user.

use crate::{cli::Cli, path::Path, printable::printable, tfplugin5};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnostic {
    pub severity: Severity,
    /// What failed, in one line.
    pub summary: String,
    /// The cause, the current state, and what to do next.
    pub detail: String,
    /// The attribute that the diagnostic points to.
    pub path: Option<Path>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    Error,
    Warning,
}

/// The diagnostics of one operation, in the order in which they were added.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Diagnostics(Vec<Diagnostic>);

impl Diagnostic {
    pub fn error(summary: impl Into<String>, detail: impl Into<String>) -> Self {
        Self {
            severity: Severity::Error,
            summary: summary.into(),
            detail: detail.into(),
            path: None,
        }
    }

    pub fn warning(summary: impl Into<String>, detail: impl Into<String>) -> Self {
        Self {
            severity: Severity::Warning,
            ..Self::error(summary, detail)
        }
    }

    /// Points the diagnostic at an attribute.
    #[must_use]
    pub fn at(mut self, path: Path) -> Self {
        self.path = Some(path);
        self
    }
}

impl Diagnostics {
    pub fn new() -> Self {
        Self::default()
    }

    pub fn push(&mut self, diagnostic: Diagnostic) {
        self.0.push(diagnostic);
    }

    /// Adds an error without an attribute path.
    pub fn error(&mut self, summary: impl Into<String>, detail: impl Into<String>) {
        self.push(Diagnostic::error(summary, detail));
    }

    /// Adds a warning without an attribute path.
    pub fn warning(&mut self, summary: impl Into<String>, detail: impl Into<String>) {
        self.push(Diagnostic::warning(summary, detail));
    }

    pub fn extend(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    pub fn has_errors(&self) -> bool {
        self.0
            .iter()
            .any(|diagnostic| diagnostic.severity == Severity::Error)
    }

    pub fn iter(&self) -> impl Iterator<Item = &Diagnostic> {
        self.0.iter()
    }

    /// Sets the severity of every diagnostic.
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
