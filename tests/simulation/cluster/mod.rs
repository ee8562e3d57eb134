//! Runs of `etcd_cluster` alone, with faults at any moment of an apply.

mod action;
mod generate;
mod migration;
mod replay;
mod terraform;

use std::time::Duration;

use terraform::Terraform;
use tests::random::Random;

use crate::model::{
    event::{Scenario, Setup},
    world::locked,
};

/// Creates a cluster, then injects random faults and configuration changes.
pub(crate) fn random_faults(seed: u64) -> Result<(), String> {
    simulate_seed(seed, &async |terraform| generate::random_faults(terraform).await)
}

/// Applies every kind of change without faults, killing each apply later than the one before.
pub(crate) fn interrupt_changes(seed: u64) -> Result<(), String> {
    simulate_seed(seed, &async |terraform| generate::interrupt_changes(terraform).await)
}

pub(crate) fn interrupt_actions(seed: u64) -> Result<(), String> {
    simulate_seed(seed, &async |terraform| action::interrupt(terraform).await)
}

pub(crate) fn actions_meet_drift(seed: u64) -> Result<(), String> {
    simulate_seed(seed, &async |terraform| action::meet_drift(terraform).await)
}

/// Adds nodes, kills the apply, and reverts the configuration.
pub(crate) fn revert_new_nodes(seed: u64) -> Result<(), String> {
    simulate_seed(seed, &async |terraform| generate::revert_new_nodes(terraform).await)
}

pub(crate) fn rotate_ca(seed: u64) -> Result<(), String> {
    simulate_seed(seed, &async |terraform| generate::rotate_ca(terraform).await)
}

pub(crate) fn interrupt_rotation(seed: u64) -> Result<(), String> {
    simulate_seed(seed, &async |terraform| generate::interrupt_rotation(terraform).await)
}

pub(crate) fn take_over(seed: u64) -> Result<(), String> {
    simulate_unmanaged(seed, &async |terraform| generate::take_over(terraform).await)
}

pub(crate) fn interrupt_takeover(seed: u64) -> Result<(), String> {
    simulate_unmanaged(seed, &async |terraform| generate::interrupt_takeover(terraform).await)
}

pub(crate) fn migrate(seed: u64) -> Result<(), String> {
    let mut random = Random::new(seed);
    let setup = Setup { from_backup: false, ..Setup::generate(seed, &mut random) };
    simulate(setup, random, &async |terraform| migration::migrate(terraform).await)
        .map_err(|report| format!("seed {seed}: {report}"))
}

/// Returns how many of two new members have joined after an apply in which their data transfer
/// takes `minutes`.
pub(crate) fn grow_slowly(minutes: i64) -> Result<usize, String> {
    simulate_seed(0, &async |terraform| generate::grow_slowly(terraform, minutes).await)
}

/// Returns how many of three members run after an apply that loses a host while it restarts all of
/// them.
pub(crate) fn lose_host_in_full_restart() -> Result<usize, String> {
    let Scenario { setup, .. } = "cluster 3 3.6.18 9".parse()?;
    simulate(setup, Random::new(0), &async |terraform| {
        Ok(generate::lose_host_in_full_restart(terraform).await?.len())
    })
}

/// Returns the error of a creation that fails to install the step CLI after `delay`. The next apply
/// must complete it.
pub(crate) fn create_without_step_cli(delay: Duration) -> Result<String, String> {
    let Scenario { setup, .. } = "cluster 3 3.6.18 9".parse()?;
    simulate(setup, Random::new(0), &async |terraform| {
        locked(&terraform.world).step_cli_fails_after = Some(delay);
        let error = format!("{:?}", terraform.apply(None).await);
        assert!(terraform.state.is_null(), "Core would taint the cluster");
        locked(&terraform.world).step_cli_fails_after = None;
        generate::verify(terraform).await?;
        let mut world = locked(&terraform.world);
        for key in world.keys() {
            assert!(world.host(&key).files.contains_key("/opt/bin/step"), "node {key}");
        }
        Ok(error)
    })
}

/// The log of a generated run, and the log of replaying the text of its events.
pub(crate) fn generate_and_replay(seed: u64) -> Result<[Vec<String>; 2], String> {
    let (text, generated) = simulate_seed(seed, &async |terraform| {
        generate::random_faults(terraform).await?;
        let world = locked(&terraform.world);
        Ok((world.scenario.to_string(), world.log.clone()))
    })?;
    let Scenario { setup, events } = text.parse()?;
    let replayed = simulate(setup, Random::new(0), &async |terraform| {
        replay::replay(terraform, &events).await?;
        Ok(locked(&terraform.world).log.clone())
    })?;
    Ok([generated, replayed])
}

/// Replays the text of a scenario file.
pub(crate) fn replay(text: &str) -> Result<(), String> {
    let Scenario { setup, events } = text.parse()?;
    let random = Random::new(setup.latency_seed);
    simulate(setup, random, &async |terraform| replay::replay(terraform, &events).await)
}

fn simulate_seed<T>(
    seed: u64,
    run: &impl AsyncFn(&mut Terraform) -> Result<T, String>,
) -> Result<T, String> {
    let mut random = Random::new(seed);
    let setup = Setup::generate(seed, &mut random);
    simulate(setup, random, run).map_err(|report| format!("seed {seed}: {report}"))
}

fn simulate_unmanaged(
    seed: u64,
    run: &impl AsyncFn(&mut Terraform) -> Result<(), String>,
) -> Result<(), String> {
    let mut random = Random::new(seed);
    let setup = Setup::generate_unmanaged(seed, &mut random);
    simulate(setup, random, run).map_err(|report| format!("seed {seed}: {report}"))
}

/// An error is a report: the violation, the log, and the events in the format of a scenario file.
fn simulate<T>(
    setup: Setup,
    random: Random,
    run: &impl AsyncFn(&mut Terraform) -> Result<T, String>,
) -> Result<T, String> {
    crate::model::run(setup, random, async |world| {
        let mut terraform = Terraform::new(&world);
        let result = run(&mut terraform).await;
        let world = locked(&world);
        result.map_err(|reason| {
            let (log, members) = (world.log.join("\n"), world.describe_members());
            format!("{reason}\n{log}\n{members}\n\nEvents:\n{}", world.scenario)
        })
    })
}
