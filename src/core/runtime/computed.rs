//! What a plan or a refresh reports about a resource: its drift and status, and the warnings about
//! its steps.

use model::{AttributeName, Path, Problems};
use planning::config::reports::Reports;

/// Sets `drift` and `status`, sanitized because they may quote files and output from the hosts.
pub fn report(reports: &mut Reports, drift: &[String], status: &str) {
    reports.drift = drift.iter().map(|sentence| host::shown(sentence)).collect();
    reports.status = host::shown(status).into();
}

/// Warns that unknown values keep the plan from listing its steps, so disruptive steps may run
/// unannounced.
pub fn warn_unannounced(
    what: &str,
    may: &str,
    unknown: &[AttributeName],
    diagnostics: &mut Problems,
) {
    if diagnostics.has_errors() || unknown.is_empty() {
        return;
    }
    let verb = if unknown.len() == 1 { "is" } else { "are" };
    diagnostics
        .warning(
            Path::NONE,
            format!("{what}: the steps of this change are not known yet"),
            format!(
                "{} {verb} known only after apply. The provider will plan the steps during the \
                 apply and run them immediately. They may {may}.",
                unknown.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
            ),
        )
        .hint(
            "To review the steps first, apply the dependencies with -target, and then plan again.",
        );
}
