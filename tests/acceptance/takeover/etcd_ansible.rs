//! A cluster of etcd-ansible is taken over with its step-ca. Its client never changes its root or
//! its certificate.

use std::{error::Error, fs};

use lab::{Home, peers::program::Program};
use tests::{
    Outcome,
    cluster::until,
    layouts::{Layout, Unmanaged},
};

use crate::lifecycle::killed::{Kill, apply_with_kills, apply_with_recorded_kills};

/// The hosts are prepared without a member, because the script needs the step binaries.
const EMPTY: Layout =
    Layout { name: "ansible", version: "3.5.37", scheme: "https", script: "", packages: &[] };

/// Renews a copy of the client's certificate, and requests a new one, at the CA of the host that
/// runs this.
const USE_CA: &str = r#"ca="--ca-url https://$ADDRESS:9000 --root ca.crt"
./step ca renew --force --out renewed.crt $ca app.crt app.key
./step ca certificate new new.crt new.key --force $ca --not-after 17520h \
  --provisioner etcd-provisioner --provisioner-password-file provisioner-password"#;

/// The cluster, and the configuration that discovery wrote for it.
struct Scene {
    cluster: Unmanaged,
    configuration: String,
}

impl Scene {
    fn new() -> Result<Self, Box<dyn Error>> {
        let cluster = Unmanaged::prepare(EMPTY, 3)?;
        let hosts = cluster.site.hosts();
        let fixture = |index: usize| hosts[index].root_directory().join("root/fixture");
        for index in 0..hosts.len() {
            for name in ["step", "step-ca"] {
                let binaries = Program::newest(name)?.ensure(&Home::open()?)?;
                fs::copy(binaries.join(name), fixture(index).join(name))?;
            }
            if index > 0 {
                fs::copy(fixture(0).join("ca.crt"), fixture(index).join("ca.crt"))?;
            }
            cluster.run(index + 1, include_str!("etcd_ansible.sh"))?;
        }
        cluster.await_healthy()?;
        let configuration = cluster.discover()?;
        Ok(Self { cluster, configuration })
    }

    /// Writes the configuration, in which each attribute's line is replaced with a text.
    fn configure(&self, edits: &[(&str, &str)]) -> Outcome {
        let mut text = self.configuration.clone();
        for (attribute, replacement) in edits {
            let start = format!("  {attribute} ");
            let line = self.configuration.lines().find(|line| line.starts_with(&start));
            let line = line.ok_or_else(|| format!("no {attribute} in {text}"))?;
            text = text.replace(line, replacement);
        }
        self.cluster.site.write("main.tf", &text)
    }

    fn apply(&self, edits: &[(&str, &str)], message: &str) -> Outcome {
        self.configure(edits)?;
        let run = self.cluster.site.apply()?;
        run.expect_ok();
        run.expect_output(message);
        self.cluster.site.expect_no_change()
    }

    fn on_all(&self, script: &str) -> Result<Vec<String>, Box<dyn Error>> {
        (1..=3).map(|number| self.cluster.run(number, script)).collect()
    }

    /// Checks what clients of the previous tool depend on, and that its files are unchanged.
    fn expect_clients_work(&self) -> Outcome {
        let cluster = &self.cluster;
        cluster.etcdctl("endpoint health")?;
        cluster.run(1, USE_CA)?;
        cluster.run(1, "! systemctl is-active step-ca && ! systemctl is-enabled step-ca")?;
        self.on_all("sha256sum --check --quiet untouched")?;
        self.on_all(
            "for name in etcd.kube-system.svc member-$NUMBER.example.org; do openssl s_client \
             -connect $ADDRESS:2379 -CAfile ca.crt -cert app.crt -cert_chain app.crt -key app.key \
             -verify_hostname $name -verify_return_error </dev/null; done",
        )?;
        Ok(())
    }
}

const CONVERGE: (&str, &str) = ("take_over", "take_over = true\nconverge = \"now\"");
const FINISH: (&str, &str) = ("take_over", "");

