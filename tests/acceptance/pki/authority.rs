//! CA failures: a lost host, a closed port, and a failed cluster creation.

use lab::{HostSpec, Release};
use property::assert_error;
use tests::{Outcome, Site, cluster::until};

const CA: &str = "etcd_step_ca.main";
const CLUSTER: &str = "etcd_cluster.demo";

/// The files that the docs ask operators to back up.
const COPY: &str = "mkdir -p /root/kept; cp -a /etc/step-ca /etc/etcd-node /root/kept/";

/// The first host as after a reinstallation, with a new machine ID.
const REINSTALL: &str = "
systemctl stop step-ca 'etcd-demo-1*' '*-etcd-demo.timer' 'step-renew-demo-*'
find /etc/systemd/system /etc/tmpfiles.d '(' -name '*-demo*' -o -name 'step-ca*' ')' -delete
rm -rf /etc/step-ca /etc/etcd /etc/etcd-node /opt/etcd /opt/step /opt/step-ca /opt/bin \
       /opt/etcd-node /var/lib/etcd-members /var/lib/etcd-node
systemctl daemon-reload
userdel etcd-demo
userdel step-ca
tr -d - < /proc/sys/kernel/random/uuid > /etc/machine-id
";

/// An imported intermediate of the same root that expires soon.
const ENDING: &str = "
cd /etc/step-ca
/opt/bin/step certificate create 'Short CA' /run/crt /run/key --profile intermediate-ca \
                      --not-after 720h --ca certs/root_ca.crt --ca-key secrets/root_ca_key \
                      --ca-password-file secrets/root_password --password-file \
                      secrets/intermediate_password --kty EC --curve P-256 --force > /dev/null \
                      2>&1
cat /run/crt > certs/intermediate_ca.crt
cat /run/key > secrets/intermediate_ca_key
rm /run/crt /run/key
systemctl restart step-ca
";

mod soak {
    use super::*;

    #[test]
    fn a_lost_ca_is_not_silently_recreated_and_can_be_restored_or_destroyed() -> Outcome {
        let site = Site::running("lost")?;
        let first = &site.hosts()[0];
        let run = |script: &str| first.root_text(&["sh", "-ec", script]);
        let root = site.state(CA)?["root_fingerprint"].clone();
        site.member(2).etcdctl(&["put", "key", "value"])?;
        run(COPY)?;
        run(REINSTALL)?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 2, "{plan}");
        plan.expect_output("the CA in /etc/step-ca is missing");
        let apply = site.apply()?;
        assert_eq!(apply.code, 1, "{apply}");
        apply.expect_output("restore /etc/step-ca and /etc/etcd-node from a backup");
        run("test ! -e /etc/step-ca")?;

        // With both directories restored, one apply repairs everything.
        run("cp -a /root/kept/step-ca /root/kept/etcd-node /etc/")?;
        site.apply()?.expect_ok();
        assert_eq!(site.state(CA)?["root_fingerprint"], root);
        assert_eq!(site.state(CLUSTER)?["status"], "ready");
        assert!(site.member(1).etcdctl(&["get", "key"])?.contains("value"));
        site.expect_no_change()?;

