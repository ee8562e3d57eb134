//! `cargo lab bench`: measures the provider against a baseline on the same machine.
//!
//! Each run starts with fresh hosts. The figures are medians.

mod backup;
mod baseline;
mod ca;
mod change;
mod cluster;
mod commands;
mod dead_host;
mod delta;
mod disk;
mod election;
mod far;
mod figures;
mod fleet;
mod image;
mod inputs;
mod memory;
mod place;
mod processor;
mod recovery;
mod restarts;
mod restore;
mod rotation;
mod sizes;
mod talos;
mod terragrunt;
mod undo;
mod users;

use std::{
    io,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use clap::ValueEnum;
pub use figures::Figures;
use figures::Goal;

use crate::{
    bucket, command,
    containers::{host, lab},
    home::{self, Home},
    peers::{
        archive, program,
        provider::{self, Provider},
    },
    prerequisite, progress,
    runner::workspace,
};

/// A figure could not be measured.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the clients failed")]
    Clients(#[source] Box<dyn std::error::Error + Send + Sync>),
    #[error(transparent)]
    Home(#[from] home::Error),
    #[error(transparent)]
    Prerequisite(#[from] prerequisite::Error),
    #[error(transparent)]
    Archive(#[from] archive::Error),
    /// An upstream binary is unavailable.
    #[error(transparent)]
    Program(#[from] program::Error),
    #[error(transparent)]
    Provider(#[from] provider::Error),
    #[error(transparent)]
    Compile(#[from] workspace::Error),
    #[error(transparent)]
    Bucket(#[from] bucket::Error),
    #[error(transparent)]
    Lab(#[from] lab::Error),
    #[error(transparent)]
    Host(#[from] host::Error),
    #[error(transparent)]
    Talos(#[from] crate::talos::Error),
    /// A measured process failed.
    #[error("failed to measure {what}")]
    Measure { what: &'static str, source: command::Error },
    /// An awaited condition did not occur.
    #[error("failed to measure {what}: not within {} s", deadline.as_secs())]
    TooLong { what: &'static str, deadline: Duration },
    #[error("a member's journal lacks its start or the first election")]
    NoElection,
    /// The slow link or the mirror could not be started.
    #[error("failed to start the slow link or the mirror")]
    Network(#[source] io::Error),
    /// A benchmark would fill the disk.
    #[error(
        "the benchmark `{part}` needs {needed_gb} GB in {}, but only {free_gb} GB are free. \
         Nothing was measured. Free up space, or name only other benchmarks",
        path.display()
    )]
    DiskTooSmall { part: &'static str, needed_gb: u64, free_gb: u64, path: PathBuf },
    #[error("failed to access {}", path.display())]
    File { path: PathBuf, source: io::Error },
}

/// A benchmark that can run on its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Part {
    /// CAs and clusters.
    Clusters,
    /// A CA and a cluster behind a link with 80 ms round trip and a 20 Mbit/s uplink.
    Far,
    /// Upgrades and other changes, and many clusters on the same hosts.
    Changes,
    /// What clients notice of rolling restarts.
    Restarts,
    /// The plan of a CA rotation with nine members.
    Rotation,
    /// A plan with a dead host, and its replacement.
    DeadHost,
    /// Plans of 10 and 40 clusters on eight hosts.
    Fleet,
    /// Terragrunt's processor time for 3 and 30 clusters, of etcd and of Talos.
    Terragrunt,
    /// `etcd_rbac` with 50 and 500 users.
    Users,
    /// `status` with a large state and a large `known_hosts` file.
    Inputs,
    /// Backups and restores, on dedicated clusters. Needs 31 GB of disk.
    Backups,
    /// A recovery of many small values on new hosts. Needs 24 GB of disk.
    Recovery,
    /// Backups and restores of one member with 2 and 8 GB. Needs 27 GB of disk, and runs only if it
    /// is named.
    Sizes,
    /// A member's memory and write latency while a delta catches up. Needs 20 GB of disk.
    Deltas,
    /// `undo` of 1,000 keys from a backup of 2 GB. Needs 16 GB of disk.
    Undo,
    /// `usage`, `history`, `undo`, `etcdctl`, `logs` and the bundle, with 200 MB and 2 GB. Needs 10
    /// GB of disk.
    Commands,
    /// Talos images.
    Images,
    /// A backup of a Talos cluster.
    Talos,
}

/// Measures `parts` `runs` times.
pub fn run(home: &Home, runs: usize, parts: &[Part], is_quick: bool) -> Result<Figures, Error> {
    let directories = [home.path(), Path::new(bucket::LARGE_FILES)];
    if parts.contains(&Part::Backups) {
        disk::require("backups", backup::DISK_GB, &directories)?;
    }
    if parts.contains(&Part::Recovery) {
        disk::require("recovery", recovery::DISK_GB, &directories)?;
    }
    if parts.contains(&Part::Sizes) {
        disk::require("sizes", sizes::DISK_GB, &directories)?;
    }
    if parts.contains(&Part::Deltas) {
        disk::require("deltas", delta::DISK_GB, &directories)?;
    }
    if parts.contains(&Part::Undo) {
        disk::require("undo", undo::DISK_GB, &directories)?;
    }
    if parts.contains(&Part::Commands) {
        disk::require("commands", commands::DISK_GB, &directories)?;
    }
    prerequisite::for_hosts(home)?;
    let home = &if is_quick { home.clone() } else { home.for_benchmarks() };
    let archives = archive::ensure(home)?;
    let provider = if is_quick {
        Provider::prebuilt_or(home, Provider::ensure)?
    } else {
        // Figures are comparable only with the pinned version.
        program::Program::newest("tofu")?.ensure(home)?;
        Provider::prebuilt_or(home, Provider::released)?
    };
    let mut figures = Figures::default();
    for number in 1..=runs {
        progress::log(&format!("run {number} of {runs}"));
        if parts.contains(&Part::Clusters) {
            cluster::measure(home, &provider, &archives, &mut figures)?;
        }
        if parts.contains(&Part::Far) {
            far::measure(home, &provider, &archives, &mut figures)?;
        }
        if parts.contains(&Part::Changes) {
            change::measure(home, &provider, &archives, &mut figures)?;
            ca::measure(home, &provider, &archives, &mut figures)?;
        }
        if parts.contains(&Part::Restarts) {
            restarts::measure(home, &provider, &archives, &mut figures)?;
        }
        if parts.contains(&Part::Rotation) {
            rotation::measure(home, &provider, &archives, &mut figures)?;
        }
        if parts.contains(&Part::DeadHost) {
            dead_host::measure(home, &provider, &archives, &mut figures)?;
        }
        if parts.contains(&Part::Fleet) {
            fleet::measure(home, &provider, &archives, &mut figures)?;
        }
        if parts.contains(&Part::Terragrunt) {
            terragrunt::measure(home, &mut figures)?;
        }
        if parts.contains(&Part::Users) {
            users::measure(home, &provider, &archives, &mut figures)?;
        }
        if parts.contains(&Part::Inputs) {
            inputs::measure(home, &provider, &archives, &mut figures)?;
        }
        if parts.contains(&Part::Sizes) {
            sizes::measure(home, &provider, &archives, &mut figures)?;
        }
        if parts.contains(&Part::Deltas) {
            delta::measure(home, &provider, &archives, &mut figures)?;
        }
        if parts.contains(&Part::Images) {
            image::measure(home, &provider, &mut figures)?;
        }
    }
    if parts.contains(&Part::Backups) {
        backup::measure(runs, home, &provider, &archives, &mut figures)?;
    }
    if parts.contains(&Part::Recovery) {
        recovery::measure(runs, home, &provider, &archives, &mut figures)?;
    }
    if parts.contains(&Part::Undo) {
        undo::measure(runs, home, &provider, &archives, &mut figures)?;
    }
    if parts.contains(&Part::Commands) {
        commands::measure(runs, home, &provider, &archives, &mut figures)?;
    }
    if parts.contains(&Part::Talos) {
        talos::measure(runs, home, &provider, &mut figures)?;
    }
    Ok(figures)
}

fn timed(act: impl FnOnce() -> Result<(), Error>) -> Result<f64, Error> {
    let started = Instant::now();
    act()?;
    Ok(started.elapsed().as_secs_f64())
}
