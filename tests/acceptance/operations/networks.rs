//! The guide "Networks and zones". A second address on the one interface stands in for a second
//! network, nftables for NAT and firewalls, and `/etc/hosts` for DNS.

use std::{error::Error, fs};

use lab::{Host, HostSpec, Release};
use tests::{Outcome, Site, cluster::until, page::code, shell};

use super::maintenance::HELPER;
use crate::backups::{Age, TAKE};

const GUIDE: &str = "docs/guides/networks.md";

fn site(name: &str, hosts: usize) -> Result<Site, Box<dyn Error>> {
    let spec = HostSpec::new(Release::Bookworm).with_packages(&["nftables", "curl"]);
    Site::new(name, vec![spec; hosts])?.with_helper()
}

/// The nodes in a section of the guide, with the addresses of the lab.
fn nodes_of(site: &Site, heading: &str) -> Result<String, Box<dyn Error>> {
    let shown = ["10.0.1.10", "10.0.1.11", "10.0.1.12"].into_iter().zip(site.hosts());
    let text = code(GUIDE, heading, "terraform")?.concat();
    Ok(shown.fold(text, |text, (shown, host)| {
        text.replace(&format!("\"{shown}\""), &format!("\"{}\"", host.address()))
    }))
}

/// Writes a CA and a cluster on `local.nodes`. `cluster` has further arguments.
fn configure(site: &Site, nodes: &str, cluster: &str) -> Outcome {
    let resources = format!(
        r#"
resource "etcd_step_ca" "main" {{
  name  = "main"
  nodes = {{ for key in ["1", "2"] : key => local.nodes[key] }}
}}
resource "etcd_cluster" "demo" {{
  name   = "demo"
  issuer = etcd_step_ca.main.issuer
  nodes  = local.nodes
  {cluster}
}}
"#
    );
    site.write("main.tf", &format!("{}\n{nodes}\n{resources}", site.head()))
}

fn apply(site: &Site) -> Outcome {
    site.apply()?.expect_ok();
    site.expect_no_change()
}

/// Runs etcdctl on the client's host, with the cluster's `endpoints`.
fn client(site: &Site, arguments: &str) -> Result<String, Box<dyn Error>> {
    let state = site.state("etcd_cluster.demo")?;
    let endpoints = state["endpoints_joined"].as_str().ok_or("endpoints")?;
    let files = "--cacert /etc/app/ca.crt --cert /etc/app/app.crt --key /etc/app/app.key";
    shell(
        &site.hosts()[4],
        &format!("/usr/local/bin/etcdctl --endpoints {endpoints} {files} {arguments} 2>&1"),
    )
}

/// Also checks the member list, which `--cluster` follows.
fn expect_served(site: &Site, members: usize) -> Outcome {
    let health = client(site, "endpoint health --cluster")?;
    assert_eq!(health.matches("is healthy").count(), members, "{health}");
    assert_eq!(client(site, "get color --print-value-only")?.trim(), "green");
    Ok(())
}

/// Adds the clients' network, a client that reaches no other, and a backup schedule.
fn add_client_network(site: &Site) -> Outcome {
    for (host, number) in site.hosts().iter().zip(10..) {
        shell(host, &format!("ip address add 10.88.0.{number}/24 dev host0"))?;
    }
    let peers: Vec<String> =
        site.hosts()[..4].iter().map(|host| host.address().to_string()).collect();
    let rules = format!(
        "table ip clients {{ chain out {{ type filter hook output priority 0; ip daddr {{ {} }} \
         reject; }}; }}",
        peers.join(", ")
    );
    shell(&site.hosts()[4], &format!("nft '{rules}'"))?;
    let age = Age::new(site.directory())?;
    let others = format!(
        r#"
resource "etcd_client_certificate" "app" {{
  name             = "app"
  cluster          = etcd_cluster.demo.cluster
  nodes            = {{ "1" = {{ host = "{}" }} }}
  ca_file          = "/etc/app/ca.crt"
  certificate_file = "/etc/app/app.crt"
  key_file         = "/etc/app/app.key"
}}
resource "etcd_backup_schedule" "demo" {{
  name       = "demo"
  cluster    = etcd_cluster.demo.cluster
  schedule   = "yearly"
  directory  = "/srv/backups"
  recipients = ["{}"]
}}
"#,
        site.hosts()[4].address(),
        age.recipient
    );
    site.write("others.tf", &others)
}

