//! What other tools leave on a host is adopted in place, or refused with the true reason.

use std::error::Error;

use tests::{
    Outcome,
    layouts::{Layout, Unmanaged},
    page::code,
};

const ENABLE_AUTHENTICATION: [&str; 5] = [
    "user add root --new-user-password secret",
    "user grant-role root root",
    "user add app --no-password",
    "user grant-role app root",
    "auth enable",
];

const SCHEDULE: &str = r#"resource "etcd_backup_schedule" "local" {
  name       = "local"
  cluster    = etcd_cluster.etcd.cluster
  recipients = ["age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"]
  directory  = "/var/backups/etcd"
}"#;

/// Clients get a CA of their own, so the member accepts none of its own certificates.
const SEPARATE_CA: &str = r"authority clients
issue app.crt app.key app clientAuth clients
cp clients.crt /etc/pki/etcd
sed -i '/^ETCD_TRUSTED_CA_FILE/s/ca.crt/clients.crt/' /etc/etcd/etcd.conf
systemctl restart etcd";

/// The change to Pigsty's members that the guide describes.
const CLIENT_CERT_AUTH: &str = r"sed -i '/^client-transport-security/a\  client-cert-auth: true' /etc/etcd/etcd.conf
systemctl restart etcd";

const CREDENTIALS: &str = r#"take_over_credentials = { certificate_file = "/root/fixture/app.crt", key_file = "/root/fixture/app.key" }"#;

const GUIDE: &str = "Migrate a cluster by joining it";

const CONVERGE: &str = "converge = \"now\"";

/// A cluster that was adopted with the configuration from discovery.
struct Adopted {
    cluster: Unmanaged,
    configuration: String,
}

impl Adopted {
    /// Adopts a cluster without restarting it. Discovery must have written each of `expected`.
    fn new(cluster: Unmanaged, expected: &[&str]) -> Result<Self, Box<dyn Error>> {
        let configuration = cluster.discover()?;
        expect_all(&configuration, expected);
        let invocation = || cluster.run(1, "systemctl show --value --property InvocationID etcd");
        let before = invocation()?;
        cluster.site.write("main.tf", &configuration)?;
        apply(&cluster)?;
        assert_eq!(invocation()?, before, "the member was restarted");
        Ok(Self { cluster, configuration })
    }

    /// Writes the configuration with `lines` in place of `take_over`.
    fn replace_take_over(&self, lines: &str) -> Outcome {
        let mut all = self.configuration.lines();
        let line = all.find(|line| line.starts_with("  take_over "));
        let text = self.configuration.replace(line.ok_or("take_over")?, lines);
        self.cluster.site.write("main.tf", &text)
    }

    fn add(&self, lines: &str) -> Outcome {
        self.replace_take_over(&format!("take_over = true\n{lines}"))
    }
}

#[track_caller]
fn expect_all(text: &str, expected: &[&str]) {
    let flat = text.split_whitespace().collect::<Vec<_>>().join(" ");
    for words in expected {
        assert!(flat.contains(words), "no {words:?} in {text}");
    }
}

fn apply(cluster: &Unmanaged) -> Outcome {
    cluster.site.apply()?.expect_ok();
    cluster.site.expect_no_change()
}

/// Plans the quickstart with `take_over`, and expects an error that contains each of `expected`.
fn expect_refusal(cluster: &Unmanaged, expected: &[&str]) -> Result<String, Box<dyn Error>> {
    let configuration = cluster.site.with("take_over = true")?;
    cluster.site.write("main.tf", &configuration)?;
    let plan = cluster.site.plan()?;
    assert_eq!(plan.code, 1, "{plan}");
    for words in expected {
        plan.expect_output(words);
    }
    Ok(configuration)
}

mod soak {
    use super::*;

    /// Adopts and converges three members under a writer, and then moves them to the new CA, with
    /// `finally` in place of `take_over`.
    fn take_over(cluster: Unmanaged, losses: &str, finally: &str) -> Outcome {
        let ids = |cluster: &Unmanaged| cluster.etcdctl("member list | cut -d, -f1 | sort");
        let before = ids(&cluster)?;
        assert_eq!(before.lines().count(), 3, "{before}");
        let adopted = Adopted::new(cluster, &[])?;
        let cluster = &adopted.cluster;
        adopted.add(&format!("{CONVERGE}\naccept_losses = [{losses}]"))?;
        cluster.while_writing(|| apply(cluster))?;
        assert_eq!(ids(cluster)?, before);
        for number in 1..=3 {
            cluster.run(number, "! systemctl is-active etcd && ! systemctl is-enabled etcd")?;
        }
        adopted.replace_take_over(finally)?;
        apply(cluster)?;
        let plan = cluster.site.plan()?;
        assert!(!plan.text.contains("lacks permission"), "{plan}");
        assert!(cluster.etcdctl("get key").is_err(), "the old CA is still trusted");
        cluster.run(1, "! ls /etc/etcd/ssl | grep kept")?;
        adopted.cluster.site.down()
    }

