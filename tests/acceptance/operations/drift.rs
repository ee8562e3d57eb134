//! Manual changes to hosts are reported as drift, planned, and repaired in place.

use lab::{Host, HostSpec, Release};
use serde_json::json;
use tests::{Outcome, Run, Site, cluster::until, page::demo_code};

mod units;

const CLUSTER: &str = "etcd_cluster.demo";

/// One manual change on the second host, and what the plan must report.
struct Case {
    script: &'static str,
    messages: &'static [&'static str],
}

const CASES: [Case; 22] = [
    Case {
        script: "sed -i 's/heartbeat-interval: 250/heartbeat-interval: 300/' \
                 /etc/etcd/etcd-demo-2-conf.yaml",
        messages: &["heartbeat-interval is 300, expected 250"],
    },
    Case {
        script: "sed -i 's/heartbeat-interval: 250/heartbeat-interval: 300/' \
                 /etc/etcd/etcd-demo-2-conf.yaml && systemctl restart etcd-demo-2",
        messages: &["heartbeat-interval is 300, expected 250", "restart node 2; "],
    },
    Case {
        script: "echo '# mine' >> /etc/systemd/system/etcd-demo-2.service && systemctl \
                 daemon-reload",
        messages: &["/etc/systemd/system/etcd-demo-2.service was edited"],
    },
    Case {
        script: "systemctl stop etcd-demo-2",
        messages: &["unit etcd-demo-2.service is stopped", "start node 2"],
    },
    Case {
        script: "systemctl disable --now etcd-demo-2",
        messages: &["unit etcd-demo-2.service is disabled", "unit etcd-demo-2.service is stopped"],
    },
    Case {
        script: "systemctl disable --now step-renew-demo-server.timer",
        messages: &["timer step-renew-demo-server.timer is stopped"],
    },
    Case {
        script: "printf x >> /opt/etcd/3.7.5/etcdctl",
        messages: &["/opt/etcd/3.7.5/etcdctl differs from the binary that was installed"],
    },
    Case {
        script: "cp /opt/etcd/3.7.5/etcd /root/other && printf x >> /root/other && mv \
                 /root/other /opt/etcd/3.7.5/etcd && systemctl restart etcd-demo-2",
        messages: &[
            "/opt/etcd/3.7.5/etcd differs from the binary that was installed",
            "etcd-demo-2.service is not running the installed binary",
            "restart node 2; ",
        ],
    },
    Case {
        script: "rm /etc/etcd/ssl/etcd-demo-2-client.crt",
        messages: &["client certificate is missing"],
    },
    Case {
        script: "chmod 0644 /etc/etcd/ssl/etcd-demo-2-peer.key",
        messages: &["etcd-demo-2-peer.key has mode 0644"],
    },
    Case {
        script: "rm /etc/etcd/issuers/main.json",
        messages: &["/etc/etcd/issuers/main.json is missing"],
    },
    Case {
        script: "cd /etc/etcd/ssl && for role in server peer; do /opt/bin/step certificate create \
                 demo.$role.etcd.internal /tmp/foreign.crt --key etcd-demo-2-$role.key --profile \
                 self-signed --subtle --force --san demo.$role.etcd.internal && cat \
                 /tmp/foreign.crt > etcd-demo-2-$role.crt; done",
        messages: &[
            "etcd-demo-2-server.crt was not issued by main",
            "etcd-demo-2-peer.crt was not issued by main",
            "issue the server certificate of node 2",
        ],
    },
    Case {
        script: "cd /etc/etcd/ssl && chmod 0600 main-root_ca.crt && chown nobody main-root_ca.crt",
        messages: &["main-root_ca.crt has mode 0600 and owner nobody, expected 0644 and root"],
    },
    Case {
        script: "chmod 0 /etc/etcd/ssl/etcd-demo-2-server.crt /etc/etcd/issuers/main.json",
        messages: &["etcd-demo-2-server.crt has mode 0000", "main.json has mode 0000"],
    },
    Case {
        script: "chgrp root /etc/etcd/etcd-demo-2-conf.yaml",
        messages: &["etcd-demo-2-conf.yaml has group root, expected etcd"],
    },
    Case {
        script: "rm -rf /opt/etcd-node",
        messages: &["which renews certificates, is missing", "prepare the host of node 2"],
    },
    Case {
        script: "rm /opt/bin/etcd-3.7.5 && chmod 0700 /opt/bin",
        messages: &["/opt/bin/etcd-3.7.5 is missing", "/opt/bin has mode 0700"],
    },
    Case {
        script: "ln -sfn /bin/true /opt/bin/etcd-3.7.5",
        messages: &["/opt/bin/etcd-3.7.5 does not point to /opt/etcd/3.7.5/etcd"],
    },
    // As after a restore by root.
    Case {
        script: "systemctl stop etcd-demo-2 && \
                 chown -R root:root /var/lib/etcd-members/etcd-demo-2",
        messages: &[
            "/var/lib/etcd-members/etcd-demo-2 has mode 0700 and owner root, \
             expected 0700 and etcd",
            "start node 2",
        ],
    },
    Case {
        script: "chown root:root /var/lib/etcd-members/etcd-demo-2/member/wal && \
                 systemctl kill -s KILL etcd-demo-2",
        messages: &["/var/lib/etcd-members/etcd-demo-2/member/wal is not owned by etcd"],
    },
    // It causes a crash only at the next start. Until then this is the only sign.
    Case {
        script: "chmod 0 /opt/etcd/3.7.5/etcd && chmod 0700 /opt/etcd /etc/etcd /etc/etcd/ssl && \
                 chown nobody /var/lib/etcd-members",
        messages: &[
            "/opt/etcd/3.7.5/etcd has mode 0000 and owner root, expected 0755 and root",
            "/opt/etcd has mode 0700",
            "/etc/etcd has mode 0700",
            "/etc/etcd/ssl has mode 0700",
            "/var/lib/etcd-members has mode 0711 and owner nobody",
        ],
    },
    Case {
        script: "chmod 0 /opt/etcd/3.7.5/etcd && chmod 0700 /etc/etcd && systemctl kill -s KILL \
                 etcd-demo-2",
        messages: &["/opt/etcd/3.7.5/etcd has mode 0000", "/etc/etcd has mode 0700"],
    },
];

