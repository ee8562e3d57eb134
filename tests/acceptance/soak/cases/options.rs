//! Option values as users write them, and manual changes to a single member.

use tests::Outcome;

use super::{Case, Scene, run};

#[test]
fn options_and_maintenance() -> Outcome {
    let cases: &[Case] = cases![
        the_retention_is_a_bare_number,
        the_hosts_are_unknown_until_the_apply,
        the_cipher_suites_are_few,
        a_voter_that_never_starts_was_added_to_the_only_member,
        the_disk_has_no_room_to_defragment,
    ];
    run("real-options", 1, 1, cases)
}

fn the_retention_is_a_bare_number(scene: &Scene) -> Outcome {
    scene.converges("auto_compaction_mode = \"revision\"\nauto_compaction_retention = 1000")
}

fn the_hosts_are_unknown_until_the_apply(scene: &Scene) -> Outcome {
    let machines = format!("resource \"terraform_data\" \"vms\" {{ input = {} }}", scene.nodes(1));
    scene.site.write("machines.tf", &machines)?;
    let nodes = "nodes = terraform_data.vms.output";
    scene.refuses(nodes, &["could lose its data", "-target"])?;
    let first = ["apply", "-auto-approve", "-target=terraform_data.vms"];
    scene.site.run(&first)?.expect_ok();
    scene.converges(nodes)
}

fn the_cipher_suites_are_few(scene: &Scene) -> Outcome {
    let with = |suite: &str| {
        let suites = format!("TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_ECDSA_WITH_{suite}");
        format!("extra_options = {{ tls-max-version = \"TLS1.2\", cipher-suites = \"{suites}\" }}")
    };
    scene.converges(&with("AES_256_GCM_SHA384"))?;
    scene.refuses(&with("AES_256_CBC_SHA"), &["Clients cannot connect"])?;
    scene.converges("")
}

fn a_voter_that_never_starts_was_added_to_the_only_member(scene: &Scene) -> Outcome {
    scene.on(1, "etcdctl member add typo --peer-urls https://$address:2390")?;
    scene.refuses("", &["2390", "member:1"])?;
    scene.converges("restore {\n from = \"member:1\"\n trigger = \"typo\"\n }")
}

fn the_disk_has_no_room_to_defragment(scene: &Scene) -> Outcome {
    let quota = "quota_backend_bytes = 8388608";
    scene.apply(quota)?.expect_ok();
    scene.on(1, "own_disk; while megabyte; do :; done; compact; fill_disk")?;
    scene.refuses(quota, &["defragment", "no space left on device"])?;
    scene.on(1, "etcdctl get color | grep green; rm /var/lib/etcd-members/filler")?;
    scene.converges(quota)
}
