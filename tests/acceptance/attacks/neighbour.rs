//! The attacker runs, or once ran, another cluster on the same hosts and under the same CA.

use lab::{Host, HostSpec, Release};
use property::assert_error;
use tests::{Outcome, Site};

/// What the user of another cluster tries on the first member, whose process is `$pid`.
const TRIES: [&str; 7] = [
    "cat /etc/etcd/ssl/etcd-demo-1-server.key",
    "ls /var/lib/etcd-members/etcd-demo-1/member",
    "cat /proc/$pid/environ",
    "ls /proc/$pid/root/var/lib/etcd-members/etcd-demo-1/member",
    "cat /proc/$pid/root/etc/etcd/ssl/etcd-demo-1-peer.key",
    "kill -0 $pid",
    MEMORY,
];
/// Some kernels allow this only for root (Yama).
const MEMORY: &str = ": < /proc/$pid/mem";

/// The attempts that succeed for a user.
fn reached(host: &Host, user: &str) -> Vec<&'static str> {
    let succeeds = |what: &&&str| {
        let script = format!(
            "export pid=$(systemctl show -P MainPID etcd-demo-1); test $pid != 0; setpriv \
             --reuid={user} --regid=etcd --clear-groups sh -ec '{what}'"
        );
        host.root_text(&["sh", "-ec", &script]).is_ok()
    };
    TRIES.iter().filter(succeeds).copied().collect()
}

/// Copies a client's certificate and key, as a client on another machine would keep them.
const KEEP: &str = "cd /etc/etcd/ssl; for end in crt key; do cp -p etcd-demo-1-client.$end \
                    etcd-former-1-client.$end; done";

mod soak {
    use super::*;

    #[test]
    fn a_dedicated_service_user_isolates_a_cluster_from_its_neighbours() -> Outcome {
        let site = Site::prepared("neighbour", vec![HostSpec::new(Release::Bookworm); 3])?;
        let as_it_was = std::fs::read_to_string(site.directory().join("main.tf"))?;
        let neighbour = r#"
resource "etcd_cluster" "neighbour" {
  name                = "neighbour"
  issuer              = etcd_step_ca.main.issuer
  nodes               = { "1" = local.nodes["1"] }
  client_port         = 12379
  peer_port           = 12380
  user                = "etcd"
  deletion_protection = false
  delete_data         = true
}
"#;
        let both = site.with("user = \"etcd\"")? + neighbour;
        site.write("main.tf", &both)?;
        site.apply()?.expect_ok();
        let (host, member) = (&site.hosts()[0], site.member(1));
        member.etcdctl(&["put", "key", "value"])?;
        let shared = reached(host, "etcd");
        assert!(shared.starts_with(&TRIES[..6]), "they share a user: {shared:?}");

        // One apply moves the members to a dedicated user, one at a time.
        site.write("main.tf", &both.replacen("\"etcd\"\n", "\"etcd-demo\"\n", 1))?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 2, "{plan}");
        plan.expect_output("restart nodes 1, 2, 3 one at a time");
        plan.expect_output(
            "restart nodes 1, 2, 3 one at a time (the leader last) as user etcd-demo, which takes \
             ownership of its data and keys; the cluster \
             keeps serving, unless another member fails",
        );
        site.apply()?.expect_ok();
        site.expect_no_change()?;
        assert_eq!(site.state("etcd_cluster.demo")?["status"], "ready");
        assert!(member.etcdctl(&["get", "key"])?.contains("value"));
        assert_eq!(reached(host, "etcd"), [""; 0]);

        // A user that the provider does not manage.
        site.write("main.tf", &both.replacen("\"etcd\"\n", "\"toor\"\n", 1))?;
        host.root_text(&["useradd", "--non-unique", "--uid", "0", "toor"])?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 1, "{plan}");
        plan.expect_output("toor is root on");

        // A client of a destroyed cluster cannot access its successor, which gets a dedicated user
        // by default.
        host.root_text(&["sh", "-ec", KEEP])?;
        member.etcdctl_as("former", &["get", "key"])?;
        site.write("main.tf", &format!("{as_it_was}{neighbour}"))?;
        let recreated = ["apply", "-auto-approve", "-no-color", "-replace=etcd_cluster.demo"];
        site.run(&recreated)?.expect_ok();
        member.etcdctl(&["put", "key", "newer"])?;
        let got = member.etcdctl_as("former", &["get", "key"]);
        assert_error(got, "deadline exceeded");
        assert_eq!(reached(host, "etcd"), [""; 0]);
        site.expect_no_change()?;

        site.destroy()?.expect_ok();
        for host in site.hosts() {
            let accounts = host.root_text(&["cat", "/etc/passwd", "/etc/group"])?;
            assert!(!accounts.contains("etcd"), "{accounts}");
        }
        site.down()
    }
}
