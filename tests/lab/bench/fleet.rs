//! A fleet on eight hosts that grows from ten to forty clusters.
//!
//! Idle members take a growing share of the machine's processors, which slows every plan. The
//! baseline shows that effect, and the processor time of a plan excludes it.

use std::{fs, io, path::Path};

use super::{Error, Figures, Goal, memory, place};
use crate::{home::Home, peers::provider::Provider};

const HOSTS: usize = 8;

/// The unit of the times in `/proc/PID/stat` (`USER_HZ`), on amd64 and arm64.
const TICKS_PER_SECOND: f64 = 100.0;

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

/// The processor time of the descendants of this process that have exited and were waited for.
fn children_seconds() -> Result<f64, Error> {
    let path = Path::new("/proc/self/stat");
    let seconds = fs::read_to_string(path).and_then(|stat| {
        parse_children_seconds(&stat).ok_or_else(|| io::ErrorKind::InvalidData.into())
    });
    seconds.map_err(|source| Error::File { path: path.to_owned(), source })
}

/// The sum of `cutime` and `cstime`, fields 16 and 17 in proc(5). Field 2 is a name in parentheses,
/// which may contain spaces.
fn parse_children_seconds(stat: &str) -> Option<f64> {
    let (_, rest) = stat.rsplit_once(')')?;
    let mut fields = rest.split_whitespace().skip(13);
    let mut ticks = || fields.next()?.parse::<f64>().ok();
    Some((ticks()? + ticks()?) / TICKS_PER_SECOND)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn adds_the_user_and_system_time_of_children() {
        let stat = "7 (a) b) S 1 7 7 0 -1 4194304 90 80 0 0 11 12 100 50 20 0 1";
        assert_eq!(parse_children_seconds(stat), Some(1.5));
        assert_eq!(parse_children_seconds("7 (a) S 1"), None);
    }
}
