//! This build against the states, hosts and backups of earlier releases.

use std::{fs, path::Path};

use lab::{Home, HostSpec, Release, release};
use tests::{Outcome, Site, cluster::while_writing, newcomer::Newcomer, page::code};

use crate::{
    backups::{Age, found},
    builds::running,
};

const GUIDE: &str = "docs/guides/getting-started.md";

/// The only release that takes no backups.
const WITHOUT_BACKUPS: &str = "0.1.0";

const SNAPSHOT: &str = r#"
resource "etcd_snapshot" "kept" {
  cluster    = etcd_cluster.demo.cluster
  directory  = abspath("backups")
  recipients = [file("recipient")]
}
"#;

const RESTORE: &str = r#"restore {
    from     = "./backup.db.age"
    identity = file("identity.txt")
    trigger  = "now"
  }"#;

#[test]
fn resources_of_earlier_releases_plan_no_changes_and_keep_working() -> Outcome {
    let releases = release::earlier(&Home::open()?)?;
    assert!(!releases.is_empty(), "this needs a clone with its history");
    releases
        .iter()
        .try_for_each(|(version, provider)| go_on_from(version, provider))
}

fn go_on_from(version: &str, provider: &Path) -> Outcome {
    let site = Site::new("releases", vec![HostSpec::new(Release::Bookworm); 3])?;
    let user = Newcomer::new(&site)?;
    let follow = |commands: &str| user.follow(commands).map(|run| run.expect_ok());
    let apply = |text: &str| {
        fs::write(user.home().join("main.tf"), text)?;
        follow("tofu init && tofu apply && tofu plan -detailed-exitcode")
    };
    let age = Age::new(user.home())?;
    fs::write(user.home().join("recipient"), &age.recipient)?;

    fs::copy(provider, user.home().join("earlier"))?;
    follow("./earlier install")?;
    follow(&code(GUIDE, "## 3.", "shell")?[0])?;
    let plain = user
        .read(&code(GUIDE, "## 4.", "terraform")?.concat())
        .replace("k8s", "demo");
    apply(&plain)?;
    site.member(1).etcdctl(&["put", "color", "green"])?;
    let with_snapshot = format!("{plain}{SNAPSHOT}");
    if version != WITHOUT_BACKUPS {
        apply(&with_snapshot)?;
    }
    let before = running(site.hosts())?;

    user.download()?;
    follow(&code(GUIDE, "## 2.", "shell")?[0])?;
    let upgraded = user.follow(&code(GUIDE, "## Upgrade the provider", "shell")?[0])?;
    upgraded.expect_says(concat!("etcd v", env!("CARGO_PKG_VERSION")));
    upgraded.expect_says("No changes.");
    apply(&with_snapshot)?;
    assert_eq!(running(site.hosts())?, before, "after {version}");

    let with = |lines: &str| plain.replace("\n  issuer ", &format!("\n  {lines}\n  issuer "));
    site.member(1).etcdctl(&["put", "color", "red"])?;
    while_writing(&[1, 2, 3].map(|number| site.member(number)), || {
        apply(&with("version = \"3.6.16\""))
    })?;
    let backups = found(&user.home().join("backups"), ".db.age");
    fs::copy(&backups[0], user.home().join("backup.db.age"))?;
    apply(&with(RESTORE))?;
    assert!(
        site.member(2)
            .etcdctl(&["get", "color"])?
            .ends_with("green")
    );
    site.down()
}
