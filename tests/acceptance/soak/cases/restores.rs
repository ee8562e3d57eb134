//! The kinds of snapshots that operators have in a disaster recovery.

use tests::Outcome;

use super::{Case, Scene, run, scene::AUTHENTICATION};

#[test]
fn snapshots_of_all_kinds() -> Outcome {
    let cases: &[Case] = cases![
        the_snapshot_is_a_part_of_one,
        the_snapshot_is_compressed,
        only_the_database_file_of_a_member_is_left,
        the_snapshot_has_authentication_enabled,
        the_snapshot_has_the_alarm_of_a_former_member,
        a_downgrade_was_enabled_by_hand_and_left,
        an_upgrade_is_undone_with_the_snapshot_from_before,
        the_snapshot_is_of_a_newer_etcd,
    ];
    run("real-restore", 1, 1, cases)
}

fn the_snapshot_is_a_part_of_one(scene: &Scene) -> Outcome {
    scene.on(1, "cd /root; etcdctl snapshot save part.db; truncate -s 12288 part.db")?;
    scene.refuses(&scene.restore("part.db")?, &["the snapshot is corrupt"])?;
    scene.serves(1)
}

fn the_snapshot_is_compressed(scene: &Scene) -> Outcome {
    scene.on(1, "cd /root; etcdctl snapshot save packed.db; gzip packed.db")?;
    scene.refuses(&scene.restore("packed.db.gz")?, &["decompress it"])?;
    scene.serves(1)
}

fn only_the_database_file_of_a_member_is_left(scene: &Scene) -> Outcome {
    scene.on(1, "systemctl stop $unit; cp $data/member/snap/db /root; rm -r $data/member")?;
    scene.refuses(&scene.restore("db")?, &["member/snap/db"])?;
    scene.on(1, "cd /root; { cat db; openssl dgst -sha256 -binary db; } > snapshot.db")?;
    scene.converges(&scene.restore("snapshot.db")?)
}

fn the_snapshot_has_authentication_enabled(scene: &Scene) -> Outcome {
    scene.on(1, AUTHENTICATION)?;
    let disable = "etcdctl --user root:secret auth disable";
    scene.on(1, "etcdctl --user root:secret snapshot save /root/auth.db")?;
    scene.on(1, disable)?;
    scene.apply(&scene.restore("auth.db")?)?.expect_ok();
    scene.site.plan()?.expect_output("etcd has no user demo.client");
    scene.on(1, disable)?;
    scene.serves(1)
}

fn the_snapshot_has_the_alarm_of_a_former_member(scene: &Scene) -> Outcome {
    scene.apply("quota_backend_bytes = 4194304")?.expect_ok();
    scene.on(1, "while megabyte; do :; done; etcdctl alarm list | grep NOSPACE")?;
    scene.on(1, "etcdctl snapshot save /root/alarm.db")?;
    scene.converges(&scene.restore("alarm.db")?)
}

fn a_downgrade_was_enabled_by_hand_and_left(scene: &Scene) -> Outcome {
    scene.apply("version = \"3.6.18\"")?.expect_ok();
    scene.on(1, "/opt/etcd/3.6.18/etcdctl downgrade enable 3.5")?;
    scene.converges("version = \"3.7.5\"")
}

fn an_upgrade_is_undone_with_the_snapshot_from_before(scene: &Scene) -> Outcome {
    scene.apply("version = \"3.7.5\"")?.expect_ok();
    scene.on(1, "cp /var/lib/etcd-members/demo-before-etcd-3.6.18.db /root/before.db")?;
    scene.on(1, "etcdctl put color red")?;
    scene.converges(&(scene.restore("before.db")? + "version = \"3.5.37\""))
}

fn the_snapshot_is_of_a_newer_etcd(scene: &Scene) -> Outcome {
    scene.apply("version = \"3.7.5\"")?.expect_ok();
    scene.on(1, "etcdctl snapshot save /root/newer.db")?;
    scene.apply("version = \"3.6.18\"")?.expect_ok();
    scene.refuses(&scene.restore("newer.db")?, &["3.7"])?;
    scene.serves(1)
}
