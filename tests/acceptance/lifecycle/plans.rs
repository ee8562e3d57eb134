//! Plans and stored state after failures and repeated changes.

use std::fs;

use lab::{HostSpec, Release, peers::provider::Cli};
use tests::{Outcome, Site};

use crate::operations::drift::command;

const CLUSTER: &str = "etcd_cluster.demo";

/// A restart appears in the plan although the last change had the same one.
fn shows_every_step(name: &str, cli: Cli) -> Outcome {
    let mut site = Site::new(name, vec![HostSpec::new(Release::Bookworm)])?;
    site.cli = cli;
    site.example("quickstart")?;
    site.set(&site.quickstart())?;
    site.init()?;
    site.apply()?.expect_ok();
    let text = fs::read_to_string(site.directory().join("main.tf"))?;
    for (number, line) in [
        (2, "snapshot_count = 20000"),
        (3, "snapshot_count = 30000\n  server_sans = [\"etcd.example\"]"),
    ] {
        site.write("main.tf", &text)?;
        site.write("main.tf", &site.with(line)?)?;
        let plan = site.plan()?;
        let step =
            format!("\"change {number}: restart node 1; the cluster is unavailable meanwhile\"");
        assert!(plan.text.contains(&step), "{plan}");
        site.apply()?.expect_ok();
        site.expect_no_change()?;
    }
    site.down()
}

mod soak {
    use super::*;

    #[test]
    fn repeated_steps_are_all_shown_in_the_plan() -> Outcome {
        shows_every_step("steps", Cli::Tofu)
    }

    #[test]
    fn every_step_is_shown_by_terraform() -> Outcome {
        if !lab::peers::cli::has_terraform_or_skip() {
            return Ok(());
        }
        shows_every_step("terraform", Cli::Terraform)
    }

    #[test]
    fn a_cluster_on_a_lost_host_can_be_abandoned_and_recreated() -> Outcome {
        let site = Site::prepared("gone", vec![HostSpec::new(Release::Bookworm); 3])?;
        let mut variables = site.quickstart();
        variables["protected"] = true.into();
        site.set(&variables)?;
        site.apply()?.expect_ok();
        // Before any refresh, the host still assumes that the creation's response may have been
        // lost.
        let third = &site.hosts()[2];
        third.kill()?;
        site.member(1).await_leader()?;
        site.member(2).await_leader()?;
        // The postcondition ends the run, and the settings are stored.
        let text = fs::read_to_string(site.directory().join("main.tf"))?;
        site.set(&site.quickstart())?;
        site.write("main.tf", &site.with("forget_unreachable  = true")?)?;
        let apply = site.apply()?;
        assert_eq!(apply.code, 1, "{apply}");
        apply.expect_output("etcd cluster demo: 2 of 3 members healthy; node 3 (");
        let state = site.state(CLUSTER)?;
        assert_eq!(state["forget_unreachable"], true);
        assert_eq!(state["deletion_protection"], false);
        site.destroy()?.expect_ok();

        third.boot()?;
        let apply = site.apply()?;
        assert_eq!(apply.code, 1, "{apply}");
        apply.expect_output("Leftovers of a deleted cluster demo are on");
        let leave = command(&apply, "sudo /opt/etcd-node/current/etcd-node leave ");
        third.root_text(&["sh", "-ec", leave.trim_prefix("sudo ")])?;
        site.write("main.tf", &text)?;
        site.apply()?.expect_ok();
        assert_eq!(site.state(CLUSTER)?["status"], "ready");
        site.expect_no_change()?;

        // Even without a postcondition, an unreachable cluster does not plan as unchanged.
        site.write("main.tf", &text.replace("self.status == \"ready\"", "self.status != \"\""))?;
        for host in site.hosts() {
            host.kill()?;
        }
        let plan = site.plan()?;
        assert_eq!(plan.code, 1, "{plan}");
        plan.expect_output("No host of cluster demo could be observed");
        site.down()
    }
}
