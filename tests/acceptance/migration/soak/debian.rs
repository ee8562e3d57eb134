//! Two members from Debian 12's package of etcd 3.4.

use std::fs;

use lab::{HostSpec, Release};
use tests::{Outcome, cluster::until};

use crate::{
    killed::Kill,
    migration::scene::{MOVED, NEW_PORT, Scene, path, shell},
};

#[test]
fn two_members_of_etcd_3_4_are_joined_rolled_back_and_migrated() -> Outcome {
    let plain = HostSpec::new(Release::Bookworm);
    let packaged = plain.clone().with_packages(&["etcd-server"]);
    let scene = Scene::new(
        "migrate-debian",
        vec![packaged.clone(), packaged, plain],
        "https",
        2,
    )?;
    scene.certify()?;
    for host in scene.old_hosts() {
        let variables = scene
            .options(host)
            .into_iter()
            .map(|(name, value)| format!("ETCD_{}={value}", name.to_uppercase().replace('-', "_")));
        let variables: Vec<String> = variables.collect();
        fs::write(path(host, "/etc/default/etcd"), variables.join("\n") + "\n")?;
        // The package starts a cluster of one at boot.
        shell(
            host,
            "systemctl stop etcd; rm -rf /var/lib/etcd/default; systemctl start --no-block etcd",
        )?;
    }
    scene.await_old()?;
    let version = |port| {
        scene.get(
            &format!("{}/version", scene.urls(scene.hosts(), port)[0]),
            "",
        )
    };
    assert_eq!(version(2379)?["etcdserver"], "3.4.23");

    let join = scene.join();
    scene.while_writing(NEW_PORT, || {
        scene.reach(Some(&join), None)?;
        scene.expect_voters(NEW_PORT, 2, 3)?;
        scene.reach(None, Some(Kill::Steps))?;
        scene.await_old()?;
        scene.expect_voters(2379, 2, 0)
    })?;
    scene.while_writing(NEW_PORT, || {
        scene.reach(Some(&join), Some(Kill::Steps))?;
        scene.reach(Some(&format!("{join}\n{MOVED}")), Some(Kill::Steps))?;
        scene.expect_voters(NEW_PORT, 0, 3)
    })?;
    until("the cluster version is 3.5", || {
        version(NEW_PORT).is_ok_and(|version| version["etcdcluster"] == "3.5.0")
    })?;
    scene.site.down()
}
