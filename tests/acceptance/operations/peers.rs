//! Members that reject each other or the provider are reported early, with a hint.

use std::{
    net::{IpAddr, Ipv4Addr},
    time::{Duration, Instant},
};

use lab::{Host, HostSpec, Release};
use tests::{Outcome, Run, Site, cluster::until};

const CLUSTER: &str = "etcd_cluster.demo";

/// Blocks or unblocks the peer port between the hosts. Other ports are unaffected.
fn between(site: &Site, verb: &str) -> Outcome {
    for host in site.hosts() {
        for other in site.hosts() {
            if other.address() != host.address() {
                let other = other.address().to_string();
                let rule = ["ipproto", "6", "dport", "2380", "unreachable"];
                host.root_text(&[&["ip", "rule", verb, "to", &other], &rule[..]].concat())?;
            }
        }
    }
    Ok(())
}

/// Gives a host a second address, which it uses as the source for all connections.
fn call_from_another(host: &Host) -> Result<String, Box<dyn std::error::Error>> {
    let IpAddr::V4(own) = host.address() else {
        return Err("the lab has IPv4 addresses".into());
    };
    let [a, b, c, d] = own.octets();
    let other = Ipv4Addr::new(a, b, c, d.wrapping_add(100)).to_string();
    let script = format!(
        "set -- $(ip -4 -o addr show to {own}); ip addr add {other}/${{4#*/}} dev $2; ip route \
         replace $(ip -4 route show dev $2 scope link | head -n 1 | cut -d ' ' -f 1) dev $2 proto \
         kernel scope link src {other}"
    );
    host.root_text(&["sh", "-ec", &script])?;
    Ok(other)
}

/// An apply that fails well before the member timeout.
fn soon(site: &Site) -> Result<Run, Box<dyn std::error::Error>> {
    let began = Instant::now();
    let apply = site.apply()?;
    assert_eq!(apply.code, 1, "{apply}");
    assert!(began.elapsed() < Duration::from_mins(2), "{apply}");
    Ok(apply)
}

mod soak {
    use super::*;

    const RESET: &str = "add table inet test; add chain inet test input { type filter hook input \
                         priority 0; }; add rule inet test input iif != lo tcp dport 2380 reject \
                         with tcp reset";

    #[test]
    fn a_member_that_exits_at_startup_is_reported_with_the_cause() -> Outcome {
        let site = Site::prepared("ends", vec![HostSpec::new(Release::Bookworm)])?;
        let key = "echo nonsense > /etc/key.pem";
        site.hosts()[0].root_text(&["sh", "-ec", key])?;
        let token = "jwt,sign-method=RS256,pub-key=/etc/key.pem,priv-key=/etc/key.pem";
        let bad = format!("extra_options = {{ auth-token = \"{token}\" }}");
        site.write("main.tf", &site.with(&bad)?)?;
        let apply = soon(&site)?;
        let reason = "Key must be a PEM encoded";
        apply.expect_output(reason);
        let printed = apply.text.split_whitespace().collect::<Vec<_>>().join(" ");
        assert_eq!(printed.matches(reason).count(), 1, "{apply}");
        site.down()
    }

