//! Keys, names and lifetimes.

use tests::Outcome;

use super::{Case, Scene, run};

const CLIENT: &str = r#"resource "etcd_client_certificate" "client" {
  name        = "client"
  cluster     = etcd_cluster.demo.cluster
  nodes       = NODES
  reload_unit = "client.service"
  # trusted_roots = [etcd_step_ca.main.root_certificate, file("next.pem")]
}"#;

#[test]
fn certificates_and_their_users() -> Outcome {
    let cases: &[Case] = cases![
        a_key_file_is_empty,
        a_key_file_holds_a_certificate,
        a_name_is_given_twice,
        the_lifetime_is_the_shortest_or_the_longest,
        the_ca_cannot_read_its_own_files,
        a_cluster_grows_after_a_restore,
        clients_get_another_root_while_one_of_them_is_dead,
    ];
    run("real-certs", 3, 1, cases)
}

fn a_key_file_is_empty(scene: &Scene) -> Outcome {
    scene.on(1, ": > $tls-peer.key; systemctl restart --no-block $unit")?;
    scene.converges("")
}

fn a_key_file_holds_a_certificate(scene: &Scene) -> Outcome {
    scene.on(1, "cat $tls-server.crt > $tls-server.key")?;
    scene.converges("")
}

fn a_name_is_given_twice(scene: &Scene) -> Outcome {
    scene.converges(r#"server_sans = ["a.example", "A.example", "a.example", "::1", "0::1"]"#)
}

fn the_lifetime_is_the_shortest_or_the_longest(scene: &Scene) -> Outcome {
    scene.converges("certificate_lifetime = \"1h\"\nrenew_trigger = \"short\"")?;
    scene.on(1, "! openssl x509 -in $tls-peer.crt -checkend 4000")?;
    scene.converges("certificate_lifetime = \"26280h\"\nrenew_trigger = \"long\"")?;
    scene.on(1, "openssl x509 -in $tls-peer.crt -checkend 94000000")
}

fn the_ca_cannot_read_its_own_files(scene: &Scene) -> Outcome {
    scene.on(1, "chown -R root:root /etc/step-ca; chmod -R go= /etc/step-ca")?;
    scene.on(1, "systemctl restart --no-block step-ca")?;
    scene.converges("renew_trigger = \"again\"")
}

fn a_cluster_grows_after_a_restore(scene: &Scene) -> Outcome {
    scene.on(1, "etcdctl snapshot save /root/grows.db")?;
    let restore = scene.restore("grows.db")?;
    scene.apply(&restore)?.expect_ok();
    scene.converges(&format!("nodes = {}\n{restore}", scene.nodes(3)))?;
    scene.on(2, "systemctl restart $unit")?;
    scene.serves(2)?;
    scene.converges("")
}

fn clients_get_another_root_while_one_of_them_is_dead(scene: &Scene) -> Outcome {
    let service = "systemd-run -u client -p ExecReload='/bin/touch /run/reloaded' sleep inf";
    (1..=3).try_for_each(|number| scene.on(number, service))?;
    let client = CLIENT.replace("NODES", &scene.nodes(3));
    scene.site.write("client.tf", &client)?;
    scene.apply("")?.expect_ok();
    scene.until(3, "rm /run/reloaded")?;
    scene.site.hosts()[1].kill()?;
    let mut root = rcgen::CertificateParams::default();
    root.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let root = root.self_signed(&rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?)?;
    scene.site.write("next.pem", &root.pem())?;
    scene.site.write("client.tf", &client.replace("# ", ""))?;
    scene.refuses("", &["is unreachable"])?;
    scene.on(3, "rm /run/reloaded")?;
    scene.refuses("", &["is unreachable"])?;
    scene.on(3, "test ! -e /run/reloaded")?;
    scene.site.write("client.tf", &CLIENT.replace("NODES", &scene.nodes(1)))?;
    scene.refuses("", &["Cannot remove the", "set forget_unreachable = true"])
}
