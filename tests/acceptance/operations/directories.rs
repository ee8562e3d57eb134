//! A cluster in directories of the user's choice.

use lab::{HostSpec, Release};
use tests::{Outcome, Site};

const CHOSEN: &str = "bin_dir = \"/srv/bin\"\nconfig_dir = \"/srv/conf\"\ncertificate_dir = \
                      \"/srv/pki/etcd\"\nhttp_gateway = true";

#[test]
fn a_cluster_runs_renews_and_is_repaired_in_other_directories() -> Outcome {
    let site =
        Site::prepared("directories", vec![HostSpec::new(Release::Bookworm)])?.with_helper()?;
    let main = site.with(CHOSEN)?;
    site.write("main.tf", &main)?;
    site.apply()?.expect_ok();
    let shell = |script| site.hosts()[0].root_text(&["sh", "-ec", script]);
    assert_eq!(
        shell("find /etc/etcd /opt/bin -name 'etcd-demo-1*' -o -name 'etcd-3*' -o -name etcdctl")?,
        ""
    );
    shell(
        "systemctl start step-renew-demo-peer; rm /srv/conf/etcd-demo-1-conf.yaml \
         /srv/bin/etcd-3* /srv/pki/etcd/*-client.crt",
    )?;
    site.apply()?.expect_ok();
    shell(
        "cd /srv/pki/etcd; systemctl restart etcd-demo-1
        /srv/bin/etcdctl --cacert root_ca.crt --cert etcd-demo-1-client.crt --key \
         etcd-demo-1-client.key put a 1",
    )?;
    site.expect_no_change()?;
    site.write("main.tf", &main.replace("/srv/conf", "/srv/other"))?;
    site.plan()?.expect_output("config_dir cannot change");
    site.down()
}
