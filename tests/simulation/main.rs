//! Random lives of clusters, on models of hosts: what the planner says is done there, while
//! hosts vanish, people edit, applies are killed. At every step the plan linter is asked and the
//! rules of safety hold; at the end one apply mends everything.
//!
//! `SIMULATION_SEED=n` lives one life again, `SIMULATION_LIVES=n` that many.

mod cluster;

use tests::random;

use std::{
    fs,
    num::NonZero,
    path::{Path, PathBuf},
    str::FromStr,
    thread,
};

fn number<T: FromStr>(name: &str) -> Option<T> {
    std::env::var(name).ok()?.parse().ok()
}

/// Lives `lives` lives side by side. Each that breaks a rule is named, and the first is told in full.
fn all(lives: u64, live: fn(u64) -> Result<(), String>) {
    if let Some(seed) = number("SIMULATION_SEED") {
        live(seed).unwrap_or_else(|why| panic!("{why}"));
        return;
    }
    let lives = number("SIMULATION_LIVES").unwrap_or(lives);
    let threads = thread::available_parallelism().map_or(1, NonZero::get) as u64;
    let found = thread::scope(|scope| {
        let lanes: Vec<_> = (0..threads)
            .map(|lane| {
                let seeds = (lane..lives).step_by(usize::try_from(threads).unwrap_or(1));
                scope.spawn(move || seeds.map(live).filter_map(Result::err).collect::<Vec<_>>())
            })
            .collect();
        let ended = lanes
            .into_iter()
            .flat_map(|lane| lane.join().expect("a life breaks rules without a panic"));
        ended.collect::<Vec<_>>()
    });
    if let Some(why) = found.first() {
        let each: Vec<&str> = found.iter().filter_map(|why| why.lines().next()).collect();
        panic!(
            "{why}\nSIMULATION_SEED repeats each of these:\n{}",
            each.join("\n")
        );
    }
}

/// A sample that an unoptimised build runs in about a minute. The soak runs these seeds and all up to 10,000.
#[test]
fn a_cluster_survives_whatever_happens() {
    all(50, cluster::live);
}

/// The names and contents of the scenario files in a directory.
fn scenarios(directory: &str) -> Vec<(String, String)> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("simulation")
        .join(directory);
    let files = fs::read_dir(directory).expect("a directory of scenarios");
    let mut paths: Vec<_> = files.map(|file| file.expect("a file").path()).collect();
    paths.sort();
    assert!(!paths.is_empty());
    let read = |path: &PathBuf| {
        (
            path.display().to_string(),
            fs::read_to_string(path).expect("a scenario"),
        )
    };
    paths.iter().map(read).collect()
}

/// Each file in `regressions` holds the events of a run that exposed a bug in the provider.
#[test]
fn recorded_regressions_pass() {
    for (name, text) in scenarios("regressions") {
        cluster::replay(&text).unwrap_or_else(|report| panic!("{name}: {report}"));
    }
}

/// Each file in `known_defects` describes a bug that is not fixed yet. The random tests hit these bugs with higher seeds.
#[test]
fn known_defects_still_fail() {
    for (name, text) in scenarios("known_defects") {
        let expected = text
            .lines()
            .find_map(|comment| comment.strip_prefix("# fails with: "));
        let expected = expected.expect("the expected failure");
        let Err(report) = cluster::replay(&text) else {
            panic!("{name} passes. If its bug is fixed, move the file to the regressions.");
        };
        let summary = report.lines().next().unwrap_or_default();
        assert!(summary.contains(expected), "{name}: {report}");
    }
}

#[test]
fn replaying_the_events_of_a_run_repeats_it() {
    let [generated, replayed] =
        cluster::generate_and_replay(3).unwrap_or_else(|why| panic!("{why}"));
    assert_eq!(generated, replayed);
}

#[test]
fn ca_rotation_survives_random_faults() {
    all(8, cluster::rotate_ca);
}

#[test]
fn interrupted_ca_rotation_is_resumed() {
    all(2, cluster::interrupt_rotation);
}

#[test]
fn takeover_survives_random_faults() {
    all(8, cluster::take_over);
}

#[test]
fn interrupted_takeover_is_resumed() {
    all(2, cluster::interrupt_takeover);
}

#[test]
fn changes_are_completed_wherever_they_were_cut_off() {
    all(4, cluster::live_cut_off);
}

#[test]
fn new_nodes_can_be_taken_back_wherever_they_were_cut_off() {
    all(10, cluster::live_taken_back);
}

#[test]
fn a_learner_has_the_time_of_the_update_and_no_more() {
    assert_eq!(cluster::grow_slowly(10), Ok(2));
    assert_eq!(cluster::grow_slowly(40), Ok(0));
}

mod soak {
    use super::{all, cluster};

    #[test]
    fn clusters_survive_ten_thousand_lives() {
        all(10_000, cluster::live);
    }

    #[test]
    fn more_interrupted_changes_are_resumed() {
        all(10, cluster::live_cut_off);
    }
}
