//! Files on shared and node-local storages.

use expect_test::expect;

use super::{applied, check, installer};
use crate::{
    Observed, describe_creation, drift,
    fixture::{World, config, describe, imager_config, proxmox, push, read},
    plan, plan_removal,
};

#[test]
fn plans_a_create_without_an_observation() {
    expect![[r#"
        register schematic ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515 with https://factory.talos.dev
        fetch the image from https://factory.talos.dev/image/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515/v1.11.5/nocloud-amd64.iso
        upload resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve01, pve02 and pve03
        resolve the digest of installer factory.talos.dev/nocloud-installer/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515:v1.11.5"#]].assert_eq(&describe_creation(&read(&config())).join("\n"));
    expect![[r#"
        build the ISO for nocloud
        build the installer for nocloud
        push the image to registry.example.org/infra/talos-images:v1.11.5-nocloud-amd64-iso-7648bc06f4f2ca2fbc56fa48e6392cba
        push the installer to registry.example.org/infra/talos-frr-installer:v1.11.5-7648bc06
        upload local:iso/talos-v1.11.5-nocloud-amd64-7648bc06.iso on pve01"#]].assert_eq(&describe_creation(&read(&imager_config())).join("\n"));
}

#[test]
fn a_shared_storage_gets_the_image_once() {
    let desired = read(&config());
    let mut world = World::new(&["resources"]);
    expect![[r#"
        register schematic ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515 with https://factory.talos.dev
        fetch the image from https://factory.talos.dev/image/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515/v1.11.5/nocloud-amd64.iso
        upload resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve01, pve02 and pve03 (shared)
        resolve the digest of installer factory.talos.dev/nocloud-installer/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515:v1.11.5"#]].assert_eq(&world.run(&desired));
    assert_eq!(world.describe(&desired), "status: ready");
    assert_eq!(world.files.len(), 1);
    assert_eq!(world.run(&desired), "");
    let observed = world.observe(&desired);
    assert_eq!(observed.store(), world.observe(&desired).store());
    assert_eq!(desired.file_ids().len(), 3);
}

#[test]
fn each_local_storage_gets_the_image() {
    let desired = read(&config());
    let mut world = World::new(&[]);
    expect![[r#"
        register schematic ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515 with https://factory.talos.dev
        fetch the image from https://factory.talos.dev/image/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515/v1.11.5/nocloud-amd64.iso
        upload resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve01
        upload resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve02
        upload resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve03
        resolve the digest of installer factory.talos.dev/nocloud-installer/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515:v1.11.5"#]].assert_eq(&world.run(&desired));
    assert_eq!(world.describe(&desired), "status: ready");
}

#[test]
fn repairs_a_missing_or_modified_file() {
    let remove_file = |world: &mut World| {
        world.files.retain(|(_, node, _), _| node != "pve02");
    };
    let mut world = check(
        &config(),
        &[],
        remove_file,
        &expect![[r#"
            drift: pve02: resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso is missing
            fetch the image from https://factory.talos.dev/image/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515/v1.11.5/nocloud-amd64.iso
            upload resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve02
            status: pve02: resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso is missing"#]],
    );
    expect![[r#"
        fetch the image from https://factory.talos.dev/image/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515/v1.11.5/nocloud-amd64.iso
        upload resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve02"#]].assert_eq(&world.run(&read(&config())));
    let other = |world: &mut World| {
        for ((_, node, _), file) in &mut world.files {
            if node == "pve03" {
                file.size = 12;
            }
        }
    };
    let mut world = check(
        &config(),
        &[],
        other,
        &expect![[r#"
            drift: pve03: resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso has 12 bytes instead of 4295927866903
            fetch the image from https://factory.talos.dev/image/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515/v1.11.5/nocloud-amd64.iso
            upload resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve03, replacing the existing one
            status: pve03: resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso has 12 bytes instead of 4295927866903"#]],
    );
    expect![[r#"
        fetch the image from https://factory.talos.dev/image/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515/v1.11.5/nocloud-amd64.iso
        upload resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve03, replacing the existing one"#]].assert_eq(&world.run(&read(&config())));
    check(
        &config(),
        &["resources"],
        |world| world.files.clear(),
        &expect![[r#"
            drift: resources (shared): resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso is missing
            fetch the image from https://factory.talos.dev/image/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515/v1.11.5/nocloud-amd64.iso
            upload resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve01, pve02 and pve03 (shared)
            status: resources (shared): resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso is missing"#]],
    );
}

#[test]
fn rejects_a_storage_without_the_content_type_or_space() {
    let desired = read(&config());
    let mut world = World::new(&["resources"]);
    world.content = vec!["images".to_owned()];
    expect![[r#"
        register schematic ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515 with https://factory.talos.dev
        resolve the digest of installer factory.talos.dev/nocloud-installer/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515:v1.11.5
        refused at proxmox.0.storage: Storage does not support this content type
        status: Storage resources allows content images, but talos-v1.11.5-nocloud-amd64-ce4c9805.iso needs "iso". Enable it with: pvesm set resources --content images,iso"#]].assert_eq(&world.describe(&desired));
    world.content = vec!["iso".to_owned()];
    world.available = Some(7);
    world.run(&desired);
    expect![[r#"
        refused at proxmox.0.storage: Not enough space on the storage
        status: Storage resources has 7 bytes free, but the image needs 4295927866903."#]]
    .assert_eq(&world.describe(&desired));
}

#[test]
fn keeps_ownership_when_a_storage_is_no_longer_shared() {
    let (desired, mut world) = applied(&config(), &["resources"]);
    world.shared.clear();
    let files = std::mem::take(&mut world.files);
    for ((storage, _, volume), file) in files {
        world.files.insert((storage, "pve01".to_owned(), volume), file);
    }
    world.run(&desired);
    assert_eq!(world.describe(&desired), "status: ready");
    assert!(!world.log.iter().any(|step| step.contains("adopt ")));
    assert_eq!(world.files.len(), 3);
    assert_eq!(plan_removal(&world.observe(&desired)).len(), 3);
}

#[test]
fn trusts_the_record_without_an_observation() {
    let (desired, world) = applied(&installer(config()), &[]);
    let unobserved = Observed { recorded: world.recorded.clone(), ..Observed::default() };
    assert_eq!(plan(&desired, &unobserved).steps, []);
    assert_eq!(drift(&desired, &unobserved), Vec::<String>::new());
    // A new node has not been observed yet.
    let mut more = config();
    push(&mut more.common.proxmox, proxmox("local", &["pve04"]));
    expect![[r#"
        upload local:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve04
        status: not done yet: upload local:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve04"#]]
    .assert_eq(&describe(&read(&installer(more)), &world.observe(&desired)));
}
