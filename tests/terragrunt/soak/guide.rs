//! Runs the guide's commands verbatim.

use std::{error::Error, fs};

use proxmox_server::Server;
use serde_json::Value as Json;
use tests::{Outcome, page};

use super::artifacts::Works;
use crate::tree::{Tree, files};
use lab::bucket::Bucket;

const GUIDE: &str = "docs/guides/talos-clusters.md";

/// The only shell block of a section.
fn commands(number: usize) -> Result<String, Box<dyn Error>> {
    match &page::code(GUIDE, &format!("## {number}. "), "shell")?[..] {
        [block] => Ok(block.clone()),
        blocks => Err(format!("one block of commands in section {number}: {blocks:?}").into()),
    }
}

#[test]
fn everything_plans_before_anything_exists() -> Outcome {
    let tree = Tree::new()?;
    let run = tree.shell("", &commands(3)?)?;
    run.expect_ok();
    // Networks, artifacts and clusters; the extension is off.
    run.expect_output("Run Summary 17 units");
    run.expect_output("Succeeded 16");
    run.expect_output("Excluded 1");
    run.expect_output("terraform_data.mock");
    assert_eq!(files(&tree.live(".state"))?, Vec::<String>::new());
    Ok(())
}

#[test]
fn a_ci_builds_once_and_then_deploys() -> Outcome {
    let mut works = Works::new()?;
    let bucket = Bucket::start()?;
    works.tree.keep_state_in(&bucket);
    // The machines of a cluster cannot be created here, so only their plans are checked.
    let commands = commands(9)?;
    for cluster in ["102", "101"] {
        let line = format!("apply --filter './clusters/cluster-{cluster}/**'");
        assert_eq!(commands.matches(&line).count(), 1, "{commands}");
    }
    let commands = commands.replace("apply --filter './clusters/", "plan --filter './clusters/");

    let first = works.tree.shell("", &commands)?;
    first.expect_ok();
    // Every change: artifacts and all clusters. Then the artifacts, then each cluster by itself.
    for (units, succeeded) in [("15", "14"), ("3", "2"), ("4", "4")] {
        first.expect_output(&format!("Run Summary {units} units"));
        first.expect_output(&format!("Succeeded {succeeded}"));
    }
    let built = works.work();
    assert_eq!(built.1, 1, "{built:?}");
    assert!(!works.tree.live(".state").exists());
    let state = bucket.path("artifacts/images/terraform.tfstate");
    assert!(fs::read_to_string(&state)?.contains("talos_artifact"));
    assert!(
        !bucket.path("artifacts/images/terraform.tfstate.tflock").exists(),
        "the lock is given back"
    );
    let file = works.output("registry", "talos_image_file_ids")?["pve01"].clone();

    // The next runner has nothing but the repository.
    works.tree = works.tree.elsewhere()?;
    let second = works.tree.shell("", &commands)?;
    second.expect_ok();
    second.expect_output(&format!("file_id = {file}"));
    assert_eq!(works.work(), built, "nothing is built or sent again");

    // Every night.
    let text = page::section(GUIDE, "## 9. ")?;
    let nightly = text
        .split('`')
        .find(|code| code.contains("-detailed-exitcode"))
        .ok_or("a command for drift")?;
    let night = works.tree.shell("artifacts", nightly)?;
    assert_eq!(night.code, 0, "{night}");
    let name = remove_image(&works.proxmox, &file)?;
    let night = works.tree.shell("artifacts", nightly)?;
    assert_eq!(night.code, 2, "{night}");
    night.expect_output(&format!("{name} is missing"));
    Ok(())
}

/// A site's own setup: its firewall is enabled, and protects machines unrelated to Talos.
fn inhabit(proxmox: &Server) -> Result<(), Box<dyn Error + Send + Sync>> {
    let firewall = "/cluster/firewall";
    for (method, path, parameters) in [
        ("PUT", "/options", &[("enable", "1"), ("policy_in", "ACCEPT")][..]),
        ("POST", "/ipset", &[("name", "office"), ("comment", "3rd floor")]),
        ("POST", "/ipset/office", &[("cidr", "192.0.2.0/24")]),
        ("POST", "/groups", &[("group", "web")]),
        (
            "POST",
            "/groups/web",
            &[("action", "ACCEPT"), ("type", "in"), ("source", "+office"), ("enable", "1")],
        ),
    ] {
        proxmox.pvesh(method, &format!("{firewall}{path}"), parameters)?;
    }
    for (content, name) in
        [("iso", "debian-13.iso"), ("iso", "talos-v1.9.0-by-hand.iso"), ("vztmpl", "alpine.tar.gz")]
    {
        proxmox.put("pve01", "resources", content, name, name.as_bytes())?;
    }
    Ok(())
}

