//! Runs the real provider against a model of hosts and etcd, with random faults: hosts fail,
//! operators edit files, and applies are killed. Invariants are checked at every helper call, and a
//! final apply must repair everything.
//!
//! `SIMULATION_SEED=n` repeats one run. `SIMULATION_RUNS=n` sets the number of runs of each test.

#[macro_use]
mod named;

#[path = "../contract/cases/mod.rs"]
mod cases;
mod cli;
mod cluster;
mod contract;
mod model;
mod product;
mod values;

use tests::random;

use std::{
    fs,
    num::NonZero,
    path::{Path, PathBuf},
    str::FromStr,
    thread,
};

fn env_number<T: FromStr>(name: &str) -> Option<T> {
    std::env::var(name).ok()?.parse().ok()
}

/// Uses all cores. The results are in no particular order.
fn in_parallel<T: Sync, R: Send>(inputs: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let (threads, work) = (thread::available_parallelism().map_or(1, NonZero::get), &work);
    thread::scope(|scope| {
        let lane = |first| {
            let run = move || inputs.iter().skip(first).step_by(threads).map(work).collect();
            let builder = thread::Builder::new().stack_size(tf_plugin::STACK_BYTES);
            builder.spawn_scoped::<_, Vec<R>>(scope, run).expect("a thread starts")
        };
        let lanes: Vec<_> = (0..threads).map(lane).collect();
        lanes.into_iter().flat_map(|lane| lane.join().expect("every run passes")).collect()
    })
}

/// The first of the seeds that the gate of no earlier release has run.
fn first_seed_of_release() -> u64 {
    let version = semver::Version::parse(env!("CARGO_PKG_VERSION")).expect("a version");
    ((version.major * 100 + version.minor) * 100 + version.patch) * 100_000
}

fn run_seeds(runs: u64, run: fn(u64) -> Result<(), String>) {
    run_seeds_from(0, runs, run);
}

/// Runs consecutive seeds in parallel. Lists every seed that fails, and prints the report of the
/// first.
fn run_seeds_from(first: u64, runs: u64, run: fn(u64) -> Result<(), String>) {
    if let Some(seed) = env_number("SIMULATION_SEED") {
        run(seed).unwrap_or_else(|reason| panic!("{reason}"));
        return;
    }
    let runs = env_number("SIMULATION_RUNS").unwrap_or(runs);
    let seeds: Vec<u64> = (first..first + runs).collect();
    let failures: Vec<String> =
        in_parallel(&seeds, |seed| run(*seed).err()).into_iter().flatten().collect();
    if let Some(reason) = failures.first() {
        let each: Vec<&str> = failures.iter().filter_map(|reason| reason.lines().next()).collect();
        panic!("{reason}\nSIMULATION_SEED repeats each of these:\n{}", each.join("\n"));
    }
}

/// A sample. The soak runs these seeds and all up to 10,000.
#[test]
fn cluster_survives_random_faults() {
    run_seeds(12, cluster::random_faults);
}

/// The names and contents of the scenario files in a directory.
fn scenarios(directory: &str) -> Vec<(String, String)> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("simulation").join(directory);
    let files = fs::read_dir(directory).expect("a directory of scenarios");
    let mut paths: Vec<_> = files.map(|file| file.expect("a file").path()).collect();
    paths.sort();
    assert_ne!(paths.len(), 0);
    let read = |path: &PathBuf| {
        (
            path.file_stem().expect("a name").display().to_string(),
            fs::read_to_string(path).expect("a scenario"),
        )
    };
    paths.iter().map(read).collect()
}

/// Each file in `regressions` holds the events of a run that exposed a bug in the provider.
#[test]
fn recorded_regressions_pass() {
    in_parallel(&scenarios("regressions"), |(name, text)| {
        cluster::replay(text).unwrap_or_else(|report| panic!("{name}: {report}"));
    });
}

#[test]
fn replaying_the_events_of_a_run_repeats_it() {
    let [generated, replayed] =
        cluster::generate_and_replay(3).unwrap_or_else(|reason| panic!("{reason}"));
    assert_eq!(generated, replayed);
}

#[test]
fn ca_rotation_survives_random_faults() {
    run_seeds(4, cluster::rotate_ca);
}

#[test]
fn interrupted_ca_rotation_is_resumed() {
    run_seeds(1, cluster::interrupt_rotation);
}

