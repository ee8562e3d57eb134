//! The everyday commands, without flags, in the directory of a state.

mod bundle;

use std::fs;

use lab::{HostSpec, Release};
use serde_json::Value as Json;
use tests::{Outcome, Site, cluster::until};

const CLI: &str = "terraform-provider-etcd";

/// Runs a command that must succeed, and returns its standard output.
fn output(site: &Site, arguments: &str) -> Result<String, Box<dyn std::error::Error>> {
    site.shell(&format!("{CLI} {arguments} > output.txt"))?.expect_ok();
    Ok(fs::read_to_string(site.directory().join("output.txt"))?)
}

#[test]
fn commands_log_in_as_the_apply_did_also_through_a_bastion() -> Outcome {
    let site = Site::prepared("login", vec![HostSpec::new(Release::Bookworm); 3])?;
    let (hosts, bastion) = site.hosts().split_at(2);
    let mut variables = site.quickstart();
    variables["hosts"] = hosts.iter().map(|host| host.address().to_string()).collect();
    site.set(&variables)?;
    let main = fs::read_to_string(site.directory().join("main.tf"))?;
    let key_file = "private_key_file = var.private_key_file";
    let main = main.replace(
        "  ssh {\n",
        &format!(
            "  ssh {{\n bastion {{\n host = \"{}\"\n {key_file}\n known_hosts_file = \
             var.known_hosts_file\n }}\n",
            bastion[0].address()
        ),
    );
    site.write("main.tf", &main)?;
    site.apply()?.expect_ok();
    let logins =
        || bastion[0].root_text(&["sh", "-c", "journalctl | grep -c 'Accepted publickey'"]);
    let before = logins()?;
    for command in ["status", "usage", "logs", "history /", "etcdctl -- member list"] {
        output(&site, command)?;
    }
    site.shell(&format!("{CLI} doctor"))?.expect_output("has no enabled backup schedule");
    until("the bastion has logged the logins", || logins().is_ok_and(|now| now != before))?;

    // A colleague's login changes nothing until it applies a change.
    site.write("main.tf", &main.replace(key_file, "private_key = file(var.private_key_file)"))?;
    site.expect_no_change()?;
    site.run(&["apply", "-refresh-only", "-auto-approve"])?.expect_ok();
    output(&site, "status")?;
    variables["delete_data"] = false.into();
    site.set(&variables)?;
    site.apply()?.expect_ok();
    let refused = site.shell(&format!("{CLI} status"))?;
    assert_eq!(refused.code, 3, "{refused}");
    refused.expect_output("does not record private_key, so pass --identity");
    output(&site, &format!("status --identity {}", hosts[0].private_key_file().display()))?;
    site.down()
}

#[test]
fn usage_etcdctl_and_logs_work_with_a_dead_host() -> Outcome {
    let site = Site::running("commands")?;
    let member = site.member(2);
    site.hosts()[0].kill()?;
    member.await_leader()?;

    // Arguments and input stay as they are, and so do the output and the exit code.
    let put = format!("printf 'a\\0b\\n' | {CLI} etcdctl -- put '/odd/$(id); --help'");
    site.shell(&put)?.expect_output("OK");
    let value = member.etcdctl(&["get", "/odd/$(id); --help", "--print-value-only", "--hex"])?;
    assert_eq!(value, r"\x61\x00\x62\x0a");
    assert_eq!(output(&site, "etcdctl demo -- get /odd/ --prefix --print-value-only")?, "a\0b\n\n");
    assert!(output(&site, "etcdctl -- get --help")?.contains("--print-value-only"));
    let in_loop = format!("seq 2 | while read -r key; do {CLI} etcdctl -- del $key; done");
    assert_eq!(site.shell(&in_loop)?.text.matches('0').count(), 2);
    let failed = site.shell(&format!("{CLI} etcdctl -- get a b c --prefix"))?;
    assert_eq!(failed.code, 128, "{failed}");
    for refused in ["--user root:planted get a", "snapshot save /root/plain.db"] {
        assert_eq!(site.shell(&format!("{CLI} etcdctl -- {refused}"))?.code, 255);
    }
    let logs = "cat /var/lib/etcd-node/log.jsonl; journalctl -o cat; ls /root";
    let logs = site.hosts()[1..].iter().map(|host| host.root_text(&["sh", "-c", logs]));
    let logs = logs.collect::<Result<String, _>>()?;
    assert!(logs.contains("RunEtcdctl") && !logs.contains("--print-value-only"), "{logs}");
    assert!(!logs.contains("planted") && !logs.contains("plain.db"), "{logs}");

    let large = "v".repeat(100_000);
    for number in 0..40 {
        member.etcdctl(&["put", "/app/state", &large])?;
        member.etcdctl(&["put", &format!("/routes/{number}"), &large[..10_000]])?;
    }
    let mut usage = Json::Null;
    until("the member has written its file", || {
        usage =
            output(&site, "usage --json").map_or_default(|text| text.parse().unwrap_or_default());
        usage["keys"] == 42
    })?;
    let row = |index: usize| {
        let row = &usage["prefixes"][index];
        (row["prefix"].as_str(), row["keys"].as_u64(), row["old_revisions"].as_u64())
    };
    assert_eq!(row(0), (Some("/app/state"), Some(1), Some(39)), "{usage}");
    assert_eq!(row(1), (Some("/routes/"), Some(40), Some(0)), "{usage}");
    assert_eq!(usage["history_bytes"].as_u64().map(|bytes| bytes / 100_000), Some(39));
    let deeper = output(&site, "usage /routes/")?;
    assert!(deeper.contains("(all below /routes/)") && !deeper.contains("vvv"), "{deeper}");

    let logs = site.shell(&format!("{CLI} logs --limit 10000 > logs.txt"))?;
    logs.expect_ok();
    logs.expect_output(&format!("The journal of {} could not be read", site.hosts()[0].address()));
    let logs = fs::read_to_string(site.directory().join("logs.txt"))?;
    assert!(logs.contains("etcd-demo-2") && logs.contains("etcd-demo-3"), "{logs}");
    assert!(logs.lines().map(|line| line.split(' ').next()).is_sorted(), "{logs}");
    let one = output(&site, "logs --node 3 --limit 5")?;
    let host = site.hosts()[2].address().to_string();
    assert_eq!(one.lines().map(|line| line.contains(&host)).collect::<Vec<_>>(), [true; 5]);

    // The dead host has the active CA, which the members cannot reach either.
    let status = site.shell(&format!("{CLI} status --json > status.json"))?;
    assert_eq!(status.code, 2, "{status}");
    let status: Json = fs::read_to_string(site.directory().join("status.json"))?.parse()?;
    let problem = &status["authorities"][0]["problems"][0];
    assert_eq!([&problem["kind"], &problem["action"]["type"]], ["ca_host_down", "check_host"]);
    site.down()
}
