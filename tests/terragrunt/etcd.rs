//! The etcd units: their own validation, and their lifecycle on real hosts, including a host that
//! is down.

mod access_keys;
mod drill;
mod own_settings;

use std::{error::Error, fs, os::unix::fs::PermissionsExt};

use lab::{HostSpec, Release};
use serde_json::json;
use tests::{Outcome, Site, cluster::Member, page::code};

use crate::{
    tree::{Tree, copy, nodes},
    values::inputs,
};

const GUIDE: &str = "docs/guides/terragrunt.md";
const README: &str = "terragrunt-examples/live/etcd/README.md";

/// No user has its identity.
pub(crate) const RECIPIENT: &str = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p";

/// A tree for plans that are refused. The provider would refuse this address too, without
/// connecting.
fn without_hosts() -> Result<Tree, Box<dyn Error>> {
    let tree = Tree::new()?;
    tree.set_hosts("127.0.0.1")?;
    Ok(tree)
}

/// Such a tree with a bucket, restore tests and shared access keys.
pub(crate) fn with_shared_keys() -> Result<Tree, Box<dyn Error>> {
    let tree = without_hosts()?;
    tree.pretend("etcd/ca", &json!({"issuer": {"name": "main"}}))?;
    let s3 = json!({
        "bucket": "acme", "region": "eu-central-1", "prefix": "prod",
        "access_key_id": "shared-upload",
    });
    let backup = json!({
        "recipients": [RECIPIENT],
        "s3": s3,
        "retention": {"access_key_id": "shared-retention"},
        "rehearsal": {"access_key_id": "shared-restore-test"},
    });
    tree.share("backup", backup)?;
    tree.share("ca_backup.recipients", [RECIPIENT])?;
    Ok(tree)
}

#[test]
fn an_input_that_no_module_has_is_refused() -> Outcome {
    let tree = without_hosts()?;
    for (unit, file, before, input) in [
        ("etcd/ca", "ca.hcl", "  # port ", "prot"),
        ("etcd/k8s", "cluster.hcl", "  client_port ", "metric_port"),
    ] {
        let with_input = format!("  {input} = 2381\n{before}");
        tree.edit(&format!("{unit}/{file}"), before, &with_input)?;
        let plan = tree.terragrunt(unit, &["plan"])?;
        assert_ne!(plan.code, 0, "{plan}");
        plan.expect_output(&format!("{file} sets {input}, which is not supported. Did you mean"));
    }
    tree.edit(
        "etcd/events/terragrunt.hcl",
        "include \"root",
        "inputs = { quota = 1 }\ninclude \"root",
    )?;
    tree.terragrunt("etcd/events", &["plan"])?.expect_output("The input quota of this unit");
    Ok(())
}

#[test]
fn no_part_of_a_cluster_file_is_ignored() -> Outcome {
    let tree = without_hosts()?;
    let restore = r#"restore = { from = "latest", s3 = { bucket = "acme", ca_cert = "PEM" } }"#;
    for (content, error) in [
        (format!("locals {{\n{restore}\n}}\n"), "restore.s3.ca_cert is not supported"),
        (
            "locals {}\ninputs = { metrics_port = 2381 }\n".to_owned(),
            "has inputs, which would be ignored",
        ),
        ("locals {\nclient_port = port(2379)\n}\n".to_owned(), "There is no function named"),
    ] {
        fs::write(tree.live("etcd/k8s/cluster.hcl"), content)?;
        let plan = tree.terragrunt("etcd/k8s", &["plan", "-no-color"])?;
        assert_ne!(plan.code, 0, "{plan}");
        plan.expect_output(error);
    }
    Ok(())
}

#[test]
fn the_restore_of_lost_clusters_changes_with_the_hosts_and_has_no_trigger() -> Outcome {
    let mut tree = with_shared_keys()?;
    tree.set("ETCD_RESTORE_LOST", "true");
    let expect = |tree: &Tree, gone_nodes: &[&str], hosts: &str| -> Outcome {
        let s3 = json!({"bucket": "acme", "prefix": "prod", "region": "eu-central-1"});
        let expected = json!({
            "from": "latest", "gone_nodes": gone_nodes, "confirm_recovery": hosts, "s3": s3,
        });
        assert_eq!(inputs(tree, "etcd/k8s")?["restore"], expected);
        Ok(())
    };
    expect(&tree, &["1"], "127.0.0.1")?;
    tree.set_hosts("127.0.0.2,127.0.0.3")?;
    expect(&tree, &["1", "2"], "127.0.0.2, 127.0.0.3")?;
    let nodes = r#"nodes = { a = { host = "127.0.0.2", machine = "vm-7" } }"#;
    fs::write(tree.live("etcd/k8s/cluster.hcl"), format!("locals {{\n{nodes}\n}}\n"))?;
    expect(&tree, &["a"], "127.0.0.2 (vm-7)")
}

