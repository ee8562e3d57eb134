//! The plans in the guides are excerpts of real ones. `UPDATE_EXPECT=1` rewrites them.

use std::error::Error;

use lab::{Family, HostSpec, Release, bucket::Bucket};
use regex_lite::Regex;
use tests::{
    Outcome, Site,
    page::{code, demo_code, expect_text},
};

use crate::backups::{self, Age, guide, schedule};

const START: &str = "docs/guides/getting-started.md";
const MEMBERS: &str = "docs/guides/change-members.md";
const ADDRESSES: [&str; 4] = ["10.0.1.10", "10.0.1.11", "10.0.1.12", "10.0.1.14"];

/// What differs in each run, and the example that the guides show instead.
const EXAMPLES: [(&str, &str); 5] = [
    (r"install etcd [\d.]+", "install etcd 3.7.5"),
    (r"\d{4}/\d\d/\d{8}T\d{6}Z", "2026/12/20261221T140000Z"),
    (r"\b[0-9a-f]{11,16}\b", "5b073761f889a48a"),
    (r"\bdemo\b", "k8s"),
    (r"(drift|change_plan) +=", "$1 ="),
];

/// The cluster's drift and its new steps.
fn excerpt(plan: &str) -> Vec<&str> {
    let lines = plan.lines().skip_while(|line| !line.starts_with("  # etcd_cluster.demo will"));
    let mut lines = lines.take_while(|line| *line != "    }");
    let mut kept: Vec<&str> = lines.next().into_iter().collect();
    while let Some(line) = lines.next() {
        let sign = match line.split_whitespace().nth(1) {
            Some("change_plan") => '+',
            Some("drift") => '-',
            _ => continue,
        };
        kept.push(line);
        let elements = lines.by_ref().take_while(|line| line.trim() != "]");
        kept.extend(elements.filter(|line| line.trim().starts_with(sign)));
        kept.push("        ]");
    }
    kept.push("      ...");
    kept
}

fn plan(site: &Site) -> Result<String, Box<dyn Error>> {
    let plan = site.plan()?;
    assert_eq!(plan.code, 2, "{plan}");
    let mut lines = excerpt(&plan.text);
    for warning in plan.text.lines().filter(|line| line.starts_with("Warning: ")) {
        lines.extend(["", warning, "..."]);
    }
    let mut text = lines.join("\n") + "\n";
    for (host, address) in site.hosts().iter().zip(ADDRESSES) {
        text = text.replace(&host.address().to_string(), address);
    }
    for (pattern, example) in EXAMPLES {
        text = Regex::new(pattern)?.replace_all(&text, example).into_owned();
    }
    Ok(text)
}

#[test]
fn the_guides_show_the_plans_for_drift_a_restore_and_a_failed_host() -> Outcome {
    let site = Site::prepared("plans", vec![HostSpec::new(Release::Bookworm); 4])?.with_helper()?;
    crate::operations::nodes::on(&site, &[1, 2, 3])?;
    site.apply()?.expect_ok();

    let edit = demo_code(START, "### Repair drift", "shell")?.concat();
    site.hosts()[1].root_text(&["sh", "-ec", &edit])?;
    site.member(1).await_leader()?;
    // The guide's reader has also changed a setting.
    expect_text(START, "### Repair drift", &plan(&site)?.replace("change 2", "change 3"))?;

    let bucket = Bucket::start_at(site.lab.network().ok_or("a network")?.gateway(Family::V4))?;
    let (age, main) = (Age::new(site.directory())?, site.with("")?);
    site.write("backups.tf", &schedule(&bucket, &age)?)?;
    site.apply()?.expect_ok();
    site.write("main.tf", &site.with(&guide("## 5. Restore", &bucket, &age)?)?)?;
    expect_text(backups::GUIDE, "## 5. Restore", &plan(&site)?)?;

    site.hosts()[1].kill()?;
    site.member(1).await_leader()?;
    let mut nodes = code(MEMBERS, "## Replace a failed host", "terraform")?.concat();
    for (host, address) in site.hosts().iter().zip(ADDRESSES) {
        nodes = nodes.replace(address, &host.address().to_string());
    }
    site.write("main.tf", &main.replace("  nodes               = local.nodes\n", &nodes))?;
    expect_text(MEMBERS, "## Replace a failed host", &plan(&site)?)?;
    site.down()
}
