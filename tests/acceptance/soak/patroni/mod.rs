//! The guide for Patroni: Debian's Patroni keeps its primary while the cluster changes.

mod restore;

use std::{error::Error, fs, thread, time::Duration};

use lab::{Host, HostSpec, Release};
use serde_json::Value as Json;
use tests::{Outcome, Site, cluster::until, page::demo_code, writer::record};

use crate::operations::{maintenance::HELPER, nodes::on};

const GUIDE: &str = "docs/guides/patroni.md";
pub(super) const PACKAGES: [&str; 3] = ["patroni", "python3-etcd", "postgresql"];

/// The guide's addresses, replaced by those of the lab. `databases` stand for its first and second
/// database host.
pub(super) fn localize(text: &str, site: &Site, databases: &[Host]) -> String {
    let members = site.hosts().iter().zip(["10.0.1.10", "10.0.1.11", "10.0.1.12"]);
    let hosts = members.chain(databases.iter().zip(["10.0.1.21", "10.0.1.22"]));
    hosts.fold(text.to_owned(), |text, (host, address)| {
        text.replace(address, &host.address().to_string())
    })
}

pub(super) fn sql(host: &Host, statement: &str) -> Result<String, Box<dyn Error>> {
    Ok(host.root_text(&["runuser", "-u", "postgres", "--", "psql", "-Atc", statement])?)
}

/// Waits for a condition, and adds Patroni's log to the error.
fn wait(host: &Host, what: &str, condition: impl FnMut() -> bool) -> Outcome {
    until(what, condition).map_err(|error| format!("{error}\n{}", journal(host)).into())
}

fn journal(host: &Host) -> String {
    let log = host.root_text(&["journalctl", "-u", "patroni", "-o", "cat", "-n", "60"]);
    log.unwrap_or_default()
}

/// The leader key with its lease and creation revision, and the start time of the primary. A
/// demotion changes them.
pub(super) fn leadership(site: &Site, primary: &Host) -> Result<(Json, String), Box<dyn Error>> {
    let response = site.member(3).etcdctl(&["get", "/service/main/leader", "-w", "json"])?;
    let response: Json = serde_json::from_str(&response)?;
    let started = sql(primary, "select pg_postmaster_start_time(), pg_is_in_recovery()")?;
    let key = ["value", "lease", "create_revision"].map(|name| response["kvs"][0][name].clone());
    Ok((Json::from(key.to_vec()), started))
}

/// Waits until the primary has written its position to etcd again, and the replica has its write.
pub(super) fn expect_progress(
    site: &Site,
    primary: &Host,
    replica: &Host,
    change: &str,
) -> Outcome {
    let status = || site.member(3).etcdctl(&["get", "/service/main/status"]);
    let before = status()?;
    sql(primary, &format!("create table {change} ()"))?;
    wait(replica, "the replica has the table", || {
        sql(replica, &format!("table {change}")).is_ok()
    })?;
    wait(primary, "the primary updates its status", || {
        status().is_ok_and(|status| status != before)
    })
}

/// Starts Patroni on the first two hosts, as the guide says.
pub(super) fn start(site: &Site) -> Outcome {
    start_on(site, &site.hosts()[..2], "")
}

/// `login` has more lines for the section `etcd3`.
fn start_on(site: &Site, hosts: &[Host], login: &str) -> Outcome {
    let (primary, replica) = (&hosts[0], &hosts[1]);
    let configuration = demo_code(GUIDE, "## Configure Patroni", "yaml")?.concat();
    let configuration = configuration.replace("etcd3:\n", &format!("etcd3:\n{login}"));
    let start = demo_code(GUIDE, "## Configure Patroni", "shell")?.concat();
    for (host, is_in_recovery) in [(primary, "f"), (replica, "t")] {
        let text = localize(&configuration, site, std::slice::from_ref(host));
        fs::write(host.root_directory().join("etc/patroni/config.yml"), text)?;
        host.root_text(&["sh", "-ec", &start])?;
        wait(host, "PostgreSQL runs in its role", || {
            sql(host, "select pg_is_in_recovery()").is_ok_and(|text| text == is_in_recovery)
        })?;
        wait(host, "Patroni has a leader", || {
            leadership(site, primary).is_ok_and(|(key, _)| key[0].is_string())
        })?;
    }
    Ok(())
}