#[test]
fn a_removed_variable_is_refused_with_its_setting() -> Outcome {
    let mut tree = without_hosts()?;
    tree.set("ETCD_HOSTS", "127.0.0.1");
    let plan = tree.terragrunt("etcd/k8s", &["plan", "-no-color"])?;
    assert_ne!(plan.code, 0, "{plan}");
    plan.expect_output(
        "ETCD_HOSTS is no longer supported. Unset it, and set nodes in common/etcd.hcl",
    );
    Ok(())
}

#[test]
fn an_unclear_switch_keeps_a_protection_and_enables_nothing() -> Outcome {
    let mut tree = with_shared_keys()?;
    for (value, is_protected) in [("1", true), ("True", true), ("", true), ("OFF", false)] {
        tree.set("ETCD_PROTECTED", value);
        assert_eq!(
            inputs(&tree, "etcd/k8s")?["deletion_protection"] != false,
            is_protected,
            "{value}"
        );
    }
    for (value, deletes) in [("true", true), ("", false), ("No", false)] {
        tree.set("ETCD_DELETE_DATA", value);
        assert_eq!(inputs(&tree, "etcd/k8s")?["delete_data"] == true, deletes, "{value}");
    }
    for name in ["ETCD_DELETE_DATA", "ETCD_RESTORE_LOST"] {
        tree.set(name, "1");
        let plan = tree.terragrunt("etcd/k8s", &["plan", "-no-color"])?;
        assert_ne!(plan.code, 0, "{plan}");
        plan.expect_output(&format!("{name} is invalid"));
        tree.set(name, "0");
    }
    Ok(())
}

/// Runs the first commands of a section, and writes its files. `adapt` gets the content of each.
fn add_units(tree: &Tree, page: &str, heading: &str, adapt: impl Fn(&str) -> String) -> Outcome {
    tree.shell("etcd", &format!("set -e\n{}", code(page, heading, "shell")?[0]))?.expect_ok();
    for content in code(page, heading, "hcl")? {
        let file = content.lines().next().and_then(|line| line.strip_prefix("# "));
        fs::write(tree.live("etcd").join(file.ok_or("a file name")?), adapt(&content))?;
    }
    Ok(())
}

/// Three hosts, and a tree that works on them.
fn prepared(name: &str) -> Result<(Site, Tree), Box<dyn Error>> {
    let site = Site::new(name, vec![HostSpec::new(Release::Bookworm); 3])?.with_helper()?;
    let mut tree = Tree::new()?;
    let addresses = site.hosts().iter().map(|host| host.address().to_string());
    tree.set_hosts(&addresses.collect::<Vec<_>>().join(","))?;
    let archives = site.archives().display().to_string();
    tree.set("ETCD_DOWNLOAD_MIRROR", &archives);
    let known = format!("{archives}/SHA256SUMS");
    tree.set("ETCD_DOWNLOAD_SHA256SUMS", &known);
    tree.log_in(&site.hosts()[0]);
    Ok((site, tree))
}

