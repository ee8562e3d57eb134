//! Runs of a whole configuration, while machines, states and the store change under it.

mod advice;
pub(crate) mod blueprint;
mod checks;
mod converge;
mod core;
mod creation;
mod defaults;
mod doctor;
mod events;
mod mistakes;
mod networks;
mod recoveries;
mod run;
mod script;
mod workspace;

use std::{collections::BTreeSet, fmt::Write as _, fs, ops::RangeBounds, path::Path};

use run::{Report, play};
use script::{Event, Feature, Script};

use crate::{env_number, in_parallel, scenarios};

/// Together they reach every pair of a feature and an event. A changed generator may need others.
const DEFAULT_SEEDS: [u64; 4] = [7, 10, 17, 24];

/// The same for the events that repeat and reverse recoveries.
const RECOVERY_SEEDS: [u64; 2] = [7, 21];

/// The same for the events in which the user errs or follows advice.
const MISTAKE_SEEDS: [u64; 2] = [7, 21];

type Generator = fn(u64) -> Script;

fn play_seeds(generate: Generator, seeds: impl IntoIterator<Item = u64>) -> Vec<Report> {
    in_parallel(&Vec::from_iter(seeds), |seed| play(&generate(*seed)))
}

fn expect_no_failure(reports: &[Report]) {
    let failures = reports.iter().flat_map(|report| &report.failures);
    let failures: Vec<String> = failures.map(ToString::to_string).collect();
    assert!(failures.is_empty(), "\n{}", failures.join("\n\n"));
}

/// Writes how many runs have reached each pair to a `file` in `target/tmp`, and fails if none has
/// reached one.
fn expect_every_pair(reports: &[Report], events: &[Event], file: &str) {
    let (mut table, mut missed) = ("feature\tevent\truns\n".to_owned(), BTreeSet::new());
    for &feature in Feature::ALL {
        for &event in events {
            let runs =
                reports.iter().filter(|report| report.reached.contains(&(feature, event))).count();
            writeln!(table, "{feature}\t{event}\t{runs}").expect("a string");
            missed.extend((runs == 0).then_some((feature, event)));
        }
    }
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../target/tmp");
    fs::create_dir_all(&directory)
        .and_then(|()| fs::write(directory.join(file), table))
        .expect("a report");
    assert!(missed.is_empty(), "no run reaches {missed:?}");
}

/// Plays the seeds that the environment selects, or else the `defaults`, which must reach `events`.
fn check(generate: Generator, defaults: &[u64], events: impl RangeBounds<Event>, file: &str) {
    let (first, runs): (Option<u64>, Option<u64>) =
        (env_number("SIMULATION_SEED"), env_number("SIMULATION_RUNS"));
    if first.or(runs).is_some() {
        let first = first.unwrap_or(0);
        expect_no_failure(&play_seeds(generate, first..first + runs.unwrap_or(1)));
    } else {
        let reports = play_seeds(generate, defaults.iter().copied());
        expect_no_failure(&reports);
        let events: Vec<_> =
            Event::ALL.iter().copied().filter(|event| events.contains(event)).collect();
        expect_every_pair(&reports, &events, file);
    }
}

#[test]
fn every_feature_survives_every_event() {
    check(Script::generate, &DEFAULT_SEEDS, ..Event::FailRecovery, "simulation-coverage.tsv");
}

#[test]
fn recoveries_can_be_repeated_and_reversed() {
    check(
        Script::generate_recoveries,
        &RECOVERY_SEEDS,
        Event::FailRecovery..Event::StaleSecrets,
        "recovery-coverage.tsv",
    );
}

#[test]
fn mistakes_and_advice_lose_no_data() {
    let events = Event::StaleSecrets..Event::InterruptRecovery;
    check(Script::generate_mistakes, &MISTAKE_SEEDS, events, "mistake-coverage.tsv");
}

#[test]
fn doctor_leads_out_of_a_killed_recovery() {
    let events = Event::InterruptRecovery..=Event::InterruptRecovery;
    check(Script::generate_kills, &[7, 21, 146], events, "kill-coverage.tsv");
}

#[test]
fn a_failed_creation_is_resumed_with_its_data() {
    expect_no_failure(&play_seeds(Script::generate_failed_creation, 0..36));
}

#[test]
fn a_script_is_read_as_it_was_written() {
    let script = Script::generate(1);
    assert_eq!(script.to_string().parse(), Ok(script));
}

#[test]
fn recorded_scripts_pass() {
    in_parallel(&scenarios("product/regressions"), |(name, text)| {
        let reports = [play(&text.parse().unwrap_or_else(|why| panic!("{name}: {why}")))];
        expect_no_failure(&reports);
        assert_eq!(reports[0].incomplete_rounds, 0, "{name}");
    });
}

mod soak {
    use super::{Script, expect_no_failure, play_seeds};

    #[test]
    #[ignore = "runs in `cargo lab soak`"]
    fn more_seeds_find_no_fault() {
        expect_no_failure(&play_seeds(Script::generate, 0..100));
    }

    #[test]
    #[ignore = "runs in `cargo lab soak`"]
    fn more_recoveries_find_no_fault() {
        expect_no_failure(&play_seeds(Script::generate_recoveries, 0..20));
    }

    #[test]
    #[ignore = "runs in `cargo lab soak`"]
    fn more_mistakes_find_no_fault() {
        expect_no_failure(&play_seeds(Script::generate_mistakes, 0..20));
    }

    #[test]
    #[ignore = "runs in `cargo lab soak`"]
    fn doctor_leads_out_of_a_kill_at_every_call() {
        expect_no_failure(&play_seeds(Script::generate_kills, 0..Script::SEEDS_FOR_ALL_KILLS));
    }

    #[test]
    #[ignore = "runs in `cargo lab soak`"]
    fn seeds_of_this_release_find_no_fault() {
        let first = crate::first_seed_of_release();
        expect_no_failure(&play_seeds(Script::generate, first..first + 100));
    }
}
