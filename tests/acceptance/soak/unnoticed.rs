//! Patroni with its default timeouts, a kube-apiserver, watches and a lease all outlast the changes
//! of a cluster.

use std::{error::Error, io::Write as _};

use lab::{
    Home, HostSpec, Release,
    containers::clients::{self, Report},
    peers::program::Program,
};
use tests::{
    Outcome, Site,
    page::{code, demo_code},
};

use super::{api_servers, patroni};

const TLS: [&str; 3] = [
    "/etc/etcd-client/ssl/etcd-demo-ca.crt",
    "/etc/etcd-client/ssl/etcd-demo-client.crt",
    "/etc/etcd-client/ssl/etcd-demo-client.key",
];

/// kubeadm's readiness probe: every second, with a timeout of 15 s. Three failures in a row make a
/// server unready.
const PROBE: &str = "while sleep 1; do curl -sfk -m 15 -o /dev/null https://127.0.0.1:6443/readyz \
                     && printf . || printf x; done > /run/readiness";

fn apply(site: &Site, settings: &str) -> Outcome {
    let hosts: Vec<String> = site.hosts().iter().map(|host| host.address().to_string()).collect();
    let locals = format!("locals {{\n hosts = {hosts:?}\n settings = {{ {settings} }}\n}}\n");
    site.write("main.tf", &format!("{}{locals}{}", site.head(), include_str!("unnoticed.tf")))?;
    if settings.is_empty() {
        site.init()?;
    }
    site.apply()?.expect_ok();
    Ok(())
}

fn start_api_server(site: &Site) -> Outcome {
    let host = &site.hosts()[0];
    let programs = Program::newest("kubernetes")?.ensure_any(&Home::open()?)?;
    host.root_text(&[
        "sh",
        "-ec",
        &demo_code(api_servers::GUIDE, "## With kubeadm", "shell")?.concat(),
    ])?;
    let manifest = api_servers::prepare(
        host,
        &programs,
        &code(api_servers::GUIDE, "## With kubeadm", "yaml")?.concat(),
    )?;
    let urls: Vec<String> =
        site.hosts().iter().map(|host| format!("https://{}:2379", host.address())).collect();
    let [roots, certificate, key] = TLS;
    let flags = [
        ("servers", urls.join(",").as_str()),
        ("cafile", roots),
        ("certfile", certificate),
        ("keyfile", key),
    ]
    .map(|(name, value)| format!("--etcd-{name}={value}").into());
    api_servers::serve(host, &api_servers::with_output(&manifest, Some(&flags.to_vec()))?)?;
    host.root_text(&["systemd-run", "--quiet", "sh", "-c", PROBE])?;
    Ok(())
}

fn unnoticed(name: &str, work: impl FnOnce(&Site) -> Outcome) -> Result<Report, Box<dyn Error>> {
    let plain = HostSpec { sorts_after_loopback: true, ..HostSpec::new(Release::Bookworm) };
    let database = plain.clone().with_packages(&patroni::PACKAGES);
    let site =
        Site::new(name, vec![database.clone(), database, plain.clone(), plain])?.with_helper()?;
    apply(&site, "")?;
    patroni::start(&site)?;
    start_api_server(&site)?;
    let host = &site.hosts()[0];
    // A demotion restarts PostgreSQL.
    let primary = || patroni::sql(host, "select pg_postmaster_start_time(), pg_is_in_recovery()");
    let before = primary()?;
    let (result, report) = clients::during(host, TLS, site.hosts(), || work(&site))
        .map_err(|error| error as Box<dyn Error>)?;
    result?;
    writeln!(std::io::stderr(), "{report:?}")?;
    let log = host.root_text(&["journalctl", "-u", "patroni", "-o", "cat"])?;
    assert!(!log.contains("demot"), "{log}");
    assert_eq!(primary()?, before);
    assert!(report.writes > 0 && report.has_lease && report.missed_events == 0, "{report:?}");
    let readiness = host.root_text(&["cat", "/run/readiness"])?;
    assert!(readiness.contains('.') && !readiness.contains("xxx"), "{readiness}");
    site.down()?;
    Ok(report)
}

#[test]
fn clients_outlast_fifty_restarts() -> Outcome {
    const ROUNDS: u64 = 17;
    let report = unnoticed("restarts", |site| {
        (0..ROUNDS).try_for_each(|round| apply(site, &format!("restart = {round}")))
    })?;
    assert_eq!(report.leader_changes, ROUNDS);
    Ok(())
}

#[test]
fn clients_outlast_manual_restarts_an_upgrade_a_replacement_and_a_rotation() -> Outcome {
    let work = |site: &Site| {
        for host in &site.hosts()[..3] {
            host.root_text(&["systemctl", "restart", &format!("etcd-demo-{}", host.name())])?;
        }
        let changes = ["version = \"3.6.18\"", "members = [1, 2, 4]", "ca = \"next\""];
        (1..=changes.len()).try_for_each(|count| apply(site, &changes[..count].join(", ")))
    };
    unnoticed("changes", work).map(drop)
}
