//! One of three members has a different history from the others.

use tests::Outcome;

use super::{Case, Scene, run};

#[test]
fn members_with_leftover_state() -> Outcome {
    let cases: &[Case] = cases![
        the_first_member_was_forced_into_a_cluster_of_its_own,
        a_snapshot_was_restored_by_hand_on_one_member,
        the_log_of_a_member_is_damaged,
        the_database_of_a_member_is_damaged,
        a_member_got_an_older_copy_of_its_data_back,
        a_member_is_listed_with_its_client_port,
        all_hosts_have_one_machine_id,
        data_moves_off_a_disk_that_is_full,
    ];
    run("real-members", 3, 3, cases)
}

/// The remedy that errors suggest for a member with unusable data.
fn rejoins(scene: &Scene, number: usize) -> Outcome {
    scene.on(number, "systemctl stop $unit; mv $data $data.before")?;
    scene.converges("")?;
    scene.on(number, "rm -r $data.before")
}

fn the_first_member_was_forced_into_a_cluster_of_its_own(scene: &Scene) -> Outcome {
    scene.on(1, "cp $conf /root/conf; echo 'force-new-cluster: true' >> $conf")?;
    scene.on(1, "systemctl restart $unit; cat /root/conf > $conf")?;
    scene.until(1, "etcdctl put minority x")?;
    // It reports to the others that they were removed, and they exit.
    scene.until(2, "test $(systemctl show -P NRestarts $unit) -gt 0")?;
    scene.until(3, "test $(systemctl show -P NRestarts $unit) -gt 0")?;
    scene.refuses("", &["serves as a separate cluster", "etcd-demo-2.before"])?;
    for number in [2, 3] {
        scene.on(number, "systemctl stop $unit; mv $data $data.before")?;
    }
    scene.converges("")?;
    for number in [2, 3] {
        scene.on(number, "rm -r $data.before")?;
    }
    scene.on(3, "etcdctl get minority | grep x")
}

fn a_snapshot_was_restored_by_hand_on_one_member(scene: &Scene) -> Outcome {
    let restore = "etcdctl snapshot save /root/one.db; systemctl stop $unit; rm -r $data
        etcdutl snapshot restore /root/one.db --data-dir $data
        chown -R etcd-demo:etcd $data; systemctl start $unit";
    scene.on(1, restore)?;
    scene.until(2, "etcdctl put majority x")?;
    scene.refuses("", &["serves as a separate cluster"])?;
    rejoins(scene, 1)?;
    scene.on(1, "etcdctl get majority | grep x")
}

fn the_log_of_a_member_is_damaged(scene: &Scene) -> Outcome {
    let damage = "systemctl stop $unit
        printf damaged | dd of=$(ls $data/member/wal/*.wal) bs=1 seek=40 conv=notrunc";
    scene.on(2, damage)?;
    scene.refuses("", &["crc mismatch", "etcd-demo-2.before"])?;
    rejoins(scene, 2)
}

fn the_database_of_a_member_is_damaged(scene: &Scene) -> Outcome {
    let damage = "systemctl stop $unit
        dd if=/dev/zero of=$data/member/snap/db bs=4096 seek=2 count=64 conv=notrunc";
    scene.on(2, damage)?;
    scene.refuses("", &["panic: ", "etcd-demo-2.before"])?;
    rejoins(scene, 2)
}

fn a_member_got_an_older_copy_of_its_data_back(scene: &Scene) -> Outcome {
    scene.on(2, "systemctl stop $unit; cp -a $data /root/older; systemctl start $unit")?;
    scene.on(2, "for key in $(seq 9); do etcdctl put $key x; done")?;
    scene.on(2, "systemctl stop $unit; rm -r $data; mv /root/older $data")?;
    scene.on(2, "systemctl start --no-block $unit")?;
    scene.until(2, "journalctl -u $unit | grep -q tocommit")?;
    scene.converges("")
}

fn a_member_is_listed_with_its_client_port(scene: &Scene) -> Outcome {
    scene.on(2, "etcdctl member update $(member $unit) --peer-urls https://$address:2379")?;
    scene.converges("")?;
    scene.on(2, "etcdctl member list | grep $address:2380")
}

fn all_hosts_have_one_machine_id(scene: &Scene) -> Outcome {
    let clone =
        "echo 0123456789abcdef0123456789abcdef > /root/id; mount --bind /root/id /etc/machine-id";
    (1..=3).try_for_each(|number| scene.on(number, clone))?;
    scene.converges("renew_trigger = \"clones\"")?;
    (1..=3).try_for_each(|number| scene.on(number, "umount /etc/machine-id"))
}

fn data_moves_off_a_disk_that_is_full(scene: &Scene) -> Outcome {
    scene.on(3, "own_disk; fill_disk")?;
    scene.on(1, "for write in $(seq 40); do megabyte || true; done")?;
    scene.until(3, "test $(systemctl show -P NRestarts $unit) -gt 0")?;
    scene.converges("data_dir = \"/srv/etcd\"")
}
