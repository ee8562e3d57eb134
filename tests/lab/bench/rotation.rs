//! The longest forecast: a CA rotation, which restarts each of nine members twice.

use std::path::Path;

use super::{Error, Figures, Goal, place, processor::children_seconds};
use crate::{home::Home, peers::provider::Provider};

const WHAT: &str = "Processor time of OpenTofu and the provider to plan a CA rotation of 9 members";

/// Runs the benchmark on dedicated hosts.
pub(super) fn measure(
    home: &Home,
    provider: &Provider,
    archives: &Path,
    figures: &mut Figures,
) -> Result<(), Error> {
    let lab = place::lab(home, 9)?;
    let variables = place::variables(lab.hosts(), archives);
    let directory = lab.directory().join("rotation");
    let place = place::Place::new(home, provider, directory, "clusters.tf", &variables)?;
    let unchanged = "-var=desired={members=9,next_ca=true}";
    place.apply(WHAT, &[unchanged])?;
    // The first refresh also closes the journals of the creation.
    place.plan(WHAT, &[unchanged])?;
    let cost = |desired| {
        let before = children_seconds()?;
        place.tofu(WHAT, &["plan", desired])?;
        Ok::<_, Error>(children_seconds()? - before)
    };
    let baseline = ("the plan without changes", cost(unchanged)?);
    let rotation = cost("-var=desired={members=9,next_ca=true,rotates=true}")?;
    figures.seconds(WHAT, Goal::Limit(1.0), rotation, Some(baseline));
    Ok(lab.down()?)
}
