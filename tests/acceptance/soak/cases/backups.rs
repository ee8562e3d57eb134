//! Backups continue, or report why they cannot.

use tests::Outcome;

use super::{Case, Scene, run, scene::AUTHENTICATION};

const SCHEDULE: &str = r#"resource "etcd_backup_schedule" "demo" {
  name                = "demo"
  cluster             = etcd_cluster.demo.cluster
  directory           = "/srv/backups"
  recipients          = ["age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"]
  deletion_protection = false
}"#;

const BACK_UP: &str = "rm -rf /srv/backups/* /var/lib/etcd-node/backups/demo.json
systemctl start etcd-backup-demo; find /srv/backups -name '*.age' | grep .";

/// A member with RSA keys from OpenSSL that runs as root.
const BY_HAND: &str = r#"mkdir /etc/older; cd /etc/older
new="openssl req -x509 -newkey rsa:2048 -nodes -days 365"
$new -subj /CN=ca -keyout ca.key -out ca.crt
$new -subj /CN=member -keyout member.key -out member.crt -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE \
  -addext subjectAltName=IP:$address,IP:127.0.0.1 -addext extendedKeyUsage=serverAuth,clientAuth
for side in -- --peer-; do
  flags="$flags ${side}cert-file=$PWD/member.crt ${side}key-file=$PWD/member.key"
  flags="$flags ${side}trusted-ca-file=$PWD/ca.crt ${side}client-cert-auth"
done
cat > /etc/systemd/system/etcd.service <<END
[Service]
Type=notify
ExecStart=/usr/local/bin/etcd --name one --data-dir /var/lib/older $flags \
  --listen-client-urls https://0.0.0.0:2379 --advertise-client-urls https://$address:2379 \
  --listen-peer-urls https://0.0.0.0:2380 --initial-advertise-peer-urls https://$address:2380
END
systemctl daemon-reload; systemctl start etcd"#;

#[test]
fn backups_on_hosts_that_change() -> Outcome {
    let cases: &[Case] = cases![
        the_directory_of_backups_was_deleted,
        the_host_lost_power_and_came_back_under_another_name,
        the_directory_of_backups_is_a_link,
        authentication_forbids_the_backup,
        an_adopted_cluster_gets_a_schedule,
    ];
    run("real-backups", 1, 1, cases)
}

fn schedule(scene: &Scene, directory: &str) -> Outcome {
    scene.site.write("backup.tf", &SCHEDULE.replace("/srv/backups", directory))
}

/// Takes a backup as the timer does.
fn backs_up(scene: &Scene) -> Outcome {
    scene.on(1, BACK_UP)
}

fn the_directory_of_backups_was_deleted(scene: &Scene) -> Outcome {
    schedule(scene, "/srv/backups")?;
    scene.apply("")?.expect_ok();
    scene.on(1, "rm -r /srv/backups")?;
    scene.on(1, "echo 'disk /srv tmpfs' >> /etc/fstab")?;
    scene.refuses("", &["/srv is listed in /etc/fstab but is not mounted"])?;
    scene.on(1, "sed -i /srv/d /etc/fstab")?;
    scene.converges("")?;
    backs_up(scene)
}

fn the_host_lost_power_and_came_back_under_another_name(scene: &Scene) -> Outcome {
    schedule(scene, "/srv/backups")?;
    scene.apply("")?.expect_ok();
    scene.on(1, "echo renamed > /etc/hostname")?;
    scene.site.hosts()[0].kill()?;
    scene.site.boot_all()?;
    scene.until(1, "etcdctl endpoint health; systemctl is-active etcd-backup-demo.timer")?;
    scene.on(1, "uname -n | grep renamed")?;
    backs_up(scene)?;
    scene.site.expect_no_change()
}

fn the_directory_of_backups_is_a_link(scene: &Scene) -> Outcome {
    scene.on(1, "mkdir /mnt/backups; ln -s /mnt/backups /srv/linked")?;
    schedule(scene, "/srv/linked")?;
    scene.refuses("", &["/srv/linked", "a symbolic link"])
}

fn authentication_forbids_the_backup(scene: &Scene) -> Outcome {
    scene.site.write("backup.tf", "")?;
    scene.apply("")?.expect_ok();
    scene.on(1, AUTHENTICATION)?;
    schedule(scene, "/srv/backups")?;
    scene.refuses("", &["snapshots require the root role"])?;
    let grant = "export ETCDCTL_USER=root:secret; name=demo.client.etcd.internal
        etcdctl user add $name --no-password; etcdctl user grant-role $name root";
    scene.on(1, grant)?;
    scene.converges("")?;
    backs_up(scene)
}

fn an_adopted_cluster_gets_a_schedule(scene: &Scene) -> Outcome {
    scene.on(1, "cp /opt/etcd/*/etcd /opt/bin/etcdctl /usr/local/bin")?;
    scene.site.destroy()?.expect_ok();
    scene.on(1, BY_HAND)?;
    schedule(scene, "/srv/backups")?;
    for lines in ["take_over = true", "take_over = true\nconverge = \"now\"", ""] {
        scene.apply(lines)?.expect_ok();
        scene.site.expect_no_change()?;
        backs_up(scene)?;
    }
    Ok(())
}
