//! Whether a state is current, and what one that is behind may do (ADR 33).

use model::{Path, Problems};

use crate::observation::{generation::Generation, observed::Observed};

/// The generation of a state, and the newest one on the observed hosts.
#[derive(Clone, Debug)]
pub struct StateAge {
    /// Unknown after an import, and in the state of a release without generations.
    own: Option<u32>,
    newest: Option<Generation>,
}

impl StateAge {
    /// Compares the state of the resource `id` with its hosts.
    pub fn of(id: &str, own: Option<u32>, observed: &Observed) -> Self {
        let records = observed.hosts.values().filter_map(|host| host.known()?.generation.as_ref());
        let newest = records.filter(|record| record.id == id).max_by_key(|record| record.number);
        Self { own, newest: newest.cloned() }
    }

    /// The last apply, if the state lacks its result.
    pub fn missed(&self) -> Option<&Generation> {
        self.newest.as_ref().filter(|newest| self.own.is_some_and(|own| own < newest.number))
    }

    /// The generation after one more apply.
    pub fn next(&self) -> u32 {
        let newest = self.newest.as_ref().map(|record| record.number);
        self.own.max(newest).unwrap_or(Generation::FIRST).saturating_add(1)
    }

    /// A state that is behind may only catch up, with the configuration of the last apply. A
    /// destroy has no `configuration`.
    pub fn check(&self, what: &str, import_id: &str, configuration: Option<&str>) -> Problems {
        let mut problems = Problems::default();
        if let Some(missed) =
            self.missed().filter(|missed| Some(missed.configuration.as_str()) != configuration)
        {
            let detail = format!(
                "The state has generation {}, but an apply by {} has completed generation {}. \
                 Either this is an old copy of the state, or the result of that apply was not \
                 saved. Nothing was changed.",
                self.own.unwrap_or_default(),
                missed.by.escape_debug(),
                missed.number
            );
            let hint = format!(
                "Use the current state. If it is lost, apply the configuration of that apply \
                 first, which brings this state up to date. Or run `tofu state rm ADDRESS` and \
                 `tofu import ADDRESS {import_id}`."
            );
            problems
                .error(Path::NONE, format!("{what}: the state is behind the hosts"), detail)
                .hint(hint);
        }
        problems
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        name::NodeKey,
        observation::facts::{Fact, HostFacts},
    };

    /// One host has missed the last apply, and another has the record of an earlier resource.
    fn age(own: Option<u32>) -> StateAge {
        let host = |(id, number): (&str, u32)| {
            let generation = Generation {
                id: id.to_owned(),
                number,
                configuration: format!("c{number}"),
                by: String::new(),
            };
            let key = NodeKey::parse(&number.to_string()).expect("a key");
            (key, Fact::Known(HostFacts { generation: Some(generation), ..HostFacts::default() }))
        };
        StateAge::of(
            "ours",
            own,
            &Observed::of([("ours", 2), ("ours", 3), ("earlier", 9)].map(host).into()),
        )
    }

    #[test]
    fn a_state_that_is_behind_may_only_catch_up() {
        let allowed = |own| {
            [Some("c3"), Some("c2"), None]
                .map(|configuration| !age(own).check("", "", configuration).has_errors())
        };
        assert_eq!(allowed(Some(2)), [true, false, false]);
        for own in [None, Some(3), Some(4)] {
            assert_eq!(allowed(own), [true; 3], "{own:?}");
        }
    }

    #[test]
    fn the_next_generation_follows_both_the_state_and_the_hosts() {
        assert_eq!([None, Some(1), Some(5)].map(|own| age(own).next()), [4, 4, 6]);
    }
}
