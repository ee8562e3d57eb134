//! Random changes and random faults on two clusters that share hosts, while clients write.
//!
//! `SOAK_SEED` decides what is tried, though not how processes race. Rounds begin for `SOAK_MINUTES`, on average at most one in
//! `SOAK_PACE` seconds.

mod apply;
mod config;
mod faults;

use std::{
    collections::BTreeSet,
    env,
    error::Error,
    io::{self, Write as _},
    thread,
    time::{Duration, Instant, UNIX_EPOCH},
};

use lab::{Family, HostSpec, Release, bucket::Bucket};
use tests::{
    Outcome, Site,
    cluster::until,
    random::Random,
    writer::{History, record},
};

use self::{
    apply::kill_after,
    config::{Cluster, Config, KEYS},
    faults::Fault,
};
use crate::{
    backups::{Age, TAKE},
    killed::Kill,
};

/// The interval between writes to a cluster.
const WRITES: Duration = Duration::from_millis(500);
/// The duration of a fault, which exceeds an election and the provider's connection timeout.
const OUTAGE: Duration = Duration::from_secs(25);

struct Scenario<'a> {
    site: &'a Site,
    bucket: Bucket,
    recipient: String,
    seed: u64,
    started: Instant,
    /// The result of the last round.
    config: Config,
    operations: usize,
    faults: usize,
}

impl Scenario<'_> {
    fn report(&self, line: &str) {
        let (seed, seconds) = (self.seed, self.started.elapsed().as_secs());
        let _ = writeln!(io::stderr(), "seed {seed}, {seconds} s: {line}");
    }

    fn rounds(&mut self) -> Outcome {
        let length = Duration::from_mins(setting("SOAK_MINUTES", 60)?);
        let pace = Duration::from_secs(setting("SOAK_PACE", 0)?);
        let (mut random, mut next) = (Random::new(self.seed), Duration::ZERO);
        while self.started.elapsed() < length {
            self.round(&mut random)?;
            next = length.min(next + pace);
            thread::sleep(next.saturating_sub(self.started.elapsed()));
        }
        let host = self.config.clusters[0].members(self.site)[0].host;
        until("a backup is taken", || host.root_text(&TAKE).is_ok())
    }

    /// One edit, one apply with faults, possibly a revert, and applies until convergence.
    fn round(&mut self, random: &mut Random) -> Outcome {
        let (mut before, cluster) = (self.config.clone(), random.below(2));
        let (mut expected, edit) = before.edited(cluster, random);
        let fault = (!random.once_in(4)).then(|| random.pick(&Fault::ALL));
        // A host with a member of the larger cluster, so that each fault hits something.
        let hosts: Vec<usize> = before.clusters[0].nodes.values().copied().collect();
        let mut victim = random.pick(&hosts);
        let (kill, most) = random.pick(&[(Kill::Steps, 8), (Kill::Calls, 30)]);
        // Hosts are prepared for as long again before a member joins.
        let joins = matches!(edit, "grow" | "replace" | "other disks");
        let count = 1 + random.below(if joins { 2 * most } else { most });
        let (mut last, then) = match random.below(4) {
            0 => (before.clone(), "revert"),
            1 => expected.edited(cluster, random),
            _ => (expected.clone(), "go on"),
        };
        if fault == Some(Fault::LostCa) {
            victim = before.active_ca;
            for config in [&mut before, &mut expected, &mut last] {
                config.active_ca = 1 - victim;
            }
        }
        let (host, name) = (&self.site.hosts()[victim], before.clusters[cluster].name);
        let what = fault.map_or_else(
            || "kill".to_owned(),
            |fault| format!("{fault:?} at host {}", host.name()),
        );
        self.report(&format!("{name}: {edit}, {what}, then {then}"));
        self.operations += 1 + usize::from(last != expected);

        self.write(&expected)?;
        let first = fault.filter(|fault| fault.comes_first());
        if let Some(fault) = first {
            fault.strike(self, host)?;
        }
        let (cli, event) = self.apply_until(
            kill,
            if first == Some(Fault::LostCa) {
                0
            } else {
                count
            },
        )?;
        if let Some(fault) = fault.filter(|_| first.is_none()) {
            fault.strike(self, host)?;
        }
        let lasts = fault != first || fault == Some(Fault::LostCa);
        let is_killed = kill_after(cli, if lasts { OUTAGE } else { Duration::ZERO })?;
        self.faults += usize::from(fault.is_some()) + usize::from(is_killed);
        if let Some(fault) = fault {
            fault.heal(self, host)?;
        }
        self.report(&format!("  after \"{event}\"; killed: {is_killed}"));

        let detour = if last == expected { &before } else { &expected };
        let applies = self.converge(&last, Some(detour))?;
        self.report(&format!("  applies until the plan was empty: {applies}"));
        self.config = last;
        (0..KEYS.len()).try_for_each(|host| self.clear(host))
    }
}

