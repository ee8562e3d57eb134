//! Three nodes and their gateway on one bridge, each with a real FRR and the generated
//! configuration.

use std::{error::Error, fmt::Write as _, fs};

use lab::{Home, Host, HostSpec, Lab, Release, Spec, containers::build_host};
use serde_json::Value as Json;
use tests::{Outcome, cluster::until};

use crate::{
    talos::{CONFIG, configure, set_mode},
    tree::Tree,
};

const NODES: [&str; 3] = ["lunacp01", "lunacp02", "lunacp03"];

/// The gateway's namespace has both bridges, and no other link.
const GATEWAY_LINKS: &str = "
ip netns add gw
ip netns exec gw sysctl -qw net.ipv6.conf.all.forwarding=1 net.ipv6.conf.default.accept_dad=0
ip -n gw link set lo up
for bridge in public vnet102; do ip -n gw link add name $bridge up type bridge; done
ip -n gw address add 10.0.102.1/24 dev public
ip -n gw address add fd00:102::1/64 dev public
";

/// What the site has besides the generated lines. It offers a route that nodes must not learn.
const GATEWAY_BASE: &str = "frr defaults datacenter
router bgp 65000
 bgp router-id 10.0.102.1
 no bgp default ipv4-unicast
 no bgp network import-check
 address-family ipv6 unicast
  network 2001:db8:f::/48
 exit-address-family
!
";

fn text(value: &Json) -> &str {
    value.as_str().unwrap_or_default()
}

fn items(list: &Json) -> impl Iterator<Item = &Json> {
    list.as_array().into_iter().flatten()
}

/// Commands that give a namespace the node's interfaces, and the sysctls of Talos.
fn links(node: &str, machine: &Json) -> Result<String, Box<dyn Error>> {
    let mut script = format!(
        "ip netns add {node}
         ip netns exec {node} sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.default.forwarding=1 \
           net.ipv6.conf.default.accept_ra=2 net.ipv6.conf.default.accept_dad=0\n"
    );
    for (link, interface) in
        ["public", "vnet102", "lo"].into_iter().zip(items(&machine["network"]["interfaces"]))
    {
        if link != "lo" {
            let mac = text(&interface["deviceSelector"]["hardwareAddr"]);
            writeln!(
                script,
                "ip -n gw link add {link:.1}-{node} master {link} up type veth peer name {link} \
                 address {mac} netns {node}"
            )?;
        }
        writeln!(script, "ip -n {node} link set {link} up")?;
        for address in items(&interface["addresses"]).map(text) {
            writeln!(script, "ip -n {node} address add {address} dev {link}")?;
        }
        for route in items(&interface["routes"]) {
            let (network, gateway) = (text(&route["network"]), text(&route["gateway"]));
            let metric = &route["metric"];
            writeln!(
                script,
                "ip -n {node} route add {network} via {gateway} metric {metric} proto static"
            )?;
        }
    }
    Ok(script)
}

fn shell(host: &Host, script: &str) -> Result<String, Box<dyn Error>> {
    Ok(host.root_text(&["sh", "-ceu", script])?)
}

fn start(host: &Host, name: &str) -> Outcome {
    let start = format!(
        "systemd-run --quiet --collect --unit frr-{name} --service-type forking \
         /usr/lib/frr/frrinit.sh start {name}"
    );
    shell(host, &start).map(drop)
}

/// Waits until every node's default routes use `link`, and until `check` passes for `$node`.
#[track_caller]
fn expect_routes(host: &Host, link: &str, check: &str) {
    let nodes = NODES.join(" ");
    let script = format!(
        "for node in {nodes}; do
           for outside in 203.0.113.1 2001:db8:bad::1; do ip -n $node route get $outside | grep -q \
         'dev {link}'; done
           {check}
         done"
    );
    let converged = until("the routes converge", || shell(host, &script).is_ok());
    let show = format!(
        "for name in gw {nodes}; do vtysh -N $name -c 'show bgp summary' || true; ip -n $name -6 \
         route; ip -n $name route; done"
    );
    assert!(converged.is_ok(), "{}", shell(host, &show).unwrap_or_default());
}

/// Only the gateway's default route is learned, no other node is a router, and all loopbacks
/// answer.
const CONVERGED: &str = r#"
[ "$(ip -n $node -6 route show proto bgp | cut -d ' ' -f 1)" = default ]
[ -z "$(ip -n $node -6 route show proto ra)" ]
vtysh -N $node -c 'show bgp neighbors' | grep -q 'fd00:256:102::1, remote AS 65000'
for other in 11 12 13; do ip netns exec $node ping -qc1 -W1 -I fd00:255:102::1${node#lunacp0} fd00:255:102::$other; done"#;

#[test]
fn three_nodes_and_the_gateway_converge_and_survive_resets() -> Outcome {
    let tree = Tree::new()?;
    tree.pretend_artifacts()?;
    set_mode(&tree, "factory", "imager")?;
    // Not every kernel has VRFs.
    tree.edit("common/proxmox.hcl", ", vrf = \"vrf_talos\"", "")?;
    let nodes = configure(&tree)?;
    let gateway = tree.json(CONFIG, &["output", "-json", "bgp_gateway"])?;

    // This release has FRR 10, as the extension does.
    let spec = HostSpec::new(Release::Trixie).with_packages(&["frr", "iputils-ping"]);
    let name = format!("bgp-{}", std::process::id());
    let lab = Lab::up(&Home::open()?, &Spec::ephemeral(&name, vec![spec]))?;
    let host = &lab.hosts()[0];
    let context = |file| fs::read_to_string(tree.module("talos-extension/context").join(file));
    let daemons = context("daemons")? + "watchfrr_options=\"--netns\"\n";
    let vtysh = context("vtysh.conf")?;
    let install = |name: &str, conf: &str| -> Outcome {
        for (file, content) in
            [("daemons", daemons.as_str()), ("vtysh.conf", &vtysh), ("frr.conf", conf)]
        {
            build_host::write(host, &format!("/etc/frr/{name}/{file}"), content)?;
        }
        shell(host, "chown -R frr:frr /etc/frr").map(drop)
    };
    let address = text(&gateway["address"]);
    shell(host, &format!("{GATEWAY_LINKS}ip -n gw address add {address} dev vnet102"))?;
    install("gw", &[GATEWAY_BASE, text(&gateway["frr_conf"])].concat())?;
    for node in NODES {
        shell(host, &links(node, &nodes[node][0]["machine"])?)?;
        install(node, text(&nodes[node][1]["configFiles"][0]["content"]))?;
    }
    expect_routes(host, "public", "");

    for name in NODES.into_iter().chain(["gw"]) {
        start(host, name)?;
    }
    expect_routes(host, "vnet102", CONVERGED);
    for side in ["gw", "lunacp02"] {
        shell(host, &format!("vtysh -N {side} -c 'clear bgp *'"))?;
        let was_reset = "vtysh -N lunacp02 -c 'show bgp neighbors' | grep -Eq 'dropped [1-9]'";
        expect_routes(host, "vnet102", &format!("{was_reset}{CONVERGED}"));
    }

    // Without the gateway's FRR, nodes fall back on their static routes.
    for (name, link) in [("gw", "public"), ("lunacp03", "")] {
        shell(
            host,
            &format!("/usr/lib/frr/frrinit.sh stop {name}; systemctl stop frr-{name} || true"),
        )?;
        if !link.is_empty() {
            expect_routes(host, link, "");
        }
        start(host, name)?;
        expect_routes(host, "vnet102", CONVERGED);
    }
    lab.down()?;
    Ok(())
}
