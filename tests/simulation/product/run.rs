//! Plays the rounds of a script.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, mem,
    sync::MutexGuard,
    time::Duration,
};

use ::model::Value;
use formats::pki::serial::Serial;
use tests::random::Random;
use tokio::time::sleep;

use super::{
    blueprint::{Blueprint, CA_HOST, CLIENT_HOST, key},
    checks::{Check, Finding},
    script::{Event, Feature, Round, Script},
};
use crate::{
    cli::{Cli, Configuration, Plan, State},
    model::{
        self,
        config::Config,
        etcd::database::Point,
        event::Setup,
        world::{CallError, Shared, World, locked},
    },
};

/// Long enough for calls in flight to end, and for members to start and elect a leader.
pub(super) const SETTLE: Duration = Duration::from_mins(1);

/// A working directory as it was after a round.
#[derive(Clone)]
pub(super) struct Checkout {
    pub(super) blueprint: Blueprint,
    pub(super) cluster: Config,
    pub(super) configuration: Configuration,
    pub(super) state: State,
}

/// What the user has, and expects.
#[derive(Clone, Default)]
pub(super) struct User {
    pub(super) blueprint: Blueprint,
    pub(super) state: State,
    /// The latest is the last.
    pub(super) history: Vec<Checkout>,
    /// The arguments of `-replace`, until the resources are destroyed.
    pub(super) replaced: Vec<String>,
    pub(super) saved_plan: Option<Plan>,
    /// The data that the requested restore has to return.
    pub(super) restore_target: Option<Point>,
    /// What a recovery that follows the provider's advice has to keep.
    pub(super) newest_copy: Option<Point>,
    /// Whether the round has only edited the configuration, and no plan has accepted that yet.
    pub(super) can_revert: bool,
    pub(super) has_reverted: bool,
    /// Whether a host has failed after the plan of a change of addresses was saved.
    pub(super) has_fault_after_readdress: bool,
    /// The users that had access, and the revoked serial numbers, when a member last served.
    pub(super) admitted: BTreeSet<&'static str>,
    pub(super) revoked: BTreeSet<Serial>,
    /// The certificates of the configured nodes after the last successful apply, and the
    /// generations of the state that it has left.
    pub(super) held: BTreeSet<Serial>,
    pub(super) held_by: BTreeMap<String, Value>,
}

pub(super) struct Run {
    shared: Shared,
    pub(super) cli: Cli,
    pub(super) user: User,
    /// The findings of this round after which it can continue.
    pub(super) findings: Vec<Finding>,
}

/// A finding, with what led to it.
pub(crate) struct Failure {
    pub(crate) finding: Finding,
    /// Ends with the round that has failed.
    pub(crate) script: Script,
    /// The log of that round.
    log: String,
}

impl fmt::Display for Failure {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            out,
            "seed {}: {}\n\n{}\n\nEvents:\n{}",
            self.script.latency_seed, self.finding, self.log, self.script
        )
    }
}

#[derive(Default)]
pub(crate) struct Report {
    pub(crate) failures: Vec<Failure>,
    /// The number of rounds that were undone, or in which an event could not occur.
    pub(crate) incomplete_rounds: usize,
    /// The events that had an effect, with each feature. Rounds that the user reverted do not
    /// count.
    pub(crate) reached: BTreeSet<(Feature, Event)>,
}

/// A round that cannot end is undone, so that a known failure hides no other.
pub(crate) fn play(script: &Script) -> Report {
    model::run(
        Setup::of_three(&script.version, script.latency_seed),
        Random::new(0),
        async |shared| {
            let blueprint = Blueprint {
                features: script.features.clone(),
                is_unprotected: !script.features.contains(&Feature::Protection),
                ..Blueprint::default()
            };
            let user = User { blueprint, ..User::default() };
            let mut run = Run { cli: Cli::new(&shared), shared, user, findings: Vec::new() };
            for host in [CA_HOST, CLIENT_HOST] {
                run.world().assign_new_host(&key(host));
            }
            let (mut report, mut played) =
                (Report::default(), Script { rounds: Vec::new(), ..script.clone() });
            for round in &script.rounds {
                let creation = Round { events: Vec::new(), seed: 0 };
                run.try_round(round, &mut played, &mut report).await;
                if played.rounds.is_empty() && script.rounds.len() > 1 {
                    run.try_round(&creation, &mut played, &mut report).await;
                }
                if played.rounds.is_empty() {
                    break;
                }
            }
            report
        },
    )
}