fn pid(host: &Host, key: &str) -> Result<String, Box<dyn std::error::Error>> {
    Ok(host.root_text(&["systemctl", "show", "-P", "MainPID", &format!("etcd-demo-{key}")])?)
}

/// Issues a backdated certificate. `$1` is the role, and the other arguments are names.
const LONG_AGO: &str = r#"
cd /etc/etcd/ssl
role=$1
shift
# Its timer has not run since.
systemctl stop step-renew-demo-$role.timer
for name in "$@"; do names="$names --san $name"; done
/opt/bin/step certificate create demo.$role.etcd.internal /root/late.crt $names \
  --key etcd-demo-1-$role.key --force --bundle --not-before=-17000h --not-after=520h \
  --ca /etc/step-ca/certs/intermediate_ca.crt --ca-key /etc/step-ca/secrets/intermediate_ca_key \
  --ca-password-file /etc/step-ca/secrets/intermediate_password
cat /root/late.crt > etcd-demo-1-$role.crt
"#;

#[test]
fn an_overdue_certificate_is_reported_and_reissued() -> Outcome {
    let site = Site::prepared("late", vec![HostSpec::new(Release::Bookworm)])?.with_helper()?;
    site.apply()?.expect_ok();
    let host = &site.hosts()[0];
    let address = host.address().to_string();
    let state = site.state(CLUSTER)?;
    let scope = state["certificate_scope"].as_str().ok_or("a scope")?;
    let [client, peer] =
        ["client", "peer"].map(|role| format!("{scope}.demo.{role}.etcd.internal"));
    let client = ["client", &client];
    let peer = ["peer", &peer, "etcd-demo-1", &address];
    for arguments in [&client[..], &peer] {
        host.root_text(&[&["sh", "-ec", LONG_AGO, "sh"], arguments].concat())?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 2, "{plan}");
        let role = arguments[0];
        plan.expect_output(&format!(
            "node 1 ({address}): renewal of the {role} certificate is overdue"
        ));
        plan.expect_output(&format!("issue the {role} certificate of node 1"));
        site.apply()?.expect_ok();
        assert_eq!(site.state(CLUSTER)?["status"], "ready");
        site.expect_no_change()?;
    }
    site.down()
}

