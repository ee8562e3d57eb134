//! Existing files that have the desired name.

use expect_test::expect;

use super::applied;
use crate::{
    Bytes, Desired, Recorded, VolumeKey,
    fixture::{File, World, bytes, changed, config, describe, read, target},
    plan_removal,
};

#[test]
fn reusing_a_name_for_new_content_requires_overwrite() {
    let named = |version: &str, overwrite: bool| {
        changed(config(), |config| {
            config.talos_version = version.into();
            config.common.file_name = "talos.iso".into();
            config.common.overwrite = overwrite.into();
        })
    };
    let (_, mut world) = applied(&named("v1.11.5", false), &[]);
    let before = world.files.clone();
    let refused = read(&named("v1.11.6", false));
    expect![[r#"
        resolve the digest of installer factory.talos.dev/nocloud-installer/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515:v1.11.6
        refused at file_name: File name already in use
        status: pve01 already has resources:iso/talos.iso with different content, and VMs may boot from it. Remove file_name to get a default name that includes the image ID, choose another name, or set overwrite = true."#]].assert_eq(&world.describe(&refused));
    // The stored observation is enough to detect the conflict.
    let old = read(&named("v1.11.5", false));
    let stored = world.observe(&old);
    expect![[r#"
        resolve the digest of installer factory.talos.dev/nocloud-installer/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515:v1.11.6
        refused at file_name: File name already in use
        status: pve01 already has resources:iso/talos.iso with different content, and VMs may boot from it. Remove file_name to get a default name that includes the image ID, choose another name, or set overwrite = true."#]].assert_eq(&describe(&refused, &stored));
    world.run(&refused);
    assert_eq!(world.files, before);
    let overwriting = read(&named("v1.11.6", true));
    expect![[r#"
        fetch the image from https://factory.talos.dev/image/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515/v1.11.6/nocloud-amd64.iso
        upload resources:iso/talos.iso on pve01, replacing the existing one
        upload resources:iso/talos.iso on pve02, replacing the existing one
        upload resources:iso/talos.iso on pve03, replacing the existing one"#]].assert_eq(&world.run(&overwriting));
    assert_eq!(world.describe(&overwriting), "status: ready");
    assert_ne!(world.files, before);
}

fn volume(desired: &Desired) -> String {
    format!("iso/{}", desired.file_name)
}

/// A world with an unmanaged file that has the desired name.
fn occupied(desired: &Desired, content: &Bytes) -> World {
    let mut world = World::new(&["resources"]);
    let file = File { size: content.size_bytes, sha256: content.sha256.clone() };
    let key = world.key("resources", "pve01", &volume(desired));
    world.files.insert(key, file);
    world
}

#[test]
fn adopts_a_file_of_the_same_size_and_never_removes_it() {
    let desired = read(&config());
    let image = bytes(&desired.image_url().expect("a factory"));
    let mut world = occupied(&desired, &image);
    expect![[r#"
        register schematic ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515 with https://factory.talos.dev
        fetch the image from https://factory.talos.dev/image/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515/v1.11.5/nocloud-amd64.iso
        adopt resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve01, pve02 and pve03 (shared) if its size matches the image
        resolve the digest of installer factory.talos.dev/nocloud-installer/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515:v1.11.5
        warned at file_name: File already exists
        status: not done yet: fetch the image from https://factory.talos.dev/image/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515/v1.11.5/nocloud-amd64.iso"#]].assert_eq(&world.describe(&desired));
    expect![[r#"
        register schematic ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515 with https://factory.talos.dev
        fetch the image from https://factory.talos.dev/image/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515/v1.11.5/nocloud-amd64.iso
        adopt resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve01, pve02 and pve03 (shared) if its size matches the image
        resolve the digest of installer factory.talos.dev/nocloud-installer/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515:v1.11.5"#]].assert_eq(&world.run(&desired));
    assert_eq!(world.describe(&desired), "status: ready");
    assert_eq!(plan_removal(&world.observe(&desired)), []);
    // An adopted file is not repaired.
    for file in world.files.values_mut() {
        file.size = 12;
    }
    expect![[r#"
        drift: resources (shared): resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso has 12 bytes instead of 4295927866903
        refused at file_name: File name already in use
        status: resources (shared): resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso has 12 bytes instead of 4295927866903"#]].assert_eq(&world.describe(&desired));
}

#[test]
fn a_file_of_a_different_size_requires_overwrite() {
    let desired = read(&config());
    let other = Bytes { sha256: String::new(), size_bytes: 3 };
    let mut world = occupied(&desired, &other);
    expect![[r#"
        register schematic ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515 with https://factory.talos.dev
        fetch the image from https://factory.talos.dev/image/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515/v1.11.5/nocloud-amd64.iso
        resolve the digest of installer factory.talos.dev/nocloud-installer/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515:v1.11.5"#]].assert_eq(&world.run(&desired));
    expect![[r#"
        refused at file_name: File name already in use
        status: pve01 already has resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso with different content, and VMs may boot from it. Remove file_name to get a default name that includes the image ID, choose another name, or set overwrite = true."#]].assert_eq(&world.describe(&desired));
    let overwriting = read(&changed(config(), |config| {
        config.common.overwrite = true.into();
    }));
    expect![[r#"
        fetch the image from https://factory.talos.dev/image/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515/v1.11.5/nocloud-amd64.iso
        upload resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve01, pve02 and pve03 (shared), replacing the existing one"#]].assert_eq(&world.run(&overwriting));
    assert_eq!(world.describe(&overwriting), "status: ready");
}

#[test]
fn a_node_that_downloads_compares_checksums() {
    let mut downloading = config();
    target(&mut downloading.common, 0).transfer = "download".into();
    let desired = read(&downloading);
    let image = bytes(&desired.image_url().expect("a factory"));
    let mut world = occupied(&desired, &image);
    expect![[r#"
        register schematic ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515 with https://factory.talos.dev
        compute the checksum of the image from https://factory.talos.dev/image/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515/v1.11.5/nocloud-amd64.iso
        download resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve01, pve02 and pve03 (shared) directly from the factory
        resolve the digest of installer factory.talos.dev/nocloud-installer/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515:v1.11.5"#]].assert_eq(&world.run(&desired));
    assert_eq!(world.describe(&desired), "status: ready");
    assert_eq!(plan_removal(&world.observe(&desired)), []);
    world.files.clear();
    expect![
        "download resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve01, pve02 and \
         pve03 (shared) directly from the factory"
    ]
    .assert_eq(&world.run(&desired));
    assert_eq!(plan_removal(&world.observe(&desired)).len(), 1);
}

#[test]
fn owns_files_from_an_interrupted_run() {
    for shared in [&["resources"][..], &[]] {
        let (desired, mut world) = applied(&config(), shared);
        let unfinished_uploads = world.files.keys().map(|(storage, node, volume)| VolumeKey {
            storage: storage.clone(),
            node: node.clone(),
            volume: volume.clone(),
        });
        world.unfinished_uploads = unfinished_uploads.collect();
        world.recorded = Recorded::default();
        // The upload to the last node was truncated.
        let last = world.files.values_mut().next_back();
        last.expect("a file").size = 5;
        world.run(&desired);
        assert_eq!(world.describe(&desired), "status: ready");
        let files = &world.recorded.files;
        assert!(!files.is_empty() && files.iter().all(|file| file.is_owned));
    }
}