#[test]
fn a_cluster_with_two_networks_is_created_upgraded_grown_and_recovered() -> Outcome {
    let site = site("two-networks", 5)?;
    let hosts = site.hosts();
    add_client_network(&site)?;
    let nodes = nodes_of(&site, "## A network for clients")?;
    configure(&site, &nodes, "version = \"3.6.18\"\n http_gateway = true")?;
    site.init()?;
    apply(&site)?;
    let etcdctl = hosts[0].root_directory().join("opt/etcd/3.6.18/etcdctl");
    fs::copy(etcdctl, hosts[4].root_directory().join("usr/local/bin/etcdctl"))?;
    client(&site, "put color green")?;
    expect_served(&site, 3)?;
    let listeners = shell(&hosts[0], "ss -Hltn 'sport = :2379 or sport = :2380'")?;
    let listeners = listeners.lines().filter_map(|line| line.split_whitespace().nth(3));
    let mut listeners: Vec<&str> = listeners.collect();
    let peer = format!("{}:2380", hosts[0].address());
    let mut expected = [&peer, "10.88.0.10:2379", "127.0.0.1:2379"];
    listeners.sort_unstable();
    expected.sort_unstable();
    assert_eq!(listeners, expected);
    shell(
        &hosts[4],
        "cd /etc/app; curl --fail --silent --cacert ca.crt --cert app.crt --key app.key --data \
         '{\"key\": \"Zm9v\"}' https://10.88.0.11:2379/v3/kv/put",
    )?;
    hosts[0].root_text(&TAKE)?;
    hosts[1].root_text(&[HELPER, "drain"])?;
    hosts[1].root_text(&[HELPER, "resume"])?;

    let upgraded = "version = \"3.7.5\"\n http_gateway = true";
    configure(&site, &nodes, upgraded)?;
    apply(&site)?;
    let fourth = format!(
        "nodes = {{\n\"4\" = {{ host = \"{}\", client_address = \"10.88.0.13\" }}",
        hosts[3].address()
    );
    let nodes = nodes.replace("nodes = {", &fourth);
    configure(&site, &nodes, upgraded)?;
    apply(&site)?;
    expect_served(&site, 4)?;

    shell(&hosts[2], "ip address add 10.88.0.112/24 dev host0")?;
    let nodes = nodes.replace("10.88.0.12", "10.88.0.112");
    configure(&site, &nodes, upgraded)?;
    site.plan()?.expect_output("give both the old and the new endpoints to all clients");
    apply(&site)?;
    expect_served(&site, 4)?;

    for key in [3, 4] {
        shell(
            &hosts[key - 1],
            &format!("systemctl stop etcd-demo-{key}; rm -r /var/lib/etcd-members/etcd-demo-{key}"),
        )?;
    }
    let recovery = "restore {\n from = \"member:1\"\n trigger = \"once\"\n }";
    configure(&site, &nodes, &format!("{upgraded}\n{recovery}"))?;
    apply(&site)?;
    expect_served(&site, 4)?;
    site.down()
}

#[test]
fn hosts_behind_nat_need_no_hairpinning() -> Outcome {
    let site = site("nat", 3)?;
    for (own, host) in site.hosts().iter().enumerate() {
        let others = site.hosts().iter().enumerate().filter(|(index, _)| *index != own);
        let translate = |(index, other): (usize, &Host)| {
            format!("ip daddr 203.0.113.1{index} dnat to {};", other.address())
        };
        let rules = format!(
            "table ip nat {{ chain out {{ type nat hook output priority -100; {} }}; chain own {{ \
             type filter hook output priority 0; ip daddr 203.0.113.1{own} drop; }}; }}",
            others.map(translate).collect::<Vec<_>>().join(" ")
        );
        shell(host, &format!("ip route add 203.0.113.0/24 dev host0; nft '{rules}'"))?;
    }
    configure(&site, &nodes_of(&site, "## NAT")?, "")?;
    site.init()?;
    apply(&site)?;
    site.tool(&["status", "demo"])?.expect_ok();
    shell(&site.hosts()[0], "systemctl start step-renew-demo-peer.service")?;
    site.down()
}

#[test]
fn status_counts_zones_links_and_names() -> Outcome {
    let site = site("zones", 3)?;
    let hosts = site.hosts();
    let point = |address: &str| -> Outcome {
        let script = format!(
            "rest=$(grep -v example /etc/hosts); printf '%s\\n' \"$rest\" \
             '{address} etcd-3.example' > /etc/hosts"
        );
        hosts.iter().try_for_each(|host| shell(host, &script).map(drop))
    };
    let third = hosts[2].address().to_string();
    point(&third)?;
    let nodes = nodes_of(&site, "## Zones")?;
    let nodes = nodes.replace("\"rack-c\"", "\"rack-b\", advertise = \"etcd-3.example\"");
    configure(&site, &nodes, "")?;
    site.init()?;
    site.plan()?.expect_output("The loss of zone rack-b would cost the quorum");
    apply(&site)?;
    let status = site.tool(&["status", "demo"])?;
    status.expect_ok();
    status.expect_output("fault tolerance 1; zone rack-a may fail, but not rack-b");

    point("127.0.0.9")?;
    site.tool(&["status", "demo"])?.expect_output("etcd-3.example resolves to 127.0.0.9");
    point(&third)?;

    let leader = site.member(1).etcdctl(&["endpoint", "status", "--cluster"])?;
    let leader = leader.lines().find(|line| line.contains(", true, false,")).ok_or("a leader")?;
    let leader = leader.replace("etcd-3.example", &third);
    let followers: Vec<&Host> =
        hosts.iter().filter(|host| !leader.contains(&format!("/{}:", host.address()))).collect();
    let rules = format!(
        "table ip link {{ chain in {{ type filter hook input priority 0; ip saddr {} drop; }}; }}",
        followers[1].address()
    );
    shell(followers[0], &format!("nft '{rules}'"))?;
    let shows =
        |words: &str| site.tool(&["status", "demo"]).is_ok_and(|run| run.text.contains(words));
    until("the link counts", || shows("3 of 3 healthy; fault tolerance 0"))?;
    site.expect_no_change()?;
    shell(followers[0], "nft delete table ip link")?;
    until("the link is back", || shows("fault tolerance 1"))?;
    site.down()
}