#[test]
fn a_site_keeps_unmanaged_objects() -> Outcome {
    let mut works = Works::new()?;
    // The VM provider trusts only the system's roots.
    works.tree.set("PROXMOX_VE_INSECURE", "true");
    inhabit(&works.proxmox).map_err(|error| error.to_string())?;
    let there = || (works.proxmox.firewall(), works.proxmox.files());
    let before = there();
    let run = works.tree.shell("", &page::code(GUIDE, "## 4. ", "shell")?[0])?;
    run.expect_ok();
    assert_eq!(works.proxmox.sdn()["vnets"]["vnet101"]["zone"], "talos");
    works.tree.shell("", &page::code(GUIDE, "## 5. ", "shell")?[0])?.expect_ok();

    let (firewall, files) = there();
    assert_eq!(firewall["options"], before.0["options"]);
    for (kind, name) in [("sets", "office"), ("groups", "web")] {
        assert_eq!(firewall[kind][name], before.0[kind][name]);
    }
    assert!(firewall["groups"]["talos-101"].is_array(), "{firewall}");
    assert_eq!(files.difference(&before.1).count(), 1, "{files:?}");
    assert!(before.1.is_subset(&files), "{files:?}");

    works.tree.set("TALOS_PROTECTED", "false");
    for part in ["artifacts", "common"] {
        works.tree.all(part, &["destroy", "-no-color"])?.expect_ok();
    }
    assert_eq!(there(), before);
    Ok(())
}

/// Removes an image out of band, and returns its name.
fn remove_image(proxmox: &Server, file_id: &Json) -> Result<String, Box<dyn Error>> {
    let (_, name) = file_id.as_str().and_then(|id| id.rsplit_once('/')).ok_or("an id of a file")?;
    fs::remove_file(proxmox.path("pve01", "resources", "iso", name))?;
    Ok(name.to_owned())
}

#[test]
fn the_command_in_the_guide_creates_the_bucket() -> Outcome {
    let bucket = Bucket::absent()?;
    let mut tree = Tree::new()?;
    tree.keep_state_in(&bucket);
    let text = page::section(GUIDE, "## 9. ")?;
    let command = text
        .split('`')
        .find(|code| code.contains("backend bootstrap"))
        .ok_or("a command that makes the bucket")?;
    tree.shell("", command)?.expect_ok();
    assert!(bucket.path("").is_dir());
    let _proxmox = tree.start_proxmox()?;
    let unit = "common/0-sdn-setup";
    tree.terragrunt(unit, &["apply", "-auto-approve", "-no-color"])?.expect_ok();
    assert!(bucket.path("common/0-sdn-setup/terraform.tfstate").is_file());
    Ok(())
}

#[test]
fn state_moves_into_a_bucket() -> Outcome {
    let bucket = Bucket::start()?;
    let mut tree = Tree::new()?;
    let _proxmox = tree.start_proxmox()?;
    let unit = "common/0-sdn-setup";
    tree.terragrunt(unit, &["apply", "-auto-approve", "-no-color"])?.expect_ok();
    tree.keep_state_in(&bucket);
    let readme = fs::read_to_string(tree.live("README.md"))?;
    let command = readme
        .lines()
        .find(|line| line.contains("-migrate-state"))
        .ok_or("a command that moves state")?;
    tree.shell("common", command)?.expect_ok();
    let plan = tree.terragrunt(unit, &["plan", "-detailed-exitcode", "-no-color"])?;
    assert_eq!(plan.code, 0, "{plan}");
    assert_eq!(files(&bucket.path("common"))?, ["0-sdn-setup/terraform.tfstate"]);
    Ok(())
}