#[test]
fn patroni_keeps_its_leader_through_a_renewal_a_restart_and_an_upgrade() -> Outcome {
    let plain = HostSpec::new(Release::Bookworm);
    let database = plain.clone().with_packages(&PACKAGES);
    let site = Site::prepared("patroni", vec![database.clone(), database, plain])?;
    let (primary, replica) = (&site.hosts()[0], &site.hosts()[1]);
    let certificate = demo_code(GUIDE, "## Issue certificates", "terraform")?.concat();
    let certificate = localize(&certificate, &site, &site.hosts()[..2]);
    let main = site.with("http_gateway = true")?;
    let apply = |renewal: u8, restart: u8, version: &str| -> Outcome {
        let trigger = format!("renew_trigger = \"{renewal}\"");
        let lines = format!(
            "http_gateway = true\n{trigger}\nrestart_trigger = \"{restart}\"\nversion = \
             \"{version}\""
        );
        site.write("main.tf", &main.replace("http_gateway = true", &lines))?;
        let nodes = format!("{trigger}\nnodes = ");
        site.write("patroni.tf", &certificate.replace("nodes = ", &nodes))?;
        site.apply()?.expect_ok();
        Ok(())
    };
    apply(1, 1, "3.5.37")?;

    start(&site)?;
    let elected = leadership(&site, primary)?;

    let issued = || primary.root_text(&["cat", "/etc/etcd-client/ssl/etcd-demo-client.crt"]);
    let first = issued()?;
    // The restart makes Patroni connect with its renewed certificate.
    for (change, restart, version) in
        [("renewal", 1, "3.5.37"), ("restart", 2, "3.5.37"), ("upgrade", 2, "3.6.18")]
    {
        apply(2, restart, version)?;
        expect_progress(&site, primary, replica, change)?;
        let now = leadership(&site, primary)?;
        assert_eq!(now, elected, "after the {change}:\n{}", journal(primary));
    }
    assert_ne!(issued()?, first);
    let statuses = site.member(1).etcdctl(&["endpoint", "status"])?;
    assert!(statuses.contains("3.6.18"), "{statuses}");
    site.expect_no_change()?;
    site.down()
}

#[test]
fn postgresql_keeps_running_while_rbac_is_enabled_by_the_guide() -> Outcome {
    let site = with_databases("patroni-rbac")?;
    let databases = &site.hosts()[3..];
    let primary = &databases[0];
    let resources = |heading: &str| -> Outcome {
        let text = demo_code(GUIDE, heading, "terraform")?.concat();
        site.write("patroni.tf", &localize(&text, &site, databases))?;
        site.apply()?.expect_ok();
        Ok(())
    };
    site.write("main.tf", &site.with("version = \"3.7.5\"\nhttp_gateway = true")?)?;
    resources("## Issue certificates")?;
    start_on(&site, databases, "")?;
    let (elected, started) = leadership(&site, primary)?;

    let steps = demo_code(GUIDE, "## Enable RBAC under a running Patroni", "shell")?;
    let [pause, restart, resume] = &steps[..] else { return Err("three commands".into()) };
    site.write("main.tf", &site.with("admin_user = \"root\"")?)?;
    site.apply()?.expect_ok();
    primary.root_text(&["sh", "-ec", pause])?;
    resources("## Use RBAC")?;
    // An operator needs longer than the leader key lives.
    let holder = || leadership(&site, primary).map_or_default(|(key, _)| key[0].clone());
    wait(primary, "the leader key expires", || holder().is_null())?;
    sql(primary, "create table paused ()")?;
    let login = demo_code(GUIDE, "## Use RBAC", "yaml")?.concat();
    for host in databases {
        let path = host.root_directory().join("etc/patroni/config.yml");
        fs::write(&path, fs::read_to_string(&path)?.replace("etcd3:\n", &login))?;
        host.root_text(&["sh", "-ec", restart])?;
    }
    wait(primary, "the primary is the leader", || holder() == elected[0])?;
    primary.root_text(&["sh", "-ec", resume])?;

    expect_progress(&site, primary, &databases[1], "resumed")?;
    assert_eq!(leadership(&site, primary)?.1, started, "{}", journal(primary));
    site.expect_no_change()?;
    site.down()
}

#[test]
fn patroni_with_rbac_keeps_its_leader_from_3_5_to_3_7() -> Outcome {
    let site = with_rbac("patroni-upgrade", "3.5.37")?;
    let primary = &site.hosts()[3];
    let elected = leadership(&site, primary)?;
    let main = fs::read_to_string(site.directory().join("main.tf"))?;
    site.write("main.tf", &main.replace("3.5.37", "3.7.5"))?;
    let steps = demo_code(GUIDE, "## Avoid demotions", "shell")?;
    let [pause, resume] = &steps[..] else { return Err("two commands".into()) };
    primary.root_text(&["sh", "-ec", pause])?;
    site.apply()?.expect_ok();
    primary.root_text(&["sh", "-ec", resume])?;
    expect_progress(&site, primary, &site.hosts()[4], "upgraded")?;
    assert_eq!(leadership(&site, primary)?, elected, "{}", journal(primary));
    assert!(site.member(1).etcdctl(&["endpoint", "status"])?.contains("3.7.5"));
    site.expect_no_change()?;
    site.down()
}