        // Without them, everything can be destroyed and recreated.
        run(REINSTALL)?;
        site.destroy()?.expect_ok();
        for host in site.hosts() {
            host.root_text(&["test", "!", "-e", "/var/lib/etcd-node"])?;
        }
        site.apply()?.expect_ok();
        assert_ne!(site.state(CA)?["root_fingerprint"], root);
        site.expect_no_change()?;
        site.down()
    }

    #[test]
    fn an_unreachable_ca_host_blocks_only_signing() -> Outcome {
        let site = Site::running("unsigned")?;
        let [first, second, third] = site.hosts() else {
            return Err("three hosts".into());
        };
        first.kill()?;
        second.root_text(&["systemctl", "stop", "etcd-demo-2"])?;
        second.root_text(&["chmod", "0755", "/var/lib/etcd-members/etcd-demo-2"])?;
        third.root_text(&["rm", "/etc/etcd/ssl/etcd-demo-3-client.crt"])?;
        let apply = site.apply()?;
        assert_eq!(apply.code, 1, "{apply}");
        apply.expect_output("could not issue the client certificate of node 3");
        apply.expect_output("CA main on");
        let mode = second.root_text(&["stat", "-c", "%a", "/var/lib/etcd-members/etcd-demo-2"])?;
        assert_eq!(mode.trim(), "700");
        site.member(2).etcdctl(&["put", "key", "value"])?;

        first.boot()?;
        site.apply()?.expect_ok();
        assert_eq!(site.state(CLUSTER)?["status"], "ready");
        site.expect_no_change()?;
        site.down()
    }

    #[test]
    fn an_expiring_intermediate_is_rotated_without_member_restarts() -> Outcome {
        let site = Site::new("ending", vec![HostSpec::new(Release::Bookworm)])?;
        let host = &site.hosts()[0];
        let address = host.address();
        let configuration = format!(
            r#"{}
resource "etcd_step_ca" "main" {{
  name        = "main"
  nodes       = {{ "1" = {{ host = "{address}" }} }}
  active_node = "1"
}}
resource "etcd_cluster" "demo" {{
  name   = "demo"
  issuer = etcd_step_ca.main.issuer
  nodes  = {{ "1" = {{ host = "{address}" }} }}
}}
"#,
            site.head()
        );
        site.write("main.tf", &configuration)?;
        site.init()?;
        site.apply()?.expect_ok();
        let process = || host.root_text(&["systemctl", "show", "-P", "MainPID", "etcd-demo-1"]);
        let started = process()?;
        host.root_text(&["sh", "-ec", ENDING])?;
        let plan = site.plan()?;
        plan.expect_output(
            "the intermediate expires before the longest-lived certificates that it can issue",
        );
        site.apply()?.expect_ok();
        site.expect_no_change()?;
        let stem = "/etc/etcd/ssl/etcd-demo-1-server";
        let renew = format!(
            "/opt/etcd-node/current/etcd-node renew --force --certificate {stem}.crt --key \
             {stem}.key --issuer /etc/etcd/issuers/main.json"
        );
        host.root_text(&["sh", "-ec", &renew])?;
        let verify = format!(
            "/opt/bin/step certificate verify {stem}.crt --roots /etc/step-ca/certs/root_ca.crt"
        );
        host.root_text(&["sh", "-ec", &verify])?;
        assert_eq!(process()?, started, "the member was not restarted");
        site.expect_no_change()?;
        site.down()
    }

    #[test]
    fn a_closed_ca_port_is_reported_and_destroy_removes_the_unfinished_cluster() -> Outcome {
        let site = Site::running("closed")?;
        let third = &site.hosts()[2];
        let rule = format!("to {} ipproto 6 dport 9000 unreachable", site.hosts()[0].address());
        let port = |verb: &str| third.root_text(&["sh", "-ec", &format!("ip rule {verb} {rule}")]);
        let cause = format!("3 ({}) cannot reach the CA main", third.address());
        port("add")?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 0, "an apply cannot open a port: {plan}");
        plan.expect_output(&format!("node {cause}"));
        // The timer checks daily that it can reach the CA. A failure is not reported after only an
        // hour.
        let timer = third.root_text(&["systemctl", "start", "step-renew-demo-peer"]);
        assert_error(timer, "control process exited");
        third.root_text(&[
            "sh",
            "-ec",
            "sed -i 's/\"fails_since_ms\": [0-9]*/\"fails_since_ms\": 1/' \
             /var/lib/etcd-node/renew/*peer*.proof.json",
        ])?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 2, "{plan}");
        plan.expect_output("the peer certificate could not be renewed since 1970-01-01");
        port("del")?;
        let plan = site.plan()?;
        assert!(!plan.text.contains("cannot reach the CA"), "{plan}");

        // A new cluster fails to start. It has certificates by then, but is not in any state.
        site.destroy()?.expect_ok();
        port("add")?;
        let apply = site.apply()?;
        assert_eq!(apply.code, 1, "{apply}");
        apply.expect_output(&format!("Node {cause}"));
        assert!(site.state(CLUSTER).is_err());
        let register = ["grep", "-q", "demo", "/etc/step-ca/consumers.json"];
        site.hosts()[0].root_text(&register)?;
        let destroy = site.destroy()?;
        destroy.expect_ok();
        destroy.expect_output("Cluster demo was also removed");
        for host in site.hosts() {
            host.root_text(&["test", "!", "-e", "/var/lib/etcd-node"])?;
            until("no unit is left", || {
                let units = ["systemctl", "list-units", "--all", "--no-legend", "etcd-demo-*"];
                host.root_text(&units).is_ok_and(|text| text.trim().is_empty())
            })?;
        }
        site.down()
    }
}
