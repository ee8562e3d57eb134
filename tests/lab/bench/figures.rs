//! The table of results, each beside its baseline.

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

#[derive(Debug)]
struct Row {
    figure: Figure,
    /// The target, with its unit.
    goal: &'static str,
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
        goal: &'static str,
        value: f64,
        baseline: Option<(&'static str, f64)>,
    ) {
        self.add((what, "s", value), goal, baseline);
    }

    /// Records a figure in another unit, as `(what, unit, value)`.
    pub(super) fn add(
        &mut self,
        (what, unit, value): (&'static str, &'static str, f64),
        goal: &'static str,
        baseline: Option<(&'static str, f64)>,
    ) {
        // A later failure must not lose what took minutes to measure.
        let beside = baseline.map(|(_, baseline)| format!(", baseline {baseline:.1}"));
        let beside = beside.unwrap_or_default();
        crate::progress::log(&format!("{what}: {value:.1} {unit}{beside}"));
        let new = |what| Figure {
            what,
            unit,
            values: Vec::new(),
        };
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
        let build = if is_quick { "unoptimised" } else { "release" };
        let cores = std::thread::available_parallelism().map_or(0, std::num::NonZero::get);
        let runs = self.0.iter().map(|row| row.figure.values.len()).max();
        let head = format!(
            "Medians of {} runs on {cores} cores, Debian 12 hosts, OpenTofu, \
             the {build} build of the provider.\nThe baseline is the same work, or a part of it, done with standard tools on the same machine.\n\n\
             | What | Measured | Goal | Baseline | Baseline method |\n|---|---|---|---|---|\n",
            runs.unwrap_or_default()
        );
        head + &self.0.iter().map(line).collect::<String>()
    }
}

fn line(row: &Row) -> String {
    let baseline = row.baseline.as_ref();
    format!(
        "| {} | {} | {} | {} | {} |\n",
        row.figure.what,
        row.figure.shown(),
        row.goal,
        baseline.map(Figure::shown).unwrap_or_default(),
        baseline.map_or("", |baseline| baseline.what),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_has_the_medians_of_all_runs() {
        let mut figures = Figures::default();
        for (value, baseline) in [(3.0, 1.0), (1.0, 0.5), (2.0, 0.7)] {
            figures.seconds("A plan", "1 s", value, Some(("a login", baseline)));
        }
        figures.add(("Memory", "MiB", 4.0), "", None);
        figures.add(("Memory", "MiB", 1.0), "", None);
        let text = figures.markdown(false);
        let lines: Vec<&str> = text.lines().skip(5).collect();
        assert_eq!(
            lines,
            [
                "| A plan | 2.0 s | 1 s | 0.7 s | a login |",
                "| Memory | 1.0 MiB |  |  |  |"
            ]
        );
    }
}
