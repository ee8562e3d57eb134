//! Hosts with leftovers from operators and other tools.

use tests::Outcome;

use super::{Case, Scene, run};

#[test]
fn hosts_with_leftover_state() -> Outcome {
    let cases: &[Case] = cases![
        a_hardening_script_took_the_data_directory,
        the_unit_is_masked,
        variables_of_another_etcd_are_set_everywhere,
        an_etcd_that_was_started_by_hand_has_the_ports,
        the_data_was_moved_and_a_link_left_in_its_place,
        the_umask_of_root_lets_nobody_read,
        a_new_disk_has_lost_and_found,
    ];
    run("real-hosts", 1, 1, cases)
}

fn a_hardening_script_took_the_data_directory(scene: &Scene) -> Outcome {
    scene.on(1, "useradd -r -g etcd etcd; chown -R etcd:etcd /var/lib/etcd-members")?;
    scene.on(1, "chmod 700 /var/lib/etcd-members; systemctl restart --no-block $unit")?;
    scene.converges("")?;
    scene.site.destroy()?.expect_ok();
    scene.on(1, "id -gn etcd | grep etcd")?;
    scene.create("")
}

fn the_unit_is_masked(scene: &Scene) -> Outcome {
    scene.on(1, "systemctl stop $unit; rm /etc/systemd/system/$unit.service")?;
    scene.on(1, "systemctl mask $unit")?;
    scene.converges("")
}

fn variables_of_another_etcd_are_set_everywhere(scene: &Scene) -> Outcome {
    let set = "set ETCD_NAME=old ETCD_CONFIG_FILE=/etc/old.yaml ETCD_DATA_DIR=/old ETCDCTL_API=2
        systemctl set-environment $@; printf '%s\n' $@ >> /etc/environment";
    scene.on(1, set)?;
    scene.on(1, "systemctl stop $unit")?;
    scene.converges("")
}

fn an_etcd_that_was_started_by_hand_has_the_ports(scene: &Scene) -> Outcome {
    scene.on(1, "systemctl stop $unit")?;
    scene.on(
        1,
        "systemd-run -u stray -p Type=notify env -u ETCD_CONFIG_FILE /opt/bin/etcd-3.5.37",
    )?;
    scene.refuses("", &["stray.service listens on 127.0.0.1:2379"])?;
    scene.on(1, "systemctl stop stray")?;
    scene.converges("")
}

fn the_data_was_moved_and_a_link_left_in_its_place(scene: &Scene) -> Outcome {
    scene.on(1, "systemctl stop $unit; mv /var/lib/etcd-members /mnt; ln -s /mnt/etcd /var/lib")?;
    scene.on(1, "systemctl start $unit")?;
    scene.refuses("", &["/var/lib/etcd-members is a symbolic link", "bind mount"])?;
    scene.on(1, "cd /var/lib; rm etcd; mkdir etcd; mount --bind /mnt/etcd etcd")?;
    scene.converges("snapshot_count = 20000")
}

fn the_umask_of_root_lets_nobody_read(scene: &Scene) -> Outcome {
    scene.site.destroy()?.expect_ok();
    scene.on(1, "sed -i '1i umask 077' /root/.bashrc")?;
    let umask = scene.site.hosts()[0].ssh().arg("umask").output()?;
    assert_eq!(umask.stdout, b"0077\n");
    scene.create("")?;
    scene.on(1, "etcdctl snapshot save /root/umask.db; etcdctl del color")?;
    scene.converges(&scene.restore("umask.db")?)
}

fn a_new_disk_has_lost_and_found(scene: &Scene) -> Outcome {
    let destroy = ["destroy", "-auto-approve", "-target=etcd_cluster.demo"];
    scene.site.run(&destroy)?.expect_ok();
    scene.on(1, "mkdir -p $data; mount -t tmpfs -o mode=755 disk $data")?;
    scene.on(1, "mkdir -m 700 $data/lost+found")?;
    scene.create("")?;
    scene.site.expect_no_change()
}