mod soak {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn a_takeover_that_is_killed_after_every_step_is_completed() -> Outcome {
        let scene = Scene::new()?;
        let (cluster, site) = (&scene.cluster, &scene.cluster.site);
        cluster.while_writing(|| {
            // A short step can finish during the kill that follows another, so only slow ones are
            // required.
            let adoption = ["prepare the host", "install step-ca", "install etcd"];
            for (edits, kinds) in
                [(&[][..], &adoption[..]), (&[CONVERGE], &["take over node"]), (&[FINISH], &[])]
            {
                scene.configure(edits)?;
                let mut steps = BTreeSet::new();
                let kills = apply_with_recorded_kills(site, Kill::Steps, &mut steps)?;
                assert!(kills >= 3, "{edits:?} was killed after {steps:?}");
                for kind in kinds {
                    let was_hit = steps.iter().any(|step| step.starts_with(kind));
                    assert!(was_hit, "no kill after {kind:?}, only after {steps:?}");
                }
                site.expect_no_change()?;
                scene.expect_clients_work()?;
            }
            Ok(())
        })?;
        scene.cluster.site.down()
    }

    #[test]
    fn an_adoption_that_is_killed_at_every_call_is_completed_and_can_be_rolled_back() -> Outcome {
        let scene = Scene::new()?;
        let (cluster, site) = (&scene.cluster, &scene.cluster.site);
        cluster.while_writing(|| {
            scene.configure(&[])?;
            let kills = apply_with_kills(site, Kill::Calls)?;
            assert!(kills >= 8, "it was killed {kills} times");
            site.expect_no_change()?;
            scene.expect_clients_work()?;

            // The previous unit wins the port, as it can at boot after a run of the playbook.
            cluster.run(1, "systemctl stop step-ca-k8s; systemctl enable --quiet --now step-ca")?;
            scene.apply(&[], "step-ca.service of the previous tool is running or enabled")?;
            scene.expect_clients_work()?;

            let unprotect = "deletion_protection = false\ndelete_data = true";
            let ca = format!("active_node = \"1\"\n{unprotect}");
            let members = format!("take_over = true\n{unprotect}");
            scene.apply(
                &[("active_node", ca.as_str()), ("take_over", members.as_str())],
                "deletion_protection",
            )?;
            let destroy = site.destroy()?;
            destroy.expect_ok();
            destroy.expect_output("systemctl enable --now step-ca.service");
            scene.on_all("sha256sum --check --quiet untouched")?;
            cluster.run(1, "systemctl enable --quiet --now step-ca")?;
            until("the previous CA serves", || cluster.run(1, USE_CA).is_ok())
        })?;
        scene.cluster.site.down()
    }

    #[test]
    fn takes_over_the_cluster_and_its_ca_without_changing_a_client() -> Outcome {
        let scene = Scene::new()?;
        let (cluster, site) = (&scene.cluster, &scene.cluster.site);
        scene.configure(&[])?;
        let dependent = "/etc/systemd/system/app.service";
        let unit = r"[Unit]\nRequires=step-ca.service\n[Service]\nExecStart=/bin/sleep infinity\n";
        cluster.run(1, &format!("printf '{unit}' > {dependent}; systemctl start app"))?;
        let plan = site.plan()?;
        assert!(!plan.is_ok(), "{plan}");
        plan.expect_output("app.service would stop with it");
        cluster.run(1, &format!("systemctl stop app; rm {dependent}; systemctl daemon-reload"))?;

        let invocations =
            || scene.on_all("systemctl show --property InvocationID etcd-k8s-$NUMBER");
        let before = invocations()?;
        cluster.while_writing(|| {
            scene.apply(&[], "takes over step-ca.service")?;
            assert_eq!(invocations()?, before, "no member restarts");
            let root = cluster.run(1, "./step certificate fingerprint ca.crt")?;
            assert_eq!(site.state("etcd_step_ca.k8s")?["root_fingerprint"], root.trim());
            scene.expect_clients_work()?;
            // The previous tool's timers renew at the new CA.
            cluster.run(3, "systemctl start step-renew-k8s-server step-renew-k8s-client")?;

            scene.apply(&[CONVERGE], "with one restart")?;
            scene.on_all(
                "systemctl is-active step-renew-k8s-client-previous.timer; systemctl start \
                 step-renew-k8s-client-previous",
            )?;
            scene.apply(&[FINISH], "will switch to certificates")?;
            scene.expect_clients_work()
        })?;

        // The standby had never received the keys from the previous tool.
        let failover = ("active_node", "active_node = \"2\"");
        scene.apply(&[FINISH, failover], "make node 2 the active node")?;
        cluster.run(2, USE_CA)?;
        scene.cluster.site.down()
    }
}
