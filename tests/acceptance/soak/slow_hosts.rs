//! A service that responds late is not drift, and one that never responds is.

use std::time::{Duration, Instant};

use lab::Host;
use tests::{Outcome, Site};

use crate::transport::ssh::shell;

const CLUSTER: &str = "etcd_cluster.demo";

/// Freezes `unit` until five seconds after the next connection to `port`.
fn delay(host: &Host, unit: &str, port: u16) -> Outcome {
    let thaw = format!(
        "until ss -Hltn sport = :{port} | grep -Eq '^LISTEN +[1-9]'; do sleep 0.1; done; sleep 5; \
         systemctl kill --signal=CONT {unit}"
    );
    shell(host, &format!("systemctl kill --signal=STOP {unit}"))?;
    host.root_text(&["systemd-run", "--quiet", "sh", "-ec", &thaw])?;
    Ok(())
}

#[test]
fn slow_services_are_not_drift_but_a_hung_member_is() -> Outcome {
    let site = Site::running("slow")?;
    let follows = |number: &usize| {
        let status = site.member(*number).etcdctl(&["endpoint", "status"]);
        status.is_ok_and(|status| status.contains(", false, false,"))
    };
    let number = (1..=3).find(follows).ok_or("no follower")?;
    let (host, unit) = (&site.hosts()[number - 1], format!("etcd-demo-{number}"));
    let pid = || host.root_text(&["systemctl", "show", "--property=MainPID", &unit]);
    let before = pid()?;

    delay(&site.hosts()[0], "step-ca", 9000)?;
    delay(host, &unit, 2379)?;
    let apply = site.apply()?;
    apply.expect_output("0 added, 0 changed, 0 destroyed");
    assert!(!apply.text.contains("Warning:"), "{apply}");
    assert_eq!(site.state(CLUSTER)?["status"], "ready");
    assert_eq!(pid()?, before);

    shell(host, &format!("systemctl kill --signal=STOP {unit}"))?;
    let started = Instant::now();
    let plan = site.plan()?;
    assert_eq!(plan.code, 2, "{plan}");
    assert!(started.elapsed() < Duration::from_mins(1), "{plan}");
    plan.expect_output(&format!("{unit} is not responding"));
    plan.expect_output(&format!("run `systemctl restart {unit}.service`"));

    site.write("main.tf", &site.with("restart_trigger = \"1\"")?)?;
    site.apply()?.expect_ok();
    assert_ne!(pid()?, before);
    assert_eq!(site.state(CLUSTER)?["status"], "ready");
    site.down()
}
