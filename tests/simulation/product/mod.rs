//! Runs of a whole configuration, while machines, states and the store change under it.

pub(crate) mod blueprint;
mod checks;
mod converge;
mod core;
mod events;
mod run;
mod script;

use std::{collections::BTreeSet, fmt::Write as _, fs, path::Path};

use run::{Report, play};
use script::{Event, Feature, Script};

use crate::{env_number, in_parallel, scenarios};

/// Together they reach every pair of a feature and an event. A changed generator may need others.
const DEFAULT_SEEDS: [u64; 4] = [7, 10, 17, 24];

fn play_seeds(seeds: impl IntoIterator<Item = u64>) -> Vec<Report> {
    in_parallel(&Vec::from_iter(seeds), |seed| play(&Script::generate(*seed)))
}

fn expect_no_failure(reports: &[Report]) {
    let failures = reports.iter().flat_map(|report| &report.failures);
    let failures: Vec<String> = failures.map(ToString::to_string).collect();
    assert!(failures.is_empty(), "\n{}", failures.join("\n\n"));
}

/// Writes how many runs have reached each pair to `target/tmp/simulation-coverage.tsv`, and fails
/// if none has reached one.
fn expect_every_pair(reports: &[Report]) {
    let (mut table, mut missed) = ("feature\tevent\truns\n".to_owned(), BTreeSet::new());
    for &feature in Feature::ALL {
        for &event in Event::ALL {
            let runs =
                reports.iter().filter(|report| report.reached.contains(&(feature, event))).count();
            writeln!(table, "{feature}\t{event}\t{runs}").expect("a string");
            missed.extend((runs == 0).then_some((feature, event)));
        }
    }
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../target/tmp");
    fs::create_dir_all(&directory)
        .and_then(|()| fs::write(directory.join("simulation-coverage.tsv"), table))
        .expect("a report");
    assert!(missed.is_empty(), "no run reaches {missed:?}");
}

#[test]
fn every_feature_survives_every_event() {
    let (first, runs): (Option<u64>, Option<u64>) =
        (env_number("SIMULATION_SEED"), env_number("SIMULATION_RUNS"));
    if first.or(runs).is_some() {
        let first = first.unwrap_or(0);
        expect_no_failure(&play_seeds(first..first + runs.unwrap_or(1)));
    } else {
        let reports = play_seeds(DEFAULT_SEEDS);
        expect_no_failure(&reports);
        expect_every_pair(&reports);
    }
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
    use super::{expect_no_failure, play_seeds};

    #[test]
    #[ignore = "runs in `cargo lab soak`"]
    fn more_seeds_find_no_fault() {
        expect_no_failure(&play_seeds(0..100));
    }

    #[test]
    #[ignore = "runs in `cargo lab soak`"]
    fn seeds_of_this_release_find_no_fault() {
        let first = crate::first_seed_of_release();
        expect_no_failure(&play_seeds(first..first + 100));
    }
}
