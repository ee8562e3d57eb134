//! All destinations of a resource have the same SHA-256, even if the factory rebuilds the image.

use expect_test::expect;
use model::Diagnostics;

use super::applied;
use crate::{
    Config, Desired, Recorded, Source,
    fixture::{World, config, copy_config, handle, proxmox, push, read},
};

fn registered() -> Config {
    Config { artifact_repository: "ghcr.io/x/images".into(), ..config() }
}

#[test]
fn a_different_build_is_written_only_after_a_new_plan() {
    let (desired, mut world) = applied(&config(), &[]);
    world.rebuilds += 1;
    assert_eq!(world.describe(&desired), "status: ready");
    world.files.retain(|(_, node, _), _| node != "pve02");
    let before = world.files.clone();
    expect![[r#"
        fetch the image from https://factory.talos.dev/image/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515/v1.11.5/nocloud-amd64.iso
        other bytes"#]].assert_eq(&world.run(&desired));
    assert_eq!(world.files, before);
    expect![[r#"
        drift: pve01: resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso is a different build of the image (SHA-256 394a2f17ca18… instead of 6cb93c5140e7…)
        drift: pve02: resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso is missing
        drift: pve03: resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso is a different build of the image (SHA-256 394a2f17ca18… instead of 6cb93c5140e7…)
        fetch the image from https://factory.talos.dev/image/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515/v1.11.5/nocloud-amd64.iso
        upload resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve01, replacing the existing one
        upload resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve02
        upload resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve03, replacing the existing one
        status: pve01: resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso is a different build of the image (SHA-256 394a2f17ca18… instead of 6cb93c5140e7…)"#]].assert_eq(&world.describe(&desired));
    expect![[r#"
        fetch the image from https://factory.talos.dev/image/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515/v1.11.5/nocloud-amd64.iso
        upload resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve01, replacing the existing one
        upload resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve02
        upload resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve03, replacing the existing one"#]].assert_eq(&world.run(&desired));
    assert_eq!(world.describe(&desired), "status: ready");
    assert_eq!(world.files.len(), 3);
}

#[test]
fn no_file_is_replaced_if_the_original_build_returns() {
    let (desired, mut world) = applied(&config(), &[]);
    world.rebuilds += 1;
    world.files.retain(|(_, node, _), _| node != "pve02");
    world.run(&desired);
    world.rebuilds = 0;
    assert!(world.run(&desired).ends_with("other bytes"));
    expect![[r#"
        fetch the image from https://factory.talos.dev/image/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515/v1.11.5/nocloud-amd64.iso
        upload resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve02"#]].assert_eq(&world.run(&desired));
    assert_eq!(world.describe(&desired), "status: ready");
}

#[test]
fn prefers_the_registry_to_the_factory() {
    let (desired, mut world) = applied(&registered(), &[]);
    world.rebuilds += 1;
    world.files.retain(|(_, node, _), _| node != "pve02");
    expect![[r#"
        fetch the image from ghcr.io/x/images@sha256:0f5ab12329af6535f580c28d037c14df51d5cc6eae671aad5b20d23519e71653
        upload resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve02"#]].assert_eq(&world.run(&desired));
    // A second machine with its own state.
    let mut other = world.clone();
    other.recorded = Recorded::default();
    other.files.clear();
    expect![[r#"
        register schematic ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515 with https://factory.talos.dev
        fetch the image from ghcr.io/x/images@sha256:0f5ab12329af6535f580c28d037c14df51d5cc6eae671aad5b20d23519e71653
        adopt tag ghcr.io/x/images:v1.11.5-nocloud-amd64-iso-ce4c980550dd2ab1b17bbf2b08801c7e, which points to sha256:0f5ab12329af6535f580c28d037c14df51d5cc6eae671aad5b20d23519e71653
        upload resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve01
        upload resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve02
        upload resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve03
        resolve the digest of installer factory.talos.dev/nocloud-installer/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515:v1.11.5"#]].assert_eq(&other.run(&desired));
    assert_eq!(other.describe(&desired), "status: ready");
    // While the registry is unreachable, the checksum of its build is unknown.
    other.recorded = Recorded::default();
    other.registry_is_down = true;
    expect![[r#"
        register schematic ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515 with https://factory.talos.dev
        resolve the digest of installer factory.talos.dev/nocloud-installer/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515:v1.11.5
        waits: the registry of ghcr.io/x/images:v1.11.5-nocloud-amd64-iso-ce4c980550dd2ab1b17bbf2b08801c7e is unreachable and may already have the image: connection refused
        waits: the registry of ghcr.io/x/images:v1.11.5-nocloud-amd64-iso-ce4c980550dd2ab1b17bbf2b08801c7e is unreachable: connection refused
        warned at file_name: File already exists
        status: the registry of ghcr.io/x/images:v1.11.5-nocloud-amd64-iso-ce4c980550dd2ab1b17bbf2b08801c7e is unreachable and may already have the image: connection refused"#]].assert_eq(&other.describe(&desired));
}

#[test]
fn does_not_adopt_a_tag_with_a_different_build() {
    let (desired, world) = applied(&registered(), &[]);
    let mut later = World::new(&[]);
    later.rebuilds += 1;
    later.run(&read(&config()));
    later.tags = world.tags.clone();
    later.manifests = world.manifests.clone();
    expect![[r#"
        refused at artifact_repository: Tag points to a different build of the image
        status: ghcr.io/x/images:v1.11.5-nocloud-amd64-iso-ce4c980550dd2ab1b17bbf2b08801c7e points to sha256:0f5ab12329af6535f580c28d037c14df51d5cc6eae671aad5b20d23519e71653, a build of the same image with SHA-256 394a2f17ca18e283f539797d0f1dd797a11d396357775cac6fc94ace6a06160a, but this resource has 6cb93c5140e7840a8eda916a3e9f375cc14d527699c0a9802084f55fa1dfe016. To use the registry's build everywhere, apply with -replace=ADDRESS. To keep this build, delete the tag from the registry or use another repository."#]].assert_eq(&later.describe(&desired));
    // After a replacement, the resource uses the registry's build.
    later.recorded = Recorded::default();
    later.files.clear();
    later.run(&desired);
    assert_eq!(later.describe(&desired), "status: ready");
}

#[test]
fn switches_to_a_build_that_another_run_republished() {
    let (desired, mut world) = applied(&registered(), &[]);
    let mut other = World::new(&[]);
    other.rebuilds += 1;
    other.run(&desired);
    world.tags = other.tags.clone();
    world.manifests = other.manifests.clone();
    expect![[r#"
        drift: pve01: resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso is a different build of the image (SHA-256 394a2f17ca18… instead of 6cb93c5140e7…)
        drift: pve02: resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso is a different build of the image (SHA-256 394a2f17ca18… instead of 6cb93c5140e7…)
        drift: pve03: resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso is a different build of the image (SHA-256 394a2f17ca18… instead of 6cb93c5140e7…)
        drift: tag ghcr.io/x/images:v1.11.5-nocloud-amd64-iso-ce4c980550dd2ab1b17bbf2b08801c7e points to a different image (sha256:4ddd32420bab8bbad550c2daaec9f152aa66c7dd36a4e948f00417c72655d6c3 instead of sha256:0f5ab12329af6535f580c28d037c14df51d5cc6eae671aad5b20d23519e71653)
        fetch the image from ghcr.io/x/images@sha256:4ddd32420bab8bbad550c2daaec9f152aa66c7dd36a4e948f00417c72655d6c3
        adopt tag ghcr.io/x/images:v1.11.5-nocloud-amd64-iso-ce4c980550dd2ab1b17bbf2b08801c7e, which points to sha256:4ddd32420bab8bbad550c2daaec9f152aa66c7dd36a4e948f00417c72655d6c3
        upload resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve01, replacing the existing one
        upload resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve02, replacing the existing one
        upload resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve03, replacing the existing one
        status: tag ghcr.io/x/images:v1.11.5-nocloud-amd64-iso-ce4c980550dd2ab1b17bbf2b08801c7e points to a different image (sha256:4ddd32420bab8bbad550c2daaec9f152aa66c7dd36a4e948f00417c72655d6c3 instead of sha256:0f5ab12329af6535f580c28d037c14df51d5cc6eae671aad5b20d23519e71653)"#]].assert_eq(&world.describe(&desired));
    world.run(&desired);
    assert_eq!(world.describe(&desired), "status: ready");
}

#[test]
fn a_copy_follows_the_build_of_its_source() {
    let (source, mut world) = applied(&config(), &["resources"]);
    let read_copy = |world: &World| {
        let configured = copy_config(handle(&source, world));
        Desired::read_copy(&configured, &mut Diagnostics::default()).expect("a copy")
    };
    let first = read_copy(&world);
    let source_record = std::mem::take(&mut world.recorded);
    world.run(&first);
    assert_eq!(world.describe(&first), "status: ready");
    // The source now has a different build.
    let recorded = std::mem::replace(&mut world.recorded, source_record);
    world.rebuilds += 1;
    world.files.retain(|(storage, ..), _| storage != "resources");
    world.run(&source);
    world.run(&source);
    let second = read_copy(&world);
    world.recorded = recorded;
    expect![[r#"
        drift: pve04: local:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso is a different build of the image (SHA-256 394a2f17ca18… instead of 6cb93c5140e7…)
        fetch the image from the source artifact
        upload local:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve04, replacing the existing one
        status: pve04: local:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso is a different build of the image (SHA-256 394a2f17ca18… instead of 6cb93c5140e7…)"#]].assert_eq(&world.describe(&second));
    world.run(&second);
    assert_eq!(world.describe(&second), "status: ready");
    // A build that differs from the source's is never written.
    world.rebuilds += 1;
    world.files.clear();
    assert!(world.run(&second).ends_with("other bytes"));
    assert!(world.files.is_empty());
    let Source::Copy(handle) = &second.source else { panic!("a copy") };
    let bytes = world.observe(&second).bytes(&second);
    assert_eq!(bytes.map(|bytes| bytes.sha256), handle.sha256.cloned());
}

#[test]
fn a_new_destination_gets_the_same_build_as_the_others() {
    let (_, mut world) = applied(&config(), &[]);
    world.rebuilds += 1;
    let mut more = config();
    push(&mut more.common.proxmox, proxmox("local", &["pve04"]));
    let more = read(&more);
    assert!(world.run(&more).ends_with("other bytes"));
    world.run(&more);
    assert_eq!(world.describe(&more), "status: ready");
    let hashes: std::collections::BTreeSet<_> =
        world.files.values().map(|file| &file.sha256).collect();
    assert_eq!(hashes.len(), 1);
}
