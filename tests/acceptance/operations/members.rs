//! Rolling changes: a bad option affects one member, crashed members are repaired, and cut
//! connections are retried.

use std::{
    fs,
    process::Child,
    time::{Duration, Instant},
};

use lab::Host;
use tests::{Outcome, Site, cluster::until};

const CLUSTER: &str = "etcd_cluster.demo";

fn configuration(host: &Host, key: &str) -> Result<String, Box<dyn std::error::Error>> {
    Ok(host.root_text(&["cat", &format!("/etc/etcd/etcd-demo-{key}-conf.yaml")])?)
}

/// An apply that has done its first step.
fn started(site: &Site) -> Result<Child, Box<dyn std::error::Error>> {
    let log = site.directory().join("provider.log");
    let mut child = site.start(&["apply", "-auto-approve", "-no-color"], &log)?;
    let end = Instant::now() + Duration::from_mins(2);
    while !fs::read_to_string(&log).unwrap_or_default().contains("step done") {
        assert!(Instant::now() < end && child.try_wait()?.is_none(), "the change has not started");
        std::thread::sleep(Duration::from_millis(5));
    }
    Ok(child)
}

mod soak {
    use super::*;

    #[test]
    fn a_stopped_or_crashing_member_is_always_restarted() -> Outcome {
        let site = Site::running("again")?;
        let host = &site.hosts()[1];
        for _ in 0..3 {
            host.root_text(&["systemctl", "stop", "etcd-demo-2"])?;
            let plan = site.plan()?;
            assert_eq!(plan.code, 2, "{plan}");
            plan.expect_output("start node 2");
            site.apply()?.expect_ok();
            site.expect_no_change()?;
        }
        for _ in 0..3 {
            host.root_text(&[
                "sh",
                "-ec",
                "sed -i 's/^data-dir:.*/data-dir: \"\\/nowhere\"/' \
                 /etc/etcd/etcd-demo-2-conf.yaml; systemctl restart --no-block etcd-demo-2",
            ])?;
            until("it has crashed repeatedly", || {
                let restarts =
                    host.root_text(&["systemctl", "show", "-P", "NRestarts", "etcd-demo-2"]);
                restarts.is_ok_and(|count| count.trim().parse().is_ok_and(|count: u32| count >= 2))
            })?;
            site.apply()?.expect_ok();
            assert_eq!(site.state(CLUSTER)?["status"], "ready");
            site.expect_no_change()?;
        }
        site.down()
    }

    #[test]
    fn a_removal_waits_for_a_change_that_is_under_way() -> Outcome {
        let site = Site::running("removal")?;
        // A second user has the same state.
        let copy = site.directory().join("copy");
        fs::create_dir(&copy)?;
        for name in ["main.tf", "test.auto.tfvars.json", "terraform.tfstate"] {
            fs::copy(site.directory().join(name), copy.join(name))?;
        }
        // Without a generation, the copy is not refused if the change ends first.
        let path = copy.join("terraform.tfstate");
        let mut state: serde_json::Value = serde_json::from_slice(&fs::read(&path)?)?;
        for resource in state["resources"].as_array_mut().ok_or("resources")? {
            resource["instances"][0]["attributes"]["generation"] = serde_json::Value::Null;
        }
        fs::write(path, state.to_string())?;
        site.run(&["-chdir=copy", "init", "-no-color"])?.expect_ok();
        site.write("main.tf", &site.with("snapshot_count = 20000")?)?;
        let mut change = started(&site)?;
        assert!(change.try_wait()?.is_none(), "the change is complete");
        let removal = site.run(&[
            "-chdir=copy",
            "destroy",
            "-auto-approve",
            "-no-color",
            "-target=etcd_cluster.demo",
        ])?;
        let change = change.wait_with_output()?;
        let printed = String::from_utf8_lossy(&change.stderr);
        assert!(change.status.success(), "{printed}");
        removal.expect_ok();
        for host in site.hosts() {
            let left = host.root_text(&[
                "find",
                "/etc/etcd",
                "/etc/systemd/system",
                "-name",
                "etcd-demo*",
            ]);
            assert!(left.is_err() || left.as_ref().is_ok_and(String::is_empty), "{left:?}");
        }
        site.down()
    }

    #[test]
    fn reconnects_after_all_connections_are_cut() -> Outcome {
        let site = Site::running("cut")?;
        site.write("main.tf", &site.with("snapshot_count = 20000")?)?;
        let child = started(&site)?;
        std::thread::scope(|scope| {
            for host in site.hosts() {
                // This may also kill helpers that timers started, which will run again.
                scope.spawn(|| host.root(&["pkill", "-KILL", "-x", "etcd-node"]));
            }
        });
        let output = child.wait_with_output()?;
        let text = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{text}");
        assert_eq!(site.state(CLUSTER)?["status"], "ready");
        site.expect_no_change()?;
        site.down()
    }

    #[test]
    fn a_bad_option_affects_one_member_and_the_next_apply_repairs_it() -> Outcome {
        let site = Site::running("option")?;
        let good = fs::read_to_string(site.directory().join("main.tf"))?;
        // An option that no etcd accepts is refused at plan.
        site.write("main.tf", &site.with("extra_options = { log-level = \"nonsense\" }")?)?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 1, "{plan}");
        plan.expect_output("log-level = \"nonsense\" is not one of debug, info");
        site.write("main.tf", &good)?;
        let token = "jwt,sign-method=RS256,priv-key=/etc/etcd/no-key.pem";
        let bad = site.with(&format!("extra_options = {{ auth-token = \"{token}\" }}"))?;
        site.write("main.tf", &bad)?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 1, "{plan}");
        plan.expect_output("etcd cannot read /etc/etcd/no-key.pem on node 1 (");
        // A value that only etcd can validate affects one member.
        for host in site.hosts() {
            host.root_text(&["sh", "-ec", "echo nonsense > /etc/etcd/no-key.pem"])?;
        }
        let apply = site.apply()?;
        assert_eq!(apply.code, 1, "{apply}");
        apply.expect_output("journalctl -u etcd-demo-");
        apply.expect_output("Key must be a PEM encoded");
        let mut met = 0;
        for (host, key) in site.hosts().iter().zip(["1", "2", "3"]) {
            met += usize::from(configuration(host, key)?.contains("no-key"));
        }
        assert_eq!(met, 1, "members that got the option");
        site.write("main.tf", &good)?;
        site.apply()?.expect_ok();
        assert_eq!(site.state(CLUSTER)?["status"], "ready");
        site.expect_no_change()?;
        // Option names of other versions, and metrics for a scraper on another host.
        let chosen = site.with(
            "metrics_port = 2381\n  metrics_address = \"node\"\n  extra_options = {\n    \
                 feature-gates = \"StopGRPCServiceOnDefrag=true\"\n    corrupt-check-time = \
                 \"4h\"\n    max-concurrent-streams = \"100\"\n    log-outputs = \"stdout\"\n  }",
        )?;
        site.write("main.tf", &chosen)?;
        site.apply()?.expect_ok();
        site.expect_no_change()?;
        let address = &site.state(CLUSTER)?["members"]["2"]["address"];
        let url = format!("http://{}:2381/metrics", address.as_str().expect("an address"));
        let metrics = site.hosts()[0].root_text(&["curl", "-sS", "--max-time", "10", &url])?;
        assert!(metrics.contains("etcd_server_has_leader 1"), "{metrics}");
        site.down()
    }
}
