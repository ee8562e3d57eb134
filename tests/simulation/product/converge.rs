//! The user applies until the plan is empty, and follows the hints of the errors on the way.

use std::{mem, time::Duration};

use super::{
    blueprint::{CLUSTER, RBAC, Secrets, key},
    checks::{Check, Finding},
    run::Run,
};
use crate::{
    cli::{INCONSISTENT, Plan, State, process::ApplyError, values::kind},
    model::{
        change::VERSIONS,
        world::{Host, World},
    },
};

/// The plans that a round may take, including the last, empty one.
const MAX_PLANS: usize = 8;

/// Part of the error for a `latest` that is ambiguous.
const CHOOSE_BACKUP: &str = "set from to the backup that you want";

/// Part of the error for a revision that the deltas of several sets of voters have.
const CHOOSE_HISTORY: &str = "set restore.from to a snapshot of the one that you want";

/// Part of the only refusal of an edit that the generator provokes: a password-only cluster cannot
/// be replaced.
const NEW_WITHOUT_USERS: &str = "a new cluster has no users";

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    NoChanges,
    Applied,
    Killed,
    /// By the plan.
    Refused(String),
    Failed(String),
}

impl World {
    /// Whether a host is down or unreachable. It comes back after the next apply.
    pub(super) fn has_outage(&self) -> bool {
        !self.hosts.values().all(Host::answers)
    }

    fn has_blocked_member(&self) -> bool {
        self.hosts.keys().any(|key| {
            self.process(key).is_some_and(|process| self.is_blocked(key, process.peer_url()))
        })
    }

    /// How many voters must still serve after an apply that fails.
    fn voters_to_keep(&self) -> usize {
        let (voting, nodes) = (self.voting(), &self.desired.nodes);
        if self.voters() > nodes.len() {
            // A scale-down may remove a healthy member while another one is down.
            voting.iter().filter(|key| nodes.contains_key(*key)).count()
        } else {
            voting.len()
        }
    }

    /// Whether a firewall blocks a configured port. The same apply could open it, so a plan need
    /// not refuse.
    fn blocks_configured_port(&self) -> bool {
        let desired = &self.desired;
        desired.nodes.iter().any(|(key, node)| {
            self.is_blocked(key, &desired.peer_url(node))
                || self.is_blocked(key, &desired.client_url(node))
        })
    }
}

impl Run {
    pub(super) async fn plan(&self) -> Result<Plan, ApplyError> {
        self.cli.plan(&self.configuration(), &self.user.state, &self.user.replaced).await
    }

    /// Applies a plan of any workspace.
    pub(super) async fn execute(
        &self,
        plan: &Plan,
        state: &mut State,
        kill_after: Option<Duration>,
    ) -> Outcome {
        {
            let mut world = self.world();
            for address in plan.changes.keys() {
                world.log(format!("plan of {address}: {}", plan.text(address)));
            }
            for address in &plan.destroyed {
                world.log(format!("plan: destroy {address}"));
            }
            world.destroying =
                plan.destroyed.iter().map(|address| kind(address).to_owned()).collect();
            world.planned = Some(world.desired.clone());
            world.effects.clear();
        }
        let outcome = match self.cli.apply(plan, state, kill_after).await {
            Ok(()) if plan.is_empty() => Outcome::NoChanges,
            Ok(()) => Outcome::Applied,
            Err(ApplyError::Killed) => Outcome::Killed,
            Err(ApplyError::Refused(text)) => Outcome::Failed(text),
        };
        let mut world = self.world();
        world.disrupted = None;
        world.log(format!("apply: {outcome:?}"));
        outcome
    }

