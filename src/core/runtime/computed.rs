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

/// Lists the steps that are already known while `change_plan` is not, unless there are none or the
/// plan has failed.
///
/// A warning is the only other output that a provider can add to a plan. `what` names the resource,
/// because the CLI merges warnings with the same summary.
pub fn list_steps(what: &str, steps: &[String], diagnostics: &mut Problems) {
    if steps.is_empty() || diagnostics.has_errors() {
        return;
    }
    // The CLI does not wrap indented lines.
    let width = steps.len().to_string().len() + 2;
    let lines: Vec<String> =
        (1_usize..).zip(steps).map(|(number, step)| format!("{number:>width$}. {step}")).collect();
    diagnostics.warning(Path::NONE, format!("{what}: steps of this change"), lines.join("\n"));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn steps(steps: &[&str]) -> Vec<String> {
        steps.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn lists_the_steps_in_one_warning() {
        let mut diagnostics = Problems::new();
        list_steps("Cluster k8s", &steps(&["write", "restart"]), &mut diagnostics);
        let listed: Vec<_> = diagnostics.iter().collect();
        assert_eq!(listed.len(), 1);
        assert_eq!(listed[0].severity, model::Severity::Warning);
        assert_eq!(listed[0].summary, "Cluster k8s: steps of this change");
        assert_eq!(listed[0].detail(), "  1. write\n  2. restart");
    }

    #[test]
    fn lists_nothing_for_an_empty_or_failed_plan() {
        let mut diagnostics = Problems::new();
        list_steps("Cluster k8s", &[], &mut diagnostics);
        assert_eq!(diagnostics.iter().count(), 0);
        diagnostics.error(Path::NONE, "Refused", "");
        list_steps("Cluster k8s", &steps(&["restart"]), &mut diagnostics);
        assert_eq!(diagnostics.iter().count(), 1);
    }
}
