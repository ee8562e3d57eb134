//! CA rotation after the CA's keys are permanently lost, while clients write.

use std::{
    fs,
    io::{self, Write as _},
    path::Path,
    process::Command,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::Instant,
};

use lab::{
    Host, HostSpec, Release,
    bucket::{self, Bucket},
};
use tests::{
    Outcome, Site,
    cluster::until,
    page::{code, demo_code},
};

use crate::{
    backups::Age,
    pki::renewal::{expire, renew_under_same_number},
};

const GUIDE: &str = "docs/guides/when-hosts-die.md";

/// A cluster on all hosts, under a CA on the one with this number.
fn under(site: &Site, ca: &str, number: usize) -> String {
    let node = |(key, host): (usize, &Host)| {
        let address = host.address();
        format!("\"{key}\" = {{ host = \"{address}\" }}")
    };
    let nodes: Vec<String> = (1..).zip(site.hosts()).map(node).collect();
    format!(
        r#"{}
resource "etcd_step_ca" "{ca}" {{
  name                = "{ca}"
  nodes               = {{ {} }}
  active_node         = "{number}"
  deletion_protection = false
  delete_data         = true
}}
resource "etcd_cluster" "demo" {{
  name                = "demo"
  issuer              = etcd_step_ca.{ca}.issuer
  nodes               = {{ {} }}
  deletion_protection = false
  delete_data         = true
}}
"#,
        site.head(),
        nodes[number - 1],
        nodes.join(", ")
    )
}

/// The response of a host's member to one client.
fn ask(
    site: &Site,
    number: usize,
    arguments: &[&str],
) -> Result<String, Box<dyn std::error::Error>> {
    let stem = format!("/etc/etcd/ssl/etcd-demo-{number}-client");
    let (certificate, key) = (format!("{stem}.crt"), format!("{stem}.key"));
    let mut argv = vec!["/opt/bin/etcdctl", "--endpoints", "https://127.0.0.1:2379"];
    argv.extend(["--cacert", "/etc/etcd/ssl/root_ca.crt"]);
    argv.extend(["--cert", &certificate, "--key", &key]);
    argv.extend(arguments);
    Ok(site.hosts()[number - 1].root_text(&argv)?)
}

/// Three members under a CA whose keys are permanently lost.
fn without_ca(
    name: &str,
    before: impl FnOnce(&Site) -> Outcome,
) -> Result<Site, Box<dyn std::error::Error>> {
    let site = Site::new(name, vec![HostSpec::new(Release::Bookworm); 3])?.with_helper()?;
    site.write("main.tf", &under(&site, "main", 1))?;
    site.init()?;
    site.apply()?.expect_ok();
    ask(&site, 2, &["put", "key", "kept"])?;
    before(&site)?;
    site.hosts()[0].root_text(&["sh", "-ec", "systemctl stop step-ca; rm -r /etc/step-ca"])?;
    site.run(&["state", "rm", "etcd_step_ca.main"])?.expect_ok();
    site.write("main.tf", &under(&site, "next", 2))?;
    Ok(site)
}

#[test]
fn a_ca_is_restored_on_another_host_from_its_backup() -> Outcome {
    restore_ca_backup("saved-ca", |site, ca, _| {
        site.write("main.tf", ca)?;
        site.run(&["state", "rm", "etcd_backup_schedule.ca"])?.expect_ok();
        site.apply()?.expect_ok();
        Ok(())
    })
}

