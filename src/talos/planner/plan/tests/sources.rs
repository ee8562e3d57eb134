//! Factories, the imager, and copies.

use expect_test::expect;
use model::{Attr, Diagnostics, List};

use super::{applied, check, installer};
use crate::{
    Config, Desired, Recorded,
    fixture::{World, changed, config, copy_config, handle, imager_config, proxmox, read, target},
    plan, wave,
};

#[test]
fn registers_a_schematic_that_the_factory_lost() {
    let mut world = check(
        &config(),
        &[],
        |world| world.schematics.clear(),
        &expect![[r#"
            drift: the Image Factory https://factory.talos.dev no longer has schematic ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515
            register schematic ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515 with https://factory.talos.dev
            status: the Image Factory https://factory.talos.dev no longer has schematic ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515"#]],
    );
    expect![
        "register schematic ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515 with \
         https://factory.talos.dev"
    ]
    .assert_eq(&world.run(&read(&config())));
}

#[test]
fn registers_the_schematic_with_a_new_factory() {
    let (_, world) = applied(&config(), &["resources"]);
    let moved = read(&Config { factory_url: "https://factory.example".into(), ..config() });
    let description = world.describe(&moved);
    let id = moved.artifact_id();
    assert!(
        description.contains(&format!("register schematic {id} with https://factory.example")),
        "{description}"
    );
    // Older records hold only the ID.
    let (desired, mut old) = applied(&config(), &["resources"]);
    old.recorded.schematic_factory = None;
    assert_eq!(old.describe(&desired), "status: ready");
}

/// A factory image without any destination.
fn nowhere() -> Config {
    changed(config(), |config| {
        config.common.proxmox = Attr::Null;
    })
}

#[test]
fn reports_checksum_and_digest_without_a_destination() {
    let desired = read(&nowhere());
    let mut world = World::new(&[]);
    expect![[r#"
        register schematic ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515 with https://factory.talos.dev
        compute the checksum of the image from https://factory.talos.dev/image/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515/v1.11.5/nocloud-amd64.iso
        resolve the digest of installer factory.talos.dev/nocloud-installer/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515:v1.11.5"#]].assert_eq(&world.run(&desired));
    assert_eq!(world.describe(&desired), "status: ready");
    let observed = world.observe(&desired);
    assert!(observed.bytes(&desired).is_some());
    let digest = observed.recorded.installer_digest(&desired);
    assert!(
        digest.as_ref().is_some_and(|digest| digest.starts_with(
            "factory.talos.dev/nocloud-installer/\
             ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515@sha256:"
        )),
        "{digest:?}"
    );
    // With an `installer` block, the output is the digest of the pushed installer.
    let own = read(&installer(nowhere()));
    assert_eq!(observed.recorded.installer_digest(&own), None);
    // The factory is not queried again, even if it returned no digest.
    if let Some(known) = &mut world.recorded.factory_installer {
        known.digest = None;
    }
    assert_eq!(world.describe(&desired), "status: ready");
    // An unreachable factory does not block the plan for the sake of a digest.
    world.recorded.factory_installer = None;
    world.factory_is_down = true;
    expect![[r#"
        unreachable: the Image Factory https://factory.talos.dev is unreachable: connection refused
        status: ready"#]]
    .assert_eq(&world.describe(&desired));
}

#[test]
fn the_imager_builds_once_for_all_machines() {
    let desired = read(&imager_config());
    let mut world = World::new(&[]);
    expect![[r#"
        build the ISO for nocloud
        build the installer for nocloud
        push the image to registry.example.org/infra/talos-images:v1.11.5-nocloud-amd64-iso-7648bc06f4f2ca2fbc56fa48e6392cba
        push the installer to registry.example.org/infra/talos-frr-installer:v1.11.5-7648bc06
        upload local:iso/talos-v1.11.5-nocloud-amd64-7648bc06.iso on pve01"#]].assert_eq(&world.run(&desired));
    assert_eq!(world.describe(&desired), "status: ready");
    // A second machine with its own state needs the same image on another node.
    let elsewhere = read(&changed(imager_config(), |config| {
        config.common.proxmox = List::from_iter([proxmox("local", &["pve02"])]);
    }));
    let mut other = World { recorded: Recorded::default(), ..world.clone() };
    expect![[r#"
        fetch the image from registry.example.org/infra/talos-images@sha256:38c337b14d8958d190894e9ba4c208e8a9412b8c38b8c250321d84f18a1924ea
        adopt tag registry.example.org/infra/talos-images:v1.11.5-nocloud-amd64-iso-7648bc06f4f2ca2fbc56fa48e6392cba, which points to sha256:38c337b14d8958d190894e9ba4c208e8a9412b8c38b8c250321d84f18a1924ea
        upload local:iso/talos-v1.11.5-nocloud-amd64-7648bc06.iso on pve02
        adopt tag registry.example.org/infra/talos-frr-installer:v1.11.5-7648bc06, which points to sha256:61f8fe51e58185925d8fee6c95dcbc48ba673b81d0a0656361c5c9223b4c997a"#]].assert_eq(&other.run(&elsewhere));
    assert_eq!(other.describe(&elsewhere), "status: ready");
    assert_eq!(other.builds, 2);
    // A missing file is restored from the registry, and is not rebuilt while the registry is
    // unreachable.
    world.files.clear();
    expect![[r#"
        fetch the image from registry.example.org/infra/talos-images@sha256:38c337b14d8958d190894e9ba4c208e8a9412b8c38b8c250321d84f18a1924ea
        upload local:iso/talos-v1.11.5-nocloud-amd64-7648bc06.iso on pve01"#]].assert_eq(&world.clone().run(&desired));
    world.registry_is_down = true;
    expect![[r#"
        drift: pve01: local:iso/talos-v1.11.5-nocloud-amd64-7648bc06.iso is missing
        waits: the registry of registry.example.org/infra/talos-images:v1.11.5-nocloud-amd64-iso-7648bc06f4f2ca2fbc56fa48e6392cba is unreachable and may already have the image: connection refused
        unreachable: the registry of registry.example.org/infra/talos-images:v1.11.5-nocloud-amd64-iso-7648bc06f4f2ca2fbc56fa48e6392cba is unreachable: connection refused
        unreachable: the registry of registry.example.org/infra/talos-frr-installer:v1.11.5-7648bc06 is unreachable: connection refused
        status: pve01: local:iso/talos-v1.11.5-nocloud-amd64-7648bc06.iso is missing"#]]
    .assert_eq(&world.describe(&desired));
    assert_eq!(world.builds, 2);
}

#[test]
fn the_first_of_two_concurrent_builds_in_the_registry_wins() {
    let (desired, first) = applied(&imager_config(), &[]);
    let mut second = World::new(&[]);
    second.builds = 10;
    for step in wave(&plan(&desired, &second.observe(&desired)).steps) {
        second.apply(&desired, &step);
    }
    second.tags = first.tags;
    second.manifests = first.manifests;
    expect![[r#"
        fetch the image from registry.example.org/infra/talos-images@sha256:38c337b14d8958d190894e9ba4c208e8a9412b8c38b8c250321d84f18a1924ea
        adopt tag registry.example.org/infra/talos-images:v1.11.5-nocloud-amd64-iso-7648bc06f4f2ca2fbc56fa48e6392cba, which points to sha256:38c337b14d8958d190894e9ba4c208e8a9412b8c38b8c250321d84f18a1924ea
        upload local:iso/talos-v1.11.5-nocloud-amd64-7648bc06.iso on pve01
        adopt tag registry.example.org/infra/talos-frr-installer:v1.11.5-7648bc06, which points to sha256:61f8fe51e58185925d8fee6c95dcbc48ba673b81d0a0656361c5c9223b4c997a"#]].assert_eq(&second.run(&desired));
    assert_eq!(second.describe(&desired), "status: ready");
    assert_eq!(first.recorded.image, second.recorded.image);
}

#[test]
fn rebuilds_for_all_destinations_if_the_registry_lost_the_image() {
    let (desired, mut world) = applied(&imager_config(), &[]);
    world.tags.clear();
    world.manifests.clear();
    expect![[r#"
        build the ISO for nocloud
        build the installer for nocloud
        push the image to registry.example.org/infra/talos-images:v1.11.5-nocloud-amd64-iso-7648bc06f4f2ca2fbc56fa48e6392cba
        push the installer to registry.example.org/infra/talos-frr-installer:v1.11.5-7648bc06
        the facts changed"#]].assert_eq(&world.run(&desired));
    expect![[r#"
        fetch the image from registry.example.org/infra/talos-images@sha256:a026ffc4b76c4f5b9987a9dbd05b5d6b3c13181ba5dd27ac8338953c4d5182cd
        upload local:iso/talos-v1.11.5-nocloud-amd64-7648bc06.iso on pve01, replacing the existing one"#]].assert_eq(&world.run(&desired));
    assert_eq!(world.describe(&desired), "status: ready");
}

#[test]
fn resumes_an_interrupted_apply_without_rebuilding() {
    let (desired, mut world) = applied(&imager_config(), &[]);
    world.recorded = Recorded::default();
    expect![[r#"
        adopt tag registry.example.org/infra/talos-images:v1.11.5-nocloud-amd64-iso-7648bc06f4f2ca2fbc56fa48e6392cba, which points to sha256:38c337b14d8958d190894e9ba4c208e8a9412b8c38b8c250321d84f18a1924ea
        adopt local:iso/talos-v1.11.5-nocloud-amd64-7648bc06.iso on pve01 if its size matches the image
        adopt tag registry.example.org/infra/talos-frr-installer:v1.11.5-7648bc06, which points to sha256:61f8fe51e58185925d8fee6c95dcbc48ba673b81d0a0656361c5c9223b4c997a"#]].assert_eq(&world.run(&desired));
    assert_eq!(world.describe(&desired), "status: ready");
    assert_eq!(world.builds, 2);
}

#[test]
fn a_copy_uploads_the_source_image_to_other_nodes() {
    let (source, mut world) = applied(&config(), &["resources"]);
    let given = handle(&source, &world);
    world.recorded = Recorded::default();
    let mut diagnostics = Diagnostics::default();
    let copy = Desired::read_copy(&copy_config(given), &mut diagnostics).expect("a copy");
    expect![[r#"
        fetch the image from the source artifact
        upload local:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve04"#]]
    .assert_eq(&world.run(&copy));
    assert_eq!(world.describe(&copy), "status: ready");
    assert_eq!(copy.file_name, source.file_name);
    assert_eq!(copy.installer_image(), source.installer_image());
    world.files.retain(|(storage, ..), _| storage == "resources");
    expect![[r#"
        drift: pve04: local:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso is missing
        fetch the image from the source artifact
        upload local:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve04
        status: pve04: local:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso is missing"#]]
    .assert_eq(&world.describe(&copy));
}

#[test]
fn a_copy_with_a_known_checksum_skips_the_local_fetch() {
    let (source, mut world) = applied(&config(), &["resources"]);
    let mut configured = copy_config(handle(&source, &world));
    world.recorded = Recorded::default();
    target(&mut configured.common, 0).transfer = "download".into();
    let copy = Desired::read_copy(&configured, &mut Diagnostics::default()).expect("a copy");
    expect![
        "download local:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve04 directly from the \
         factory"
    ]
    .assert_eq(&world.run(&copy));
    assert_eq!(world.describe(&copy), "status: ready");
}