/// The command that an error suggests, up to the end of its paragraph.
pub(crate) fn command(run: &Run, start: &str) -> String {
    let text: Vec<&str> = run.text.lines().map(unframed).collect();
    let first = text.iter().position(|line| line.contains(start));
    let first = first.unwrap_or_else(|| panic!("no command {start:?} in {run}"));
    let lines = text[first..].iter().take_while(|line| !line.is_empty());
    lines.copied().collect::<Vec<_>>().join(" ")
}

/// A line of a diagnostic without the frame that the CLI draws.
fn unframed(line: &str) -> &str {
    line.trim_start_matches(['│', '╵', '╷']).trim()
}

#[test]
fn a_change_of_tuning_rolls_through_one_member_at_a_time() -> Outcome {
    let hosts = vec![HostSpec::new(Release::Bookworm); 3];
    let site = Site::prepared_with_default_versions("rolling", hosts)?.with_helper()?;
    site.apply()?.expect_ok();
    site.write("main.tf", &site.with("snapshot_count = 20000")?)?;
    let plan = site.plan()?;
    assert_eq!(plan.code, 2, "{plan}");
    plan.expect_output("restart nodes 1, 2, 3 one at a time (the leader last); ");
    // The README shows this plan for a cluster named k8s.
    let readme = demo_code("README.md", "## Example", "text")?;
    let words = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
    let printed: Vec<String> = plan.text.lines().map(words).collect();
    for line in readme[0].lines().filter(|line| line.trim() != "...") {
        assert!(printed.contains(&words(line)), "{line:?} is not in {plan}");
    }
    let status: Vec<String> = site.tool(&["status"])?.text.lines().map(words).collect();
    for heading in readme[1].lines().filter(|line| line.starts_with("HEALTH")) {
        assert!(status.contains(&words(heading)), "{heading:?} is not in {status:?}");
    }
    assert_eq!(plan.text.matches("one at a time").count(), 1, "{plan}");
    assert!(!plan.text.contains("Warning"), "{plan}");
    assert!(plan.text.lines().count() <= 40, "{plan}");
    let mut apply = site.command(&["apply", "-auto-approve", "-no-color"])?;
    let applied = Run::from(apply.env("TF_LOG_PROVIDER", "info").output()?);
    applied.expect_ok();
    for node in 1..=3 {
        let step = format!(": etcd_cluster demo: restart node {node}: done in ");
        assert_eq!(applied.text.matches(&step).count(), 1, "{applied}");
    }
    assert!(!applied.text.contains("tf_req_id"), "{applied}");
    site.expect_no_change()?;
    let conf = site.hosts()[1].root_text(&["cat", "/etc/etcd/etcd-demo-2-conf.yaml"])?;
    assert!(conf.contains("snapshot-count: 20000"), "{conf}");
    site.down()
}

mod soak {
    use super::*;

    #[test]
    fn manual_changes_are_reported_and_repaired() -> Outcome {
        let site = Site::running("drift")?;
        let [first, second, third] = site.hosts() else {
            return Err("three hosts".into());
        };
        let others = [pid(first, "1")?, pid(third, "3")?];
        for Case { script, messages } in CASES {
            second.root_text(&["sh", "-ec", script])?;
            let plan = site.plan()?;
            assert_eq!(plan.code, 2, "after `{script}`: {plan}");
            plan.expect_output("node 2 (");
            for words in messages {
                plan.expect_output(words);
            }
            site.apply()?.expect_ok();
            assert_eq!(site.state(CLUSTER)?["status"], "ready", "after `{script}`");
            site.expect_no_change()?;
            // No other member was touched.
            assert_eq!([pid(first, "1")?, pid(third, "3")?], others, "after `{script}`");
        }
        site.down()
    }

