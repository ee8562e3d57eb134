//! Random lives of clusters, on models of hosts: what the planner says is done there, while
//! hosts vanish, people edit, applies are killed. At every step the plan linter is asked and the
//! rules of safety hold; at the end one apply mends everything.
//!
//! `SIMULATION_SEED=n` lives one life again, `SIMULATION_LIVES=n` that many.

mod cluster;

use tests::random;

use std::{fs, num::NonZero, path::Path, str::FromStr, thread};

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

/// Each file in `regressions` holds the events of a run that exposed a bug in the provider.
#[test]
fn recorded_regressions_pass() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("simulation/regressions");
    let files = fs::read_dir(directory).expect("the directory of the regressions");
    let mut paths: Vec<_> = files.map(|file| file.expect("a file").path()).collect();
    paths.sort();
    assert!(!paths.is_empty());
    for path in paths {
        let text = fs::read_to_string(&path).expect("a scenario");
        cluster::replay(&text).unwrap_or_else(|report| panic!("{}: {report}", path.display()));
    }
}

#[test]
fn changes_are_completed_wherever_they_were_cut_off() {
    all(10, cluster::live_cut_off);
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
}