    #[test]
    fn kubespray_is_adopted_and_the_rbac_hint_clears_the_warning() -> Outcome {
        let cluster = Unmanaged::start(Layout::KUBESPRAY, 1)?;
        for command in ENABLE_AUTHENTICATION {
            cluster.etcdctl(command)?;
        }
        let expected = ["by Kubespray", "watch-progress-notify-interval", "\"5s\""];
        let cluster = Adopted::new(cluster, &expected)?.cluster;
        let plan = cluster.site.plan()?;
        assert!(!plan.text.contains("Options that change"), "{plan}");
        for command in
            ["user add etcd-member-node1 --no-password", "user grant-role etcd-member-node1 root"]
        {
            plan.expect_output(&format!("`etcdctl {command}`"));
            cluster.etcdctl(command)?;
        }
        let plan = cluster.site.plan()?;
        assert!(plan.is_ok() && !plan.text.contains("lacks permission"), "{plan}");
        cluster.site.down()
    }

    #[test]
    fn the_data_survives_a_purge_of_debians_package() -> Outcome {
        const WARNING: &str = "a purge of the package etcd-server would delete its data";
        for is_mount in [false, true] {
            let cluster = Unmanaged::start(Layout::DEBIAN_TLS, 1)?;
            cluster.etcdctl("put color green")?;
            if is_mount {
                cluster.run(1, "mount --bind /var/lib/etcd /var/lib/etcd")?;
            }
            let adopted = Adopted::new(cluster, &["by the Debian package"])?;
            let cluster = &adopted.cluster;
            assert_eq!(adopted.configuration.contains("/var/lib/etcd-members"), !is_mount);
            let guide = "docs/guides/take-over-an-existing-cluster.md";
            let removal = code(guide, "### Remove Debian's package", "shell")?.concat();
            assert!(cluster.run(1, &removal).is_err(), "the package still runs the member");
            adopted.add(CONVERGE)?;
            apply(cluster)?;
            assert_eq!(cluster.site.plan()?.text.contains(WARNING), is_mount);
            if is_mount {
                cluster.run(1, &removal)?;
                assert!(!cluster.site.plan()?.text.contains(WARNING));
            }
            cluster.run(1, "apt-get purge --yes etcd-server; systemctl restart etcd-etcd-1")?;
            assert_eq!(cluster.etcdctl("get color --print-value-only")?.trim(), "green");
            apply(cluster)?;
            adopted.cluster.site.down()?;
        }
        Ok(())
    }

    #[test]
    fn etcdadm_is_adopted() -> Outcome {
        let adopted = Adopted::new(Unmanaged::start(Layout::ETCDADM, 1)?, &["by etcdadm"])?;
        // The provider links its own binaries there if the names are free.
        adopted.cluster.run(1, "test ! -L /opt/bin/etcd; cmp etcd /opt/bin/etcd")?;
        adopted.cluster.site.down()
    }

    #[test]
    fn pigsty_is_adopted_once_certificates_authenticate() -> Outcome {
        let cluster = Unmanaged::start(Layout::PIGSTY, 1)?;
        for command in ENABLE_AUTHENTICATION {
            cluster.etcdctl(command)?;
        }
        let reason = "authentication is enabled but client-cert-auth is not";
        expect_refusal(&cluster, &[reason, "Patroni"])?;
        expect_all(&cluster.discover()?, &[reason]);
        cluster.run(1, CLIENT_CERT_AUTH)?;
        let expected = ["by Pigsty", "quota_backend_bytes = 8589934592"];
        Adopted::new(cluster, &expected)?.cluster.site.down()
    }

    #[test]
    fn autobase_is_adopted_without_client_cert_auth() -> Outcome {
        let cluster = Unmanaged::start(Layout::AUTOBASE, 1)?;
        let adopted = Adopted::new(cluster, &["by autobase", "heartbeat_interval"])?;
        adopted.cluster.site.down()
    }

