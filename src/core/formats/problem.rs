//! Validation errors and warnings, each with its attribute path.

/// An attribute path: the attribute, then nested attributes or map keys.
pub type Place = Vec<String>;

/// An error or a warning.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// Errors fail the plan; warnings do not.
    pub is_error: bool,
    /// Empty if the problem does not belong to one attribute.
    pub place: Place,
    /// One line.
    pub summary: String,
    /// The cause and what to do about it.
    pub detail: String,
}

/// Collects all problems, so that validation does not stop at the first.
#[derive(Clone, Debug, Default)]
pub struct Problems(pub Vec<Problem>);

impl Problems {
    pub fn error(&mut self, place: &[&str], summary: impl Into<String>, detail: impl Into<String>) {
        self.push(true, place, summary.into(), detail.into());
    }

    pub fn warning(
        &mut self,
        place: &[&str],
        summary: impl Into<String>,
        detail: impl Into<String>,
    ) {
        self.push(false, place, summary.into(), detail.into());
    }

    /// Adds an error for each attribute that changes in the same apply as `what`, which needs a
    /// separate apply. `others` pairs each attribute with whether it changes.
    pub fn reject_combined_changes<const N: usize>(
        &mut self,
        what: &str,
        detail: &str,
        others: [(&str, bool); N],
    ) {
        for (attribute, _) in others.into_iter().filter(|(_, changes)| *changes) {
            let summary = format!("{attribute} cannot change together with {what}");
            self.error(&[attribute], summary, detail);
        }
    }

    pub fn has_errors(&self) -> bool {
        self.0.iter().any(|problem| problem.is_error)
    }

    /// Adds the problems of a nested block, prefixing their paths with `block`.
    pub fn extend_in(&mut self, block: &str, found: Self) {
        self.0.extend(found.0.into_iter().map(|mut problem| {
            problem.place.insert(0, block.to_owned());
            problem
        }));
    }

    /// Drops the problems at these attributes, which have already been reported in another way.
    pub fn leave_out(&mut self, attributes: &[&str]) {
        self.0.retain(|problem| {
            let attribute = problem.place.first().map(String::as_str);
            !attribute.is_some_and(|attribute| attributes.contains(&attribute))
        });
    }

    fn push(&mut self, is_error: bool, place: &[&str], summary: String, detail: String) {
        let place = place.iter().map(|part| (*part).to_owned()).collect();
        self.0.push(Problem {
            is_error,
            place,
            summary,
            detail,
        });
    }
}
