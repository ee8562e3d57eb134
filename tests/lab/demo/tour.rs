//! What the demo shows: a creation, a manual edit as drift, its repair, and `status`.

use std::time::Instant;

use serde_json::Value as Json;

use super::{Error, Runner};
use crate::command::{self, command};
use crate::containers::host::Host;
use crate::progress;

/// The configuration of the second member.
const EDITED_FILE: &str = "/etc/etcd/etcd-demo-2-conf.yaml";
const EDIT: &str = "s/^snapshot-count:.*/snapshot-count: 5/";
const HEALTH: &str = "etcdctl endpoint health --write-out=table";
const PLAN_FILE: &str = "repair.tfplan";

pub(super) fn show(runner: &Runner<'_>, hosts: &[Host]) -> Result<(), Error> {
    let cli = runner.cli.name();
    heading("1. Create a CA and three members from examples/quickstart", &format!("{cli} apply"));
    apply(runner, "-auto-approve")?;

    heading("2. Check the cluster from host 1, with mutual TLS", HEALTH);
    configure_etcdctl(runner, &hosts[0])?;
    indented(&hosts[0].root_text(&["sh", "-lc", HEALTH])?);

    heading("3. Edit a file on host 2", &format!("sed -i '{EDIT}' {EDITED_FILE}"));
    let original = hosts[1].root_text(&["cat", EDITED_FILE])?;
    hosts[1].root_text(&["sed", "-i", EDIT, EDITED_FILE])?;

    heading("4. Find the drift", &format!("{cli} plan"));
    plan(runner)?;

    heading("5. Repair it", &format!("{cli} apply"));
    apply(runner, PLAN_FILE)?;
    if hosts[1].root_text(&["cat", EDITED_FILE])? != original {
        return Err(Error::Drift("repaired"));
    }
    runner.run("plan", &["-detailed-exitcode"])?;
    indented("The file is restored, and the next plan has no changes.");

    heading("6. Show the status", "terraform-provider-etcd status");
    indented(&status(runner, &hosts[0])?);

    progress::show("\nNext");
    indented("cargo lab ssh 1                               open a shell, and try etcdctl");
    indented("cargo lab root 2 journalctl -u 'etcd-demo-*'  read the log of a member");
    indented("cargo lab power-off 3; cargo lab boot 3       cut a host's power, and boot it");
    indented(&format!("cargo lab {cli} -chdir={} plan", runner.home.demo().display()));
    indented("cargo lab demo --destroy                      remove the cluster and the hosts");
    Ok(())
}

fn heading(title: &str, command: &str) {
    progress::show(&format!("\n{title}\n   $ {command}"));
}

fn indented(text: &str) {
    text.lines().for_each(|line| progress::show(format!("   {line}").trim_end()));
}

fn apply(runner: &Runner<'_>, argument: &str) -> Result<(), Error> {
    let started = Instant::now();
    runner.run("apply", &[argument])?;
    indented(&format!("Applied in {:.1} s.", started.elapsed().as_secs_f64()));
    Ok(())
}

fn texts(list: &Json) -> Vec<&str> {
    list.as_array().into_iter().flatten().filter_map(Json::as_str).collect()
}

/// Saves a plan, and shows the cluster's drift and steps.
fn plan(runner: &Runner<'_>) -> Result<(), Error> {
    runner.run("plan", &["-out", PLAN_FILE])?;
    let plan = runner.json(&["show", "-json", PLAN_FILE])?;
    let mut resources = plan["resource_changes"].as_array().into_iter().flatten();
    let cluster = resources.find(|resource| resource["type"] == "etcd_cluster");
    let change = &cluster.unwrap_or(&Json::Null)["change"];
    for (side, attribute) in [("before", "drift"), ("after", "change_plan")] {
        let sentences = texts(&change[side][attribute]);
        if sentences.is_empty() {
            return Err(Error::Drift("reported"));
        }
        indented(&format!("{attribute}:\n  {}", sentences.join("\n  ")));
    }
    Ok(())
}

/// Gives login shells etcdctl, with the client certificate that the provider has issued.
fn configure_etcdctl(runner: &Runner<'_>, host: &Host) -> Result<(), Error> {
    let outputs = runner.json(&["output", "-json"])?;
    let endpoints = texts(&outputs["endpoints"]["value"]).join(",");
    let [ca, certificate, key] = ["ca_file", "certificate_file", "key_file"]
        .map(|file| outputs["client_certificate"]["value"][file].as_str().unwrap_or_default());
    // Not ETCDCTL_* variables: etcdctl then refuses the same flags, which the README passes.
    let profile = format!(
        "etcdctl() {{ /opt/bin/etcdctl --endpoints={endpoints} --cacert={ca} \
         --cert={certificate} --key={key} \"$@\"; }}"
    );
    host.root_text(&["sh", "-c", r#"echo "$0" > /etc/profile.d/etcdctl.sh"#, &profile])?;
    Ok(())
}

fn status(runner: &Runner<'_>, host: &Host) -> Result<String, Error> {
    let mut status = command(&[&runner.provider.binary]);
    status.current_dir(runner.home.demo()).arg("status").args(host.login_arguments());
    Ok(command::output(&mut status)?)
}