    /// Plans, unless there is a saved plan, applies, and checks the result.
    pub(super) async fn apply(&mut self, kill_after: Option<Duration>) -> Result<Outcome, Finding> {
        let is_saved = self.user.saved_plan.is_some();
        self.settle().await?;
        let plan = match self.user.saved_plan.take() {
            Some(plan) => plan,
            None => match self.plan().await {
                Ok(plan) => plan,
                Err(ApplyError::Killed) => unreachable!("no plan is killed"),
                Err(ApplyError::Refused(text)) => {
                    self.world().log(format!("plan refused: {text}"));
                    return Ok(Outcome::Refused(text));
                }
            },
        };
        self.user.can_revert = false;
        let (keeps_quorum, may_fail) = {
            let world = self.world();
            (
                world.has_quorum() && !world.is_recovering() && !plan.destroyed.contains(CLUSTER),
                is_saved
                    || world.has_outage()
                    || world.damages_transfers
                    || world.has_unnoticed_damage()
                    || world.step_cli_fails_after.is_some()
                    || world.has_drained_host()
                    || world.hosts.values().any(|host| host.cannot_start)
                    // Only its start shows that a reverted member cannot complete a quorum.
                    || (!world.has_quorum() && world.hosts.values().any(Host::has_stale_data))
                    || self.user.blueprint.secrets != Secrets::Current
                    || world.blocks_configured_port(),
            )
        };
        let voters = self.world().voters_to_keep();
        let mut state = mem::take(&mut self.user.state);
        self.world().is_undisturbed = !may_fail;
        let outcome = self.execute(&plan, &mut state, kill_after).await;
        self.world().is_undisturbed = false;
        let id = |state: &State, address: &str| {
            state.get(address).map(|object| object.values.get("id").clone())
        };
        self.user.replaced.retain(|address| {
            outcome != Outcome::Applied && id(&state, address) == id(&plan.refreshed, address)
        });
        self.user.state = state;
        self.settle().await?;
        if keeps_quorum && !self.world().has_quorum() {
            return Err(Check::Safety.finding("the apply has left the cluster without quorum"));
        }
        if self.world().has_blocked_member() {
            return Err(Check::Safety.finding("the apply has moved a member to a blocked port"));
        }
        if let Outcome::Failed(text) = &outcome
            && keeps_quorum
            && self.world().voting().len() < voters
        {
            return Err(
                Check::Safety.finding(format!("the apply has left a healthy member down: {text}"))
            );
        }
        // No refresh sees a host at its new address. Both plans observe it, so Core rejects a saved
        // one after a change there.
        let may_differ = is_saved && self.user.has_fault_after_readdress;
        if let Outcome::Failed(text) = &outcome
            && !self.world().excuses(text)
            && (!may_fail || (text.contains(INCONSISTENT) && !may_differ))
        {
            self.findings.push(
                Check::Promise.finding(format!("the plan succeeded, and the apply failed: {text}")),
            );
        }
        self.check_effects(&plan);
        self.check_access(&plan, matches!(outcome, Outcome::Applied), may_fail);
        Ok(outcome)
    }

    /// Applies until an apply succeeds while all hosts are up.
    pub(super) async fn complete(&mut self) -> Result<Outcome, Finding> {
        let (mut last, mut has_retried) = (String::new(), false);
        for _ in 0..MAX_PLANS {
            let is_disturbed = self.world().has_outage() || self.user.saved_plan.is_some();
            let outcome = Box::pin(self.apply(None)).await?;
            self.world().heal();
            let is_refused = matches!(outcome, Outcome::Refused(_));
            match outcome {
                _ if is_disturbed => {}
                Outcome::Refused(text) | Outcome::Failed(text) => {
                    let has_way_out = self.follow_hint(&text).await?
                        || (text.contains(NEW_WITHOUT_USERS) && self.revert());

                    if !has_way_out && (is_refused || mem::replace(&mut has_retried, true)) {
                        return Err(
                            Check::Convergence.finding(format!("there is no way out of: {text}"))
                        );
                    }
                    last = text;
                }
                done => return Ok(done),
            }
        }
        Err(Check::Convergence.finding(format!("the hints do not lead out of: {last}")))
    }

    pub(super) async fn converge(&mut self) -> Result<(), Finding> {
        if self.complete().await? == Outcome::Applied {
            let next = self.plan().await;
            match next {
                Ok(plan) if plan.is_empty() => self.user.state = plan.refreshed,
                _ => {
                    let changes = next.map(|plan| {
                        plan.changes
                            .keys()
                            .map(|address| format!("{address}: {}", plan.steps(address).join("; ")))
                            .collect::<Vec<_>>()
                    });
                    self.findings.push(Check::Convergence.finding(format!(
                        "the plan after a successful apply is not empty: {changes:?}"
                    )));
                    self.complete().await?;
                    if self.complete().await? != Outcome::NoChanges {
                        return Err(Check::Convergence.finding("the plan never becomes empty"));
                    }
                }
            }
        }
        if !self.world().destroy_vacated_machines() {
            return Err(Check::Convergence.finding("a host that has left still has resources"));
        }
        let blueprint = &mut self.user.blueprint;
        if !blueprint.omits_machines && mem::take(&mut blueprint.omits_standby) {
            self.complete().await?;
        }
        // The guide says to remove the block after the restore.
        if self.world().desired.restore.take().is_some() {
            (self.user.blueprint.to_revision, self.user.blueprint.gone_nodes) = (None, None);
            self.user.blueprint.restores_ca = false;
            self.user.blueprint.confirm_recovery = None;
            self.complete().await?;
        }
        let mut world = self.world();
        (world.applied, world.planned) = (Some(world.desired.clone()), None);
        drop(world);
        self.check_newest_copy()?;
        self.check_result()
    }