#[test]
fn patroni_keeps_its_leader_while_another_clients_access_is_withdrawn() -> Outcome {
    let site = with_rbac("patroni-withdrawal", "3.7.5")?;
    let (primary, replica) = (&site.hosts()[3], &site.hosts()[4]);
    let elected = leadership(&site, primary)?;
    let resources = fs::read_to_string(site.directory().join("patroni.tf"))?;
    let user = "user \"other\" { roles = [\"root\"] }\n  user \"patroni\"";
    let with_user = resources.replace("user \"patroni\"", user);
    assert_ne!(with_user, resources);
    let certificate = r#"
resource "etcd_client_certificate" "other" {
  name                = "other"
  cluster             = etcd_cluster.demo.cluster
  nodes               = local.nodes
  common_name         = "other"
  certificate_file    = "/etc/other/client.crt"
  key_file            = "/etc/other/client.key"
  ca_file             = "/etc/other/ca.crt"
  deletion_protection = false
}"#;
    site.write("patroni.tf", &(with_user + certificate))?;
    site.apply()?.expect_ok();
    site.write("patroni.tf", &resources)?;
    let withdrawn = site.apply()?;
    withdrawn.expect_ok();
    withdrawn.expect_output("close the client connections");
    expect_progress(&site, primary, replica, "withdrawn")?;
    assert_eq!(leadership(&site, primary)?, elected, "{}", journal(primary));
    site.down()
}

/// A second cluster on the same hosts, whose clients will have only passwords.
const EVENTS: &str = r#"
resource "etcd_cluster" "events" {
  name        = "events"
  issuer      = etcd_step_ca.main.issuer
  nodes       = local.nodes
  client_port = 2479
  peer_port   = 2480
  admin_user  = "root"
}

resource "etcd_rbac" "events" {
  cluster = etcd_cluster.events.cluster
  user "admin" {
    roles            = ["root"]
    password         = var.patroni_password
    password_version = "1"
  }
}
"#;

/// Three hosts for the quickstart's cluster, and two with Patroni's packages.
fn with_databases(name: &str) -> Result<Site, Box<dyn Error>> {
    let plain = HostSpec::new(Release::Bookworm);
    let database = plain.clone().with_packages(&PACKAGES);
    let hosts = [vec![plain; 3], vec![database; 2]].concat();
    let mut site = Site::prepared(name, hosts)?.with_helper()?;
    site.environment.push(("TF_VAR_patroni_password", "change-me".into()));
    on(&site, &[1, 2, 3])?;
    Ok(site)
}

/// The quickstart's cluster with this version of etcd, and Patroni with RBAC.
fn with_rbac(name: &str, version: &str) -> Result<Site, Box<dyn Error>> {
    let site = with_databases(name)?;
    let lines = format!("version = \"{version}\"\nhttp_gateway = true\nadmin_user = \"root\"");
    site.write("main.tf", &site.with(&lines)?)?;
    let resources = demo_code(GUIDE, "## Use RBAC", "terraform")?.concat();
    site.write("patroni.tf", &localize(&resources, &site, &site.hosts()[3..]))?;
    let first = site.apply()?;
    first.expect_ok();
    assert!(!first.text.contains("Warning:"), "{}", first.text);
    let login = demo_code(GUIDE, "## Use RBAC", "yaml")?.concat();
    start_on(&site, &site.hosts()[3..], login.trim_prefix("etcd3:\n"))?;
    Ok(site)
}

#[test]
fn patroni_keeps_its_leader_while_all_hosts_drain_and_reboot_at_once() -> Outcome {
    // From 3.6 on, Debian's Patroni has to be paused.
    let site = with_rbac("patch-day", "3.5.37")?;
    site.write("events.tf", EVENTS)?;
    site.apply()?.expect_ok();
    let passwords = "client_admission = \"password\"\n  admin_user";
    site.write("events.tf", &EVENTS.replace("admin_user", passwords))?;
    site.apply()?.expect_ok();
    let (primary, replica) = (&site.hosts()[3], &site.hosts()[4]);
    let elected = leadership(&site, primary)?;
    let patch = |host: &Host| -> Result<(), lab::containers::host::Error> {
        host.root_text(&[HELPER, "drain", "--wait", "10m"])?;
        for other in site.hosts()[..3].iter().filter(|other| other.address() != host.address()) {
            for unit in ["etcd-demo-?.service", "etcd-events-?.service"] {
                other.root_text(&["systemctl", "is-active", unit])?;
            }
        }
        host.reboot()?;
        host.root_text(&[HELPER, "resume"]).map(drop)
    };
    let members = [1, 2, 3].map(|number| site.member(number));
    let (patched, history) = record(&members, Duration::from_millis(100), || {
        thread::scope(|scope| {
            let runs = [0, 1, 2].map(|index| {
                let (patch, host) = (&patch, members[index].host);
                scope.spawn(move || patch(host))
            });
            runs.into_iter().try_for_each(|run| run.join().expect("no panic"))
        })
    })?;
    patched?;
    assert!(history.lost(&members[0])?.is_empty() && history.stale.is_empty());
    assert!(!history.written.is_empty());
    expect_progress(&site, primary, replica, "patches")?;
    assert_eq!(leadership(&site, primary)?, elected, "{}", journal(primary));
    site.expect_no_change()?;
    site.down()
}
