//! Members change ports and names while clients write.

use std::fs;

use tests::{
    Outcome, Site,
    cluster::{Member, while_writing},
};

use crate::lifecycle::killed::{Kill, apply_with_kills};

mod soak {
    use super::*;

    #[test]
    fn port_and_name_changes_roll_through_one_member_at_a_time() -> Outcome {
        let site = Site::running("ports")?;
        let ca = format!("{{ host = \"{}\" }}", site.hosts()[0].address());
        let former = fs::read_to_string(site.directory().join("main.tf"))?;
        let former = former.replace("local.nodes[\"1\"]", &ca);
        site.write("main.tf", &former)?;
        let ports = site.with("client_port = 2479\n  peer_port = 2480")?;

        // Another cluster has a port already.
        let events = "\nresource \"etcd_cluster\" \"events\" {\n  name = \"events\"\n  nodes = \
                      local.nodes\n  client_port = 2479\n  peer_port = 2490\n  issuer = \
                      etcd_step_ca.main.issuer\n  deletion_protection = false\n}\n";
        site.write("main.tf", &format!("{former}{events}"))?;
        site.apply()?.expect_ok();
        site.write("main.tf", &format!("{ports}{events}"))?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 1, "{plan}");
        plan.expect_output("belongs to etcd_cluster/events");
        site.write("main.tf", &former)?;
        site.apply()?.expect_ok();

        site.write("main.tf", &ports)?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 2, "{plan}");
        plan.expect_output("The client endpoints of cluster demo will change");
        plan.expect_output(":2480 as the peer URL of node 2");
        plan.expect_output(
            "restart nodes 1, 2, 3 one at a time (the leader last); the cluster \
             keeps serving, unless another member fails",
        );
        let members = [1, 2, 3].map(|number| Member {
            port: 2479,
            other_port: Some(2379),
            ..site.member(number)
        });
        while_writing(&members, || {
            let kills = apply_with_kills(&site, Kill::Calls)?;
            assert!(kills >= 4, "it was killed {kills} times");
            Ok(())
        })?;
        let list = members[0].etcdctl(&["member", "list"])?;
        assert_eq!(
            (list.matches(":2480").count(), list.matches(":2479").count()),
            (3, 3),
            "{list}"
        );
        assert_eq!(site.state("etcd_cluster.demo")?["status"], "ready");
        site.expect_no_change()?;

        // Switch to DNS names, which must be in the certificates before peers use them.
        let lines = site.hosts().iter().zip(1..);
        let lines = lines.map(|(host, number)| format!("{} db{number}.example\n", host.address()));
        let table = lines.collect::<Vec<_>>().concat();
        for host in site.hosts() {
            host.root_text(&["sh", "-ec", "printf '%s' \"$0\" >> /etc/hosts", &table])?;
        }
        let by_name = "{ host = host, advertise = \"db${i + 1}.example\" }";
        site.write("main.tf", &ports.replace("{ host = host }", by_name))?;
        while_writing(&members, || {
            site.apply()?.expect_ok();
            Ok(())
        })?;
        let list = members[0].etcdctl(&["member", "list"])?;
        assert_eq!(list.matches(".example:2480").count(), 3, "{list}");
        site.expect_no_change()?;

        // Revert to the original ports and names.
        site.write("main.tf", &former)?;
        while_writing(&members, || {
            site.apply()?.expect_ok();
            Ok(())
        })?;
        site.expect_no_change()?;
        site.down()
    }
}
