//! Terraform's actions, on a cluster that serves a client.

use std::{error::Error, fs, process::Command};

use lab::{HostSpec, Release, peers::provider::Cli};
use serde_json::Value as Json;
use tests::{Outcome, Run, Site, cluster::while_writing};

use crate::backups::Age;

pub(crate) const ACTIONS: &str = r#"
action "etcd_snapshot" "demo" {
  config {
    cluster    = etcd_cluster.demo
    directory  = "snapshots"
    recipients = ["RECIPIENT"]
  }
}
action "etcd_compact" "demo" {
  config { cluster = etcd_cluster.demo }
}
action "etcd_defragment" "demo" {
  config { cluster = etcd_cluster.demo }
}
action "etcd_reissue_certificates" "demo" {
  config { cluster = etcd_cluster.demo }
}
action "etcd_restart" "demo" {
  config { cluster = etcd_cluster.demo }
}
action "etcd_restart" "mistaken" {
  config { cluster = etcd_cluster.demo.cluster }
}
resource "terraform_data" "maintenance" {
  input = etcd_cluster.demo.id
  lifecycle {
    action_trigger {
      events  = [after_create]
      actions = [action.etcd_defragment.demo]
    }
  }
}
"#;

const TIMER: &str = "step-renew-demo-peer.timer";
const MARKER: &str = "written before the snapshot";

pub(crate) fn invoke(site: &Site, address: &str) -> Result<Run, Box<dyn Error>> {
    let target = format!("-invoke=action.{address}");
    site.run(&["apply", "-auto-approve", "-no-color", &target])
}

/// Invokes an action, which must succeed and print these words.
fn perform(site: &Site, action: &str, words: &[&str]) -> Outcome {
    let run = invoke(site, &format!("{action}.demo"))?;
    run.expect_ok();
    for words in words {
        run.expect_output(words);
    }
    Ok(())
}

/// The ID that systemd gives each start of a member.
fn starts(site: &Site) -> Result<Vec<String>, Box<dyn Error>> {
    let mut ids = Vec::new();
    for (number, host) in (1..).zip(site.hosts()) {
        let unit = format!("etcd-demo-{number}.service");
        ids.push(host.root_text(&["systemctl", "show", "-p", "InvocationID", &unit])?);
    }
    Ok(ids)
}

fn certificates(site: &Site) -> Result<Vec<String>, Box<dyn Error>> {
    let mut texts = Vec::new();
    for (number, host) in (1..).zip(site.hosts()) {
        for role in ["peer", "server", "client"] {
            let path = format!("etc/etcd/ssl/etcd-demo-{number}-{role}.crt");
            texts.push(fs::read_to_string(host.root_directory().join(path))?);
        }
    }
    Ok(texts)
}

fn database_sizes(site: &Site) -> Result<Vec<u64>, Box<dyn Error>> {
    let mut sizes = Vec::new();
    for number in 1..=3 {
        let status = site.member(number).etcdctl(&["endpoint", "status", "-w", "json"])?;
        let bytes = serde_json::from_str::<Json>(&status)?[0]["Status"]["dbSize"].as_u64();
        sizes.push(bytes.ok_or(status)?);
    }
    Ok(sizes)
}

#[track_caller]
fn expect_all_changed(before: &[String], after: &[String]) {
    for (before, after) in before.iter().zip(after) {
        assert_ne!(before, after);
    }
}

fn take_snapshot(site: &Site, age: &Age) -> Outcome {
    site.member(1).etcdctl(&["put", "marker", MARKER])?;
    perform(site, "etcd_snapshot", &["Stored the snapshot at"])?;
    let found = Command::new("find")
        .arg(site.directory().join("snapshots/demo"))
        .args(["-name", "*.db.age"])
        .output()?;
    let found = String::from_utf8(found.stdout)?;
    let paths: Vec<&str> = found.lines().collect();
    assert_eq!(paths.len(), 1, "{paths:?}");
    let decrypted = Command::new(age.programs.join("age"))
        .args(["--decrypt", "--identity"])
        .arg(site.directory().join("identity.txt"))
        .args(paths)
        .output()?;
    assert!(
        String::from_utf8_lossy(&decrypted.stdout).contains(MARKER),
        "{}",
        String::from_utf8_lossy(&decrypted.stderr)
    );
    Ok(())
}