    #[test]
    fn peer_connectivity_failures_are_reported_early() -> Outcome {
        let site = Site::prepared("apart", vec![HostSpec::new(Release::Bookworm); 3])?;
        between(&site, "add")?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 2, "{plan}");
        plan.expect_output("Members will not reach each other");
        let apply = soon(&site)?;
        apply.expect_output("could not wait until nodes 1, 2, 3 are healthy");
        apply.expect_output("Open TCP ports 2380 and 2379 between all hosts");
        between(&site, "del")?;
        site.apply()?.expect_ok();
        // A host that connects to the others from an address that its certificate does not name.
        let host = &site.hosts()[1];
        let other = call_from_another(host)?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 2, "{plan}");
        plan.expect_output(&format!("the host connects to other members from {other}"));
        plan.expect_output(&format!("its peer certificate is for {}", host.address()));
        site.apply()?.expect_ok();
        site.expect_no_change()?;
        host.root_text(&["timeout", "60", "systemctl", "restart", "etcd-demo-2"])?;
        site.expect_no_change()?;
        site.down()
    }

    #[test]
    fn etcd_rbac_errors_name_the_missing_user() -> Outcome {
        let site = Site::prepared("auth", vec![HostSpec::new(Release::Bookworm); 3])?;
        // The newest version in the lab whose followers do not forward promotions while
        // authentication is enabled.
        site.write("main.tf", &site.with("version = \"3.5.21\"")?)?;
        site.apply()?.expect_ok();
        let first = site.member(1);
        first.etcdctl(&["put", "key", "value"])?;
        for words in [
            &["user", "add", "root:secret"][..],
            &["user", "grant-role", "root", "root"],
            &["auth", "enable"],
        ] {
            first.etcdctl(words)?;
        }
        let as_root = |words: &[&str]| first.etcdctl(&[&["--user", "root:secret"], words].concat());
        // Restarts need no user.
        site.write("main.tf", &site.with("snapshot_count = 20000")?)?;
        let apply = site.apply()?;
        apply.expect_ok();
        apply.expect_output("etcd has no user demo.client.etcd.internal");
        site.expect_no_change()?;
        let lose = "systemctl stop etcd-demo-3; rm -r /var/lib/etcd-members/etcd-demo-3/member";
        site.hosts()[2].root_text(&["sh", "-ec", lose])?;
        let add = ["user", "add", "demo.client.etcd.internal", "--no-password"];
        let grant = ["user", "grant-role", "demo.client.etcd.internal", "root"];
        for run in [site.plan()?, site.apply()?] {
            run.expect_output(&format!("`etcdctl {}`", add.join(" ")));
            run.expect_output(&format!("`etcdctl {}`", grant.join(" ")));
        }
        as_root(&add)?;
        as_root(&grant)?;
        // The first member gets the request only if it is the leader.
        until("another member is the leader", || {
            let list = as_root(&["member", "list"]).unwrap_or_default();
            let line = list.lines().find(|line| line.contains("etcd-demo-2"));
            let id = line.and_then(|line| line.split(',').next()).unwrap_or_default();
            let status = as_root(&["endpoint", "status"]).unwrap_or_default();
            as_root(&["move-leader", id]).is_ok() || status.contains(", false, false,")
        })?;
        site.apply()?.expect_ok();
        assert_eq!(site.state(CLUSTER)?["status"], "ready");
        site.expect_no_change()?;
        site.down()
    }

    #[test]
    fn a_firewall_that_resets_connections_is_reported_early() -> Outcome {
        let spec = HostSpec::new(Release::Bookworm).with_packages(&["nftables"]);
        let site = Site::prepared("reset", vec![spec; 3])?;
        for host in site.hosts() {
            host.root_text(&["nft", RESET])?;
        }
        let apply = soon(&site)?;
        apply.expect_output("a firewall rejects the connection");
        apply.expect_output("Open TCP ports 2380 and 2379 between all hosts");
        for host in site.hosts() {
            host.root_text(&["nft", "delete table inet test"])?;
        }
        site.apply()?.expect_ok();
        site.down()
    }

    #[test]
    fn a_member_is_not_removed_while_its_name_does_not_resolve() -> Outcome {
        let site = Site::prepared("unresolved", vec![HostSpec::new(Release::Bookworm); 3])?;
        let add_name = |host: &Host, number: usize| {
            let address = site.hosts()[number - 1].address();
            let script = format!("echo '{address} db{number}.test' >> /etc/hosts");
            host.root_text(&["sh", "-ec", &script])
        };
        for host in site.hosts() {
            for number in 1..=3 {
                add_name(host, number)?;
            }
        }
        let by_name = "{ host = host, advertise = \"db${i + 1}.test\" }";
        let text = std::fs::read_to_string(site.directory().join("main.tf"))?;
        let ca = format!("{{ host = \"{}\" }}", site.hosts()[0].address());
        let text = text.replace("local.nodes[\"1\"]", &ca);
        site.write("main.tf", &text.replace("{ host = host }", by_name))?;
        site.apply()?.expect_ok();
        let members = site.member(1).etcdctl(&["member", "list"])?;

        for host in &site.hosts()[..2] {
            host.root_text(&["sed", "-i", "/db3.test/d", "/etc/hosts"])?;
        }
        let cause = "db3.test, the advertised name of node 3";
        site.plan()?.expect_output(cause);
        let wipe = "systemctl stop etcd-demo-3; rm -r /var/lib/etcd-members/etcd-demo-3/member";
        site.hosts()[2].root_text(&["sh", "-ec", wipe])?;
        soon(&site)?.expect_output(&format!("cannot join: {cause}"));
        assert_eq!(site.member(1).etcdctl(&["member", "list"])?, members);

        for host in &site.hosts()[..2] {
            add_name(host, 3)?;
        }
        site.apply()?.expect_ok();
        site.expect_no_change()?;
        site.down()
    }
}
