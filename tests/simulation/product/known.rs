//! The faults that the provider is known to have: the files in `known`.
//!
//! Each is a script that still fails. Its `#!` lines say which findings the fault explains: in a round with this event, this check
//! fails with this text. To fix the fault, delete those lines and move the file to `regressions`.

use super::{
    checks::Check,
    run::Failure,
    script::{Event, Script},
};

pub(crate) struct Known {
    pub(crate) name: String,
    pub(crate) script: Script,
    symptoms: Vec<Symptom>,
}

/// `#! <event>[+<event>] <check>: <part of the finding>`. The first event is in the round, and the second in any round so far.
/// The event `*` stands for any.
struct Symptom {
    events: Vec<Event>,
    check: Check,
    text: String,
}

impl Symptom {
    fn parse(line: &str) -> Option<Self> {
        let (events, rest) = line.split_once(' ')?;
        let (check, text) = rest.split_once(": ")?;
        let events = events
            .split('+')
            .filter(|name| *name != "*")
            .map(Event::named);
        Some(Self {
            events: events.collect::<Option<_>>()?,
            check: Check::named(check)?,
            text: text.to_owned(),
        })
    }

    fn matches(&self, failure: &Failure) -> bool {
        let rounds = &failure.script.rounds;
        let has_occurred = |(position, event): (usize, &Event)| {
            let searched = rounds
                .iter()
                .rev()
                .take(if position == 0 { 1 } else { rounds.len() });
            searched
                .flat_map(|round| &round.events)
                .any(|(other, _)| other == event)
        };
        self.check == failure.finding.check
            && failure.finding.detail.contains(&self.text)
            && self.events.iter().enumerate().all(has_occurred)
    }
}

impl Known {
    pub(crate) fn all() -> Vec<Self> {
        let parse = |(name, text): (String, String)| {
            let symptoms = text.lines().filter_map(|line| line.strip_prefix("#! "));
            Self {
                symptoms: symptoms
                    .map(|line| {
                        Symptom::parse(line)
                            .unwrap_or_else(|| panic!("{name}: invalid line {line:?}"))
                    })
                    .collect(),
                script: text.parse().unwrap_or_else(|why| panic!("{name}: {why}")),
                name,
            }
        };
        crate::scenarios("product/known")
            .into_iter()
            .map(parse)
            .collect()
    }

    pub(crate) fn explains(&self, failure: &Failure) -> bool {
        self.symptoms.iter().any(|symptom| symptom.matches(failure))
    }
}
