//! `etcd_rbac` with 50 users, and then with 500. Each has a role of its own.

use std::{fs, path::Path};

use super::{Error, Figures, Goal, place};
use crate::{home::Home, peers::provider::Provider};

const WHAT: &str = "Calls to the helper that change users, from 50 to 500";

pub(super) fn measure(
    home: &Home,
    provider: &Provider,
    archives: &Path,
    figures: &mut Figures,
) -> Result<(), Error> {
    let lab = place::lab(home, 3)?;
    let variables = place::variables(lab.hosts(), archives);
    let directory = lab.directory().join("users");
    let mut place = place::Place::new(home, provider, directory, "clusters.tf", &variables)?;
    place.apply(WHAT, &["-var=desired={users=0}"])?;
    let mut grow_to = |users: u32| {
        let desired = format!("-var=desired={{users={users}}}");
        let log = lab.directory().join(format!("users-{users}.log"));
        place.log = Some(log.clone());
        let apply = place.apply(WHAT, &[&desired])?;
        place.log = None;
        let text = fs::read_to_string(&log).map_err(|source| Error::File { path: log, source })?;
        let is_call = |line: &&str| line.contains("calling") && line.contains("ChangeRbac");
        let calls = text.lines().filter(is_call).map(|_| 1.0).sum::<f64>();
        Ok::<_, Error>([calls, apply, place.plan(WHAT, &[&desired])?])
    };
    let ([few_calls, few_apply, few_plan], [calls, apply, plan]) = (grow_to(50)?, grow_to(500)?);
    let first = "the same for the first 50";
    figures.add((WHAT, "calls", calls), Goal::Ratio(2.0), Some((first, few_calls)));
    figures.seconds("Apply of 450 more users", Goal::None, apply, Some((first, few_apply)));
    figures.seconds("Plan of 500 users", Goal::None, plan, Some((first, few_plan)));
    Ok(lab.down()?)
}