fn compact_and_defragment(site: &Site) -> Outcome {
    let (member, value) = (site.member(1), "x".repeat(60_000));
    for _ in 0..30 {
        member.etcdctl(&["put", "large", &value])?;
    }
    member.etcdctl(&["del", "large"])?;
    let read_history = || member.etcdctl(&["get", "marker", "--rev=2"]);
    read_history()?;
    perform(site, "etcd_compact", &["Warning: Compaction of cluster demo"])?;
    let error = read_history().err().ok_or("the history is readable")?;
    assert!(format!("{error:?}").contains("has been compacted"), "{error:?}");

    let before = database_sizes(site)?;
    perform(site, "etcd_defragment", &["Defragment the database of node 3"])?;
    let after = database_sizes(site)?;
    let mut sizes = before.iter().zip(&after);
    assert!(sizes.all(|(before, after)| after * 2 < *before), "{before:?}, then {after:?}");
    Ok(())
}

#[test]
fn every_action_has_its_effect_and_no_other() -> Outcome {
    if !lab::peers::cli::has_newest_terraform_or_skip() {
        return Ok(());
    }
    let mut site =
        Site::new("actions", vec![HostSpec::new(Release::Bookworm); 3])?.with_helper()?;
    site.cli = Cli::NewestTerraform;
    site.example("quickstart")?;
    let age = Age::new(site.directory())?;
    site.write("actions.tf", &ACTIONS.replace("RECIPIENT", &age.recipient))?;
    site.set(&site.quickstart())?;
    site.init()?;
    let created = site.apply()?;
    created.expect_ok();
    created.expect_output("The steps cannot be listed");
    created.expect_output("Defragment the database of node 3");

    // Drift, which no action repairs.
    let host = &site.hosts()[1];
    host.root_text(&["systemctl", "disable", TIMER])?;
    while_writing(&[1, 2, 3].map(|number| site.member(number)), || {
        let (started, issued) = (starts(&site)?, certificates(&site)?);
        take_snapshot(&site, &age)?;
        compact_and_defragment(&site)?;
        assert_eq!(certificates(&site)?, issued);
        let announced = "verify that every member presents its new certificates";
        perform(&site, "etcd_reissue_certificates", &[announced])?;
        expect_all_changed(&issued, &certificates(&site)?);
        assert_eq!(starts(&site)?, started);
        let announced = "- restart nodes 1, 2, 3 one at a time (the leader last); the cluster \
             keeps serving, unless another member fails";
        perform(&site, "etcd_restart", &[announced, "Restart node 2;"])?;
        expect_all_changed(&started, &starts(&site)?);
        Ok(())
    })?;
    site.plan()?.expect_output(&format!("unit {TIMER} is disabled"));
    host.root_text(&["systemctl", "enable", TIMER])?;
    site.expect_no_change()?;

    // A restart would load an edited file.
    let started = starts(&site)?;
    let edit = "echo 'max-wals: 77' >> /etc/etcd/etcd-demo-2-conf.yaml";
    host.root_text(&["sh", "-c", edit])?;
    let refused = invoke(&site, "etcd_restart.demo")?;
    assert!(!refused.is_ok(), "{refused}");
    refused.expect_output("needs an apply first: /etc/etcd/etcd-demo-2-conf.yaml was edited");
    invoke(&site, "etcd_restart.mistaken")?.expect_output("Error: Invalid cluster reference");
    assert_eq!(starts(&site)?, started);

    // An old copy of the state may lack names that the certificates have by now.
    let old_state = fs::read_to_string(site.directory().join("terraform.tfstate"))?;
    site.apply()?.expect_ok();
    site.write("terraform.tfstate", &old_state)?;
    let issued = certificates(&site)?;
    let refused = invoke(&site, "etcd_reissue_certificates.demo")?;
    refused.expect_output("the state is behind the hosts");
    assert_eq!(certificates(&site)?, issued);
    site.down()
}
