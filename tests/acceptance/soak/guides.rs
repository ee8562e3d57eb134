//! One user follows the guides in sequence. A second user repeats that on the same hosts. Each
//! starts with the zip of a release and an SSH key in an otherwise empty home directory.

use std::{error::Error, fs};

use lab::{Family, HostSpec, Release, bucket::Bucket, peers::cli::Cli};
use tests::{Outcome, Run, Site, newcomer::Newcomer, page::code};

use crate::{
    backups::{Age, guide, schedule},
    manual::installation::get_started,
};

const START: &str = "docs/guides/getting-started.md";

#[test]
fn the_guides_can_be_followed_with_opentofu() -> Outcome {
    follow_twice(Cli::Tofu)
}

#[test]
fn the_guides_can_be_followed_with_terraform() -> Outcome {
    if !lab::peers::cli::has_terraform_or_skip() {
        return Ok(());
    }
    follow_twice(Cli::NewestTerraform)
}

fn follow_twice(cli: Cli) -> Outcome {
    let mut site = Site::new("guides", vec![HostSpec::new(Release::Bookworm); 4])?;
    site.cli = cli;
    let bucket = Bucket::start_at(site.lab.network().ok_or("a network")?.gateway(Family::V4))?;
    for _ in 0..2 {
        guides(&site, &Newcomer::new(&site)?, &bucket)?;
    }
    site.down()
}

fn guides(site: &Site, user: &Newcomer<'_>, bucket: &Bucket) -> Outcome {
    let with =
        |text: &str, lines: &str| text.replace("\n  issuer ", &format!("\n{lines}\n  issuer "));
    // The guide to upgrades needs an older version to start from.
    let older = "  version = \"3.5.37\"";
    let cluster = get_started(user, |text| {
        text.replace("k8s", "demo").replace("  version = \"3.7.5\"", older)
    })?;
    let first = site.member(1);
    first.etcdctl(&["put", "color", "green"])?;

    let age = Age::new(user.home())?;
    let backups = schedule(bucket, &age)?;
    let apply = |cluster: &str| apply(user, &format!("{cluster}{backups}"));
    apply(&cluster)?;
    first.etcdctl(&["put", "color", "red"])?;
    apply(&with(&cluster, &guide("## 5.", bucket, &age)?))?;

    let upgrade = code("docs/guides/upgrade.md", "# Upgrade etcd", "terraform")?.concat();
    let cluster = cluster.replace(older, upgrade.lines().nth(1).ok_or("a version")?);
    apply(&cluster)?;

    let (dead, spare) = (&site.hosts()[1], site.hosts()[3].address().to_string());
    dead.kill()?;
    first.await_leader()?;
    user.follow(&format!("ssh-keyscan {spare} >> ~/.ssh/known_hosts"))?.expect_ok();
    let cluster = cluster.replace(&dead.address().to_string(), &spare);
    let replaced = apply(&cluster)?;
    assert!(first.etcdctl(&["get", "color"])?.ends_with("green"));

    dead.boot()?;
    let hints = replaced.text.lines().filter(|line| line.contains("etcd-node leave"));
    let hints: Vec<&str> = hints.filter_map(|line| Some(&line[line.find("/opt/")?..])).collect();
    assert_eq!(hints.len(), 2, "for the cluster and for the CA: {replaced}");
    dead.root_text(&["sh", "-ec", &hints.join("\n")])?;

    apply(&cluster.replace("\n  name ", "\n  deletion_protection = false\n  name "))?;
    user.follow(&code(START, "## 10.", "shell")?[0])?.expect_ok();
    Ok(())
}

fn apply(user: &Newcomer<'_>, configuration: &str) -> Result<Run, Box<dyn Error>> {
    fs::write(user.home().join("main.tf"), configuration)?;
    let run = user.follow("tofu apply && tofu plan -detailed-exitcode")?;
    run.expect_ok();
    Ok(run)
}