#[test]
fn creates_and_destroys_a_ca_and_three_clusters() -> Outcome {
    let (site, mut tree) = prepared("terragrunt")?;
    let first = &site.hosts()[0];

    tree.share("backup.recipients", [RECIPIENT])?;
    let second = &site.hosts()[1];
    let api_servers =
        format!("locals {{\napi_servers = {}\n", nodes(&second.address().to_string()));
    tree.edit("etcd/k8s/cluster.hcl", "locals {\n", &api_servers)?;

    let plan = tree.all("etcd", &["plan", "-no-color"])?;
    plan.expect_ok();
    plan.expect_output("Succeeded 4");
    let apply = tree.all("etcd", &["apply", "-no-color"])?;
    apply.expect_ok();
    apply.expect_output("Succeeded 4");
    let state = fs::metadata(tree.live(".state"))?.permissions();
    assert_eq!(state.mode() & 0o777, 0o700, "it may hold secrets");

    for (cluster, port) in [("k8s", 2379), ("events", 2479), ("config", 2579)] {
        let member = Member { host: first, cluster, key: "1", port, other_port: None };
        let health = member.etcdctl(&["endpoint", "health", "--cluster"])?;
        assert_eq!(health.matches("is healthy").count(), 3, "{cluster}: {health}");
    }
    second.root_text(&["systemctl", "is-active", "step-ca"])?;
    let config = Member { host: first, cluster: "config", key: "1", port: 2579, other_port: None };
    let status = config.etcdctl(&["auth", "status"])?;
    assert!(status.contains("Authentication Status: true"), "{status}");
    // A timer may have fired since the first backups.
    let list = "cd /var/backups/etcd && ls */*/*/*.db.age | cut -d/ -f1 | uniq";
    assert_eq!(first.root_text(&["sh", "-c", list])?, "config\nevents\nk8s");
    let calendars = first.root_text(&[
        "sh",
        "-c",
        "grep -h OnCalendar /etc/systemd/system/etcd-backup-*.timer",
    ])?;
    assert_eq!(calendars, "OnCalendar=*:0/30\nOnCalendar=0/6:00\nOnCalendar=*:0/30");
    let flags = tree.json("etcd/k8s", &["output", "-json", "apiserver_flags"])?;
    let servers = site.hosts().iter();
    let servers = servers.map(|host| format!("https://{}:2379", host.address()));
    let servers: Vec<_> = servers.collect();
    assert_eq!(flags[0], format!("--etcd-servers={}", servers.join(",")));
    // The files that an API server's flags name exist on its host.
    for flag in flags.as_array().into_iter().flatten().skip(1) {
        let (_, file) =
            flag.as_str().and_then(|flag| flag.split_once('=')).ok_or("a flag with a file")?;
        assert!(file.starts_with("/etc/etcd-client/ssl/"), "{flags}");
        second.root_text(&["test", "-r", file])?;
    }

    let night = tree.shell("etcd", "../nightly.sh 2>&1")?;
    assert_eq!(night.code, 0, "nothing is left to do: {night}");
    the_nightly_check_fails_for_a_wrong_root(&tree)?;
    the_nightly_check_fails_for_a_drop_in(&site, &tree)?;
    a_shared_default_meets_one_member(&site, &tree)?;

    tree.set("ETCD_PROTECTED", "false");
    tree.all("etcd", &["apply", "-no-color"])?.expect_ok();
    let refused = tree.terragrunt("etcd/ca", &["destroy", "-auto-approve", "-no-color"])?;
    assert_ne!(refused.code, 0, "{refused}");
    refused.expect_output("still serves");
    // It is refused at plan, so the outputs that the clusters read remain.
    let plan = tree.terragrunt("etcd/k8s", &["plan", "-no-color", "-detailed-exitcode"])?;
    assert_eq!(plan.code, 0, "{plan}");

    tree.all("etcd", &["destroy", "-no-color"])?.expect_ok();
    let kept = first.root_text(&["ls", "/var/lib/etcd-members/deleted"])?;
    assert_eq!(kept.lines().count(), 3, "data is kept by default: {kept}");
    site.down()
}

fn the_nightly_check_fails_for_a_wrong_root(tree: &Tree) -> Outcome {
    let file = tree.live("etcd/ca/ca.hcl");
    let original = fs::read_to_string(&file)?;
    fs::write(&file, original.replace("# root_fingerprint", "root_fingerprint"))?;
    let night = tree.shell("etcd/ca", "../../nightly.sh 2>&1")?;
    assert!(night.code == 2 && night.text.contains("  - root_fingerprint is not"), "{night}");
    Ok(fs::write(file, original)?)
}

/// The plan is empty and the status is `ready`, so only `problems` shows it.
fn the_nightly_check_fails_for_a_drop_in(site: &Site, tree: &Tree) -> Outcome {
    let (host, directory) = (&site.hosts()[0], "/etc/systemd/system/etcd-k8s-1.service.d");
    let add = format!("mkdir {directory}; printf '[Service]\\nRestart=no' > {directory}/a.conf");
    host.root_text(&["sh", "-ec", &add])?;
    let night = tree.shell("etcd", "../nightly.sh 2>&1")?;
    assert_eq!(night.code, 2, "{night}");
    let last = night.text.lines().last().unwrap_or_default();
    assert!(last.contains("k8s: a drop-in overrides etcd-k8s-1.service"), "{night}");
    host.root_text(&["rm", "-r", directory])?;
    Ok(())
}

