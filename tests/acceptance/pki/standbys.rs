//! A CA with a standby node: the keys are transferred encrypted, and failover affects no cluster.

use std::{
    fs,
    io::{self, Write as _},
    time::Instant,
};

use lab::{Host, HostSpec, Release};
use property::assert_error;
use tests::{Outcome, Site, cluster::until};

use crate::pki::renewal::renew_under_same_number;

const CA: &str = "etcd_step_ca.main";

/// A CA on the hosts with these numbers, of which `active` signs, and a cluster on the third host.
fn configuration(site: &Site, nodes: &[usize], active: usize) -> String {
    let node = |number: &usize| {
        let host = site.hosts()[number - 1].address();
        format!("\"{number}\" = {{ host = \"{host}\" }}")
    };
    let nodes: Vec<String> = nodes.iter().map(node).collect();
    format!(
        r#"{}
resource "etcd_step_ca" "main" {{
  name                = "main"
  nodes               = {{ {} }}
  active_node         = "{active}"
  deletion_protection = false
  delete_data         = true
}}
resource "etcd_cluster" "demo" {{
  name                 = "demo"
  issuer               = etcd_step_ca.main.issuer
  nodes                = {{ {} }}
  certificate_lifetime = "1h"
  deletion_protection  = false
  delete_data          = true
}}
"#,
        site.head(),
        nodes.join(", "),
        node(&3)
    )
}

/// Renews as the timer does when renewal is due.
fn renew(host: &Host) -> Outcome {
    renew_under_same_number(host, "step-renew-demo-client", "/etc/etcd/ssl/etcd-demo-3-client.crt")
}

#[test]
fn a_standby_takes_over_from_a_lost_ca_and_no_cluster_notices() -> Outcome {
    let site = Site::new("standby", vec![HostSpec::new(Release::Bookworm); 3])?.with_helper()?;
    let [first, second, third] = site.hosts() else {
        return Err("three hosts".into());
    };
    site.write("main.tf", &configuration(&site, &[1], 1))?;
    site.init()?;
    site.apply()?.expect_ok();

    // A second node gets the keys, and nothing in transit can read them.
    site.write("main.tf", &configuration(&site, &[1, 2], 1))?;
    let log = site.directory().join("trace.log");
    let added = site
        .command(&["apply", "-auto-approve", "-no-color"])?
        .env("TF_LOG", "trace")
        .env("TF_LOG_PATH", &log)
        .output()?;
    assert!(added.status.success(), "{}", String::from_utf8_lossy(&added.stderr));
    let key = "/etc/step-ca/secrets/intermediate_ca_key";
    let content = first.root_text(&["cat", key])?;
    assert_eq!(second.root_text(&["cat", key])?, content);
    let substance = content.lines().nth(4).ok_or("a key")?;
    for place in [log, site.directory().join("terraform.tfstate")] {
        assert!(!fs::read_to_string(&place)?.contains(substance), "{}", place.display());
    }
    assert_error(second.root_text(&["systemctl", "is-active", "step-ca"]), "inactive");
    site.expect_no_change()?;

    // The host with the CA is lost.
    let started = third.root_text(&["systemctl", "show", "-P", "MainPID", "etcd-demo-3"])?;
    let cluster = site.state("etcd_cluster.demo")?;
    first.kill()?;
    assert_error(renew(third), "Connection refused");
    site.write("main.tf", &configuration(&site, &[1, 2], 2))?;
    let start_time = Instant::now();
    site.apply()?.expect_ok();
    // This takes 13 s on an idle machine, of which 10 s are the timeout for the unreachable host.
    let _ = writeln!(io::stderr(), "another CA signs after {:?}", start_time.elapsed());
    renew(third)?;
    // The refresh before the failover has recorded the outage.
    let mut cluster = cluster;
    let outage = format!("node 3 ({}) cannot reach the CA main", third.address());
    cluster["problems"] = serde_json::json!([outage]);
    assert_eq!(site.state("etcd_cluster.demo")?, cluster);
    let now = third.root_text(&["systemctl", "show", "-P", "MainPID", "etcd-demo-3"])?;
    assert_eq!(now, started);

    // It returns without knowing that another node is active.
    first.boot()?;
    until("step-ca is up again", || {
        first.root_text(&["systemctl", "is-active", "step-ca"]).is_ok()
    })?;
    let plan = site.plan()?;
    assert_eq!(plan.code, 2, "{plan}");
    plan.expect_output("the node still signs, but node 2");
    site.apply()?.expect_ok();
    assert_error(first.root_text(&["systemctl", "is-active", "step-ca"]), "inactive");
    site.expect_no_change()?;

    // Without its host, the CA continues on the node that has its keys.
    site.write("main.tf", &configuration(&site, &[2], 2))?;
    site.apply()?.expect_ok();
    first.root_text(&["test", "!", "-e", "/etc/step-ca"])?;
    assert_eq!(site.state(CA)?["status"], "ready");
    site.expect_no_change()?;
    site.down()
}

mod soak {
    use super::*;

    #[test]
    fn a_standby_is_added_on_the_host_of_a_member() -> Outcome {
        let site = Site::new("beside", vec![HostSpec::new(Release::Bookworm); 3])?;
        site.write("main.tf", &configuration(&site, &[1], 1))?;
        site.init()?;
        site.apply()?.expect_ok();
        for active in [1, 3] {
            site.write("main.tf", &configuration(&site, &[1, 3], active))?;
            site.apply()?.expect_ok();
            site.expect_no_change()?;
        }
        renew(&site.hosts()[2])?;

        // A standby may renew before any apply has made it active, and still issues no new
        // certificate.
        let renews = configuration(&site, &[1, 3], 3).replace(
            "active_node",
            "standbys_renew = true\nmay_issue = { demo = [\"%users\"] }\nactive_node",
        );
        site.write("main.tf", &renews)?;
        site.apply()?.expect_ok();
        site.expect_no_change()?;
        site.hosts()[2].root_text(&["systemctl", "stop", "step-ca"])?;
        renew(&site.hosts()[2])?;
        let issue = "useradd -G users ada; runuser -u ada -- sudo -n \
                     /opt/etcd-node/current/etcd-node issue --cluster demo --ca main < /dev/null";
        let refused =
            site.hosts()[0].root_text(&["sh", "-ec", issue]).expect_err("a standby").to_string();
        assert!(refused.contains("is a standby"), "{refused}");
        site.down()
    }
}
