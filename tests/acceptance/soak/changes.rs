//! Every change to a running cluster, killed repeatedly while clients write and hosts fail.

use std::{
    collections::BTreeSet,
    fs,
    io::Write as _,
    time::{Duration, Instant},
};

use lab::{Host, HostSpec, Release};
use tests::{
    Outcome, Site,
    cluster::{Member, until, while_writing},
    page::code,
};

use crate::{
    lifecycle::killed::{Kill, apply_and_kill, apply_with_kills},
    operations::nodes::on,
};

/// How long an apply continues after a host fails. This exceeds an election.
const OUTAGE: Duration = Duration::from_secs(4);

#[derive(Clone, Copy)]
pub(super) enum Fault {
    Off,
    Frozen,
    CutOff,
}

impl Fault {
    pub(super) fn set(self, host: &Host, is_on: bool) -> Outcome {
        match (self, is_on) {
            (Self::Off, true) => host.kill()?,
            (Self::Off, false) => host.boot()?,
            (Self::CutOff, true) => host.cut_network()?,
            (Self::CutOff, false) => host.join_network()?,
            (Self::Frozen, _) => {
                let signal = if is_on { "-STOP" } else { "-CONT" };
                host.root_text(&["pkill", signal, "^(etcd|sshd|step-ca)"])?;
            }
        }
        Ok(())
    }
}

/// Applies until all is done. After each step one host fails, and then the provider is killed.
fn apply_with_faults(site: &Site) -> Result<usize, Box<dyn std::error::Error>> {
    let (log, mut known) = (site.directory().join("provider.log"), BTreeSet::new());
    for round in 0..100 {
        let fault = [Fault::Off, Fault::Frozen, Fault::CutOff][round % 3];
        let host = &site.hosts()[(round + round / 3) % site.hosts().len()];
        let mut fail = || {
            fault.set(host, true)?;
            let started = Instant::now();
            until("the outage is over", || started.elapsed() > OUTAGE)
        };
        if !apply_and_kill(site, &log, Kill::Steps, &mut known, &mut fail)? {
            return Ok(round);
        }
        fault.set(host, false)?;
        until("there is a quorum", || {
            (1..=3).any(|number| site.member(number).etcdctl(&["endpoint", "health"]).is_ok())
        })?;
    }
    Err("the apply does not converge".into())
}

/// Runs a range of the six kinds of change to completion with `apply`, which returns the number of
/// interruptions.
fn run_changes(
    name: &str,
    kinds: std::ops::Range<usize>,
    apply: impl Fn(&Site) -> Result<usize, Box<dyn std::error::Error>>,
) -> Outcome {
    let site = Site::prepared(name, vec![HostSpec::new(Release::Bookworm); 4])?;
    let plain = fs::read_to_string(site.directory().join("main.tf"))?;
    let with = |lines: &str| -> Outcome {
        site.write("main.tf", &plain)?;
        site.write("main.tf", &site.with(lines)?)
    };
    on(&site, &[1, 2, 3])?;
    with("version = \"3.5.37\"")?;
    let changes: [(&str, &dyn Fn() -> Outcome); 6] = [
        ("upgrade", &|| with("version = \"3.6.18\"")),
        ("downgrade", &|| with("version = \"3.5.37\"")),
        ("other disks", &|| with("data_dir = \"/srv/data\"\n wal_dir = \"/srv/wal\"")),
        ("replace", &|| on(&site, &[1, 4, 3])),
        ("shrink", &|| on(&site, &[1])),
        ("grow", &|| on(&site, &[1, 2, 3])),
    ];
    changes[..kinds.start].iter().try_for_each(|(_, configure)| configure())?;
    site.apply()?.expect_ok();
    for (what, expected) in &changes[kinds] {
        expected()?;
        while_writing(&[1, 2, 3].map(|number| site.member(number)), || {
            let times = apply(&site)?;
            assert!(times > 0, "{what} was never interrupted");
            Ok(writeln!(std::io::stderr(), "{name}: {what} was interrupted {times} times")?)
        })?;
        site.expect_no_change()?;
    }
    site.down()
}

#[test]
fn no_change_that_is_killed_after_each_step_loses_a_write() -> Outcome {
    run_changes("steps", 0..6, |site| apply_with_kills(site, Kill::Steps))
}

#[test]
fn no_change_that_is_killed_in_each_call_loses_a_write() -> Outcome {
    run_changes("calls", 0..6, |site| apply_with_kills(site, Kill::Calls))
}

#[test]
fn no_change_of_version_loses_a_write_while_hosts_fail() -> Outcome {
    run_changes("outages", 0..2, apply_with_faults)
}

#[test]
fn no_change_of_disks_loses_a_write_while_hosts_fail() -> Outcome {
    run_changes("outages", 2..3, apply_with_faults)
}

#[test]
fn no_change_of_members_loses_a_write_while_hosts_fail() -> Outcome {
    run_changes("outages", 3..6, apply_with_faults)
}

#[test]
fn a_cluster_grows_and_shrinks_in_both_orders_of_keys() -> Outcome {
    let site = Site::prepared("orders", vec![HostSpec::new(Release::Bookworm); 5])?;
    let plain = fs::read_to_string(site.directory().join("main.tf"))?;
    let apply = |keys: &[usize]| -> Outcome {
        let nodes = format!("= {{ for key in {keys:?} : key => local.nodes[key] }}\n");
        site.write("main.tf", &plain.replace("= local.nodes\n", &nodes))?;
        site.apply()?.expect_ok();
        assert_eq!(site.member(3).etcdctl(&["member", "list"])?.lines().count(), keys.len());
        site.expect_no_change()
    };
    apply(&[3])?;
    for keys in [&[1, 2, 3][..], &[1, 2, 3, 4, 5], &[3, 4, 5], &[3]] {
        while_writing(&[site.member(3)], || apply(keys))?;
    }
    site.down()
}

#[test]
fn quorum_recovery_adds_new_hosts_while_the_lost_ones_are_down() -> Outcome {
    let site = Site::prepared("burnt", vec![HostSpec::new(Release::Bookworm); 5])?;
    on(&site, &[1, 2, 3])?;
    site.apply()?.expect_ok();
    site.member(1).etcdctl(&["put", "color", "green"])?;
    site.hosts()[1].kill()?;
    site.hosts()[2].kill()?;
    let restore = code("docs/guides/when-hosts-die.md", "## Quorum is lost", "terraform")?;
    site.write("main.tf", &site.with(&restore.concat())?)?;
    on(&site, &[1, 4, 5])?;
    site.apply()?.expect_ok();
    let joined = Member { host: &site.hosts()[4], ..site.member(3) };
    assert!(joined.etcdctl(&["get", "color"])?.ends_with("green"));
    site.expect_no_change()?;
    site.down()
}