/// Loses a CA, and unpacks its backup on the second host. `apply` gets the CA with that host as
/// active node, and its schedule.
fn restore_ca_backup(name: &str, apply: impl FnOnce(&Site, &str, &str) -> Outcome) -> Outcome {
    let site = Site::new(name, vec![HostSpec::new(Release::Bookworm); 2])?.with_helper()?;
    let [first, second] = site.hosts() else {
        return Err("two hosts".into());
    };
    let network = site.lab.network().ok_or("a network")?;
    let bucket = Bucket::start_at(network.gateway(lab::Family::V4))?;
    let age = Age::new(site.directory())?;
    let ca = |nodes: &str, active: &str| {
        format!(
            r#"{}
resource "etcd_step_ca" "main" {{
  name                = "main"
  nodes               = {{ {nodes} }}
  active_node         = "{active}"
  deletion_protection = false
}}
"#,
            site.head()
        )
    };
    let node = |key: &str, host: &Host| format!("\"{key}\" = {{ host = \"{}\" }}", host.address());
    let schedule = format!(
        r#"
resource "etcd_backup_schedule" "ca" {{
  name                = "ca"
  issuer              = etcd_step_ca.main.issuer
  recipients          = ["{}"]
  directory           = "/srv/backups"
  secrets_version     = 1
  deletion_protection = false

  s3 {{
    bucket            = "{}"
    endpoint          = "{}"
    access_key_id     = "{}"
    secret_access_key = "{}"
  }}

  rehearsal {{
    node     = "1"
    identity = file("identity.txt")
  }}
}}
"#,
        age.recipient,
        bucket.name(),
        bucket.endpoint(),
        bucket::KEY,
        bucket::SECRET,
    );
    site.write("main.tf", &format!("{}{schedule}", ca(&node("1", first), "1")))?;
    site.init()?;
    site.apply()?.expect_ok();
    site.expect_no_change()?;
    let root = site.state("etcd_step_ca.main")?["root_fingerprint"].clone();
    let run = ["/opt/etcd-node/current/etcd-node", "backup", "ca"];
    let again = first.root_text(&run)?;
    assert!(again.contains("the CA is unchanged since"), "{again}");
    // The restored CA can sign.
    let rehearse = ["/opt/etcd-node/current/etcd-node", "rehearse", "ca"];
    let rehearsed = first.root_text(&rehearse)?;
    assert!(rehearsed.contains("its keys can sign and chain to the root"), "{rehearsed}");
    let saved = first.root_text(&["sh", "-c", "ls /srv/backups/ca-main/*/*/*.db.age"])?;
    assert_eq!(saved.lines().count(), 1, "{saved}");
    let saved = Path::new(saved.trim());
    let name = saved.file_name().ok_or("a name")?;
    fs::copy(first.root_directory().join(saved.strip_prefix("/")?), site.directory().join(name))?;
    // The backup does not know this cluster.
    let cluster = format!(
        r#"
resource "etcd_cluster" "late" {{
  name                 = "late"
  issuer               = etcd_step_ca.main.issuer
  nodes                = {{ {} }}
  certificate_lifetime = "1h"
}}
"#,
        node("2", second)
    );
    site.write("late.tf", &cluster)?;
    site.apply()?.expect_ok();
    first.kill()?;

    // Follows the guide.
    let started = Instant::now();
    let command = code(GUIDE, "### Restore the CA from a backup", "shell")?.concat();
    let login = format!(
        "ssh -i {} -o UserKnownHostsFile={} {}@{}",
        second.private_key_file().display(),
        second.known_hosts_file().display(),
        second.user(),
        second.address()
    );
    let command = command.replace("ssh root@10.0.1.12", &login);
    let path = format!("{}:/usr/bin:/bin", age.programs.display());
    let done = Command::new("/bin/sh")
        .args(["-ec", &command])
        .current_dir(site.directory())
        .env("PATH", path)
        .output()?;
    assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
    let nodes = format!("{}, {}", node("1", first), node("2", second));
    apply(&site, &ca(&nodes, "2"), &schedule)?;
    let _ = writeln!(io::stderr(), "the CA is back after {:?}", started.elapsed());
    let state = site.state("etcd_step_ca.main")?;
    assert_eq!((&state["root_fingerprint"], state["status"].as_str()), (&root, Some("ready")));
    let register = second.root_text(&["cat", "/etc/step-ca/consumers.json"])?;
    let register: serde_json::Value = serde_json::from_str(&register)?;
    assert_eq!(register["consumers"]["late"], site.state("etcd_cluster.late")?["id"]);
    renew_under_same_number(second, "step-renew-late-peer", "/etc/etcd/ssl/etcd-late-2-peer.crt")?;
    site.down()
}

mod soak {
    use super::*;

    #[test]
    fn a_restored_ca_is_backed_up_again() -> Outcome {
        restore_ca_backup("saved-again", |site, ca, schedule| {
            let text = format!("{ca}{schedule}");
            site.write("main.tf", &text)?;
            site.run(&["apply", "-auto-approve", "-no-color", "-target=etcd_step_ca.main"])?
                .expect_ok();
            let lost = format!("\"1\" = {{ host = \"{}\" }}, ", site.hosts()[0].address());
            let text = text.replace(&lost, "").replace("node     = \"1\"", "node = \"2\"");
            site.write("main.tf", &text)?;
            site.apply()?.expect_ok();
            site.hosts()[1].root_text(&["sh", "-c", "ls /srv/backups/ca-main/*/*/*.db.age"])?;
            site.expect_no_change()
        })
    }

    #[test]
    fn rotates_the_ca_without_a_dead_host_that_rejoins_later() -> Outcome {
        let site = without_ca("lost-both", |site| {
            site.hosts()[2].kill()?;
            until("the others have a leader", || ask(site, 1, &["get", "key"]).is_ok())
        })?;
        let plan = site.plan()?;
        plan.expect_output("which is unreachable: it gets certificates from next when it is back");
        plan.expect_output(
            "2 one at a time (the leader last); the cluster is unavailable meanwhile",
        );
        site.apply()?.expect_ok();
        assert!(ask(&site, 1, &["get", "key"])?.contains("kept"));
        site.expect_no_change()?;

        site.hosts()[2].boot()?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 2, "{plan}");
        site.apply()?.expect_ok();
        assert!(ask(&site, 3, &["get", "key"])?.contains("kept"));
        ask(&site, 3, &["endpoint", "health", "--cluster"])?;
        site.expect_no_change()?;