fn setting(name: &str, default: u64) -> Result<u64, String> {
    let number = env::var(name).map_or(Ok(default), |text| text.parse());
    number.map_err(|error| format!("{name} must be a whole number: {error}"))
}

/// The number of acknowledged writes that a serving member lacks. After a failed round, members may
/// be on any host.
fn lost(site: &Site, cluster: &Cluster, history: &History) -> Result<usize, Box<dyn Error>> {
    let members = cluster.possible_members(site);
    let answers: Vec<_> = members
        .iter()
        .filter_map(|member| history.lost(member).ok())
        .collect();
    if answers.is_empty() || history.written.is_empty() {
        return Err(format!("{} does not serve", cluster.name).into());
    }
    Ok(answers.iter().flatten().collect::<BTreeSet<_>>().len())
}

#[test]
fn no_write_is_lost_whatever_users_and_hosts_do() -> Outcome {
    let seed = setting("SOAK_SEED", UNIX_EPOCH.elapsed()?.as_secs())?;
    let host = HostSpec::new(Release::Bookworm).disk(8 << 30);
    let site = Site::new("random", vec![host; KEYS.len()])?;
    let network = site.lab.network().ok_or("a network")?;
    let mut scenario = Scenario {
        site: &site,
        bucket: Bucket::start_at(network.gateway(Family::V4))?,
        recipient: Age::new(site.directory())?.recipient,
        seed,
        started: Instant::now(),
        config: Config::new(),
        operations: 0,
        faults: 0,
    };
    site.write("main.tf", &site.head())?;
    site.init()?;
    scenario.converge(&scenario.config, None)?;

    scenario.started = Instant::now();
    let [demo, events] = scenario.config.clusters.clone();
    let (inner, first) = record(&demo.possible_members(&site), WRITES, || {
        record(&events.possible_members(&site), WRITES, || {
            scenario.rounds()
        })
    })?;
    let (result, second) = inner?;
    let minutes = scenario.started.elapsed().as_secs() / 60;
    if let Err(error) = &result {
        scenario.report(&format!("failed: {error}"));
    }
    let lost =
        lost(&site, &demo, &first).and_then(|count| Ok(count + lost(&site, &events, &second)?));
    scenario.report(&format!(
        "| {seed} | {minutes} | {} | {} | {} | {} | {:.1} s | {:.1} s |",
        scenario.operations,
        scenario.faults,
        first.written.len() + second.written.len(),
        lost.as_ref()
            .map_or_else(ToString::to_string, ToString::to_string),
        first.longest_pause.as_secs_f64(),
        second.longest_pause.as_secs_f64(),
    ));
    assert_eq!(
        [&first.stale[..], &second.stale].concat(),
        [""; 0],
        "stale reads"
    );
    assert_eq!(lost?, 0, "lost writes");
    assert!(result.is_ok(), "a round has failed: SOAK_SEED={seed}");
    for (cluster, history) in scenario.config.clusters.iter().zip([first, second]) {
        for member in cluster.members(&site) {
            assert!(
                history.lost(&member)?.is_empty(),
                "every member has every write"
            );
        }
    }
    site.down()
}
