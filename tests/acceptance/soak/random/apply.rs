//! The applies of the random scenario: one with injected faults, and those that must converge.

use std::{
    error::Error,
    fs::{self, File},
    io::{BufRead as _, BufReader},
    process::{Child, Stdio},
    thread,
    time::{Duration, Instant},
};

use tests::{Outcome, cluster::until, plugin::kill_provider};

use super::{
    Scenario,
    config::{Config, VERSIONS},
};
use crate::killed::{Kill, event};

/// The number of applies on repaired hosts after which the plan must be empty.
const TRIES: usize = 3;

impl Scenario<'_> {
    pub(super) fn write(&self, config: &Config) -> Outcome {
        let resources = config.render(self.site, &self.bucket, &self.recipient);
        self.site
            .write("resources.tf.json", &format!("{resources:#}"))
    }

    /// Starts an apply and returns after `count` steps or calls, with the last of them, or when it has ended.
    pub(super) fn apply_until(
        &self,
        kill: Kill,
        mut count: usize,
    ) -> Result<(Child, String), Box<dyn Error>> {
        let path = self.site.directory().join("provider.log");
        fs::write(&path, "")?;
        let mut log = BufReader::new(File::open(&path)?).lines();
        let mut apply = self.site.command(&["apply", "-auto-approve"])?;
        apply
            .env("TF_LOG_PROVIDER", "debug")
            .env("TF_LOG_PATH", &path);
        let mut cli = apply.stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
        let mut last = "the start".to_owned();
        while count > 0 && cli.try_wait()?.is_none() {
            let Some(line) = log.next() else {
                thread::sleep(Duration::from_millis(20));
                continue;
            };
            if let Some(event) = event(&line?, kill).filter(|event| event != "Observe") {
                (last, count) = (event, count - 1);
            }
        }
        Ok((cli, last))
    }

    /// Applies until the plan is empty, and checks the clusters.
    ///
    /// A plan may refuse a change on top of an unfinished one, or beside a damaged member. The user then applies `detour` first.
    pub(super) fn converge(
        &self,
        config: &Config,
        detour: Option<&Config>,
    ) -> Result<usize, Box<dyn Error>> {
        self.write(config)?;
        let mut printed = Vec::new();
        for tries in 1..=TRIES {
            let mut run = self.site.apply()?;
            let is_refused = !run.is_ok() && !run.text.contains("Modifying...");
            if run.is_ok() {
                run = self.site.plan()?;
                if run.is_ok() {
                    return self
                        .check(config)
                        .map(|()| tries)
                        .map_err(|error| format!("{error}\n{run}").into());
                }
            }
            let why = run.text.find("Error: ").or_else(|| run.text.find(" # "));
            let why: Vec<&str> = run.text[why.unwrap_or(0)..]
                .split_whitespace()
                .take(120)
                .collect();
            self.report(&format!("  try {tries}: {}", why.join(" ")));
            if let Some(detour) = detour.filter(|_| is_refused) {
                self.report("  refused: one change after the other");
                return Ok(tries + self.converge(detour, None)? + self.converge(config, None)?);
            }
            printed.push(run.to_string());
        }
        Err(format!(
            "no empty plan after {TRIES} applies:\n{}",
            printed.join("\n")
        )
        .into())
    }

    /// Asks etcd and the hosts, not the provider, whether the clusters are as configured.
    fn check(&self, config: &Config) -> Outcome {
        for cluster in &config.clusters {
            let members = cluster.members(self.site);
            for member in &members {
                let unit = format!("etcd-{}-{}", cluster.name, member.key);
                until(&format!("{unit} serves"), || {
                    member.etcdctl(&["get", "key"]).is_ok()
                })?;
                let status = member.etcdctl(&["endpoint", "status"])?;
                let data = format!(".{}/{unit}/member", cluster.data_dir);
                if !status.contains(VERSIONS[cluster.version])
                    || !member.host.root_directory().join(data).exists()
                {
                    return Err(format!("{unit} has another version or directory: {status}").into());
                }
            }
            let list = members[0].etcdctl(&["member", "list"])?;
            if list.lines().count() != members.len() || list.contains("true") {
                return Err(format!("{} has other members:\n{list}", cluster.name).into());
            }
        }
        Ok(())
    }

    /// Cleans a host as the guides describe, after it failed during the removal of its member or
    /// its addition was reverted.
    pub(super) fn clear(&self, host: usize) -> Outcome {
        for cluster in &self.config.clusters {
            let owner = format!("\"etcd_cluster/{}\":", cluster.name);
            let is_there = ["grep", &owner, "/var/lib/etcd-node/ledger.json"];
            let is_free = cluster.free_hosts().contains(&host);
            let host = &self.site.hosts()[host];
            if is_free && host.root_text(&is_there).is_ok() {
                let state = self.site.state(&format!("etcd_cluster.{}", cluster.name))?;
                let (name, id) = (
                    format!("etcd_cluster/{}", cluster.name),
                    state["id"].as_str().ok_or("an id")?,
                );
                host.root_text(&["/opt/etcd-node/current/etcd-node", "leave", &name, id])?;
                self.report(&format!("  {name} was left on host {}", host.name()));
            }
        }
        Ok(())
    }
}

/// Runs an apply for `time`, then kills the provider. Returns whether it was still running.
pub(super) fn kill_after(mut cli: Child, time: Duration) -> Result<bool, Box<dyn Error>> {
    let (started, mut is_killed) = (Instant::now(), false);
    until("the time has elapsed", || started.elapsed() >= time)?;
    // The CLI starts one provider after another.
    until("the apply has ended", || {
        let runs = matches!(cli.try_wait(), Ok(None));
        is_killed |= runs && kill_provider(&cli).is_ok();
        !runs
    })?;
    Ok(is_killed)
}
