//! Members are added and removed while clients write.

use std::{error::Error, fs};

use lab::{HostSpec, Release};
use serde_json::json;
use tests::{Outcome, Site, cluster::while_writing, page::code};

use crate::lifecycle::killed::{Kill, apply_with_kills};

/// Puts the members of the quickstart on these hosts, counted from 1.
pub(crate) fn on(site: &Site, hosts: &[usize]) -> Outcome {
    let address = |number: &usize| site.hosts()[number - 1].address().to_string();
    let mut variables = site.quickstart();
    variables["hosts"] = json!(hosts.iter().map(address).collect::<Vec<_>>());
    site.set(&variables)
}

/// How many members vote.
fn voters(site: &Site) -> Result<usize, Box<dyn Error>> {
    let list = site.member(1).etcdctl(&["member", "list"])?;
    let voters = list.lines().filter(|line| line.contains("started") && line.ends_with("false"));
    Ok(voters.count())
}

/// The hosts that the CA's registry has for the cluster. A recovery without the state probes them.
pub(crate) fn registered_hosts(site: &Site) -> Result<Vec<usize>, Box<dyn Error>> {
    let registry = site.hosts()[0].root_text(&["cat", "/etc/step-ca/consumers.json"])?;
    let registry: serde_json::Value = serde_json::from_str(&registry)?;
    let record = registry["records"]["demo"].as_str().ok_or("the cluster has no record")?;
    let record: serde_json::Value = serde_json::from_str(record)?;
    let nodes = record["nodes"].to_string();
    let is_listed =
        |number: &usize| nodes.contains(&format!("\"{}\"", site.hosts()[number - 1].address()));
    Ok((1..=site.hosts().len()).filter(is_listed).collect())
}

#[test]
fn members_are_replaced_removed_and_added() -> Outcome {
    let hosts = vec![HostSpec::new(Release::Bookworm); 4];
    let site = Site::prepared_with_default_versions("nodes", hosts)?.with_helper()?;
    on(&site, &[1, 2, 3])?;
    site.apply()?.expect_ok();
    let first = [site.member(1)];

    // A host is permanently lost, and another replaces it.
    site.hosts()[1].kill()?;
    // It may have been the leader.
    first[0].await_leader()?;
    let quickstart = fs::read_to_string(site.directory().join("main.tf"))?;
    let mut nodes =
        code("docs/guides/change-members.md", "## Replace a failed host", "terraform")?.concat();
    for (address, host) in [("10.0.1.10", 0), ("10.0.1.14", 3), ("10.0.1.12", 2)] {
        nodes = nodes.replace(address, &site.hosts()[host].address().to_string());
    }
    site.write("main.tf", &quickstart.replace("  nodes               = local.nodes\n", &nodes))?;
    let plan = site.plan()?;
    assert_eq!(plan.code, 2, "{plan}");
    plan.expect_output("from the cluster, which then has 2 members and tolerates no failure");
    plan.expect_output("add node 2 as a learner");
    while_writing(&first, || {
        let replaced = site.apply()?;
        replaced.expect_ok();
        replaced.expect_output("was forgotten");
        Ok(())
    })?;
    assert_eq!(voters(&site)?, 3);
    assert_eq!(registered_hosts(&site)?, [1, 3, 4]);
    site.expect_no_change()?;

    // Scale down to one member. Nothing runs on the other hosts afterwards.
    site.write("main.tf", &quickstart)?;
    on(&site, &[1])?;
    while_writing(&first, || {
        site.apply()?.expect_ok();
        Ok(())
    })?;
    assert_eq!(voters(&site)?, 1);
    assert_eq!(registered_hosts(&site)?, [1]);
    site.expect_no_change()?;
    let units = ["systemctl", "list-units", "--all", "--plain", "--no-legend", "etcd-demo-*"];
    assert_eq!(site.hosts()[2].root_text(&units)?, "");

    // A learner that never catches up is removed again.
    on(&site, &[1, 4, 3])?;
    let deaf = ["ip", "rule", "add", "prohibit", "dport", "2380"];
    site.hosts()[3].root_text(&deaf)?;
    let failed = site.apply()?;
    assert!(!failed.is_ok());
    failed.expect_output("promote node 2 when it has caught up");
    assert_eq!(first[0].etcdctl(&["member", "list"])?.lines().count(), 1);
    site.hosts()[3].root_text(&["ip", "rule", "del", "prohibit"])?;

    // Scale back up to three, one member at a time.
    while_writing(&first, || {
        site.apply()?.expect_ok();
        Ok(())
    })?;
    assert_eq!(voters(&site)?, 3);
    site.expect_no_change()?;
    site.down()
}

