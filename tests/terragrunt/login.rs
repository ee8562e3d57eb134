//! `common/ssh.hcl` reaches the provider whole, and no file of settings drops a key.

use std::{collections::BTreeSet, fs};

use lab::{Host, HostSpec, Release};
use serde_json::json;
use tests::{Outcome, Site, page::section};

use crate::tree::{Tree, files};

fn add(tree: &Tree, file: &str, lines: &str) -> Outcome {
    tree.edit(file, "locals {\n", &format!("locals {{\n{lines}\n"))
}

#[test]
fn every_ssh_setting_is_passed_on_or_refused_as_a_secret() -> Outcome {
    let tree = Tree::new()?;
    let rendered = tree.json("common/units", &["render", "--json", "--config", "ssh.hcl"])?;
    let locals = &rendered["locals"];
    let reference = section("docs/index.md", "## `ssh`\n")?;
    let documented = reference.lines().filter_map(|line| line.strip_prefix("- `")?.split_once('`'));
    let (secret, public): (Vec<_>, Vec<_>) =
        documented.partition(|(_, rest)| rest.contains("sensitive)"));
    let names = |found: Vec<(&str, &str)>| {
        json!(found.into_iter().map(|(name, _)| name).collect::<BTreeSet<_>>())
    };
    assert_eq!(locals["names"]["files"]["ssh"], names(public));
    let refused: Vec<_> = locals["secrets"].as_object().ok_or("a map")?.keys().collect();
    assert_eq!(json!(refused), names(secret));
    Ok(())
}

#[test]
fn a_secret_or_an_unknown_setting_is_refused_with_its_file() -> Outcome {
    let tree = Tree::new()?;
    tree.set_hosts("127.0.0.1")?;
    for (file, unit, line, error) in [
        ("ssh", "etcd/ca", "bastoin = 1", "bastoin is not supported"),
        ("ssh", "artifacts/images", "passphrase = \"hunter2\"", "Export ETCD_SSH_PASSPHRASE"),
        ("ssh", "clusters/cluster-101/backup", "bastion = \"a\"", "bastion needs a host"),
        (
            "ssh",
            "etcd/k8s",
            "jump_host = [{ host = \"a\", password = \"hunter2\" }]",
            "jump_host.password is a secret",
        ),
        ("ssh", "etcd/ca", "bastion = { host = \"a\", usr = 1 }", "bastion.usr is not supported"),
        ("state", "etcd/ca", "profile = \"a\"", "profile is not supported"),
        ("modules", "etcd/ca", "tag = \"a\"", "tag is not supported"),
        ("proxmox", "artifacts/registry", "username = \"a\"", "username is not supported"),
        ("versions", "artifacts/images", "talos = \"a\"", "talos is not supported"),
        ("install-schematic", "artifacts/images", "overlay = 1", "overlay is not supported"),
        ("ipv6-prefixes", "common/1-firewall", "prefix = 1", "prefix is not supported"),
    ] {
        let file = format!("common/{file}.hcl");
        let original = fs::read(tree.live(&file))?;
        add(&tree, &file, line)?;
        let plan = tree.terragrunt(unit, &["plan"])?;
        assert!(!plan.is_ok() && !plan.text.contains("hunter2"), "{plan}");
        plan.expect_output(&format!("In {file},"));
        plan.expect_output(error);
        fs::write(tree.live(&file), original)?;
    }
    Ok(())
}

#[test]
fn a_saved_plan_is_applied_with_the_login_of_the_apply_through_a_bastion() -> Outcome {
    let site = Site::new("terragrunt-login", vec![HostSpec::new(Release::Bookworm); 2])?;
    let site = site.with_helper()?;
    let [host, bastion] = site.hosts() else { return Err("two hosts".into()) };
    let mut tree = Tree::new()?;
    let archives = site.archives().display().to_string();
    tree.set_hosts(&host.address().to_string())?;
    tree.set("ETCD_DOWNLOAD_MIRROR", &archives);
    tree.set("ETCD_DOWNLOAD_SHA256SUMS", &format!("{archives}/SHA256SUMS"));
    tree.log_in(host);
    let jump = json!({"host": bastion.address(), "user": bastion.user()});
    add(&tree, "common/ssh.hcl", &format!("gateway = {jump}\nbastion = local.gateway"))?;
    let logins = |host: &Host| {
        host.root_text(&["sh", "-c", "journalctl -q | grep -c 'Accepted publickey' || true"])
    };
    let before = logins(bastion)?;

    // As in CI, the key of the planning job is gone when the plan is applied.
    let key = tree.live("../key-of-the-plan");
    fs::copy(host.private_key_file(), &key)?;
    tree.set("TG_SSH_PRIVATE_KEY_FILE", &key.display().to_string());
    let plan = tree.terragrunt("etcd/ca", &["plan", "-no-color", "-out=saved"])?;
    plan.expect_ok();
    plan.expect_output("etcd/ca has no backups. Set ca_backup.recipients");
    assert_ne!(logins(bastion)?, before);
    fs::remove_file(key)?;
    for file in files(&tree.live("etcd/ca"))? {
        let content = fs::read(tree.live("etcd/ca").join(&file))?;
        assert!(!String::from_utf8_lossy(&content).contains("key-of-the-plan"), "{file}");
    }

    tree.log_in(host);
    tree.terragrunt("etcd/ca", &["apply", "-no-color", "saved"])?.expect_ok();
    host.root_text(&["systemctl", "is-active", "step-ca"])?;
    site.down()
}
