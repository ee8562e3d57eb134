//! The features and events of a run, their text format, and their generator.
//!
//! A script has a `product` line and then one round per line. A round lists events with their
//! choices, separated by semicolons, and may end with `@<hex>`, the seed of everything else in it.
//! After the events, the user applies until the plan is empty. The first round also creates all
//! resources.

use std::{collections::BTreeSet, fmt, str::FromStr};

use tests::random::Random;

use super::doctor::{INTERRUPTIONS, MAX_CALLS, MISHAPS, REMAINS};

named_enum! {
    /// An optional part of the configuration. The CA, the cluster and a backup schedule are always
    /// there.
    Feature:
    /// Members advertise DNS names.
    Names = "names",
    /// Each node sets `host_key`.
    HostKeys = "host-keys",
    /// The CA has a second node, on the host of a member.
    Standby = "standby",
    Rbac = "rbac",
    /// A client certificate on a host of its own.
    Client = "client",
    Revocation = "revocation",
    Gateway = "gateway",
    Deltas = "deltas",
    Snapshot = "snapshot",
    /// The schedule starts with `deletion_protection`.
    Protection = "protection",
}

named_enum! {
    Event:
    HostFault = "host-fault",
    /// Firewalls block all ports that are not in use.
    Firewall = "firewall",
    SlowStop = "slow-stop",
    LoseObject = "lose-object",
    FillDatabase = "fill-database",

    ChangeOptions = "change-options",
    ChangeVersion = "change-version",
    ChangePorts = "change-ports",
    Resize = "resize",
    ChangeRules = "change-rules",
    ChangeLogin = "change-login",
    ChangeBackups = "change-backups",
    FailOverCa = "fail-over-ca",
    RetireCertificate = "retire-certificate",
    Restore = "restore",
    /// `-replace`
    Replace = "replace",
    /// `state rm`
    Forget = "forget",
    LoseHost = "lose-host",
    Rebuild = "rebuild",
    RevertDisk = "revert-disk",
    Readdress = "readdress",
    Clone = "clone",
    LoseQuorum = "lose-quorum",
    LoseAllMembers = "lose-all-members",
    LoseContact = "lose-contact",

    KillApply = "kill-apply",
    /// The world moves between the plan and its apply.
    SavePlan = "save-plan",
    /// After the apply, another checkout applies an earlier state and configuration.
    StaleState = "stale-state",
    /// After the apply, another workspace applies the same configuration, and destroys what it has.
    EmptyState = "empty-state",

    /// The hosts that were replaced return, and run their timers.
    ReturnHosts = "return-hosts",
    /// A copy is restored beside the cluster, and backs up to the same folder.
    RestoreCopy = "restore-copy",

    /// Core is killed, and the state lacks all that the apply has finished.
    DiscardResults = "discard-results",

    /// The first apply of a recovery fails while it transfers the backup.
    FailRecovery = "fail-recovery",
    /// The hosts of all members are reinstalled, while `deletion_protection` is unset.
    ReinstallAll = "reinstall-all",
    /// The hosts from before the last recovery return, and `nodes` is set back to them.
    MoveBack = "move-back",
    /// All members move to other machines, and the state lacks that apply.
    MoveUnsaved = "move-unsaved",
    /// The host of the CA's standby is replaced, returns, and backs up the CA.
    ReturnCaHost = "return-ca-host",
    /// The hosts return just after a recovery, and the user goes back to the earlier state.
    AbandonRecovery = "abandon-recovery",

    /// A colleague applies an edit or a new host, with last week's secrets or with none.
    StaleSecrets = "stale-secrets",
    /// All members' machines are rebuilt, and data disks survive.
    DisksSurvive = "disks-survive",
    /// One member survives the others, and may have been down while they took writes and backups.
    Survivor = "survivor",
    /// Nodes move back after a recovery, and every printed `leave` command is pasted again.
    PasteLeave = "paste-leave",
    /// An apply meets a drained host.
    Drain = "drain",
    /// A member's host stays down through several changes.
    LongOutage = "long-outage",
    /// One member's disk is reverted and another's data is lost, which costs the quorum.
    RevertAndLose = "revert-and-lose",
    /// The CA is lost together with all members, and both are restored.
    LoseCa = "lose-ca",

    /// The cluster is lost, its recovery is killed, and the user follows `doctor`.
    InterruptRecovery = "interrupt-recovery",

    /// The creation fails after its first quorum, and the user may edit the configuration.
    FailCreation = "fail-creation",
}

