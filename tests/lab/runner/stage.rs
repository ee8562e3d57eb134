//! The stages of `cargo lab test` and `cargo lab soak`.

/// A stage of a test run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    Format,
    /// Compiles the workspace with Clippy.
    Build,
    /// Fails if the build had warnings, or if the table of tiers is outdated.
    Lint,
    /// Unit, protocol and simulation tests.
    Tests,
    /// Tests with upstream binaries or hosts.
    Real,
    /// The simulation runs of the soak.
    Seeds,
    /// All other tests of the soak.
    Scenarios,
}

impl Stage {
    /// The stages of `cargo lab test`.
    pub const ALL: [Self; 5] = [Self::Format, Self::Build, Self::Lint, Self::Tests, Self::Real];

    /// The stages of `cargo lab soak`.
    pub const SOAK: [Self; 2] = [Self::Seeds, Self::Scenarios];

    /// The stages of `cargo lab soak --gate`.
    pub const GATE: [Self; 5] =
        [Self::Format, Self::Build, Self::Lint, Self::Seeds, Self::Scenarios];

    /// Its name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Format => "format",
            Self::Build => "build",
            Self::Lint => "lint",
            Self::Tests => "tests",
            Self::Real => "real",
            Self::Seeds => "seeds",
            Self::Scenarios => "scenarios",
        }
    }

    /// Splits command line arguments into stages of `all` and filters for test names. If no stage
    /// is named, all run; with filters, only those that have tests.
    pub fn choose(all: &[Self], arguments: &[String]) -> (Vec<Self>, Vec<String>) {
        let is_named = |stage: &Self, argument: &String| stage.name() == argument;
        let mut filters = arguments.to_vec();
        filters.retain(|argument| !all.iter().any(|stage| is_named(stage, argument)));
        let mut stages = all.to_vec();
        if filters.len() < arguments.len() {
            stages.retain(|stage| arguments.iter().any(|argument| is_named(stage, argument)));
        } else if !filters.is_empty() {
            stages.retain(|stage| !matches!(stage, Self::Format | Self::Lint));
        }
        (stages, filters)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn choose(all: &[Stage], arguments: &[&str]) -> (Vec<Stage>, Vec<String>) {
        let arguments: Vec<_> = arguments.iter().map(ToString::to_string).collect();
        Stage::choose(all, &arguments)
    }

    #[test]
    fn an_argument_is_a_stage_or_a_filter() {
        use Stage::{Build, Lint, Real, Tests};
        assert_eq!(choose(&Stage::ALL, &[]), (Stage::ALL.into(), vec![]));
        assert_eq!(choose(&Stage::ALL, &["real", "lint"]), (vec![Lint, Real], vec![]));
        let drift = vec!["drift".to_owned()];
        assert_eq!(choose(&Stage::ALL, &["tests", "drift"]), (vec![Tests], drift.clone()));
        assert_eq!(choose(&Stage::ALL, &["drift"]), (vec![Build, Tests, Real], drift));
    }
}