    /// Reverts an edit of the configuration that the plan does not accept.
    fn revert(&mut self) -> bool {
        let (mut world, user) = self.parts();
        let Some(last) =
            user.history.last().filter(|_| user.can_revert && user.restore_target.is_none())
        else {
            return false;
        };
        world.log("the user reverts the edit");
        (world.desired, user.blueprint) = (last.cluster.clone(), last.blueprint.clone());

        user.replaced.clear();
        (user.can_revert, user.has_reverted) = (false, true);
        true
    }

    /// Applies the previous configuration, and then repeats the edit. Returns false if there is no
    /// edit to revert.
    async fn apply_without_edit(&mut self) -> Result<bool, Finding> {
        let edited = (self.world().desired.clone(), self.user.blueprint.clone());
        if !self.revert() {
            return Ok(false);
        }
        Box::pin(self.apply(None)).await?;
        let (mut world, user) = self.parts();
        (world.desired, user.blueprint) = edited;
        user.has_reverted = false;
        Ok(true)
    }

    /// Does what an error suggests. Returns false if it suggests nothing that could help.
    pub(super) async fn follow_hint(&mut self, error: &str) -> Result<bool, Finding> {
        let (configuration, address) =
            (self.configuration(), error.split(':').next().unwrap_or_default());
        let is_outdated = error.contains("Remove this resource from the state, and import");
        if is_outdated {
            self.user.state.remove(address);
        }
        if (is_outdated || error.contains("Import it"))
            && configuration.contains_key(address)
            && !self.user.state.contains_key(address)
        {
            let named = &configuration[if address == RBAC { CLUSTER } else { address }];
            let id = {
                let world = self.world();
                let hosts = self
                    .user
                    .blueprint
                    .hosts(&world, address)
                    .into_iter()
                    .map(|key| world.nodes[&key].host.clone());
                format!(
                    "{}@{}",
                    named["name"].as_str().unwrap_or_default(),
                    hosts.collect::<Vec<_>>().join(",")
                )
            };
            self.world().log(format!("import {address} {id}"));
            let imported =
                self.cli.import(&configuration, &mut self.user.state, address, &id).await;
            return imported
                .map(|()| true)
                .map_err(|why| Check::Convergence.finding(format!("the import failed: {why:?}")));
        }
        if error.contains("set deletion_protection = false")
            && !mem::replace(&mut self.user.blueprint.is_unprotected, true)
        {
            let replaced = mem::take(&mut self.user.replaced);
            Box::pin(self.apply(None)).await?;
            self.user.replaced = replaced;
            return Ok(true);
        }
        if error.contains("First apply without this change") {
            return self.apply_without_edit().await;
        }
        let (mut world, user) = self.parts();
        if error.contains(CHOOSE_BACKUP) || error.contains(CHOOSE_HISTORY) {
            let paths = error
                .split([' ', ',', '\n'])
                .map(|word| word.trim_end_matches('.'))
                .filter(|word| word.contains(".db.age"));
            // The user knows the ID of the cluster that was lost.
            let is_own = |path: &&str| {
                let snapshot = path.split('@').next().unwrap_or_default();
                !world.foreign_objects.iter().any(|object| object.ends_with(snapshot))
            };
            let from = paths.filter(is_own).max().unwrap_or_default();
            from.clone_into(&mut world.desired.restore.as_mut().expect("a restore").from);
        } else if let Some(version) = VERSIONS.iter().find(|version| {
            error.contains(&format!("Set version to a 3.{} release", version.minor))
        }) {
            world.desired.version.clone_from(version);
        } else if let Some((_, rest)) = error.split_once("a backup of it with gone_nodes = [") {
            let keys = rest.split('"').skip(1).step_by(2).map(key);
            let listed = Some(keys.collect());
            if user.blueprint.gone_nodes.is_none() || user.blueprint.gone_nodes == listed {
                return Ok(false);
            }
            user.blueprint.gone_nodes = listed;
        } else if error.contains("Also change peer_port") {
            world.desired.peer_port += 100;
        } else if error.contains("from an image without the cluster") {
            let clone = world.desired.nodes.keys().next_back().cloned();
            world.rebuild(&clone.expect("the new node"));
        } else if error.contains("firewall") && world.blocks_configured_port() {
            for host in world.hosts.values_mut() {
                host.firewall = None;
            }
        } else if error.contains("forget_unreachable")
            && address == user.blueprint.client()
            && !user.blueprint.forgets_unreachable
        {
            user.blueprint.forgets_unreachable = true;
        } else {
            return Ok(false);
        }
        world.log("the user follows the hint");
        Ok(true)
    }
}
