//! The wait for etcd's first election, which is random, and would hide every other difference.

use super::Error;
use crate::Host;

/// Seconds from the start of the last member's raft to the first leader, from the hosts' journals.
/// It is 0 if a quorum has elected one earlier.
pub(super) fn seconds(hosts: &[Host]) -> Result<f64, Error> {
    let (mut started, mut elected) = (f64::MIN, f64::MAX);
    for host in hosts {
        let journal = host.root_text(&[
            "journalctl",
            "--output=short-unix",
            "--unit=etcd.service",
            "--unit=etcd-first-*",
        ])?;
        let first = |message: &str| {
            let line = journal.lines().find(|line| line.contains(message));
            let time = line.and_then(|line| line.split(' ').next()?.parse::<f64>().ok());
            time.ok_or(Error::NoElection)
        };
        started = started.max(first("starting local member")?);
        elected = elected.min(first("elected leader")?);
    }
    Ok((elected - started).max(0.0))
}
