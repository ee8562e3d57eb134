//! What nothing on the same machine can go below.

use std::fs;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use super::{Error, election, place, timed};
use crate::command::{self, command};
use crate::containers::{host::Host, lab::Lab};
use crate::home::{self, Home};
use crate::peers::prebuilt::archive_name;
use crate::peers::program::Program;
use crate::peers::provider::{Cli, Provider};

/// Time for etcd alone to become healthy; it takes about 2 s.
const HEALTHY_WITHIN: Duration = Duration::from_mins(1);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The archives of etcd, step and step-ca.
fn release_archives(archives: &Path) -> Result<[PathBuf; 3], Error> {
    Ok([Program::newest("etcd")?, Program::newest("step")?, Program::newest("step-ca")?].map(
        |program| {
            let release = archives.join(&program.name).join(format!("v{}", program.version));
            release.join(archive_name(&program.name, &program.version, program.architecture))
        },
    ))
}

/// Seconds in which a shell script creates a CA and a cluster on new hosts, without the election.
pub(super) fn creation(home: &Home, members: usize, archives: &Path) -> Result<f64, Error> {
    let (what, lab) = ("a creation by a shell script", place::lab(home, members)?);
    let hosts = lab.hosts();
    let mut script = command(&["bash", "-c", include_str!("create.sh"), "create.sh"]);
    script.args(hosts.iter().map(|host| host.address().to_string()));
    script.envs(["ETCD", "STEP", "STEP_CA"].into_iter().zip(release_archives(archives)?));
    script.env("KEY", hosts[0].private_key_file()).env("KNOWN_HOSTS", hosts[0].known_hosts_file());
    let seconds = timed(|| {
        command::output(&mut script).map(drop).map_err(|source| Error::Measure { what, source })
    })?;
    let election = election::seconds(hosts)?;
    lab.down()?;
    Ok(seconds - election)
}

/// Seconds of one SSH login.
pub(super) fn login(lab: &Lab) -> Result<f64, Error> {
    let what = "an SSH login";
    let mut ssh = lab.hosts()[0].ssh();
    ssh.arg("true");
    timed(|| command::output(&mut ssh).map(drop).map_err(|source| Error::Measure { what, source }))
}

/// Seconds of copying and unpacking the archives on all hosts at once: etcd and step to each, and
/// step-ca to the first.
pub(super) fn copy(hosts: &[Host], archives: &Path) -> Result<f64, Error> {
    let what = "a copy of the archives";
    let [etcd, step, step_ca] = release_archives(archives)?;
    let (common, step_ca) = (&[etcd, step], &step_ca);
    timed(|| {
        let results: Vec<Result<(), Error>> = thread::scope(|scope| {
            let copies: Vec<_> = hosts
                .iter()
                .enumerate()
                .map(|(number, host)| {
                    scope.spawn(move || {
                        let mut scp = command(&["scp", "-q", "-o", "IdentitiesOnly=yes"]);
                        scp.arg("-o").arg(format!(
                            "UserKnownHostsFile={}",
                            host.known_hosts_file().display()
                        ));
                        scp.arg("-i").arg(host.private_key_file()).args(common);
                        if number == 0 {
                            scp.arg(step_ca);
                        }
                        scp.arg(format!("{}@{}:/root/", host.user(), host.address()));
                        let mut unpack = host.ssh();
                        unpack.arg("ls /root/*.tar.gz | xargs -n 1 -P 3 tar -C /root -xzf");
                        command::output(&mut scp)
                            .and_then(|_| command::output(&mut unpack))
                            .map(drop)
                            .map_err(|source| Error::Measure { what, source })
                    })
                })
                .collect();
            copies.into_iter().map(|copy| copy.join().expect("a copy does not panic")).collect()
        });
        results.into_iter().collect()
    })
}

/// Seconds from the start of three members, without TLS, until a write succeeds. That includes
/// their first election, with the provider's default timeouts.
pub(super) fn bare_etcd(home: &Home, lab: &Lab) -> Result<f64, Error> {
    let what = "etcd alone";
    let binaries = Program::newest("etcd")?.ensure(home)?;
    let initial: Vec<String> = lab
        .hosts()
        .iter()
        .map(|host| format!("{}=http://{}:3380", host.name(), host.address()))
        .collect();
    for host in lab.hosts() {
        for binary in ["etcd", "etcdctl"] {
            let to = host.root_directory().join("root").join(binary);
            fs::copy(binaries.join(binary), &to)
                .map_err(|source| Error::File { path: to, source })?;
        }
    }
    let seconds = timed(|| {
        for host in lab.hosts() {
            let [peer, client] =
                [3380, 3379].map(|port| format!("http://{}:{port}", host.address()));
            host.root_text(&[
                "systemd-run",
                "--unit=baseline",
                "--quiet",
                "/root/etcd",
                "--name",
                &host.name(),
                "--data-dir=/root/baseline",
                "--listen-peer-urls",
                &peer,
                "--initial-advertise-peer-urls",
                &peer,
                "--listen-client-urls",
                &client,
                "--advertise-client-urls",
                &client,
                "--initial-cluster",
                &initial.join(","),
                "--heartbeat-interval=100",
                "--election-timeout=1000",
            ])?;
        }
        let endpoint = format!("--endpoints=http://{}:3379", lab.hosts()[0].address());
        let end = Instant::now() + HEALTHY_WITHIN;
        while Instant::now() < end {
            if lab.hosts()[0]
                .root(&["/root/etcdctl", &endpoint, "put", "baseline", "reached"])?
                .status
                .success()
            {
                return Ok(());
            }
            thread::sleep(POLL_INTERVAL);
        }
        Err(Error::TooLong { what, deadline: HEALTHY_WITHIN })
    })?;
    for host in lab.hosts() {
        host.root_text(&["systemctl", "stop", "baseline"])?;
        host.root_text(&["sh", "-c", "rm -rf /root/*"])?;
    }
    Ok(seconds)
}

/// Seconds of a plan of an empty configuration.
pub(super) fn plan_of_nothing(
    home: &Home,
    provider: &Provider,
    directory: &Path,
) -> Result<f64, Error> {
    let what = "a plan of nothing";
    let directory = directory.join("nothing");
    home::make_directory(&directory)?;
    let path = directory.join("main.tf");
    fs::write(&path, "").map_err(|source| Error::File { path, source })?;
    let mut tofu = provider.command(home, Cli::Tofu, &directory)?;
    tofu.args(["plan", "-input=false"]);
    timed(|| command::output(&mut tofu).map(drop).map_err(|source| Error::Measure { what, source }))
}
