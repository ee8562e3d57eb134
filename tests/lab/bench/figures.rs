//! The table of results, each beside its baseline.

use crate::peers::provider::Provider;

/// One figure over all runs.
#[derive(Debug)]
struct Figure {
    what: &'static str,
    unit: &'static str,
    /// One value per run.
    values: Vec<f64>,
}

impl Figure {
    /// The median; the lower of the two middle values if their number is even.
    fn median(&self) -> Option<f64> {
        let mut values = self.values.clone();
        values.sort_by(f64::total_cmp);
        values.get(values.len().checked_sub(1)? / 2).copied()
    }

    fn shown(&self) -> String {
        let median = self.median();
        median.map_or_else(String::new, |value| format!("{value:.1} {}", self.unit))
    }
}

/// The most that a figure should reach.
#[derive(Clone, Copy, Debug)]
pub(super) enum Goal {
    None,
    /// A multiple of the baseline of the same run. Times depend on the machine, so their goals are
    /// ratios.
    Ratio(f64),
    /// A value in the figure's unit.
    Limit(f64),
}

#[derive(Debug)]
struct Row {
    figure: Figure,
    goal: Goal,
    baseline: Option<Figure>,
}

/// The measurements, in the order of their first report.
#[derive(Debug, Default)]
pub struct Figures(Vec<Row>);

impl Figures {
    /// Records one run of a figure and of its baseline, in seconds.
    pub(super) fn seconds(
        &mut self,
        what: &'static str,
        goal: Goal,
        value: f64,
        baseline: Option<(&'static str, f64)>,
    ) {
        self.add((what, "s", value), goal, baseline);
    }

    /// Records a figure in another unit, as `(what, unit, value)`.
    pub(super) fn add(
        &mut self,
        (what, unit, value): (&'static str, &'static str, f64),
        goal: Goal,
        baseline: Option<(&'static str, f64)>,
    ) {
        // A later failure must not lose what took minutes to measure.
        let beside = baseline.map(|(_, baseline)| format!(", baseline {baseline:.1}"));
        let beside = beside.unwrap_or_default();
        crate::progress::log(&format!("{what}: {value:.1} {unit}{beside}"));
        let new = |what| Figure { what, unit, values: Vec::new() };
        let place = self.0.iter().position(|row| row.figure.what == what);
        let place = place.unwrap_or_else(|| {
            self.0.push(Row {
                figure: new(what),
                goal,
                baseline: baseline.map(|(what, _)| new(what)),
            });
            self.0.len() - 1
        });
        let row = &mut self.0[place];
        row.figure.values.push(value);
        if let (Some(figure), Some((_, value))) = (&mut row.baseline, baseline) {
            figure.values.push(value);
        }
    }

    /// The table as Markdown, with a description of the hardware.
    pub fn markdown(&self, is_quick: bool) -> String {
        let build = match Provider::prebuilt() {
            Some(_) => "given",
            None if is_quick => "unoptimised",
            None => "release",
        };
        let cores = std::thread::available_parallelism().map_or(0, std::num::NonZero::get);
        let features = std::fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
        let has_sha = features.split_whitespace().any(|word| word == "sha_ni" || word == "sha2");
        let with = if has_sha { "with" } else { "without" };
        let runs = self.0.iter().map(|row| row.figure.values.len()).max();
        let head = format!(
            "Medians of {} runs on {cores} cores {with} SHA extensions, Debian 12 hosts, OpenTofu, \
             the {build} build of the provider.\nThe baseline is the same work, or a part of it, \
             done with standard tools on the same machine.\n\n\
             | What | Measured | Baseline | Ratio | Goal | Baseline method |\n\
             |---|---|---|---|---|---|\n",
            runs.unwrap_or_default()
        );
        head + &self.0.iter().map(line).collect::<String>()
    }
}

fn line(row: &Row) -> String {
    let (median, baseline) = (row.figure.median(), row.baseline.as_ref());
    let least = baseline.and_then(Figure::median).filter(|least| *least > 0.0);
    let ratio = median.zip(least).map(|(median, least)| median / least);
    let (goal, is_missed) = match row.goal {
        Goal::None => (String::new(), false),
        Goal::Ratio(most) => (most.to_string(), ratio.is_none_or(|ratio| ratio > most)),
        Goal::Limit(most) => (
            format!("{most} {}", row.figure.unit).trim_end().to_owned(),
            median.is_none_or(|median| median > most),
        ),
    };
    format!(
        "| {} | {} | {} | {} | {goal}{} | {} |\n",
        row.figure.what,
        row.figure.shown(),
        baseline.map_or_default(Figure::shown),
        ratio.map_or_default(|ratio| format!("{ratio:.2}")),
        if is_missed { ", **missed**" } else { "" },
        baseline.map_or("", |baseline| baseline.what),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_has_the_medians_of_all_runs_and_marks_a_missed_goal() {
        let mut figures = Figures::default();
        for (value, baseline) in [(3.0, 1.0), (1.0, 0.5), (2.0, 0.7)] {
            figures.seconds("A plan", Goal::Ratio(1.5), value, Some(("a login", baseline)));
        }
        figures.add(("Memory", "MiB", 4.0), Goal::Limit(2.0), None);
        figures.add(("Memory", "MiB", 1.0), Goal::Limit(2.0), None);
        let text = figures.markdown(false);
        let lines: Vec<&str> = text.lines().skip(5).collect();
        assert_eq!(
            lines,
            [
                "| A plan | 2.0 s | 0.7 s | 2.86 | 1.5, **missed** | a login |",
                "| Memory | 1.0 MiB |  |  | 2 MiB |  |"
            ]
        );
    }
}
