//! The durations of stages and tests on this machine. The slowest tests start first in the next
//! run.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use crate::home::Home;

/// The file could not be read or written.
#[derive(Debug, thiserror::Error)]
#[error("failed to read or write {}", path.display())]
pub struct Error {
    path: PathBuf,
    source: io::Error,
}

/// The duration of the last successful run of each stage and test, by name.
pub type Times = BTreeMap<String, Duration>;

/// Reads the recorded durations.
pub fn read(home: &Home) -> Result<Times, Error> {
    let path = home.times();
    match fs::read_to_string(&path) {
        Ok(text) => Ok(parse(&text)),
        Err(source) if source.kind() == io::ErrorKind::NotFound => Ok(Times::new()),
        Err(source) => Err(Error { path, source }),
    }
}

/// Records durations, keeps those of everything else, and returns the path of the file.
pub fn update(home: &Home, measured: Times) -> Result<PathBuf, Error> {
    let mut times = read(home)?;
    times.extend(measured);
    let line = |(name, time): (&String, &Duration)| format!("{:.1}\t{name}\n", time.as_secs_f64());
    let path = home.times();
    match fs::write(&path, times.iter().map(line).collect::<Vec<_>>().concat()) {
        Ok(()) => Ok(path),
        Err(source) => Err(Error { path, source }),
    }
}

fn parse(text: &str) -> Times {
    let entry = |line: &str| {
        let (seconds, name) = line.split_once('\t')?;
        let time = Duration::try_from_secs_f64(seconds.parse().ok()?).ok()?;
        Some((name.to_owned(), time))
    };
    text.lines().filter_map(entry).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ignores_malformed_lines() {
        let expected = Times::from([("lint".to_owned(), Duration::from_millis(70_500))]);
        assert_eq!(parse("70.5\tlint\n-1\tbuild\ndate\tcommit\ttests\n12"), expected);
    }
}
