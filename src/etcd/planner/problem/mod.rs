//! The one list of problems.
//!
//! If each report derived its own problems, they would disagree: the plan would warn about a full
//! disk while `doctor` finds nothing. So a resource derives each problem once, as a [`Problem`] of
//! a [`ProblemKind`], and the reports are views. For that disk:
//!
//! | View | Shows |
//! |---|---|
//! | The plan | [`Problem::warning`], and the sentence in the `problems` attribute |
//! | `status`, `etcd_status`, the HTML page | The severity and the sentence |
//! | `doctor` | Those, and [`Problem::advice`] |
//! | Prometheus | The rule that the kind names |

mod health;
mod json;
mod kind;

use formats::terminal::printable;
pub use health::Health;
pub use kind::{Alert, Definition, Place, ProblemKind};
use model::{Diagnostic, Path};

/// One observed problem. Its JSON is part of the output of `status --json`.
#[derive(Clone, Debug, PartialEq)]
#[must_use]
pub struct Problem {
    /// The severity.
    pub health: Health,
    /// One line, without the resource's name and a final period.
    pub sentence: String,
    pub kind: ProblemKind,
    pub action: Option<Action>,
    /// Its entry in the `drift` attribute, if it is drift.
    drift: Option<String>,
    wording: Wording,
}

#[derive(Clone, Debug, Default, PartialEq)]
struct Wording {
    path: Path,
    summary: Option<String>,
    detail: Option<String>,
    hint: Option<String>,
    /// Whether the plan has the steps that end it.
    is_repaired: bool,
    /// Whether the sentence may name a key.
    names_keys: bool,
}

/// The commands that `doctor` prints. They depend on the CLI and the SSH settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Review a plan and apply it.
    PlanAndApply,
    /// Follow the guide for recovery from quorum loss.
    RecoverQuorum,
    /// Follow the guide for a restore in place.
    RestoreBackup,
    /// End the drain of this host.
    Resume(String),
    /// Check that this host accepts SSH connections.
    CheckSsh(String),
    /// Run a command as root on the configured `host` of a node.
    OnHost { host: String, command: String },
    /// Run a command that changes nothing on the controller.
    Run(String),
}

impl Problem {
    pub fn new(kind: ProblemKind, sentence: impl AsRef<str>) -> Self {
        let health = kind.definition().health;
        let sentence = printable(sentence.as_ref());
        Self { health, sentence, kind, action: None, drift: None, wording: Wording::default() }
    }

    /// A problem that an apply repairs.
    pub fn repairable(kind: ProblemKind, sentence: impl AsRef<str>) -> Self {
        Self::new(kind, sentence).action(Action::PlanAndApply)
    }

    /// A difference from the configuration, which the `drift` attribute lists.
    pub(crate) fn drift(kind: ProblemKind, sentence: String) -> Self {
        let problem = Self::repairable(kind, &sentence);
        Self { drift: Some(sentence), ..problem }
    }

    pub(crate) fn drift_sentence(&self) -> Option<&str> {
        self.drift.as_deref()
    }

    /// Adds the cause or the consequence, which makes it a warning in the plan. Without one, the
    /// plan shows it only in the attribute that its kind names.
    pub(crate) fn detail(mut self, text: impl Into<String>) -> Self {
        self.wording.detail = Some(text.into());
        self
    }

    /// Sets the warning's summary, for a sentence that already contains the detail.
    pub(crate) fn summary(mut self, text: String) -> Self {
        self.wording.summary = Some(text);
        self
    }

    /// States the kind's remedy with the names and commands of this case.
    pub(crate) fn hint(mut self, text: impl Into<String>) -> Self {
        self.wording.hint = Some(text.into());
        self
    }

    /// Omits the remedy, which the sentence or another problem already has.
    pub(crate) fn without_remedy(self) -> Self {
        Self { action: None, ..self.hint("") }
    }

    /// Omits its warning if the plan repairs it. With `-auto-approve`, the CLI prints the warnings
    /// of the refresh only after the apply, when they are no longer true.
    pub(crate) fn repaired_if(mut self, is_repaired: bool) -> Self {
        self.wording.is_repaired = is_repaired;
        self
    }

    /// Marks a sentence that may name a key.
    pub(crate) fn naming_keys(mut self) -> Self {
        self.wording.names_keys = true;
        self
    }

    /// Replaces such a sentence with the kind's title, for a support bundle.
    pub(crate) fn without_key_names(mut self) -> Self {
        if self.wording.names_keys {
            self.sentence = format!("{} (details omitted)", self.kind.definition().title);
        }
        self
    }

    /// The attribute that the warning points to.
    pub(crate) fn at(mut self, path: impl Into<Path>) -> Self {
        self.wording.path = path.into();
        self
    }

    pub fn action(self, action: Action) -> Self {
        Self { action: Some(action), ..self }
    }

    /// The same problem, with its subject in front of the sentence.
    pub fn prefixed(&self, subject: &str) -> Self {
        Self { sentence: format!("{subject}: {}", self.sentence), ..self.clone() }
    }

    /// What to do next; may be empty.
    pub fn remedy(&self) -> &str {
        self.wording.hint.as_deref().unwrap_or_else(|| self.kind.definition().remedy)
    }

    /// The plan's view. `subject` is the resource, such as `Cluster k8s`.
    pub(crate) fn warning(&self, subject: &str) -> Option<Diagnostic> {
        let Wording { path, summary, detail, is_repaired, .. } = self.wording.clone();
        let detail = detail.filter(|_| !is_repaired);
        let summary = summary.unwrap_or_else(|| format!("{subject}: {}", self.sentence));
        Some(Diagnostic { path, ..Diagnostic::warning(summary, detail?).with_hint(self.remedy()) })
    }

    /// The lines that `doctor` prints between the sentence and the action.
    pub fn advice(&self) -> Vec<String> {
        // A problem with its own summary has the detail in its sentence.
        let has_summary = self.wording.summary.is_some();
        let detail = if has_summary { None } else { self.wording.detail.as_deref() };
        // A failed login does not tell what to do about a host that stays down.
        let remedy = match self.action {
            None => Some(self.remedy()),
            Some(Action::CheckSsh(_)) => self.wording.hint.as_deref(),
            Some(_) => None,
        };
        detail.into_iter().chain(remedy).flat_map(str::lines).map(printable).collect()
    }
}

/// Sorts by descending severity and removes duplicates.
pub(crate) fn sorted(mut problems: Vec<Problem>) -> Vec<Problem> {
    problems.sort_by(|one, other| {
        let worst = other.health.cmp(&one.health);
        worst.then_with(|| one.sentence.cmp(&other.sentence))
    });
    problems.dedup();
    problems
}

pub fn worst(problems: &[Problem]) -> Health {
    problems.iter().map(|problem| problem.health).max().unwrap_or_default()
}