/// All clusters get an option that prevents etcd from starting.
fn a_shared_default_meets_one_member(site: &Site, tree: &Tree) -> Outcome {
    const KEY: &str = "/etc/etcd/no-key.pem";
    for host in site.hosts() {
        host.root_text(&["sh", "-ec", &format!("echo nonsense > {KEY}")])?;
    }
    let shared = "common/etcd.hcl";
    let good = fs::read_to_string(tree.live(shared))?;
    let option =
        format!("extra_options = {{ auth-token = \"jwt,sign-method=RS256,priv-key={KEY}\" }}");
    tree.edit(shared, "locals {", &format!("locals {{\n{option}"))?;
    let apply = tree.all("etcd", &["apply", "-no-color"])?;
    assert_ne!(apply.code, 0, "{apply}");
    apply.expect_output("Change of cluster events");
    let mut met = 0;
    for host in site.hosts() {
        let files =
            host.root_text(&["sh", "-c", &format!("grep -l {KEY} /etc/etcd/*.yaml || true")])?;
        met += files.lines().count();
    }
    assert_eq!(met, 1, "members that got the option");
    fs::write(tree.live(shared), good)?;
    tree.all("etcd", &["apply", "-no-color"])?.expect_ok();
    Ok(())
}

mod soak {
    mod guide;
    mod own_ca;
    mod readme;
    mod recovery;

    use super::*;

    #[test]
    fn two_clusters_with_the_same_listen_address_are_refused_at_plan() -> Outcome {
        let tree = without_hosts()?;
        copy(&tree.live("etcd/k8s"), &tree.live("etcd/other"))?;
        tree.edit("etcd/other/cluster.hcl", "client_port  = 2379", "client_port  = 2979")?;
        for unit in ["etcd/other", "etcd/k8s"] {
            let plan = tree.terragrunt(unit, &["plan"])?;
            assert_ne!(plan.code, 0, "{plan}");
            plan.expect_output("also uses port 2380 on the same hosts");
        }
        Ok(())
    }

    #[test]
    fn a_host_that_is_down_blocks_no_unit() -> Outcome {
        let (site, mut tree) = prepared("terragrunt-off")?;
        let [first, second, third] = site.hosts() else {
            return Err("three hosts".into());
        };
        tree.all("etcd", &["apply", "-no-color"])?.expect_ok();

        // The CA and a member of each cluster are down, and one cluster has lost its quorum.
        second.root_text(&["systemctl", "stop", "etcd-k8s-2"])?;
        first.kill()?;
        let night = tree.shell("etcd", "../nightly.sh 2>&1")?;
        assert_eq!(night.code, 2, "{night}");
        let lines: Vec<_> = night.text.rsplit("\n\n").take(4).collect();
        let says = |words: &[&str]| {
            let reported = |line: &&str| words.iter().all(|word| line.contains(word));
            assert!(lines.iter().any(reported), "{words:?}: {lines:#?}");
        };
        says(&["k8s", "etcd-k8s-2.service is stopped", "(cd k8s && terragrunt apply)"]);
        says(&["ca", &first.address().to_string(), "unreachable"]);

        let apply = tree.all("etcd", &["apply", "-no-color"])?;
        apply.expect_ok();
        apply.expect_output("2 of 3 members healthy");
        let member = Member { host: third, cluster: "k8s", key: "3", port: 2379, other_port: None };
        member.etcdctl(&["endpoint", "health"])?;

        // It never comes back.
        for (name, value) in [("ETCD_PROTECTED", "false"), ("ETCD_FORGET_UNREACHABLE", "true")] {
            tree.set(name, value);
        }
        tree.all("etcd", &["apply", "-no-color"])?.expect_ok();
        tree.all("etcd", &["destroy", "-no-color"])?.expect_ok();
        let units = third.root_text(&["sh", "-c", "ls /etc/systemd/system | grep etcd || true"])?;
        assert_eq!(units, "");
        site.down()
    }
}