impl Run {
    pub(super) fn world(&self) -> MutexGuard<'_, World> {
        locked(&self.shared)
    }

    /// The world and the user at once.
    pub(super) fn parts(&mut self) -> (MutexGuard<'_, World>, &mut User) {
        (locked(&self.shared), &mut self.user)
    }

    pub(super) fn configuration(&self) -> Configuration {
        self.user.blueprint.render(&self.world())
    }

    async fn try_round(&mut self, round: &Round, played: &mut Script, report: &mut Report) {
        let (world, user) = (self.world().clone(), self.user.clone());
        let mut record = Round { events: Vec::new(), seed: round.seed };
        let fatal = Box::pin(self.round(round, &mut record)).await.err();
        if !self.user.has_reverted {
            for (event, _) in &record.events {
                report.reached.extend(played.features.iter().map(|feature| (*feature, *event)));
            }
        }
        report.incomplete_rounds +=
            usize::from(fatal.is_some() || record.events.len() < round.events.len());
        played.rounds.push(record);
        let members = self.world().describe_members();
        let objects: Vec<String> = self.world().bucket.whole.keys().cloned().collect();
        let log = mem::take(&mut self.world().log).join("\n");
        let log = format!("{log}\n{members}\n\nBucket:\n{}", objects.join("\n"));
        let is_undone = fatal.is_some();
        let findings = self.findings.drain(..).chain(fatal);
        report.failures.extend(findings.map(|finding| Failure {
            finding,
            script: played.clone(),
            log: log.clone(),
        }));
        if is_undone {
            sleep(SETTLE).await;
            played.rounds.pop();
            self.world().rewind(world);
            self.user = user;
        }
    }

    async fn round(&mut self, round: &Round, record: &mut Round) -> Result<(), Finding> {
        self.world().random = Random::new(round.seed);
        (self.user.can_revert, self.user.has_reverted) = (false, false);
        self.pass_time().await?;
        for (event, choices) in &round.events {
            let random = self.world().random.clone();
            self.world().replayed_choices = choices.iter().cloned().collect();
            self.world().choices.clear();
            self.world().log(event.name());
            let result = Box::pin(self.inject(*event)).await;
            if matches!(result, Ok(false)) {
                // The record omits it, and must replay in the same way.
                self.world().random = random;
            } else {
                record.events.push((*event, mem::take(&mut self.world().choices)));
            }
            result?;
        }
        let choices = |kind| record.events.iter().find(|(event, _)| *event == kind);
        self.user.has_fault_after_readdress = choices(Event::Readdress).is_some()
            && choices(Event::SavePlan).is_some_and(|(_, choices)| choices[0] == "fault");
        Box::pin(self.converge()).await?;
        let (configuration, cluster) = (self.configuration(), self.world().desired.clone());
        let (blueprint, state) = (self.user.blueprint.clone(), self.user.state.clone());
        self.user.history.push(Checkout { blueprint, cluster, configuration, state });
        self.world().stop_ms = 0;
        self.settle().await
    }

    /// Fails if the model has found a violation.
    pub(super) async fn settle(&self) -> Result<(), Finding> {
        for _ in 0..2 {
            sleep(SETTLE / 2).await;
            let mut world = self.world();
            if let Err(CallError::Violation(reason)) = world.advance() {
                world.report_violation(reason);
            }
        }
        let violation = self.world().violation.clone();
        violation.map_or(Ok(()), |reason| Err(Check::Safety.finding(reason)))
    }

    /// Clients write, and timers save their writes.
    pub(super) async fn pass_time(&self) -> Result<(), Finding> {
        if self.world().random.once_in(4) {
            self.world().fire_timers("backup");
        }
        self.settle().await?;
        self.world().commit();
        self.world().fire_timers("delta");
        Ok(())
    }
}