    #[test]
    fn kubeasz_is_adopted_and_its_plain_listener_is_a_loss() -> Outcome {
        let cluster = Unmanaged::start(Layout::KUBEASZ, 1)?;
        let adopted = Adopted::new(cluster, &["by kubeasz", "\"10485760\""])?;
        adopted.add(CONVERGE)?;
        let plan = adopted.cluster.site.plan()?;
        plan.expect_output(r#"accept_losses = ["http://127.0.0.1:2379"]"#);
        adopted.cluster.site.down()
    }

    #[test]
    fn a_server_only_certificate_is_adopted_and_its_last_backup_job_needs_a_schedule() -> Outcome {
        let cluster = Unmanaged::start(Layout::RPM, 1)?;
        cluster.run(
            1,
            "install -D /dev/stdin /etc/cron.daily/save <<END\netcdctl snapshot save \
             /srv/etcd.db\nEND",
        )?;
        let adopted = Adopted::new(cluster, &["by the RPM package"])?;
        let (site, warning) = (&adopted.cluster.site, "retire disables the last backup job");
        let retire = r#"retire = ["1: /etc/cron.daily/save"]"#;
        adopted.add(retire)?;
        site.plan()?.expect_output(warning);

        // The first backup of a schedule also shows that the timers have a certificate that the
        // member accepts.
        adopted.add("")?;
        site.write("schedule.tf", SCHEDULE)?;
        site.apply()?.expect_ok();
        adopted.add(retire)?;
        let plan = site.plan()?;
        assert!(plan.code == 2 && !plan.text.contains(warning), "{plan}");
        adopted.cluster.site.down()
    }

    #[test]
    fn credentials_can_be_named() -> Outcome {
        let cluster = Unmanaged::start(Layout::RPM, 1)?;
        cluster.run(1, SEPARATE_CA)?;
        let configuration = expect_refusal(&cluster, &["set take_over_credentials"])?;
        let discovered = cluster.discover()?;
        expect_all(&discovered, &["in take_over_credentials", "resource \"etcd_cluster\""]);
        assert!(!discovered.contains("UnknownIssuer"), "{discovered}");
        let site = &cluster.site;
        let configure = |lines: &str| {
            let text =
                configuration.replace("take_over = true", &format!("take_over = true\n{lines}"));
            site.write("main.tf", &text)
        };
        site.set(&site.quickstart())?;
        configure(CREDENTIALS)?;
        apply(&cluster)?;

        configure(&CREDENTIALS.replace("/root/fixture/app", "/etc/pki/etcd/peer"))?;
        site.plan()?.expect_output("cannot be queried with /etc/pki/etcd/peer.crt");

        configure(&format!("{CREDENTIALS}\n{CONVERGE}"))?;
        apply(&cluster)?;
        cluster.run(1, "systemctl is-active etcd-demo-1")?;
        cluster.etcdctl("put key value")?;
        cluster.site.down()
    }

    #[test]
    fn kubeadm_and_a_package_without_tls_are_refused() -> Outcome {
        for (layout, reason, tool) in [
            (Layout::KUBEADM, "runs as a static pod", "by kubeadm"),
            (Layout::DEBIAN, "without TLS", "by the Debian package"),
        ] {
            let cluster = Unmanaged::start(layout, 1)?;
            expect_refusal(&cluster, &[reason, GUIDE])?;
            let configuration = cluster.discover()?;
            expect_all(&configuration, &[tool, GUIDE]);
            assert!(!configuration.contains("resource \""), "{configuration}");
            cluster.site.down()?;
        }
        Ok(())
    }

    #[test]
    fn kubespray() -> Outcome {
        take_over(Unmanaged::start(Layout::KUBESPRAY, 3)?, "", "")
    }

    #[test]
    fn etcdadm() -> Outcome {
        take_over(Unmanaged::start(Layout::ETCDADM, 3)?, "", "")
    }

    #[test]
    fn pigsty_with_authentication() -> Outcome {
        let cluster = Unmanaged::start(Layout::PIGSTY, 3)?;
        for command in ENABLE_AUTHENTICATION {
            cluster.etcdctl(command)?;
        }
        for number in 1..=3 {
            cluster.run(number, CLIENT_CERT_AUTH)?;
        }
        cluster.await_healthy()?;
        take_over(cluster, "", "admin_user = \"root\"")
    }

    #[test]
    fn data_on_its_own_file_system_needs_data_dir() -> Outcome {
        let cluster = Unmanaged::start(Layout::PIGSTY, 1)?;
        cluster.run(
            1,
            "systemctl stop etcd; mv /data/etcd etcd.data; mount -t tmpfs -o mode=755,size=4g \
             none /data; mv etcd.data /data/etcd; systemctl start etcd",
        )?;
        let configuration = cluster.discover()?;
        cluster.site.write("main.tf", &configuration)?;
        let plan = cluster.site.plan()?;
        assert_eq!(plan.code, 1, "{plan}");
        plan.expect_output("are on different file systems");
        let adopted = Adopted { cluster, configuration };
        adopted.add(&format!("{CONVERGE}\ndata_dir = \"/data/members\""))?;
        apply(&adopted.cluster)?;
        adopted.cluster.run(1, "test -d /data/members/etcd-etcd-1/member")?;
        adopted.cluster.site.down()
    }

    #[test]
    fn autobase() -> Outcome {
        take_over(Unmanaged::start(Layout::AUTOBASE, 3)?, "", "")
    }

    #[test]
    fn kubeasz() -> Outcome {
        take_over(Unmanaged::start(Layout::KUBEASZ, 3)?, r#""http://127.0.0.1:2379""#, "")
    }

    #[test]
    fn rpm_with_a_server_only_certificate() -> Outcome {
        take_over(Unmanaged::start(Layout::RPM, 3)?, "", "")
    }

    /// Each member has a server certificate that etcd serves and rustls rejects: from a CA that it
    /// does not trust itself, self-signed as a CA, and of version 1 without names, over TLS 1.2.
    const ODD_CERTIFICATES: [&str; 3] = [
        "authority servers; issue $tls/server.crt $tls/server.key server serverAuth servers",
        "openssl req -x509 -key $tls/server.key -days 400 -subj /CN=server -out $tls/server.crt",
        "openssl req -new -key $tls/server.key -subj /CN=server | openssl x509 -req -CA ca.crt \
         -CAkey ca.key -days 400 -out $tls/server.crt
         echo ETCD_TLS_MAX_VERSION=TLS1.2 >> /etc/etcd/etcd.conf",
    ];

    #[test]
    fn server_certificates_that_no_root_on_the_host_verifies() -> Outcome {
        let cluster = Unmanaged::start(Layout::RPM, 3)?;
        cluster.etcdctl("put key value")?;
        let replace = |cluster: &Unmanaged| {
            (1..).zip(ODD_CERTIFICATES).try_for_each(|(number, script)| {
                cluster
                    .run(number, &format!("tls=/etc/pki/etcd; {script}; systemctl restart etcd"))
                    .map(drop)
            })
        };
        replace(&cluster)?;
        let adopted = Adopted::new(cluster, &["resource \"etcd_cluster\""])?;
        let cluster = &adopted.cluster;
        cluster.site.write("schedule.tf", SCHEDULE)?;
        apply(cluster)?;
        let back_up =
            |number| cluster.run(number, "/opt/etcd-node/current/etcd-node backup local --now");
        // The previous tool renews the certificates, and no apply has copied them yet.
        replace(cluster)?;
        back_up(1)?;
        adopted.add(&format!("{CONVERGE}\naccept_losses = [\"tls-max-version\"]"))?;
        apply(cluster)?;
        assert_eq!(
            cluster.etcdctl("--insecure-skip-tls-verify get key --print-value-only")?.trim(),
            "value"
        );
        // A host also verifies the members on other hosts.
        cluster.run(2, "systemctl stop etcd-etcd-2")?;
        back_up(2)?;
        cluster.run(2, "systemctl start etcd-etcd-2")?;
        adopted.replace_take_over("")?;
        apply(cluster)?;
        adopted.cluster.site.down()
    }

    #[test]
    fn a_short_rsa_key_is_refused_with_its_cause() -> Outcome {
        let cluster = Unmanaged::start(Layout::RPM, 1)?;
        cluster.run(
            1,
            "cd /etc/pki/etcd; openssl req -x509 -newkey rsa:1024 -nodes -subj /CN=server -keyout \
             server.key -out server.crt
             systemctl restart etcd",
        )?;
        let expected = ["RSA keys need at least 2048 bits", "Migrate with a snapshot"];
        expect_refusal(&cluster, &expected)?;
        expect_all(&cluster.discover()?, &expected);
        cluster.site.down()
    }
}
