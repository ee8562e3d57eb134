//! The events of a simulation run, and their text format.
//!
//! A scenario file has a `cluster` line and then one event per line. An event may end with
//! `@<hex>`, the state of the random source that decides elections and replication from then on.

use std::{fmt, str::FromStr};

use formats::name::NodeKey;
use tests::random::Random;

use super::fault::Fault;

/// The cluster that a run starts with.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Setup {
    pub(crate) members: usize,
    pub(crate) version: String,
    /// Determines how long each helper call takes.
    pub(crate) latency_seed: u64,
    pub(crate) from_backup: bool,
    /// The clocks of the hosts are up to an hour apart.
    pub(crate) clock_skew: bool,
    /// etcd takes a second to answer a query.
    pub(crate) slow_etcd: bool,
    /// Another tool has created the cluster, and the configuration takes it over.
    pub(crate) unmanaged: bool,
}

impl Setup {
    pub(crate) fn of_three(version: &str, latency_seed: u64) -> Self {
        Self {
            members: 3,
            version: version.to_owned(),
            latency_seed,
            from_backup: false,
            clock_skew: false,
            slow_etcd: false,
            unmanaged: false,
        }
    }

    pub(crate) fn generate(seed: u64, random: &mut Random) -> Self {
        Self {
            members: random.pick(&[1, 1, 2, 3, 3, 3, 3, 4, 5, 5, 5, 7]),
            version: random.pick(&["3.5.37", "3.6.18", "3.7.5"]).to_owned(),
            latency_seed: seed,
            from_backup: random.once_in(6),
            clock_skew: seed % 4 == 3,
            slow_etcd: seed % 32 == 31,
            unmanaged: false,
        }
    }

    /// The same for a cluster that can be taken over.
    pub(crate) fn generate_unmanaged(seed: u64, random: &mut Random) -> Self {
        let setup = Self::generate(seed, random);
        Self {
            members: if setup.members == 2 { 3 } else { setup.members },
            from_backup: false,
            unmanaged: true,
            ..setup
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    /// A fault or a configuration change, with the choices that it made, such as the file to
    /// remove.
    Inject(Fault, NodeKey, Vec<String>),
    /// Powers all hosts on and makes them reachable.
    Heal,
    /// Lets this many seconds pass, or fewer if a running apply ends first.
    Wait(u64),
    /// Starts an apply, which may fail. It is killed after the given number of seconds.
    StartApply(Option<u64>),
    AwaitApply,
    /// Heals and applies unless the cluster is in the state already. The apply must succeed.
    Create,
    /// Heals and applies. The cluster must then be healthy, and the plan empty.
    Repair,
    /// The same, and then checks that an unreachable host causes no drift. This is the last event.
    Verify,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Event {
    pub(crate) action: Action,
    pub(crate) random_state: Option<u64>,
}

/// Everything that is needed to replay a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Scenario {
    pub(crate) setup: Setup,
    pub(crate) events: Vec<Event>,
}

impl fmt::Display for Scenario {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let setup = &self.setup;
        write!(out, "cluster {} {} {}", setup.members, setup.version, setup.latency_seed)?;
        let flags = [
            (" from-backup", setup.from_backup),
            (" clock-skew", setup.clock_skew),
            (" slow-etcd", setup.slow_etcd),
            (" unmanaged", setup.unmanaged),
        ];
        for (flag, _) in flags.iter().filter(|(_, is_set)| *is_set) {
            out.write_str(flag)?;
        }
        writeln!(out)?;
        for event in &self.events {
            match &event.action {
                Action::Inject(fault, key, choices) => {
                    write!(out, "{} {key}", fault.name())?;
                    for choice in choices {
                        write!(out, " {choice}")?;
                    }
                }
                Action::Heal => out.write_str("heal")?,
                Action::Wait(seconds) => write!(out, "wait {seconds}")?,
                Action::StartApply(None) => out.write_str("start-apply")?,
                Action::StartApply(Some(seconds)) => {
                    write!(out, "start-apply kill-after {seconds}")?;
                }
                Action::AwaitApply => out.write_str("await-apply")?,
                Action::Create => out.write_str("create")?,
                Action::Repair => out.write_str("repair")?,
                Action::Verify => out.write_str("verify")?,
            }
            if let Some(state) = event.random_state {
                write!(out, " @{state:x}")?;
            }
            writeln!(out)?;
        }
        Ok(())
    }
}

impl FromStr for Scenario {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut lines = text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
        let invalid = |line: &str| format!("invalid line in the scenario: {line:?}");
        let first = lines.next().unwrap_or_default();
        Ok(Self {
            setup: parse_setup(first).ok_or_else(|| invalid(first))?,
            events: lines
                .map(|line| parse_event(line).ok_or_else(|| invalid(line)))
                .collect::<Result<_, _>>()?,
        })
    }
}

fn parse_setup(line: &str) -> Option<Setup> {
    let words: Vec<&str> = line.split_whitespace().collect();
    let ["cluster", members, version, seed, flags @ ..] = &words[..] else {
        return None;
    };
    let known = ["from-backup", "clock-skew", "slow-etcd", "unmanaged"];
    let [from_backup, clock_skew, slow_etcd, unmanaged] = known.map(|flag| flags.contains(&flag));
    flags.iter().all(|flag| known.contains(flag)).then_some(Setup {
        members: members.parse().ok()?,
        version: (*version).to_owned(),
        latency_seed: seed.parse().ok()?,
        from_backup,
        clock_skew,
        slow_etcd,
        unmanaged,
    })
}

fn parse_event(line: &str) -> Option<Event> {
    let (line, random_state) = match line.split_once(" @") {
        Some((line, state)) => (line, Some(u64::from_str_radix(state, 16).ok()?)),
        None => (line, None),
    };
    let words: Vec<&str> = line.split_whitespace().collect();
    let action = match &words[..] {
        ["heal"] => Action::Heal,
        ["wait", seconds] => Action::Wait(seconds.parse().ok()?),
        ["start-apply"] => Action::StartApply(None),
        ["start-apply", "kill-after", seconds] => Action::StartApply(Some(seconds.parse().ok()?)),
        ["await-apply"] => Action::AwaitApply,
        ["create"] => Action::Create,
        ["repair"] => Action::Repair,
        ["verify"] => Action::Verify,
        [fault, key, choices @ ..] => Action::Inject(
            Fault::named(fault)?,
            NodeKey::parse(key).ok()?,
            choices.iter().map(|choice| (*choice).to_owned()).collect(),
        ),
        _ => return None,
    };
    Some(Event { action, random_state })
}