        // Both can be destroyed together, in any way. The CA alone cannot.
        let destroy = ["plan", "-destroy", "-no-color"];
        site.run(&destroy)?.expect_ok();
        site.write("main.tf", &site.head())?;
        assert_eq!(site.plan()?.code, 2);
        site.run(&["state", "rm", "etcd_cluster.demo"])?.expect_ok();
        let refused = site.run(&destroy)?;
        assert_eq!(refused.code, 1, "{refused}");
        refused.expect_output("CA next still serves demo");
        site.down()
    }

    #[test]
    fn rotates_the_ca_of_a_cluster_with_expired_certificates() -> Outcome {
        let site = without_ca("lost-late", |site| {
            for number in [1, 2, 3] {
                expire(site, number)?;
                let unit = format!("etcd-demo-{number}");
                let restart = ["systemctl", "restart", "--no-block", &unit];
                site.hosts()[number - 1].root_text(&restart)?;
            }
            until("all clients are rejected", || ask(site, 2, &["get", "key"]).is_err())
        })?;
        let plan = site.plan()?;
        plan.expect_output("restart all members together with new certificates");
        site.apply()?.expect_ok();
        assert!(ask(&site, 3, &["get", "key"])?.contains("kept"));
        site.expect_no_change()?;
        site.down()
    }

    #[test]
    fn rotates_the_ca_without_the_lost_ca() -> Outcome {
        let site = Site::running("lost-ca")?;
        let [first, second, third] = site.hosts() else {
            return Err("three hosts".into());
        };
        let endpoints: Vec<String> =
            site.hosts().iter().map(|host| format!("https://{}:2379", host.address())).collect();
        let endpoints = endpoints.join(",");
        let ask = |arguments: &[&str]| {
            let stem = "/etc/etcd/ssl/etcd-demo-3-client";
            let (certificate, key) = (format!("{stem}.crt"), format!("{stem}.key"));
            let mut argv = vec!["/opt/bin/etcdctl", "--endpoints", &endpoints];
            argv.extend(["--cacert", "/etc/etcd/ssl/root_ca.crt", "--cert", &certificate]);
            argv.extend(["--key", &key]);
            argv.extend(arguments);
            third.root_text(&argv)
        };
        ask(&["put", "key", "kept"])?;
        first.root_text(&["sh", "-ec", "systemctl stop step-ca; rm -r /etc/step-ca"])?;

        // Follows the guide.
        let parts = code(GUIDE, "### Replace the CA", "terraform")?.concat();
        let (ca, _) = parts.split_once("resource \"etcd_cluster\"").ok_or("a cluster")?;
        let ca = ca.replace("10.0.1.12", &second.address().to_string());
        let ca = ca.replace("\n}", "\n  deletion_protection = false\n  delete_data = true\n}");
        let text = fs::read_to_string(site.directory().join("main.tf"))?;
        let text = text.replace("etcd_step_ca.main.issuer", "etcd_step_ca.next.issuer");
        site.write("main.tf", &format!("{text}\n{ca}"))?;
        let commands = demo_code(GUIDE, "### Replace the CA", "shell")?.concat();
        let commands: Vec<&str> = commands.lines().collect();
        let run = |command: &str| {
            let mut arguments: Vec<&str> = command.split(' ').skip(1).collect();
            if arguments[0] == "apply" {
                arguments.extend(["-auto-approve", "-no-color"]);
            }
            site.run(&arguments)
        };
        let is_over = AtomicBool::new(false);
        let (written, lost) = thread::scope(|scope| {
            let writer = scope.spawn(|| {
                let (mut written, mut lost) = (0, Vec::new());
                while !is_over.load(Ordering::Relaxed) {
                    match ask(&["put", &format!("w/{written}"), "x"]) {
                        Ok(_) => written += 1,
                        Err(error) => lost.push(error.to_string()),
                    }
                }
                (written, lost)
            });
            let apply = run(commands[0]);
            is_over.store(true, Ordering::Relaxed);
            let written = writer.join().expect("the writer does not panic");
            apply.map(|apply| {
                apply.expect_ok();
                written
            })
        })?;
        let is_refusal = |why: &String| why.contains("x509") || why.contains("tls:");
        // A write in flight when its member stops may get no response, and etcd's client does not
        // retry it.
        assert!(
            written > 0 && lost.len() <= 4 && !lost.iter().any(is_refusal),
            "{written} writes, and {lost:?}"
        );
        let count = ask(&["get", "--prefix", "w/", "--count-only", "--write-out=fields"])?;
        let count = count.lines().find_map(|line| line.strip_prefix("\"Count\" : "));
        assert!(count.ok_or("a count")?.parse::<i32>()? >= written, "acknowledged writes are kept");
        assert!(ask(&["get", "key"])?.contains("kept"));
        run(&commands[1].replace(" etcd_backup_schedule.ca", ""))?.expect_ok();
        let text = fs::read_to_string(site.directory().join("main.tf"))?;
        let (before, rest) = text.split_once("resource \"etcd_step_ca\" \"main\"").ok_or("it")?;
        let (_, after) = rest.split_once("\n}\n").ok_or("its end")?;
        site.write("main.tf", &format!("{before}{after}"))?;
        site.expect_no_change()?;
        for host in site.hosts() {
            host.root_text(&[
                "sh",
                "-ec",
                "! grep -r main- /etc/etcd/*.yaml; ! ls /etc/etcd/ssl | grep main",
            ])?;
        }
        site.down()
    }
}
