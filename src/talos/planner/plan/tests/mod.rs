//! Golden plans, one scenario per test.

mod builds;
mod cleanup;
mod imports;
mod local;
mod name_conflicts;
mod sources;
mod storages;
mod tags;
mod unreachable;

use expect_test::Expect;
use model::Attr;

use crate::{
    Config, Desired, InstallerConfig,
    fixture::{World, read},
};

/// A world in which the configuration was applied.
fn applied(config: &Config, shared: &[&str]) -> (Desired, World) {
    let desired = read(config);
    let mut world = World::new(shared);
    world.run(&desired);
    assert_eq!(world.describe(&desired), "status: ready");
    (desired, world)
}

/// Applies `config`, changes the world, and compares the resulting plan with `expected`.
fn check(
    config: &Config,
    shared: &[&str],
    change: impl Fn(&mut World),
    expected: &Expect,
) -> World {
    let (desired, mut world) = applied(config, shared);
    change(&mut world);
    expected.assert_eq(&world.describe(&desired));
    world
}

fn installer(config: Config) -> Config {
    Config {
        installer: Attr::Known(InstallerConfig {
            repository: "ghcr.io/x/installer".into(),
            ..InstallerConfig::default()
        }),
        ..config
    }
}
