//! The summary at the end of `cargo lab test` and `cargo lab soak`.

use std::cmp::Reverse;
use std::error::Error;

use lab::stage::{Report, Stage};
use lab::suite::{Finished, Selection, Verdict};
use lab::{Home, times};

use crate::say;

const SLOWEST: usize = 10;
/// More flaky tests than this fail the run.
const MOST_FLAKY: usize = 1;

/// Prints the summary, records the durations, and returns whether the run passed.
pub(crate) fn print(
    home: &Home,
    selection: &Selection,
    reports: &[Report],
) -> Result<bool, times::Error> {
    let previous = times::read(home)?;
    let is_filtered = !selection.filters().is_empty();
    let mut tests: Vec<&Finished> = reports.iter().flat_map(|report| &report.tests).collect();
    tests.sort_by_key(|test| Reverse(test.time));
    if tests.len() > 1 {
        say!("\nslowest tests");
        for test in tests.iter().take(SLOWEST) {
            say!("{:>7.1} s  {}", test.time.as_secs_f64(), test.name);
        }
    }
    let passed = tests.iter().filter(|test| test.verdict == Verdict::Passed);
    let mut measured: times::Times = passed.map(|test| (test.name.clone(), test.time)).collect();
    say!("\n{:<10} {:>7} {:>9}  result", "stage", "time", "last run");
    for report in reports {
        let name = report.stage.name();
        let last = previous.get(name).filter(|_| !is_filtered);
        let last = last.map_or_else(String::new, |time| format!("{} s", time.as_secs()));
        say!(
            "{name:<10} {:>5} s {last:>9}  {}",
            report.time.as_secs(),
            result(report)
        );
        if report.has_passed() && !is_filtered {
            measured.insert(name.to_owned(), report.time);
        }
    }
    say!(
        "all durations: {}\n",
        times::update(home, measured)?.display()
    );
    let (mut passed, mut flaky, mut failed, mut skipped) = (0, 0, 0, 0);
    for Finished { name, verdict, .. } in &tests {
        match verdict {
            Verdict::Passed => passed += 1,
            Verdict::Flaky => {
                flaky += 1;
                say!("FLAKY    {name}: passed only when retried");
            }
            Verdict::Skipped(reason) => {
                skipped += 1;
                say!("SKIPPED  {name}: {reason}");
            }
            Verdict::Failed => {
                failed += 1;
                say!("FAILED   {name}");
            }
        }
    }
    say!(
        "{} passed, {failed} failed, {skipped} skipped",
        passed + flaky
    );
    let failed = reports.iter().filter(|report| !report.has_passed());
    let failed: Vec<_> = failed.map(|report| report.stage.name()).collect();
    let matches = |filter: &&String| tests.iter().any(|test| test.name.contains(*filter));
    let unmatched = selection.filters().iter().find(|filter| !matches(filter));
    if selection.is_out_of_time() {
        say!("The time budget is used up. Run the command again for any tests that did not start.");
    }
    if !failed.is_empty() {
        say!("FAILED: {}", failed.join(", "));
    } else if let Some(filter) = unmatched.filter(|_| !selection.is_out_of_time()) {
        say!(
            "FAILED: no stage or test matches {filter:?}. Tests in a `soak` module run with `cargo lab soak`, all others with `cargo lab test`."
        );
    } else if flaky > MOST_FLAKY {
        say!("FAILED: {flaky} tests are flaky, and the limit is {MOST_FLAKY}");
    } else {
        return Ok(true);
    }
    Ok(false)
}

fn result(report: &Report) -> String {
    let outcome = if report.has_passed() { "ok" } else { "FAILED" };
    match (&report.failure, report.tests.len()) {
        (Some(failure), _) => {
            let causes =
                std::iter::successors(Some(failure as &dyn Error), |error| (*error).source());
            let causes: Vec<_> = causes.map(ToString::to_string).collect();
            format!("{outcome}: {}", causes.join(": "))
        }
        (None, 0) if matches!(report.stage, Stage::Format | Stage::Build | Stage::Lint) => {
            outcome.to_owned()
        }
        (None, 0) => "no tests selected".to_owned(),
        (None, count) => format!("{outcome}, {count} tests"),
    }
}
