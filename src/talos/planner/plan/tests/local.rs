//! `local_file`: a copy of the image on the machine that runs the provider.

use expect_test::expect;
use model::{Attr, Diagnostics};
use planning::fact::Fact;

use super::applied;
use crate::{
    Config, Desired, ObservedLocalFile, Recorded,
    fixture::{
        World, bytes, changed, config, copy_config, describe, handle, imager_config, read, validate,
    },
    plan_removal,
};

const PATH: &str = "/srv/talos.iso";

/// The configuration with the file as its only destination.
fn only_at(path: &str, config: Config) -> Config {
    changed(config, |config| {
        config.common.local_file = path.into();
        config.common.proxmox = Attr::Null;
        config.artifact_repository = Attr::Null;
        config.installer = Attr::Null;
    })
}

#[test]
fn repairs_a_missing_or_modified_file() {
    let (desired, mut world) = applied(&only_at(PATH, config()), &[]);
    let image = world.local.remove(PATH).expect("the image was written");
    expect![[r#"
        drift: /srv/talos.iso is missing
        fetch the image from https://factory.talos.dev/image/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515/v1.11.5/nocloud-amd64.iso
        write the image to /srv/talos.iso
        status: /srv/talos.iso is missing"#]].assert_eq(&world.describe(&desired));
    world.run(&desired);
    assert_eq!(world.local[PATH], image);
    world.local.get_mut(PATH).expect("a file").sha256 = "same size".to_owned();
    expect![[r#"
        drift: /srv/talos.iso has different content
        fetch the image from https://factory.talos.dev/image/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515/v1.11.5/nocloud-amd64.iso
        write the image to /srv/talos.iso
        status: /srv/talos.iso has different content"#]].assert_eq(&world.describe(&desired));
    world.run(&desired);
    assert_eq!(world.local[PATH], image);
}

#[test]
fn a_missing_file_only_warns_if_the_image_has_other_destinations() {
    let both = changed(config(), |config| {
        config.common.local_file = PATH.into();
    });
    let (desired, mut world) = applied(&both, &[]);
    world.local.clear();
    expect![[r#"
        warned at local_file: The local file is not on this machine
        status: ready"#]]
    .assert_eq(&world.describe(&desired));
}

#[test]
fn moving_the_file_does_not_rebuild_the_image() {
    let (_, mut world) = applied(&only_at(PATH, imager_config()), &[]);
    let moved = read(&only_at("/srv/moved.iso", imager_config()));
    expect![[r#"
        fetch the image from /srv/talos.iso
        write the image to /srv/moved.iso
        remove /srv/talos.iso"#]]
    .assert_eq(&world.run(&moved));
    assert_eq!(world.builds, 1);
}

#[test]
fn replaces_an_unmanaged_file_only_with_overwrite() {
    let mut world = World::new(&[]);
    world.local.insert(PATH.to_owned(), bytes("another file"));
    expect![[r#"
        refused at local_file: File name already in use
        status: /srv/talos.iso is not this image, and this resource did not write it. Move it, choose another path, or set overwrite = true."#]].assert_eq(&world.describe(&read(&only_at(PATH, imager_config()))));
    let mut desired = read(&only_at(PATH, config()));
    assert!(world.describe(&desired).contains("warned at local_file"));
    world.run(&desired);
    assert!(world.describe(&desired).contains("refused at local_file"));
    assert_eq!(world.local[PATH], bytes("another file"));
    desired.overwrite = true;
    world.run(&desired);
    assert_eq!(world.describe(&desired), "status: ready");
}

#[test]
fn never_replaces_or_removes_an_adopted_file() {
    let (desired, mut world) = applied(&only_at(PATH, config()), &[]);
    assert_eq!(plan_removal(&world.observe(&desired)).len(), 1);
    let image = world.local[PATH].clone();
    world.recorded = Recorded::default();
    let log = world.run(&desired);
    assert!(log.contains("adopt /srv/talos.iso"), "{log}");
    assert_eq!(plan_removal(&world.observe(&desired)), []);
    let upgraded = Config { talos_version: "v1.11.6".into(), ..config() };
    world.run(&read(&only_at(PATH, upgraded)));
    world.run(&read(&only_at("/srv/moved.iso", config())));
    assert_eq!(world.local[PATH], image);
}

#[test]
fn refuses_paths_that_cannot_hold_a_file() {
    let desired = read(&only_at(PATH, config()));
    let directory = ObservedLocalFile { is_directory: true, ..ObservedLocalFile::default() };
    let denied = Fact::Unknown("Permission denied".to_owned());
    for fact in [Fact::Known(Some(directory)), denied] {
        let mut observed = World::new(&[]).observe(&desired);
        observed.local.insert(PATH.to_owned(), fact);
        let plan = describe(&desired, &observed);
        assert!(plan.contains("refused at local_file"), "{plan}");
    }
    let found = ["", "/srv/", "talos.iso"].map(|path| validate(&only_at(path, config())));
    expect![[r#"
        E local_file: Invalid path: "" does not end with a file name.
        E local_file: Invalid path: "/srv/" does not end with a file name.
        W local_file: The path is relative: talos.iso is resolved in the working directory, which Terragrunt deletes with its cache, and ~ is not expanded. Use an absolute path: see abspath() and pathexpand()."#]].assert_eq(&found.join("\n"));
}

#[test]
fn a_copy_warns_if_its_only_source_is_on_another_machine() {
    let (artifact, world) = applied(&only_at(PATH, imager_config()), &[]);
    let config = copy_config(handle(&artifact, &world));
    let copy = Desired::read_copy(&config, &mut Diagnostics::default()).expect("a valid copy");
    let mut machine = World::new(&[]);
    assert!(machine.describe(&copy).contains("warned at source"));
    machine.local = world.local;
    assert!(!machine.describe(&copy).contains("warned"));
}
