//! `change_plan`: the steps of a change in sentences.
//!
//! Each begins with the number of its change. Core folds the elements that a list had before: a step that
//! the last change took too would not be seen.

use tf_plugin::Value;

use crate::common::texts;

/// The attribute.
pub(crate) const CHANGE_PLAN: &str = "change_plan";

/// Plans the steps that an apply will take, as the change after the one that `prior` records.
pub(crate) fn announce(planned: &mut Value, prior: &Value, steps: Vec<String>) {
    set(planned, number(prior) + 1, steps);
}

/// Records the steps that the last change took in truth.
pub(crate) fn correct(state: &mut Value, steps: &[String]) {
    set(state, number(state), steps.to_vec());
}

fn set(values: &mut Value, number: u64, steps: Vec<String>) {
    // Builds that did not number their changes left records without numbers, and those stay.
    let sentence = |step| match number {
        0 => step,
        _ => format!("change {number}: {step}"),
    };
    let sentences = steps.into_iter().map(sentence);
    values.set(CHANGE_PLAN, Value::strings(sentences));
}

/// The number of the change that a state records; 0 if there is none.
fn number(state: &Value) -> u64 {
    let sentences = texts(state, CHANGE_PLAN);
    let number = sentences.first().and_then(|sentence| numbered(sentence));
    number.map_or(0, |(number, _)| number)
}

fn numbered(sentence: &str) -> Option<(u64, &str)> {
    let (number, step) = sentence.strip_prefix("change ")?.split_once(": ")?;
    Some((number.parse().ok()?, step))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn steps(steps: &[&str]) -> Vec<String> {
        steps.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn no_sentence_of_a_change_equals_one_of_the_last() {
        let restart = steps(&["write files on 1", "restart 1"]);
        // Made by a build that did not number its changes.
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
    fn a_record_is_corrected_under_its_number_and_then_stays() {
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
