//! Generations: whether a state is current, and what one that is behind may do (ADR 33).
//!
//! An old copy of a state, or one whose last apply was not saved, describes hosts as they no longer
//! are. Its plan would call the newer apply drift and undo it, for example by removing a member or
//! by readmitting a client. Locks do not prevent that, because the two runs do not overlap.
//!
//! So each completed update that reaches the hosts raises `generation`. It stores the number in the
//! state and on the hosts, there with a digest of its configuration. A state is behind if any
//! reachable host has a higher number for its ID. A refresh never raises the state's number, and a
//! failed update in place raises neither.
//!
//! For example, an apply grows a cluster from three nodes to five, as generation 2. Then a copy of
//! the state with generation 1 is used:
//!
//! - With the configuration of five nodes, the digests match. The apply finds nothing to change,
//!   and the state catches up.
//! - With the configuration of three nodes, the plan is refused, and so is a destroy.
//!
//! Had that apply changed only a cluster's patch version, tuning, or the trigger of a restart or a
//! renewal, the copy could revert it, with a warning. Those put no data and no access at risk, and
//! the hosts store a second digest without them.
//!
//! A state without a number is taken as current. An import takes the number of the hosts. If no
//! host in a cluster's state has the cluster any more, there is no number to compare, and the plan
//! asks the CA's register whether it has moved.

use model::{Diagnostics, Path};
use planning::text::ADDRESS;

use crate::observation::{
    generation::{Digests, Generation},
    observed::Observed,
};

/// The generation of a state, and the newest one on the observed hosts.
#[derive(Clone, Debug)]
pub struct StateAge {
    /// `None` if the state has no generation.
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

    /// The generation of a current state.
    pub fn current(&self) -> u32 {
        let newest = self.newest.as_ref().map(|record| record.number);
        self.own.max(newest).unwrap_or(Generation::FIRST)
    }

    /// The generation after one more apply.
    pub fn next(&self) -> u32 {
        self.current().saturating_add(1)
    }

    /// A state that is behind may only catch up with the configuration of the last apply, or revert
    /// what is harmless. A destroy has no `digests`.
    pub fn check(&self, what: &str, import_id: &str, digests: Option<&Digests>) -> Diagnostics {
        let mut diagnostics = Diagnostics::default();
        let Some(missed) = self.missed() else { return diagnostics };
        let last = &missed.digests;
        if digests.is_some_and(|own| own.configuration == last.configuration) {
            return diagnostics;
        }
        let detail = format!(
            "The state has generation {}, but an apply by {} has completed generation {}. Either \
             this is an old copy of the state, or the result of that apply was not saved.",
            self.own.unwrap_or_default(),
            missed.by.escape_debug(),
            missed.number
        );
        if digests
            .is_some_and(|own| own.irreversible.is_some() && own.irreversible == last.irreversible)
        {
            diagnostics.warning(
                Path::NONE,
                format!("{what}: this change reverts an apply that the state lacks"),
                format!(
                    "{detail} The two configurations differ only in settings that put no data \
                         and no access at risk."
                ),
            );
            return diagnostics;
        }
        let hint = format!(
            "Use the current state. If that apply was cancelled or its state is lost, apply its \
             configuration with -target=ADDRESS. That changes nothing on the hosts and brings this \
             state up to date, so that you can then revert. Or run `tofu state rm ADDRESS` and \
             `tofu import ADDRESS {import_id}`. {ADDRESS}"
        );
        let summary = format!("{what}: the state is behind the hosts");
        diagnostics.error(Path::NONE, summary, detail + " Nothing was changed.").hint(hint);
        diagnostics
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use crate::{
        name::NodeKey,
        observation::facts::{Fact, HostFacts},
    };

    fn digests(configuration: &str, irreversible: Option<&str>) -> Digests {
        Digests {
            configuration: configuration.to_owned(),
            irreversible: irreversible.map(str::to_owned),
        }
    }

    #[test]
    fn a_state_that_is_behind_may_revert_only_what_is_harmless() {
        let check = |irreversible| age(Some(2)).check("", "", Some(&digests("c2", irreversible)));
        assert_matches!(&check(Some("members")).0[..], [warning] if !warning.is_error());
        assert!(check(Some("other members")).has_errors() && check(None).has_errors());
    }

    #[test]
    fn a_record_of_0_4_0_allows_no_revert() {
        let text = r#"{"id":"a","number":2,"configuration":"c","by":"ci"}"#;
        let record: Generation = serde_json::from_str(text).expect("a record");
        assert_eq!(record.digests, digests("c", None));
        assert_eq!(serde_json::to_string(&record).expect("JSON"), text);
    }

    /// One host has missed the last apply, and another has the record of an earlier resource.
    fn age(own: Option<u32>) -> StateAge {
        let host = |(id, number): (&str, u32)| {
            let generation = Generation {
                has_default_version: false,
                id: id.to_owned(),
                number,
                digests: digests(&format!("c{number}"), Some("members")),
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
                .map(|text| text.map(|text| digests(text, None)))
                .map(|digests| !age(own).check("", "", digests.as_ref()).has_errors())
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