    #[test]
    fn unrepairable_drift_is_reported_and_left_alone() -> Outcome {
        let site = Site::running("left")?;
        let second = &site.hosts()[1];
        // Drop-ins belong to the operator: a resource limit is not drift, but another binary is.
        let directory = "/etc/systemd/system/etcd-demo-2.service.d";
        let drop_in = |line: &str| {
            let script = format!(
                "mkdir -p {directory} && printf '[Service]\\n{line}\\n' > {directory}/mine.conf \
                 && systemctl daemon-reload"
            );
            second.root_text(&["sh", "-ec", &script])
        };
        drop_in("LimitNPROC=5000")?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 0, "{plan}");
        assert!(!plan.text.contains("mine.conf"), "{plan}");
        drop_in("ExecStart=\\nExecStart=/bin/sleep 1000")?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 0, "no apply repairs it: {plan}");
        plan.expect_output("etcd-demo-2.service on");
        plan.expect_output("a drop-in overrides");
        plan.expect_output("/etc/systemd/system/etcd-demo-2.service.d/mine.conf");
        let script = format!("rm -r {directory} && systemctl daemon-reload");
        second.root_text(&["sh", "-ec", &script])?;
        site.expect_no_change()?;
        // A ledger has a copy.
        for script in [
            "rm /var/lib/etcd-node/ledger.json",
            "truncate --size=0 /var/lib/etcd-node/ledger.json",
        ] {
            second.root_text(&["sh", "-ec", script])?;
            site.plan()?.expect_output("ledger.json is missing or damaged");
        }
        site.apply()?.expect_ok();
        site.expect_no_change()?;
        second.root_text(&[
            "cmp",
            "/var/lib/etcd-node/ledger.json",
            "/etc/etcd-node/ledger.json",
        ])?;
        // Without either, the host is not touched, and the remedy is reported once.
        let before = pid(second, "2")?;
        let script = "mkdir /root/kept && mv /etc/etcd-node/ledger.json /root/kept/copy && cp -a \
                      /var/lib/etcd-node/ledger.json /root/kept/ && : > \
                      /var/lib/etcd-node/ledger.json";
        second.root_text(&["sh", "-ec", script])?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 1, "{plan}");
        plan.expect_output("/var/lib/etcd-node/ledger.json cannot be parsed");
        second.root_text(&["rm", "/var/lib/etcd-node/ledger.json"])?;
        for run in [site.plan()?, site.apply()?] {
            assert_eq!(run.code, 1, "{run}");
            run.expect_output("is missing from the ledger on");
            run.expect_output("from a backup (its second copy is");
        }
        // A removal would leave the member running and release files that other resources on the
        // host need.
        let destroy = site.run(&["destroy", "-refresh=false", "-auto-approve", "-no-color"])?;
        assert_ne!(destroy.code, 0, "{destroy}");
        destroy.expect_output("is missing from the ledger on");
        assert_eq!(pid(second, "2")?, before);
        second.root_text(&["mv", "/root/kept/ledger.json", "/var/lib/etcd-node/"])?;
        // Destroy removes the outputs from the state first.
        site.apply()?.expect_ok();
        assert_eq!(pid(second, "2")?, before);
        site.expect_no_change()?;
        site.down()
    }

    #[test]
    fn manual_changes_to_a_ca_are_reported_and_repaired() -> Outcome {
        const CA: &str = "etcd_step_ca.main";
        let site = Site::running("authority")?;
        let host = &site.hosts()[0];
        for (script, messages) in [
            ("systemctl disable --now step-ca", &["unit step-ca.service is stopped"][..]),
            (
                "echo '# mine' >> /etc/systemd/system/step-ca.service && systemctl daemon-reload",
                &["/etc/systemd/system/step-ca.service was edited"],
            ),
            (
                "sed -i 's/17520h/8760h/' /etc/step-ca/config/ca.json",
                &["/etc/step-ca/config/ca.json was edited"],
            ),
            (
                "chmod 0644 /etc/step-ca/secrets/root_ca_key && chmod 0755 /etc/step-ca/secrets \
                 && chown nobody /etc/step-ca/certs",
                &[
                    "/etc/step-ca/secrets has the wrong owner or an unsafe mode",
                    "/etc/step-ca/secrets/root_ca_key has the wrong owner",
                    "/etc/step-ca/certs has the wrong owner",
                ],
            ),
            (
                "rm /opt/bin/step-ca && systemctl kill -s KILL step-ca",
                &["/opt/bin/step-ca is missing"],
            ),
            (
                "chmod 0600 /opt/step-ca/*/step-ca",
                &["/step-ca has mode 0600 and owner root, expected 0755 and root"],
            ),
            (
                "rm /etc/step-ca/secrets/provisioner_key",
                &["/etc/step-ca/secrets/provisioner_key is missing"],
            ),
            // The key of the root may be kept elsewhere.
            (
                "mv /etc/step-ca/secrets/root_ca_key /root/ && sed -i 's/17520h/8760h/' \
                 /etc/step-ca/config/ca.json",
                &["/etc/step-ca/config/ca.json was edited"],
            ),
        ] {
            host.root_text(&["sh", "-ec", script])?;
            let plan = site.plan()?;
            assert_eq!(plan.code, 2, "after `{script}`: {plan}");
            for words in messages {
                plan.expect_output(words);
            }
            site.apply()?.expect_ok();
            assert_eq!(site.state(CA)?["status"], "ready", "after `{script}`");
            site.expect_no_change()?;
        }
        // The new provisioner signs.
        site.hosts()[1].root_text(&["rm", "/etc/etcd/ssl/etcd-demo-2-client.crt"])?;
        site.apply()?.expect_ok();
        // It refuses the other certificates' credentials, which their timers find out.
        let renew = "/opt/etcd-node/current/etcd-node renew --issuer /etc/etcd/issuers/main.json \
                     --certificate /etc/etcd/ssl/etcd-demo-2-peer.crt --key \
                     /etc/etcd/ssl/etcd-demo-2-peer.key";
        let on_member = |script: &str| site.hosts()[1].root_text(&["sh", "-ec", script]);
        on_member("find /var/lib/etcd-node -name '*proof.json' -delete")?;
        property::assert_error(on_member(renew), "401 Unauthorized");
        site.apply()?.expect_output("issue the peer certificate of node 2");
        on_member(&format!("{renew} --force"))?;
        // So does a renewal that is due.
        let due = format!("{} --force", renew.replace("peer", "server"));
        property::assert_error(on_member(&due), "401 Unauthorized");
        site.apply()?.expect_output("issue the server certificate of node 2");
        on_member(&due)?;
        // It is retried for a minute, not for the timeout of the whole change.
        let good = std::fs::read_to_string(site.directory().join("main.tf"))?;
        host.root_text(&["sh", "-ec", "mv /opt/bin/step-ca /root/link; systemctl stop step-ca"])?;
        let changed = site.with("server_sans         = [\"etcd.example\"]")?;
        site.write("main.tf", &changed)?;
        let apply = site.run(&["apply", "-refresh=false", "-auto-approve", "-no-color"])?;
        assert_eq!(apply.code, 1, "{apply}");
        apply.expect_output(&format!("CA main on {}", host.address()));
        host.root_text(&["mv", "/root/link", "/opt/bin/step-ca"])?;
        site.write("main.tf", &good)?;
        site.apply()?.expect_ok();
        site.expect_no_change()?;
        // An irreplaceable file is reported while step-ca still has it in memory.
        let key = "/etc/step-ca/secrets/intermediate_ca_key";
        host.root_text(&["mv", key, "/root/kept"])?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 2, "{plan}");
        plan.expect_output(&format!("{key} is missing"));
        plan.expect_output("and /etc/etcd-node from a backup");
        let apply = site.apply()?;
        assert_eq!(apply.code, 1, "{apply}");
        apply.expect_output("and /etc/etcd-node from a backup");
        host.root_text(&["mv", "/root/kept", key])?;
        site.apply()?.expect_ok();
        assert_eq!(site.state(CA)?["status"], "ready");
        site.expect_no_change()?;
        site.down()
    }

    #[test]
    fn a_member_with_a_missing_or_outdated_ledger_is_recoverable() -> Outcome {
        let site = Site::running("ledger")?;
        let third = &site.hosts()[2];
        site.member(1).etcdctl(&["put", "key", "value"])?;
        let run = |command: &str| third.root_text(&["sh", "-ec", command]);
        let back = || -> Outcome {
            assert_eq!(site.plan()?.code, 2);
            site.apply()?.expect_ok();
            assert_eq!(site.state(CLUSTER)?["status"], "ready");
            site.expect_no_change()?;
            let text = site.member(3).etcdctl(&["get", "key"])?;
            assert!(text.contains("value"), "{text}");
            Ok(())
        };
        // The ledger and its copy are lost and there is no backup. The error names the command to
        // run.
        run("rm /var/lib/etcd-node/ledger.json /etc/etcd-node/ledger.json")?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 1, "{plan}");
        run(&command(&plan, "systemctl disable --now "))?;
        back()?;
        // The same applies to a ledger of an earlier cluster with this name.
        run("sed -i 's/\"id\": *\"[0-9a-f]*\"/\"id\": \"00000000deadbeef\"/' \
             /var/lib/etcd-node/ledger.json /etc/etcd-node/ledger.json")?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 1, "{plan}");
        plan.expect_output("Another cluster demo is on");
        let leave = command(&plan, "sudo /opt/etcd-node/current/etcd-node leave ");
        run(leave.trim_prefix("sudo "))?;
        back()?;
        site.down()
    }

    #[test]
    fn a_host_that_is_down_is_a_warning_and_no_drift() -> Outcome {
        let site = Site::running("down")?;
        site.hosts()[2].kill()?;
        // It may have been the leader.
        for member in [1, 2].map(|number| site.member(number)) {
            member.await_leader()?;
        }
        // With a strict postcondition, the plan reports it.
        let plan = site.plan()?;
        assert_eq!(plan.code, 1, "{plan}");
        plan.expect_output("etcd cluster demo: 2 of 3 members healthy; node 3 (");
        let with = std::fs::read_to_string(site.directory().join("main.tf"))?;
        let without = with.replace("self.status == \"ready\"", "self.status != \"\"");
        site.write("main.tf", &without)?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 0, "a host that is down is no change: {plan}");
        plan.expect_output("served with 2 of 3 members, and tolerated no further failure");
        // Changes to that host are deferred, and no apply reports them as done.
        let changed = site.with("server_sans         = [\"etcd.example\"]")?;
        site.write("main.tf", &changed)?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 2, "{plan}");
        let apply = site.apply()?;
        assert_eq!(apply.code, 1, "{apply}");
        for run in [plan, apply] {
            run.expect_output("could not be observed, so its changes are still pending");
        }
        let sans = &site.state(CLUSTER)?["server_sans"];
        assert_ne!(*sans, json!(["etcd.example"]), "it is not in the state");
        site.write("main.tf", &with)?;
        // The others are still repaired.
        site.hosts()[1].root_text(&[
            "systemctl",
            "disable",
            "--now",
            "step-renew-demo-peer.timer",
        ])?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 2, "{plan}");
        let apply = site.apply()?;
        apply.expect_output("members healthy; node 3 (");
        let timer =
            site.hosts()[1].root_text(&["systemctl", "is-active", "step-renew-demo-peer.timer"])?;
        assert_eq!(timer, "active");
        site.hosts()[2].boot()?;
        let member = site.member(3);
        until("the member responds again", || member.etcdctl(&["endpoint", "health"]).is_ok())?;
        site.apply()?.expect_ok();
        assert_eq!(site.state(CLUSTER)?["status"], "ready");
        site.expect_no_change()?;
        site.down()
    }

    #[test]
    fn changes_with_missing_prerequisites_are_refused_at_plan() -> Outcome {
        let site = Site::running("refused")?;
        let text = std::fs::read_to_string(site.directory().join("main.tf"))?;
        let value = "x".repeat(100_000);
        for number in 0..20 {
            let key = format!("key{number}");
            site.member(1).etcdctl(&["put", &key, &value])?;
        }
        site.write("main.tf", &site.with("quota_backend_bytes = 1048576")?)?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 1, "{plan}");
        plan.expect_output("Database exceeds the new quota");
        site.write("main.tf", &text)?;
        let mut variables = site.quickstart();
        let hosts = variables["hosts"].clone();
        variables["hosts"] = json!([hosts[0], hosts[2], hosts[1]]);
        site.set(&variables)?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 1, "{plan}");
        plan.expect_output("2 members would be replaced at once");
        site.set(&site.quickstart())?;
        site.expect_no_change()?;
        site.down()
    }
}
