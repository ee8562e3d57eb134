//! Measures processor time, which does not depend on how busy the members keep the machine.

use std::{fs, io, path::Path};

use super::Error;

/// The unit of the times in `/proc/PID/stat` (`USER_HZ`), on amd64 and arm64.
const TICKS_PER_SECOND: f64 = 100.0;

/// The processor time of the descendants of this process that have exited and were waited for.
pub(super) fn children_seconds() -> Result<f64, Error> {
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
