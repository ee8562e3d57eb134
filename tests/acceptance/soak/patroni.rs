//! The guide for Patroni: Debian's Patroni keeps its primary while the cluster changes.

use std::{error::Error, fs};

use lab::{Host, HostSpec, Release};
use serde_json::Value as Json;
use tests::{Outcome, Site, cluster::until, page::code};

const GUIDE: &str = "docs/guides/clients.md";
pub(super) const PACKAGES: [&str; 3] = ["patroni", "python3-etcd", "postgresql"];

/// The guide's addresses, replaced by those of the lab. `databases` stand for its first and second
/// database host.
fn localize(text: &str, site: &Site, databases: &[Host]) -> String {
    let members = site.hosts().iter().zip(["10.0.1.11", "10.0.1.12", "10.0.1.13"]);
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
fn leadership(site: &Site, primary: &Host) -> Result<(Json, String), Box<dyn Error>> {
    let response = site.member(3).etcdctl(&["get", "/service/main/leader", "-w", "json"])?;
    let response: Json = serde_json::from_str(&response)?;
    let started = sql(primary, "select pg_postmaster_start_time(), pg_is_in_recovery()")?;
    let key = ["value", "lease", "create_revision"].map(|name| response["kvs"][0][name].clone());
    Ok((Json::from(key.to_vec()), started))
}

/// Waits until the primary has written its position to etcd again, and the replica has its write.
fn expect_progress(site: &Site, primary: &Host, replica: &Host, change: &str) -> Outcome {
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
    let (primary, replica) = (&site.hosts()[0], &site.hosts()[1]);
    let configuration = code(GUIDE, "### Configure Patroni", "yaml")?.concat();
    let start = code(GUIDE, "### Configure Patroni", "shell")?.concat();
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
    let certificate = code(GUIDE, "### Issue certificates", "terraform")?.concat();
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
    apply(1, 1, "3.5.35")?;

    start(&site)?;
    let elected = leadership(&site, primary)?;

    let issued = || primary.root_text(&["cat", "/etc/etcd-client/ssl/etcd-demo-client.crt"]);
    let first = issued()?;
    // The restart makes Patroni connect with its renewed certificate.
    for (change, restart, version) in
        [("renewal", 1, "3.5.35"), ("restart", 2, "3.5.35"), ("upgrade", 2, "3.6.16")]
    {
        apply(2, restart, version)?;
        expect_progress(&site, primary, replica, change)?;
        let now = leadership(&site, primary)?;
        assert_eq!(now, elected, "after the {change}:\n{}", journal(primary));
    }
    assert_ne!(issued()?, first);
    let statuses = site.member(1).etcdctl(&["endpoint", "status"])?;
    assert!(statuses.contains("3.6.16"), "{statuses}");
    site.expect_no_change()?;
    site.down()
}
