//! Random changes, restores and migrations with random faults, while clients write.
//!
//! `SOAK_SEED` decides what is tried, though not how processes race. After [`OPENING`], rounds
//! begin until `SOAK_MINUTES` have passed, on average at most one in `SOAK_PACE` seconds.

mod apply;
mod config;
mod faults;
mod fleet;
mod log;
mod migration;
mod rbac;
mod restore;

use std::{
    collections::{BTreeMap, BTreeSet},
    env,
    error::Error,
    thread,
    time::{Duration, Instant},
};

use lab::{Family, HostSpec, Release, bucket::Bucket};
use tests::{
    Outcome, Site,
    random::Random,
    writer::{History, record},
};

use self::{
    apply::Workspace as _,
    config::{Cluster, Config, KEYS},
    fleet::Fleet,
    log::Log,
};
use crate::backups::Age;

/// The interval between writes to a cluster.
const WRITES: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Round {
    Change,
    Rbac,
    Restore,
    Migration,
}

/// The rounds of even the shortest run.
const OPENING: [Round; 6] =
    [Round::Migration, Round::Rbac, Round::Change, Round::Restore, Round::Change, Round::Change];

impl Round {
    /// The long rounds are the rare ones.
    fn draw(random: &mut Random) -> Self {
        match random.below(20) {
            0 => Self::Migration,
            1 | 2 => Self::Restore,
            3..=5 => Self::Rbac,
            _ => Self::Change,
        }
    }
}

/// The results of the rounds so far.
#[derive(Default)]
struct Tally {
    completed: BTreeMap<Round, usize>,
    /// These have their own labs, so the run continues after them.
    failed_migrations: usize,
}

fn rounds(fleet: &mut Fleet<'_>, host: &HostSpec, tally: &mut Tally) -> Outcome {
    let length = Duration::from_mins(setting("SOAK_MINUTES", 12)?);
    let pace = Duration::from_secs(setting("SOAK_PACE", 0)?);
    let (log, mut opening) = (fleet.log, OPENING.into_iter());
    let (mut random, mut next) = (Random::new(log.seed), Duration::ZERO);
    while let Some(round) = opening
        .next()
        .or_else(|| (log.started.elapsed() < length).then(|| Round::draw(&mut random)))
    {
        let earlier = tally.completed.get(&round).copied().unwrap_or_default();
        match round {
            Round::Change => fleet.change(&mut random)?,
            Round::Rbac => fleet.change_rbac(&mut random, earlier == 0)?,
            Round::Restore => fleet.restore(&mut random)?,
            Round::Migration => {
                let number = earlier + tally.failed_migrations;
                match migration::migrate(host, number, &mut random, log) {
                    Ok((operations, faults)) => {
                        fleet.operations += operations;
                        fleet.faults += faults;
                    }
                    Err(error) => {
                        let text = error.to_string();
                        let summary = text.lines().last().unwrap_or_default();
                        log.report(&format!("the migration has failed: {summary}"));
                        tally.failed_migrations += 1;
                        continue;
                    }
                }
            }
        }
        tally.completed.insert(round, earlier + 1);
        next = length.min(next + pace);
        thread::sleep(next.saturating_sub(log.started.elapsed()));
    }
    fleet.check_backups()
}

fn setting(name: &str, default: u64) -> Result<u64, String> {
    let number = env::var(name).map_or(Ok(default), |text| text.parse());
    number.map_err(|error| format!("{name} must be a whole number: {error}"))
}

/// The acknowledged writes that a serving member lacks. After a failed round, members may be on any
/// host.
fn lost<'a>(
    site: &Site,
    cluster: &Cluster,
    history: &'a History,
) -> Result<BTreeSet<&'a String>, Box<dyn Error>> {
    let members = cluster.possible_members(site);
    let answers: Vec<_> = members.iter().filter_map(|member| history.lost(member).ok()).collect();
    if answers.is_empty() || history.written.is_empty() {
        return Err(format!("{} does not serve", cluster.name).into());
    }
    Ok(answers.into_iter().flatten().collect())
}

#[test]
fn no_write_is_lost_in_run_1() -> Outcome {
    run(1)
}

#[test]
fn no_write_is_lost_in_run_2() -> Outcome {
    run(2)
}

#[test]
fn no_write_is_lost_in_run_3() -> Outcome {
    run(3)
}

#[test]
fn no_write_is_lost_in_run_4() -> Outcome {
    run(4)
}

#[test]
fn no_write_is_lost_in_run_5() -> Outcome {
    run(5)
}

/// Each commit has other seeds, and a resumed soak repeats the one that failed.
fn run(number: u64) -> Outcome {
    let commit =
        lab::repository::commit().map_or(Ok(0), |commit| u64::from_str_radix(&commit[..8], 16))?;
    let seed = setting("SOAK_SEED", commit + number)?;
    let host = HostSpec::new(Release::Bookworm).disk(8 << 30);
    let site = Site::new("random", vec![host.clone(); KEYS.len()])?;
    let network = site.lab.network().ok_or("a network")?;
    let mut fleet = Fleet {
        site: &site,
        bucket: Bucket::start_at(network.gateway(Family::V4))?,
        recipient: Age::new(site.directory())?.recipient,
        log: Log { seed, started: Instant::now() },
        config: Config::new(),
        operations: 0,
        faults: 0,
        restored: Vec::new(),
    };
    site.write("main.tf", &site.head())?;
    site.init()?;
    if let Err(error) = fleet.converge(&fleet.config, None) {
        fleet.log.failure(&site, error.as_ref());
        return Err("the clusters were not created".into());
    }

    fleet.log.started = Instant::now();
    let (log, mut tally) = (fleet.log, Tally::default());
    let [demo, events] = fleet.config.clusters.clone();
    let (inner, first) = record(&demo.possible_members(&site), WRITES, || {
        record(&events.possible_members(&site), WRITES, || rounds(&mut fleet, &host, &mut tally))
    })?;
    let (result, second) = inner?;
    let minutes = log.started.elapsed().as_secs() / 60;
    if let Err(error) = &result {
        log.failure(&site, error.as_ref());
    }
    let missing = lost(&site, &demo, &first).and_then(|mut keys| {
        keys.extend(lost(&site, &events, &second)?);
        Ok(keys)
    });
    log.report(&format!("completed rounds: {:?}", tally.completed));
    log.report(&format!(
        "| {seed} | {minutes} | {} | {} | {} | {} | {:.1} s | {:.1} s |",
        fleet.operations,
        fleet.faults,
        first.written.len() + second.written.len(),
        missing.as_ref().map_or_else(ToString::to_string, |keys| keys.len().to_string()),
        first.longest_pause.as_secs_f64(),
        second.longest_pause.as_secs_f64(),
    ));
    assert_eq!([&first.stale[..], &second.stale].concat(), [""; 0], "stale reads");
    let missing = missing?;
    assert!(missing.is_empty(), "lost writes: {missing:?}");
    for restored in &fleet.restored {
        restored.check(&first)?;
    }
    assert!(result.is_ok() && tally.failed_migrations == 0, "a round has failed: SOAK_SEED={seed}");
    for round in [Round::Change, Round::Rbac, Round::Restore, Round::Migration] {
        assert!(tally.completed.contains_key(&round), "{round:?} never ran");
    }
    for (cluster, history) in fleet.config.clusters.iter().zip([&first, &second]) {
        for member in cluster.members(&site) {
            let keys = history.lost(&member)?;
            let (name, key) = (cluster.name, member.key);
            assert!(keys.is_empty(), "node {key} of {name} lacks {keys:?}");
        }
    }
    site.down()
}
