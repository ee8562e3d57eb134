//! A fleet on eight hosts that grows from ten to forty clusters.
//!
//! Idle members take a growing share of the machine's processors, which slows every plan. The
//! baseline shows that effect, and the processor time of a plan excludes it.

use std::path::Path;

use super::{Error, Figures, Goal, memory, place, processor::children_seconds};
use crate::{home::Home, peers::provider::Provider};

const HOSTS: usize = 8;

/// One size of the fleet, with the names of its figures.
struct Size {
    clusters: usize,
    plan: &'static str,
    processor: &'static str,
    memory: &'static str,
}

macro_rules! size {
    ($clusters:literal) => {
        Size {
            clusters: $clusters,
            plan: concat!("Plan without change of ", $clusters, " clusters on 8 hosts"),
            processor: concat!(
                "Processor time of OpenTofu and the provider for ",
                $clusters,
                " clusters"
            ),
            memory: concat!("Resident memory of the provider for ", $clusters, " clusters"),
        }
    };
}

const SIZES: [Size; 2] = [size!(10), size!(40)];

/// Runs the benchmark on dedicated hosts.
pub(super) fn measure(
    home: &Home,
    provider: &Provider,
    archives: &Path,
    figures: &mut Figures,
) -> Result<(), Error> {
    const BASELINE: &str = "the same with -refresh=false";
    let lab = place::lab(home, HOSTS)?;
    let variables = place::variables(lab.hosts(), archives);
    let directory = lab.directory().join("fleet");
    let place = place::Place::new(home, provider, directory, "clusters.tf", &variables)?;
    let mut of_ten = 0.0;
    for size in SIZES {
        let more = size.clusters - 1;
        let desired = format!("-var=desired={{more_clusters={more},spread_over={HOSTS}}}");
        place.apply(size.plan, &[&desired])?;
        // The first refresh also closes the journals of the creation.
        place.plan(size.plan, &[&desired])?;
        let cost = |arguments: &[&str]| {
            let before = children_seconds()?;
            let (seconds, peak) =
                memory::watched(&provider.binary, || place.plan(size.plan, arguments));
            Ok::<_, Error>((seconds?, children_seconds()? - before, peak))
        };
        let (seconds, processor, peak) = cost(&[&desired])?;
        let (least_seconds, least_processor, least_peak) = cost(&[&desired, "-refresh=false"])?;
        figures.seconds(size.plan, Goal::None, seconds, Some((BASELINE, least_seconds)));
        figures.seconds(size.processor, Goal::None, processor, Some((BASELINE, least_processor)));
        figures.add((size.memory, "MiB", peak), Goal::Limit(64.0), Some((BASELINE, least_peak)));
        match size.clusters {
            10 => of_ten = processor,
            40 => {
                let what = "Plan of 40 clusters, processor time";
                let baseline = ("four times that of 10 clusters", 4.0 * of_ten);
                figures.seconds(what, Goal::Ratio(1.2), processor, Some(baseline));
            }
            _ => {}
        }
    }
    Ok(lab.down()?)
}