mod soak {
    use super::*;

    #[test]
    fn new_members_are_added_before_old_ones_are_removed() -> Outcome {
        let site = Site::prepared("moves", vec![HostSpec::new(Release::Bookworm); 6])?;
        let ca = format!("{{ host = \"{}\" }}", site.hosts()[0].address());
        let machines = "resource \"terraform_data\" \"vm\" {\n  for_each         = \
                        toset(var.hosts)\n  triggers_replace = \"image 1\"\n}\n";
        let text = fs::read_to_string(site.directory().join("main.tf"))?
            .replace("{ host = host }", "{ host = host, machine = terraform_data.vm[host].id }")
            .replace("local.nodes[\"1\"]", &ca);
        let text = text + machines;
        site.write("main.tf", &text)?;
        on(&site, &[1, 2, 3])?;
        site.apply()?.expect_ok();
        site.member(1).etcdctl(&["put", "color", "green"])?;

        // A new image for all machines would replace all of them at once.
        site.write("main.tf", &text.replace("image 1", "image 2"))?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 1, "{plan}");
        plan.expect_output("Cluster demo could lose its data in this run");
        plan.expect_output("has 3 members and can lose 1");

        // The remedy in the error works.
        plan.expect_output("one machine at a time, and apply without -target");
        let one = "each.key == var.hosts[2] ? \"image 2\" : \"image 1\"";
        site.write("main.tf", &text.replace("\"image 1\"", one))?;
        site.apply()?.expect_ok();
        site.write("main.tf", &text)?;
        site.apply()?.expect_ok();

        // A shorter list of machines is refused too.
        on(&site, &[1])?;
        site.plan()?.expect_output("may replace or destroy the machines of nodes 2, 3");

        // Members move to existing machines one at a time, once the user has released the old ones.
        let let_go = || -> Outcome {
            site.write("main.tf", &text.replace("terraform_data.vm[host].id", "null"))?;
            site.apply()?.expect_ok();
            site.write("main.tf", &text)
        };
        on(&site, &[1, 2, 3])?;
        let_go()?;
        on(&site, &[4, 5, 3])?;
        let machines = ["apply", "-auto-approve", "-no-color", "-target=terraform_data.vm"];
        site.run(&machines)?.expect_ok();
        let plan = site.plan()?;
        assert_eq!(plan.code, 2, "{plan}");
        for key in ["1", "2"] {
            plan.expect_output(&format!("add node {key} as a learner"));
        }
        // When interrupted after one move, it resumes with the other.
        let kills = apply_with_kills(&site, Kill::Steps)?;
        assert!(kills > 8, "it was killed {kills} times");
        // All at once, and none leaves before its successor votes.
        on(&site, &[1, 2, 6])?;
        site.run(&machines)?.expect_ok();
        site.plan()?.expect_output("may replace or destroy the machines of nodes 1, 2, 3");
        on(&site, &[4, 5, 3])?;
        let_go()?;
        on(&site, &[1, 2, 6])?;
        site.run(&machines)?.expect_ok();
        let all = site.apply()?;
        all.expect_ok();
        all.expect_output("which then has 3 members and tolerates 1 failure");
        let moved = site.member(1);
        assert!(moved.etcdctl(&["get", "color"])?.ends_with("green"));
        let list = moved.etcdctl(&["member", "list"])?;
        assert_eq!(list.lines().filter(|line| line.contains("started")).count(), 3);
        site.expect_no_change()?;
        site.down()
    }
}
