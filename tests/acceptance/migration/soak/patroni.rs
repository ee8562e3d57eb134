//! Three members without TLS, under Debian's Patroni.

use std::{error::Error, fs};

use lab::{Host, HostSpec, Release};
use property::assert_error;
use tests::{
    Outcome,
    cluster::{Member, until, while_writing},
    page::demo_code,
    shell,
};

use crate::{
    lifecycle::killed::Kill,
    migration::scene::{MOVED, NEW_PORT, Scene, path},
};

const GUIDE: &str = "docs/guides/patroni.md";
const PLAINTEXT_PORT: u16 = 2579;

fn sql(host: &Host, statement: &str) -> Result<String, Box<dyn Error>> {
    Ok(host.root_text(&["runuser", "-u", "postgres", "--", "psql", "-Atc", statement])?)
}

/// A demotion or a restart changes it.
fn primary(host: &Host) -> Result<String, Box<dyn Error>> {
    sql(host, "select pg_is_in_recovery(), pg_postmaster_start_time()")
}

/// Writes the guide's configuration, for this port of all hosts.
fn configure(scene: &Scene, port: u16) -> Outcome {
    let (hosts, text) = (scene.hosts(), demo_code(GUIDE, "## Configure Patroni", "yaml")?.concat());
    let members: Vec<String> =
        hosts.iter().map(|host| format!("{}:{port}", host.address())).collect();
    let is_tls = |line: &str| line.contains("https") || line.contains("/ssl/");
    let lines = text.lines().filter(|line| port == NEW_PORT || !is_tls(line));
    let lines = lines.map(|line| match line.split_once("hosts: ") {
        Some((indentation, _)) => format!("{indentation}hosts: {}", members.join(",")),
        None => line.replace("10.0.1.21", &hosts[0].address().to_string()),
    });
    let lines: Vec<String> = lines.collect();
    Ok(fs::write(path(&hosts[0], "/etc/patroni/config.yml"), lines.join("\n") + "\n")?)
}

/// Waits until Patroni has written the primary's new position to etcd.
fn expect_progress(scene: &Scene, table: &str) -> Outcome {
    let host = &scene.hosts()[0];
    let member = Member { port: NEW_PORT, ..scene.member(1) };
    let status = || member.etcdctl(&["get", "/service/main/status"]);
    let before = status()?;
    sql(host, &format!("create table {table} ()"))?;
    until("Patroni updates its status", || status().is_ok_and(|status| status != before))
        .map_err(|error| format!("{error}\n{}", journal(host)).into())
}

fn journal(host: &Host) -> String {
    shell(host, "journalctl -u patroni -o cat -n 60").unwrap_or_default()
}

/// Moves Patroni to another port as the migration guide describes it.
fn move_patroni(scene: &Scene, port: u16) -> Outcome {
    configure(scene, port)?;
    let commands = demo_code("docs/guides/migrate-by-joining.md", "### Patroni", "shell")?.concat();
    let host = &scene.hosts()[0];
    host.root_text(&["timeout", "180", "sh", "-ec", &commands])
        .map_err(|error| format!("{error}\n{}", journal(host)))?;
    expect_progress(scene, &format!("port_{port}"))
}

/// Applies a change that restarts members with two client ports, for which the guide pauses
/// Patroni.
fn restart_members(scene: &Scene, lines: &str) -> Outcome {
    let patronictl = |verb: &str| {
        let command = format!("patronictl -c /etc/patroni/config.yml {verb} --wait");
        shell(&scene.hosts()[0], &command)
    };
    patronictl("pause")?;
    scene.reach(Some(lines), Some(Kill::Steps))?;
    patronictl("resume")?;
    Ok(())
}

#[test]
fn patroni_keeps_its_primary_while_a_plaintext_cluster_moves_to_tls() -> Outcome {
    let plain = HostSpec::new(Release::Bookworm);
    let database = plain.clone().with_packages(&["patroni", "python3-etcd", "postgresql"]);
    let scene = Scene::new("migrate-patroni", vec![database, plain.clone(), plain], "http", 3)?;
    let host = &scene.hosts()[0];
    scene.run_all_old("3.5.21")?;
    configure(&scene, 2379)?;
    shell(host, &demo_code(GUIDE, "## Configure Patroni", "shell")?.concat())?;
    until("Patroni runs a primary", || {
        shell(host, "patronictl -c /etc/patroni/config.yml list")
            .is_ok_and(|list| list.contains("Leader") && list.contains("running"))
    })?;
    let started = primary(host)?;

    let gateway = "http_gateway = true";
    let open = format!("{gateway}\nplaintext_client_port = {PLAINTEXT_PORT}");
    let join = format!("{open}\n{}", scene.join());
    scene.while_writing(PLAINTEXT_PORT, || {
        scene.reach(Some(&join), Some(Kill::Steps))?;
        move_patroni(&scene, PLAINTEXT_PORT)?;
        scene.reach(Some(&format!("{join}\n{MOVED}")), Some(Kill::Steps))?;
        scene.expect_voters(PLAINTEXT_PORT, 0, 3)?;
        restart_members(&scene, &open)
    })?;
    let members = [1, 2, 3].map(|number| Member { port: NEW_PORT, ..scene.member(number) });
    let list = members[0].etcdctl(&["member", "list"])?;
    for member in &members {
        let peer_url = format!("https://{}:2480", member.host.address());
        assert!(list.contains(&peer_url), "{list}");
    }

    let certificate = demo_code(GUIDE, "## Issue certificates", "terraform")?.concat();
    let lines = certificate.lines().filter(|line| !line.contains("10.0.1.22"));
    let certificate = lines.collect::<Vec<_>>().join("\n");
    scene.write("patroni.tf", &certificate.replace("10.0.1.21", &host.address().to_string()))?;
    scene.reach(Some(&open), None)?;
    move_patroni(&scene, NEW_PORT)?;
    while_writing(&members, || restart_members(&scene, gateway))?;
    let health = format!("{}/health", scene.urls(scene.hosts(), PLAINTEXT_PORT)[0]);
    assert_error(scene.get(&health, ""), "curl: (7)");
    expect_progress(&scene, "closed")?;
    assert_eq!(primary(host)?, started, "{}", journal(host));
    scene.site.down()
}