/// An event with the choices that it makes, such as the host.
pub(crate) type Occurrence = (Event, Vec<String>);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Round {
    pub(crate) events: Vec<Occurrence>,
    pub(crate) seed: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Script {
    pub(crate) version: String,
    pub(crate) latency_seed: u64,
    pub(crate) features: BTreeSet<Feature>,
    pub(crate) rounds: Vec<Round>,
}

/// Deals each of its events once, in random order, before it repeats any.
struct Deck {
    all: Vec<Event>,
    left: Vec<Event>,
}

impl Deck {
    fn of(first: Event, last: Event) -> Self {
        let all = Event::ALL.iter().copied().filter(|event| (first..=last).contains(event));
        Self { all: all.collect(), left: Vec::new() }
    }

    fn deal(&mut self, random: &mut Random) -> Occurrence {
        if self.left.is_empty() {
            self.left.clone_from(&self.all);
        }
        (self.left.swap_remove(random.below(self.left.len())), Vec::new())
    }
}

impl Script {
    /// Each change occurs once. Half of them follow a condition, and half are applied in an unusual
    /// way.
    pub(crate) fn generate(seed: u64) -> Self {
        let random = &mut Random::new(seed);
        let features = Feature::ALL
            .iter()
            .copied()
            .filter(|feature| random.once_in(4) == (*feature == Feature::Protection))
            .collect();
        let mut conditions = Deck::of(Event::HostFault, Event::FillDatabase);
        let mut changes = Deck::of(Event::ChangeOptions, Event::LoseContact);
        let mut applies = Deck::of(Event::KillApply, Event::EmptyState);
        let mut rounds = vec![Round { events: vec![applies.deal(random)], seed }];
        for _ in 0..changes.all.len() {
            let mut events = Vec::from_iter(random.once_in(2).then(|| conditions.deal(random)));
            events.push(changes.deal(random));
            events.extend(random.once_in(2).then(|| applies.deal(random)));
            rounds.push(Round { events, seed: random.below(1 << 24) as u64 });
        }
        let cancellations = &mut Random::new(!seed);
        for round in &mut rounds {
            let is_usual = round.events.iter().all(|(event, _)| *event < Event::KillApply);
            if is_usual && cancellations.once_in(4) {
                round.events.push((Event::DiscardResults, Vec::new()));
            }
        }
        // By now, hosts have been replaced, and the cluster has been recovered.
        let others = [Event::ReturnHosts, Event::RestoreCopy, Event::Restore];
        rounds.push(Round { events: others.map(|event| (event, Vec::new())).into(), seed });
        Self {
            version: random.pick(&["3.5.37", "3.6.18", "3.7.5"]).to_owned(),
            latency_seed: seed,
            features,
            rounds,
        }
    }

    /// Each event that repeats or reverses a recovery occurs once, between two recoveries. The
    /// users change after the last snapshot before each.
    pub(crate) fn generate_recoveries(seed: u64) -> Self {
        let random = &mut Random::new(seed);
        let mut sequels = Deck::of(Event::ReinstallAll, Event::AbandonRecovery);
        let plain = |event| (event, Vec::new());
        let mut rounds = vec![Vec::new()];
        for remaining in (0..=sequels.all.len()).rev() {
            let state = random.pick(&["in-state", "in-state", "in-state", "forgotten"]);
            let mut events = vec![(Event::LoseAllMembers, vec![state.to_owned()])];
            let mishaps = [Event::FailRecovery, Event::FailRecovery, Event::KillApply];
            events.extend((!random.once_in(4)).then(|| plain(random.pick(&mishaps))));
            rounds.extend([vec![plain(Event::ChangeRules)], events]);
            if remaining > 0 {
                let mut events = vec![sequels.deal(random)];
                events.extend(random.once_in(2).then(|| plain(random.pick(&mishaps))));
                rounds.push(events);
            }
        }
        let round = |events| Round { events, seed: random.below(1 << 24) as u64 };
        Self { rounds: rounds.into_iter().map(round).collect(), ..Self::generate(seed) }
    }

    /// Each event in which the user errs or follows the provider's advice occurs once. Some of the
    /// recoveries are interrupted.
    pub(crate) fn generate_mistakes(seed: u64) -> Self {
        let random = &mut Random::new(seed);
        let mut mistakes = Deck::of(Event::StaleSecrets, Event::LoseCa);
        let mut rounds = vec![Round { events: Vec::new(), seed }];
        for _ in 0..mistakes.all.len() {
            let mut events = vec![mistakes.deal(random)];
            if random.once_in(2) {
                events.push((random.pick(&[Event::KillApply, Event::FailRecovery]), Vec::new()));
            }
            rounds.push(Round { events, seed: random.below(1 << 24) as u64 });
        }
        Self { rounds, ..Self::generate(seed) }
    }

    /// The creation fails, and the apply that resumes it may be killed.
    pub(crate) fn generate_failed_creation(seed: u64) -> Self {
        let mut events = vec![(Event::FailCreation, Vec::new())];
        events.extend(seed.is_multiple_of(3).then(|| (Event::KillApply, Vec::new())));
        Self { rounds: vec![Round { events, seed }], ..Self::generate(seed) }
    }

    /// Together they interrupt each kind of recovery at each call, in both ways.
    pub(crate) const SEEDS_FOR_ALL_KILLS: u64 = 200;

    /// Each kind of recovery is interrupted at a few calls, which are evenly spaced.
    pub(crate) fn generate_kills(seed: u64) -> Self {
        let random = &mut Random::new(seed);
        let seeds = usize::try_from(Self::SEEDS_FOR_ALL_KILLS).expect("a small number");
        let number = usize::try_from(seed % Self::SEEDS_FOR_ALL_KILLS).expect("a small number");
        let spacing = seeds / INTERRUPTIONS.len();
        let (interruption, first) = (INTERRUPTIONS[number / spacing], number % spacing);
        let mut rounds = vec![Round { events: Vec::new(), seed }];
        for calls in (first..MAX_CALLS).step_by(spacing) {
            for remains in REMAINS {
                let mishap = random.pick(&MISHAPS);
                let choices = [remains, mishap, &calls.to_string(), interruption];
                let events = vec![(Event::InterruptRecovery, choices.map(str::to_owned).to_vec())];
                rounds.push(Round { events, seed: random.below(1 << 24) as u64 });
            }
        }
        Self { rounds, ..Self::generate(seed) }
    }
}

impl fmt::Display for Round {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = |(event, choices): &Occurrence| {
            format!("{event} {}", choices.join(" ")).trim_end().to_owned()
        };
        let events: Vec<String> = self.events.iter().map(text).collect();
        out.write_str(format!("{} @{:x}", events.join("; "), self.seed).trim_start())
    }
}

