//! Forty clusters on eight hosts.

use std::path::Path;

use super::{Error, Figures, memory, place};
use crate::{home::Home, provider::Provider};

/// Runs the benchmark on dedicated hosts.
pub(super) fn measure(
    home: &Home,
    provider: &Provider,
    archives: &Path,
    figures: &mut Figures,
) -> Result<(), Error> {
    let lab = place::lab(home, 8)?;
    let variables = place::variables(lab.hosts(), archives);
    let directory = lab.directory().join("fleet");
    let place = place::Place::new(home, provider, directory, "clusters.tf", &variables)?;
    let what = "Plan without change of 40 clusters on 8 hosts";
    let forty = "-var=desired={more_clusters=39,spread_over=8}";
    place.apply(what, &[forty])?;
    let (seconds, peak) = memory::watched(&provider.binary, || place.plan(what, &[forty]));
    let unread = place.plan(what, &[forty, "-refresh=false"])?;
    let baseline = ("the same with -refresh=false, beside 120 members", unread);
    figures.seconds(what, "5 s", seconds?, Some(baseline));
    figures.add(
        ("Resident memory in that plan", "MiB", peak),
        "143 MiB",
        None,
    );
    Ok(lab.down()?)
}
