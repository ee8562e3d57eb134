//! A recovery is killed or loses a connection at some step, and the user then does only what
//! `doctor` prints.
//!
//! The cluster must end with the newest readable data ([`Run::check_newest_copy`]), at a revision
//! that no client has seen (`replace_cluster` in the model), and with no wider access
//! ([`Run::check_access`]).

use std::time::Duration;

use formats::name::NodeKey;

use super::{
    blueprint::CLUSTER,
    checks::{Check, Finding},
    converge::Outcome,
    events::{change, members},
    run::Run,
    script::Event,
};
use crate::model::{copies::Damage, fault::Fault, world::World};

/// What is left of the cluster, besides its backups.
pub(super) const REMAINS: [&str; 5] = ["member", "lone-member", "disks", "hosts", "nothing"];

pub(super) const MISHAPS: [&str; 4] = ["none", "none", "damaged", "no-step-cli"];

pub(super) const INTERRUPTIONS: [&str; 2] = ["kill", "disconnect"];

/// More than the calls of any recovery.
pub(super) const MAX_CALLS: usize = 400;

/// The mishap and the kill cost one each.
const MAX_APPLIES: usize = 4;

impl Run {
    pub(super) async fn interrupt_recovery(&mut self) -> Result<bool, Finding> {
        self.change_access_after_backup().await?;
        let mut calls = {
            let mut world = self.world();
            world.commit();
            let remains = world.choose(&REMAINS);
            let mishap = world.choose(&MISHAPS);
            lose_cluster(&mut world, remains, mishap == "damaged");
            // On new hosts, this fails the recovery after its members have started.
            world.step_cli_fails_after = (mishap == "no-step-cli").then_some(Duration::ZERO);
            let calls = world.choose(&(0..MAX_CALLS).collect::<Vec<_>>());
            world.only_disconnects = world.choose(&INTERRUPTIONS) == "disconnect";
            Some(calls)
        };
        // The CA's standby is on a member's host.
        self.user.blueprint.is_standby_active = false;
        self.note_newest_copy("");
        let mut last = String::new();
        for _ in 0..MAX_APPLIES {
            self.settle().await?;
            let mut advice = self.cli.doctor(&self.user.state, None).await;
            if advice.contains("--known-hosts FILE") {
                advice = self.cli.doctor(&self.user.state, Some("/dev/null")).await;
            }
            self.world().log(format!("doctor: {advice}"));
            if advice.contains("import it with the ID") {
                self.follow_hint(&format!("{CLUSTER}: {advice}")).await?;
            }
            self.follow_advice(&advice)?;
            self.world().calls_until_kill = calls;
            let outcome = Box::pin(self.apply(None)).await?;
            calls = self.world().calls_until_kill.take();
            self.world().step_cli_fails_after = None;
            let status = self.user.state.get(CLUSTER).map(|cluster| cluster.values.get("status"));
            if let Some(status) = status.and_then(|status| status.as_str())
                && outcome == Outcome::Applied
                && status.starts_with("incomplete")
            {
                return Err(Check::Promise.finding(format!("the apply succeeded: {status}")));
            }
            match outcome {
                Outcome::Applied | Outcome::NoChanges => return Ok(true),
                other => last = format!("{other:?}"),
            }
        }
        Err(Check::Convergence.finding(format!("the advice of doctor does not lead out of {last}")))
    }

    /// Leaves a snapshot with users and certificates that have since been withdrawn.
    async fn change_access_after_backup(&mut self) -> Result<(), Finding> {
        // A state forgets an unprotected cluster whose hosts were reinstalled.
        self.user.blueprint.has_default_protection = true;
        self.converge().await?;
        self.world().fire_timers("backup");
        {
            let (mut world, user) = self.parts();
            for event in [Event::ChangeRules, Event::RetireCertificate] {
                change(event, &mut world, user);
            }
            user.blueprint.is_standby_active = false;
        }
        self.converge().await?;
        self.pass_time().await
    }
}

/// If `is_damaged`, the newest copy on a host has a damaged page.
fn lose_cluster(world: &mut World, remains: &str, is_damaged: bool) {
    let keys = members(world);
    let newest = keys.iter().rev().max_by_key(|key| world.point_of(key)).expect("a member").clone();
    let others: Vec<&NodeKey> = keys.iter().filter(|key| **key != newest).collect();
    if is_damaged {
        world.host(&newest).damage = Damage::Unnoticed;
    }
    match remains {
        "member" => others.into_iter().for_each(|key| world.rebuild(key)),
        "lone-member" => others.into_iter().for_each(|key| world.cause(Fault::PowerOff, key)),
        "disks" => world.rebuild_with_disks(&keys),
        "hosts" => {
            for key in &keys {
                world.unit(key).process = None;
                (world.host(key).data, world.host(key).damage) = (None, Damage::None);
            }
        }
        _ => keys.iter().for_each(|key| world.rebuild(key)),
    }
}