impl fmt::Display for Script {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "product {} {}", self.version, self.latency_seed)?;
        self.features.iter().try_for_each(|feature| write!(out, " {feature}"))?;
        self.rounds.iter().try_for_each(|round| write!(out, "\n{round}"))
    }
}

impl FromStr for Script {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut lines = text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
        let invalid = |line: &str| format!("invalid line in the script: {line:?}");
        let first = lines.next().unwrap_or_default();
        let mut script = parse_head(first).ok_or_else(|| invalid(first))?;
        for line in lines {
            script.rounds.push(parse_round(line).ok_or_else(|| invalid(line))?);
        }
        Ok(script)
    }
}

fn parse_head(line: &str) -> Option<Script> {
    let mut words = line.strip_prefix("product ")?.split_whitespace();
    Some(Script {
        version: words.next()?.to_owned(),
        latency_seed: words.next()?.parse().ok()?,
        features: words.map(Feature::named).collect::<Option<_>>()?,
        rounds: Vec::new(),
    })
}

fn parse_round(line: &str) -> Option<Round> {
    let (events, seed) = line.split_once('@').unwrap_or((line, "0"));
    let event = |text: &str| {
        let mut words = text.split_whitespace();
        Some((Event::named(words.next()?)?, words.map(str::to_owned).collect()))
    };
    Some(Round {
        events: events.trim().split_terminator(';').map(event).collect::<Option<_>>()?,
        seed: u64::from_str_radix(seed, 16).ok()?,
    })
}
