//! The output of test binaries.

use std::io::{self, Read, Seek};
use std::process::{Command, ExitStatus};
use std::time::Duration;

use super::{Finished, Verdict};

/// Runs a command and returns its standard output and standard error as one text. With `streams`, both go to this
/// process's standard error instead.
pub(super) fn capture(mut command: Command, streams: bool) -> io::Result<(ExitStatus, String)> {
    if streams {
        return Ok((command.stdout(io::stderr()).status()?, String::new()));
    }
    // A file, not a pipe: a server that the test leaves behind would keep a pipe open.
    let mut file = tempfile::tempfile()?;
    let status = command
        .stdout(file.try_clone()?)
        .stderr(file.try_clone()?)
        .status()?;
    let mut bytes = Vec::new();
    file.rewind()?;
    file.read_to_end(&mut bytes)?;
    Ok((status, String::from_utf8_lossy(&bytes).into_owned()))
}

/// Parses lines such as `test plan::grows ... ok <0.012s>`.
pub(super) fn results(suite: &str, text: &str) -> Vec<Finished> {
    let result = |line: &str| {
        let (path, rest) = line.strip_prefix("test ")?.split_once(" ... ")?;
        let path = path.strip_suffix(" - should panic").unwrap_or(path);
        let seconds = rest.rsplit_once('<').and_then(|(_, seconds)| {
            let seconds = seconds.strip_suffix("s>")?.parse().ok()?;
            Duration::try_from_secs_f64(seconds).ok()
        });
        let verdict = match rest.split([' ', ',']).next()? {
            "ok" => Verdict::Passed,
            "FAILED" => Verdict::Failed,
            "ignored" => Verdict::Skipped(rest.to_owned()),
            _ => return None,
        };
        Some(Finished {
            name: format!("{suite}::{path}"),
            time: seconds.unwrap_or_default(),
            verdict,
        })
    };
    // What follows repeats the output of failed tests, which may contain the lines of another test binary.
    let lines = text.lines().take_while(|line| *line != "failures:");
    lines.filter_map(result).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_verdicts_and_times() {
        let text = "running 3 tests\ntest a::b ... ok <1.500s>\ntest c - should panic ... FAILED <0.250s>\n\
                    test d ... ignored\n\nfailures:\ntest nested ... ok <0.1s>\n";
        let found: Vec<_> = results("s", text)
            .into_iter()
            .map(|test| (test.name, test.time.as_millis(), test.verdict))
            .collect();
        let ignored = Verdict::Skipped("ignored".to_owned());
        let expected = [
            ("s::a::b".to_owned(), 1500, Verdict::Passed),
            ("s::c".to_owned(), 250, Verdict::Failed),
            ("s::d".to_owned(), 0, ignored),
        ];
        assert_eq!(found, expected);
    }
}
