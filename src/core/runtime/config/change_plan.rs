//! The `change_plan` attribute, and the warning that lists the same steps.
//!
//! Each element starts with the number of its change. The CLI hides list elements that are unchanged, so without the
//! number a step that the previous change also took would not be shown.

mod stored;

use model::{Path, Problems, Value};

use crate::values::texts;

pub const CHANGE_PLAN: &str = "change_plan";

/// Plans the steps of an apply, numbered as the change after the one that `prior` records.
pub fn announce(planned: &mut Value, prior: &Value, steps: Vec<String>) {
    set(planned, number(prior) + 1, steps);
}

/// Lists the steps of an update in one warning, unless there are none or the plan has failed.
///
/// The diff of `change_plan` mixes them with the steps of the previous change, and a warning is the only other output
/// that a provider can add to a plan. `what` names the resource, because the CLI merges warnings with the same summary.
pub fn list_steps(what: &str, steps: &[String], diagnostics: &mut Problems) {
    if steps.is_empty() || diagnostics.has_errors() {
        return;
    }
    // The CLI does not wrap indented lines.
    let width = steps.len().to_string().len() + 2;
    let lines: Vec<String> = (1_usize..)
        .zip(steps)
        .map(|(number, step)| format!("{number:>width$}. {step}"))
        .collect();
    diagnostics.warning(
        Path::NONE,
        format!("{what}: steps of this change"),
        lines.join("\n"),
    );
}

/// Records the steps that the last change actually took.
pub fn correct(state: &mut Value, steps: &[String]) {
    set(state, number(state), steps.to_vec());
}

fn set(values: &mut Value, number: u64, steps: Vec<String>) {
    let entries = steps.into_iter().map(|step| stored::encode(number, step));
    values.set(CHANGE_PLAN, Value::strings(entries));
}

/// The number of the change that a state records; 0 if there is none.
fn number(state: &Value) -> u64 {
    let entries = texts(state, CHANGE_PLAN);
    entries.first().map_or(0, |entry| stored::number(entry))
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
        list_steps(
            "Cluster k8s",
            &steps(&["write", "restart"]),
            &mut diagnostics,
        );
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

    #[test]
    fn repeated_steps_differ_from_those_of_the_previous_change() {
        let restart = steps(&["write files on 1", "restart 1"]);
        // Written by a version that did not number its changes.
        let mut state = Value::object([(CHANGE_PLAN, Value::strings(restart.clone()))]);
        for number in 1..4 {
            let prior = state.clone();
            announce(&mut state, &prior, restart.clone());
            let shown = texts(&state, CHANGE_PLAN);
            assert_eq!(shown[1], format!("change {number}: restart 1"));
            let before = texts(&prior, CHANGE_PLAN);
            assert!(shown.iter().all(|sentence| !before.contains(sentence)));
        }
    }

    #[test]
    fn correcting_steps_keeps_the_number_and_is_idempotent() {
        for recorded in ["upload a", "change 7: upload a"] {
            let record = Value::strings([recorded]);
            let mut state = Value::object([(CHANGE_PLAN, record)]);
            correct(&mut state, &steps(&["take over a"]));
            let corrected = recorded.replace("upload", "take over");
            assert_eq!(texts(&state, CHANGE_PLAN), [corrected]);
            let before = state.clone();
            correct(&mut state, &steps(&["take over a"]));
            assert_eq!(state, before);
        }
    }
}
