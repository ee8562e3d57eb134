//! The user recovers a cluster by doing what a diagnostic prints, and knows nothing else.

use super::{
    blueprint::key,
    checks::{Check, Finding},
    events::{latest, request_recovery},
    run::Run,
};
use crate::model::{config::Restore, leave::Leave, world::Recovery};

/// Starts the first of two routes, between which the output of `recover` decides.
const IF_HIGHER: &str = "If that revision is higher than ";
const OTHERWISE: &str = "Otherwise, recover from";

/// The quoted values of an argument of the first printed block.
fn values<'a>(text: &'a str, name: &str) -> Option<Vec<&'a str>> {
    let value = text
        .lines()
        .find_map(|line| line.trim_start().strip_prefix(name)?.trim_start().strip_prefix("= "))?;
    Some(value.split('"').skip(1).step_by(2).collect())
}

impl Run {
    /// Runs the printed commands, and adds the printed block. Returns false if there is none.
    pub(super) fn follow_advice(&mut self, advice: &str) -> Result<bool, Finding> {
        let (mut world, user) = self.parts();
        let route = match advice
            .split_once(IF_HIGHER)
            .and_then(|(_, rest)| rest.split_once(OTHERWISE))
        {
            Some((backup, other)) => {
                let revision = backup.split(',').next().and_then(|number| number.parse().ok());
                if latest(&world).map(|point| point.revision) > revision { backup } else { other }
            }
            None => advice,
        };
        let Some(from) = values(route, "from").and_then(|values| Some(values.first()?.to_string()))
        else {
            return Ok(false);
        };
        world.log(format!("the user recovers from {from}"));
        for command in Leave::all_in(route) {
            if world.leave(&command).is_empty() {
                return Err(Check::Convergence.finding(format!("{command:?} is refused")));
            }
            world.printed.push(command);
        }
        let first = |name| Some(values(route, name)?.first()?.to_string());
        let lost: Option<Vec<_>> =
            values(route, "gone_nodes").map(|keys| keys.into_iter().map(key).collect());
        for key in lost.iter().flatten() {
            if !world.hosts[key].answers() {
                world.assign_new_host(key);
            }
        }
        user.restore_target = latest(&world).filter(|_| from == "latest");
        let trigger = first("trigger");
        if trigger.is_some() {
            world.recovery = Recovery::Requested;
        } else {
            request_recovery(&mut world, user);
        }
        world.desired.restore = Some(Restore { from, trigger });
        user.blueprint.gone_nodes = lost;
        user.blueprint.confirm_recovery = first("confirm_recovery");
        Ok(true)
    }
}
