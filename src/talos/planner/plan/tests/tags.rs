//! Tags in registries.

use expect_test::expect;
use model::Attr;

use super::{applied, installer};
use crate::{
    Config, InstallerConfig, ObservedTag,
    fixture::{World, config, imager_config, read},
};

#[test]
fn restores_a_moved_or_deleted_tag() {
    let (desired, mut world) = applied(&installer(config()), &["resources"]);
    let digest = world.recorded.installer_digest(&desired);
    for tag in world.tags.values_mut() {
        tag.digest = "sha256:other".to_owned();
    }
    expect![[r#"
        drift: tag ghcr.io/x/installer:v1.11.5-ce4c9805 points to a different image (sha256:other instead of sha256:7d40fe97f02cb18393aa9ec3a858c1959f11bc53362c27569ff2705f15e0f224)
        restore tag ghcr.io/x/installer:v1.11.5-ce4c9805 to sha256:7d40fe97f02cb18393aa9ec3a858c1959f11bc53362c27569ff2705f15e0f224
        status: tag ghcr.io/x/installer:v1.11.5-ce4c9805 points to a different image (sha256:other instead of sha256:7d40fe97f02cb18393aa9ec3a858c1959f11bc53362c27569ff2705f15e0f224)"#]].assert_eq(&world.describe(&desired));
    expect![
        "restore tag ghcr.io/x/installer:v1.11.5-ce4c9805 to \
         sha256:7d40fe97f02cb18393aa9ec3a858c1959f11bc53362c27569ff2705f15e0f224"
    ]
    .assert_eq(&world.run(&desired));
    assert_eq!(world.recorded.installer_digest(&desired), digest);
    world.tags.clear();
    expect![[r#"
        drift: tag ghcr.io/x/installer:v1.11.5-ce4c9805 is missing
        restore tag ghcr.io/x/installer:v1.11.5-ce4c9805 to sha256:7d40fe97f02cb18393aa9ec3a858c1959f11bc53362c27569ff2705f15e0f224
        status: tag ghcr.io/x/installer:v1.11.5-ce4c9805 is missing"#]].assert_eq(&world.describe(&desired));
    world.run(&desired);
    // The manifest was deleted too.
    world.tags.clear();
    world.manifests.clear();
    expect![
        "copy the installer \
         factory.talos.dev/nocloud-installer/\
         ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515:v1.11.5 to \
         ghcr.io/x/installer:v1.11.5-ce4c9805"
    ]
    .assert_eq(&world.run(&desired));
    assert_eq!(world.describe(&desired), "status: ready");
}

#[test]
fn an_adopted_installer_that_was_deleted_and_rebuilt_is_adopted_again() {
    let (desired, mut world) = applied(&installer(imager_config()), &["resources"]);
    for tag in &mut world.recorded.tags {
        tag.is_owned = false;
    }
    let place = &desired.installer.as_ref().expect("an installer").place;
    let tag = world.tags.get_mut(&place.to_string()).expect("its tag");
    tag.digest = "sha256:rebuilt".to_owned();
    world.manifests.clear();
    world.run(&desired);
    let digest = world.recorded.installer_digest(&desired);
    assert_eq!(digest.as_deref(), Some("ghcr.io/x/installer@sha256:rebuilt"));
    assert_eq!(world.describe(&desired), "status: ready");
}

#[test]
fn moving_a_tag_of_a_different_image_requires_overwrite_tag() {
    let mut configured = installer(imager_config());
    let mut world = World::new(&[]);
    let place = read(&configured).installer.expect("an installer").place;
    let other = ObservedTag { digest: "sha256:other".to_owned(), ..ObservedTag::default() };
    world.tags.insert(place.to_string(), other);
    expect![[r#"
        build the ISO for nocloud
        push the image to registry.example.org/infra/talos-images:v1.11.5-nocloud-amd64-iso-7648bc06f4f2ca2fbc56fa48e6392cba
        upload local:iso/talos-v1.11.5-nocloud-amd64-7648bc06.iso on pve01
        refused at installer.tag: Tag points to a different image
        status: ghcr.io/x/installer:v1.11.5-7648bc06 points to a different installer, sha256:other. Overwriting the tag would change what nodes install from it. Choose another tag (the default includes the image ID), or set overwrite_tag = true."#]].assert_eq(&world.describe(&read(&configured)));
    let installer = configured.installer.known_mut().expect("an installer");
    installer.overwrite_tag = true.into();
    expect![[r#"
        build the ISO for nocloud
        build the installer for nocloud
        push the image to registry.example.org/infra/talos-images:v1.11.5-nocloud-amd64-iso-7648bc06f4f2ca2fbc56fa48e6392cba
        push the installer to ghcr.io/x/installer:v1.11.5-7648bc06, replacing the existing one
        upload local:iso/talos-v1.11.5-nocloud-amd64-7648bc06.iso on pve01"#]].assert_eq(&world.run(&read(&configured)));
    // The same tag for new content.
    let tagged = |version: &str, overwrite_tag: bool| Config {
        talos_version: version.into(),
        installer: Attr::Known(InstallerConfig {
            repository: "ghcr.io/x/installer".into(),
            tag: "latest".into(),
            overwrite_tag: overwrite_tag.into(),
            ..InstallerConfig::default()
        }),
        ..config()
    };
    let (_, world) = applied(&tagged("v1.11.5", false), &["resources"]);
    expect![[r#"
        fetch the image from https://factory.talos.dev/image/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515/v1.11.6/nocloud-amd64.iso
        upload resources:iso/talos-v1.11.6-nocloud-amd64-ce4c9805.iso on pve01, pve02 and pve03 (shared)
        refused at installer.tag: Tag points to a different image
        status: ghcr.io/x/installer:latest points to a different installer, sha256:7d40fe97f02cb18393aa9ec3a858c1959f11bc53362c27569ff2705f15e0f224. Overwriting the tag would change what nodes install from it. Choose another tag (the default includes the image ID), or set overwrite_tag = true."#]].assert_eq(&world.describe(&read(&tagged("v1.11.6", false))));
    expect![[r#"
        fetch the image from https://factory.talos.dev/image/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515/v1.11.6/nocloud-amd64.iso
        upload resources:iso/talos-v1.11.6-nocloud-amd64-ce4c9805.iso on pve01, pve02 and pve03 (shared)
        copy the installer factory.talos.dev/nocloud-installer/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515:v1.11.6 to ghcr.io/x/installer:latest
        remove resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve01 (shared)"#]].assert_eq(&world.clone().run(&read(&tagged("v1.11.6", true))));
}
