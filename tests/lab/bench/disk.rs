//! The disk that benchmarks with large databases share with their hosts and their bucket.

use std::path::Path;

use super::Error;
use crate::runner::preflight;

/// Fails unless the file system of each directory has `needed_gb` free for the benchmark `part`.
pub(super) fn require(
    part: &'static str,
    needed_gb: u64,
    directories: &[&Path],
) -> Result<(), Error> {
    for directory in directories {
        let path = directory.to_path_buf();
        let free_gb = preflight::free_gb(directory)
            .map_err(|source| Error::File { path: path.clone(), source })?;
        if free_gb < needed_gb {
            return Err(Error::DiskTooSmall { part, needed_gb, free_gb, path });
        }
    }
    Ok(())
}

/// Writes out the page cache, so that the next measurement does not pay for earlier steps.
pub(super) fn settle() {
    rustix::fs::sync();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_benchmark_that_does_not_fit_is_refused_with_both_amounts() {
        let here = [Path::new(".")];
        assert!(require("sizes", 0, &here).is_ok());
        let error = require("sizes", u64::MAX, &here).expect_err("no disk is that large");
        let text = error.to_string();
        let start = format!("the benchmark `sizes` needs {} GB in ., but only ", u64::MAX);
        assert!(text.starts_with(&start), "{text}");
    }
}