#[test]
fn takeover_survives_random_faults() {
    run_seeds(4, cluster::take_over);
}

#[test]
fn interrupted_takeover_is_resumed() {
    run_seeds(1, cluster::interrupt_takeover);
}

#[test]
fn migration_survives_random_faults() {
    run_seeds(6, cluster::migrate);
}

#[test]
fn interrupted_changes_are_resumed() {
    run_seeds(1, cluster::interrupt_changes);
}

#[test]
fn interrupted_actions_can_be_invoked_again() {
    run_seeds(2, cluster::interrupt_actions);
}

#[test]
fn actions_repair_no_drift() {
    run_seeds(4, cluster::actions_meet_drift);
}

#[test]
fn interrupted_scale_up_can_be_reverted() {
    run_seeds(3, cluster::revert_new_nodes);
}

#[test]
fn learner_must_catch_up_within_the_update_timeout() {
    assert_eq!(cluster::grow_slowly(10), Ok(2));
    assert_eq!(cluster::grow_slowly(40), Ok(0));
}

#[test]
fn a_retried_full_restart_stops_no_member_again() {
    assert_eq!(cluster::lose_host_in_full_restart(), Ok(2));
}

#[test]
fn a_cluster_without_the_step_cli_is_kept_and_completed() {
    // The second upload outlasts the timeout of the creation.
    for delay in [0, 2].map(std::time::Duration::from_hours) {
        let error = cluster::create_without_step_cli(delay);
        let error = error.unwrap_or_else(|report| panic!("{report}"));
        assert!(error.contains("tofu import ADDRESS k8s@"), "{error}");
    }
}

mod soak {
    use super::{cluster, first_seed_of_release, run_seeds, run_seeds_from};

    #[test]
    #[ignore = "runs in `cargo lab soak`"]
    fn seeds_of_this_release_pass() {
        run_seeds_from(first_seed_of_release(), 2000, cluster::random_faults);
    }

    #[test]
    #[ignore = "runs in `cargo lab soak`"]
    fn seeds_from_0_pass() {
        run_seeds_from(0, 2000, cluster::random_faults);
    }

    #[test]
    #[ignore = "runs in `cargo lab soak`"]
    fn seeds_from_2000_pass() {
        run_seeds_from(2000, 2000, cluster::random_faults);
    }

    #[test]
    #[ignore = "runs in `cargo lab soak`"]
    fn seeds_from_4000_pass() {
        run_seeds_from(4000, 2000, cluster::random_faults);
    }

    #[test]
    #[ignore = "runs in `cargo lab soak`"]
    fn seeds_from_6000_pass() {
        run_seeds_from(6000, 2000, cluster::random_faults);
    }

    #[test]
    #[ignore = "runs in `cargo lab soak`"]
    fn seeds_from_8000_pass() {
        run_seeds_from(8000, 2000, cluster::random_faults);
    }

    #[test]
    #[ignore = "runs in `cargo lab soak`"]
    fn more_ca_rotations_survive_random_faults() {
        run_seeds(300, cluster::rotate_ca);
    }

    #[test]
    #[ignore = "runs in `cargo lab soak`"]
    fn more_takeovers_survive_random_faults() {
        run_seeds(300, cluster::take_over);
    }

    #[test]
    #[ignore = "runs in `cargo lab soak`"]
    fn more_migrations_survive_random_faults() {
        run_seeds(300, cluster::migrate);
    }

    #[test]
    #[ignore = "runs in `cargo lab soak`"]
    fn more_interrupted_rotations_and_takeovers_are_resumed() {
        run_seeds(20, cluster::interrupt_rotation);
        run_seeds(20, cluster::interrupt_takeover);
    }

    #[test]
    #[ignore = "runs in `cargo lab soak`"]
    fn more_interrupted_changes_are_resumed() {
        run_seeds(10, cluster::interrupt_changes);
    }

    #[test]
    #[ignore = "runs in `cargo lab soak`"]
    fn more_actions_are_interrupted_or_meet_drift() {
        run_seeds(20, cluster::interrupt_actions);
        run_seeds(50, cluster::actions_meet_drift);
    }

    #[test]
    #[ignore = "runs in `cargo lab soak`"]
    fn more_interrupted_scale_ups_can_be_reverted() {
        run_seeds(30, cluster::revert_new_nodes);
    }
}
