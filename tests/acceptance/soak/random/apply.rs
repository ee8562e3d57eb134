//! The applies of the random scenario: one with injected faults, and those that must converge.

use std::{
    error::Error,
    fmt,
    fs::{self, File},
    io::{BufRead as _, BufReader},
    process::Child,
    thread,
    time::{Duration, Instant},
};

use tests::{Outcome, Run, Site, cluster::until, plugin::kill_provider, random::Random};

use super::{
    faults::{Fault, Targets},
    log::{INTERRUPTED, Log, PROVIDER},
};
use crate::lifecycle::killed::{Kill, event};

/// The number of applies on repaired hosts after which the plan must be empty.
const TRIES: usize = 3;
/// The duration of a fault, which exceeds an election and the provider's connection timeout.
const OUTAGE: Duration = Duration::from_secs(25);
const CALLS_PER_STEP: usize = 4;
/// Every refresh makes these calls, so a kill that counted them would rarely reach the apply.
const READS: [&str; 2] = ["Observe", "ReadRbac"];

/// A fault and a kill for one apply.
#[derive(Clone, Copy)]
pub(super) struct Disturbance {
    pub(super) fault: Option<Fault>,
    /// Index of the host that the fault hits.
    pub(super) victim: usize,
    kill: Kill,
    /// The number of steps or calls before the fault or the kill.
    count: usize,
}

impl fmt::Display for Disturbance {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.fault {
            Some(fault) => write!(formatter, "{fault:?} at host {}", self.victim + 1),
            None => formatter.write_str("kill"),
        }
    }
}

impl Disturbance {
    /// Chooses one for an apply of about `steps` steps. Three in four have a fault.
    pub(super) fn draw(
        random: &mut Random,
        faults: &[Fault],
        hosts: &[usize],
        steps: usize,
    ) -> Self {
        let fault = (!random.once_in(4)).then(|| random.pick(faults));
        let victim = random.pick(hosts);
        let (kill, most) =
            random.pick(&[(Kill::Steps, steps), (Kill::Calls, steps * CALLS_PER_STEP)]);
        Self { fault, victim, kill, count: 1 + random.below(most) }
    }

    /// Runs the apply, and ends the fault afterwards. Returns the number of faults and kills.
    pub(super) fn apply(
        self,
        site: &Site,
        targets: &Targets<'_>,
        log: Log,
    ) -> Result<usize, Box<dyn Error>> {
        let (fault, host) = (self.fault, &site.hosts()[self.victim]);
        let first = fault.filter(|fault| fault.comes_first());
        if let Some(fault) = first {
            fault.strike(targets, host)?;
        }
        let is_ca_lost = fault == Some(Fault::LostCa);
        let (cli, last) = apply_until(site, self.kill, if is_ca_lost { 0 } else { self.count })?;
        if let Some(fault) = fault.filter(|_| first.is_none()) {
            fault.strike(targets, host)?;
        }
        let lasts = fault != first || is_ca_lost;
        let is_killed = kill_after(cli, if lasts { OUTAGE } else { Duration::ZERO })?;
        if let Some(fault) = fault {
            fault.heal(targets, host)?;
        }
        log.report(&format!("  after \"{last}\"; killed: {is_killed}"));
        Ok(usize::from(fault.is_some()) + usize::from(is_killed))
    }
}

/// Starts an apply and returns after `count` steps or calls, with the last of them, or when it has
/// ended.
fn apply_until(
    site: &Site,
    kill: Kill,
    mut count: usize,
) -> Result<(Child, String), Box<dyn Error>> {
    let path = site.directory().join(PROVIDER);
    fs::write(&path, "")?;
    let mut log = BufReader::new(File::open(&path)?).lines();
    let output = File::create(site.directory().join(INTERRUPTED))?;
    let mut apply = site.command(&["apply", "-auto-approve", "-no-color"])?;
    apply.env("TF_LOG_PROVIDER", "debug").env("TF_LOG_PATH", &path);
    let mut cli = apply.stdout(output.try_clone()?).stderr(output).spawn()?;
    let mut last = "the start".to_owned();
    while count > 0 && cli.try_wait()?.is_none() {
        let Some(line) = log.next() else {
            thread::sleep(Duration::from_millis(20));
            continue;
        };
        if let Some(event) = event(&line?, kill).filter(|event| !READS.contains(&event.as_str())) {
            (last, count) = (event, count - 1);
        }
    }
    Ok((cli, last))
}

/// Runs an apply for `time`, then kills the provider. Returns whether it was still running.
fn kill_after(mut cli: Child, time: Duration) -> Result<bool, Box<dyn Error>> {
    let (started, mut is_killed) = (Instant::now(), false);
    until("the time has elapsed", || started.elapsed() >= time)?;
    // The CLI starts one provider after another.
    until("the apply has ended", || {
        let runs = matches!(cli.try_wait(), Ok(None));
        is_killed |= runs && kill_provider(&cli).is_ok();
        !runs
    })?;
    Ok(is_killed)
}

/// The address and the ID of a cluster whose creation finished just before the provider was killed.
fn suggested_import(output: &str) -> Option<(&str, &str)> {
    let (error, hint) = output.split_once(" id = \"")?;
    let address = &error[error.rfind("with etcd_cluster.")? + "with ".len()..];
    Some((address.split(',').next()?, hint.split('"').next()?))
}

/// A working directory whose user applies one configuration after another.
pub(super) trait Workspace {
    type Config;

    fn site(&self) -> &Site;

    fn log(&self) -> Log;

    fn write(&self, config: &Self::Config) -> Outcome;

    /// Asks etcd and the hosts, not the provider, whether they are as configured.
    fn check(&self, config: &Self::Config) -> Outcome;

    /// Whether the output of a failed apply, with its whitespace collapsed, makes the user apply
    /// another configuration first.
    fn needs_detour(output: &str, is_last_try: bool) -> bool;

    /// Applies until the plan is empty, and checks the result. Returns the number of applies.
    fn converge(
        &self,
        config: &Self::Config,
        detour: Option<&Self::Config>,
    ) -> Result<usize, Box<dyn Error>> {
        self.write(config)?;
        let mut printed = Vec::new();
        for tries in 1..=TRIES {
            let mut run = self.site().apply()?;
            let output = run.text.split_whitespace().collect::<Vec<_>>().join(" ");
            let is_refused = !run.is_ok() && Self::needs_detour(&output, tries == TRIES);
            printed.push(format!("apply {tries}: {run}"));
            if run.is_ok() {
                run = self.site().plan()?;
                printed.push(format!("plan {tries}: {run}"));
                if run.is_ok() {
                    let checked = self.check(config).map(|()| tries);
                    return checked
                        .map_err(|error| format!("{}\n{error}", printed.join("\n")).into());
                }
            }
            let why = run.text.find("Error: ").or_else(|| run.text.find(" # "));
            let why: Vec<&str> =
                run.text[why.unwrap_or(0)..].split_whitespace().take(120).collect();
            self.log().report(&format!("  try {tries}: {}", why.join(" ")));
            if let Some((address, id)) = suggested_import(&output) {
                let import = self.site().command(&["import", "-no-color", address, id]);
                printed.push(format!("import: {}", Run::from(import?.output()?)));
            }
            if let Some(detour) = detour.filter(|_| is_refused) {
                self.log().report("  refused: one change after the other");
                return Ok(tries + self.converge(detour, None)? + self.converge(config, None)?);
            }
        }
        Err(format!("{}\nno empty plan after {TRIES} applies", printed.join("\n")).into())
    }
}
