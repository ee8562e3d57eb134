//! Machines change under a running cluster.

use std::{error::Error, fs, net::IpAddr, time::Duration};

use lab::Host;
use serde_json::json;
use tests::{Outcome, Site, cluster::until, shell, writer::record};

/// Runs etcdctl against the member of node 1, whichever address it has.
fn etcdctl(site: &Site, arguments: &str) -> Result<String, Box<dyn Error>> {
    let tls =
        "--cacert main-root_ca.crt --cert etcd-demo-1-client.crt --key etcd-demo-1-client.key";
    shell(
        &site.hosts()[0],
        &format!(
            "cd /etc/etcd/ssl; /opt/bin/etcdctl --endpoints https://127.0.0.1:2379 {tls} \
             {arguments}"
        ),
    )
}

fn member_ids(site: &Site) -> Result<String, Box<dyn Error>> {
    etcdctl(site, "member list | cut -d, -f1 | sort")
}

/// An unused address in the subnet of a host.
pub(crate) fn spare_address(host: &Host) -> IpAddr {
    let IpAddr::V4(address) = host.address() else { unreachable!("the site uses IPv4") };
    IpAddr::V4((address.to_bits() + 100).into())
}

/// Moves the hosts to these addresses, and kills the members of those that change. Updates the
/// configuration and the known hosts.
fn readdress(site: &Site, addresses: [IpAddr; 3]) -> Outcome {
    let mut known_hosts = Vec::new();
    for (host, address) in site.hosts().iter().zip(addresses) {
        known_hosts
            .push(format!("{address} {}", shell(host, "cat /etc/ssh/ssh_host_ed25519_key.pub")?));
        if address != host.address() {
            shell(
                host,
                "systemctl kill --signal KILL 'etcd-demo-?.service'; ip -4 address flush dev host0",
            )?;
            shell(
                host,
                &format!(
                    "sed -i 's/^Address=[0-9.]*/Address={address}/' \
                     /etc/systemd/network/10-lab.network"
                ),
            )?;
        }
    }
    for (host, address) in site.hosts().iter().zip(addresses) {
        shell(host, "systemctl restart systemd-networkd")?;
        until("the host has its address", || {
            shell(host, &format!("ip address | grep -F {address}/")).is_ok()
        })?;
        // A booting machine announces itself to the controller in the same way.
        shell(
            host,
            &format!(
                "ip neighbour flush all; own={address}; bash -c \"echo > \
                 /dev/udp/${{own%.*}}.1/9\""
            ),
        )?;
    }
    let mut variables = site.quickstart();
    let file = site.directory().join("known_hosts");
    fs::write(&file, known_hosts.join("\n"))?;
    (variables["hosts"], variables["known_hosts_file"]) = (json!(addresses), json!(file));
    site.set(&variables)
}

/// Readdresses the hosts under a writer. After `apply`, the same members have every acknowledged
/// write, and no proxy is left.
fn survives(site: &Site, addresses: [IpAddr; 3], apply: impl FnOnce() -> Outcome) -> Outcome {
    let ids = member_ids(site)?;
    let (moved, history) =
        record(&[1, 2, 3].map(|number| site.member(number)), Duration::from_millis(5), || {
            until("the writer has started", || {
                etcdctl(site, "get '' --prefix --keys-only")
                    .is_ok_and(|keys| keys.lines().count() > 20)
            })?;
            readdress(site, addresses)
        })?;
    moved?;
    apply()?;
    let keys = etcdctl(site, "get '' --prefix --keys-only")?;
    assert!(history.written.iter().all(|write| keys.lines().any(|key| key == write.key)));
    assert_eq!(member_ids(site)?, ids);
    for host in site.hosts() {
        let traces = "ls /etc/systemd/system; cat /proc/$(systemctl show --property MainPID \
                      --value 'etcd-demo-?.service')/environ";
        assert!(!shell(host, traces)?.to_lowercase().contains("proxy"));
    }
    site.expect_no_change()
}

#[test]
fn all_hosts_get_new_addresses_and_no_write_is_lost() -> Outcome {
    let site = Site::running("readdress")?;
    survives(&site, [0, 1, 2].map(|index| spare_address(&site.hosts()[index])), || {
        let applied = site.apply()?;
        applied.expect_ok();
        applied.expect_output("the outage lasts until then");
        Ok(())
    })?;
    site.down()
}

mod soak {
    use lab::{HostSpec, Release};

    use super::*;
    use crate::operations::nodes::on;

    #[test]
    fn two_members_swap_their_addresses() -> Outcome {
        let site = Site::running("swap")?;
        survives(&site, [0, 2, 1].map(|index| site.hosts()[index].address()), || {
            site.plan()?.expect_output("Also change peer_port");
            site.write("main.tf", &site.with("peer_port = 2390")?)?;
            site.apply()?.expect_ok();
            Ok(())
        })?;
        site.down()
    }

    #[test]
    fn one_apply_reconnects_the_members_and_replaces_the_one_without_data() -> Outcome {
        let site = Site::running("emptied")?;
        let [first, second, third] = [0, 1, 2].map(|index| &site.hosts()[index]);
        etcdctl(&site, "put key value")?;
        readdress(&site, [first.address(), spare_address(second), spare_address(third)])?;
        shell(second, "systemctl stop etcd-demo-2; rm -r /var/lib/etcd-members/etcd-demo-2/*")?;
        let applied = site.apply()?;
        applied.expect_ok();
        applied.expect_output("remove the member of node 2, whose data is lost");
        assert_eq!(etcdctl(&site, "endpoint status --cluster")?.lines().count(), 3);
        assert!(etcdctl(&site, "get key")?.ends_with("value"));
        site.expect_no_change()?;
        site.down()
    }

    #[test]
    fn a_host_is_replaced_while_a_downgrade_is_enabled() -> Outcome {
        let site = Site::prepared("downgrade", vec![HostSpec::new(Release::Bookworm); 4])?
            .with_helper()?;
        on(&site, &[1, 2, 3])?;
        let newer = site.with("version = \"3.6.18\"")?;
        site.write("main.tf", &newer)?;
        site.apply()?.expect_ok();
        until("the downgrade is enabled", || etcdctl(&site, "downgrade enable 3.5").is_ok())?;
        until("it has taken effect", || {
            etcdctl(&site, "endpoint status --cluster -w json")
                .is_ok_and(|status| status.matches(r#""storageVersion":"3.5"#).count() == 3)
        })?;
        site.hosts()[2].kill()?;
        until("the others have a leader", || etcdctl(&site, "get key").is_ok())?;
        on(&site, &[1, 2, 4])?;
        site.write("main.tf", &newer.replace("3.6.18", "3.5.37"))?;
        site.apply()?.expect_ok();
        site.expect_no_change()?;
        site.down()
    }
}
