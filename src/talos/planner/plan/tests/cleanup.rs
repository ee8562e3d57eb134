//! Keeping and removing the files of earlier applies.

use expect_test::expect;
use model::List;

use super::{applied, installer};
use crate::{
    Config,
    fixture::{changed, config, proxmox, read},
    kept_modified_files, plan_removal,
};

#[test]
fn uploads_the_new_image_before_removing_the_old_one() {
    let (_, mut world) = applied(&config(), &["resources"]);
    let newer = read(&Config { talos_version: "v1.11.6".into(), ..config() });
    expect![[r#"
        fetch the image from https://factory.talos.dev/image/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515/v1.11.6/nocloud-amd64.iso
        upload resources:iso/talos-v1.11.6-nocloud-amd64-ce4c9805.iso on pve01, pve02 and pve03 (shared)
        resolve the digest of installer factory.talos.dev/nocloud-installer/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515:v1.11.6
        remove resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve01 (shared)"#]].assert_eq(&world.run(&newer));
    assert_eq!(world.files.len(), 1);
    assert_eq!(world.describe(&newer), "status: ready");
}

#[test]
fn keeps_old_files_with_keep_previous_or_during_an_outage() {
    let (_, world) = applied(&config(), &[]);
    let newer = Config { talos_version: "v1.11.6".into(), ..config() };
    let mut keeping = world.clone();
    keeping.run(&read(&changed(newer.clone(), |config| {
        config.common.keep_previous = true.into();
    })));
    assert_eq!(keeping.files.len(), 6);
    // Files on a node that was removed from the configuration are not kept.
    keeping.run(&read(&changed(newer.clone(), |config| {
        config.common.keep_previous = true.into();
        config.common.proxmox = List::from_iter([proxmox("resources", &["pve01", "pve02"])]);
    })));
    assert_eq!(keeping.files.len(), 4);
    // Turning `keep_previous` off later removes the old files.
    keeping.run(&read(&newer));
    assert_eq!(keeping.files.len(), 3);
    let mut partly = world;
    partly.down.insert("pve02".to_owned());
    partly.run(&read(&newer));
    assert_eq!(partly.files.len(), 5, "two new ones, and all old ones");
    partly.down.clear();
    partly.run(&read(&newer));
    assert_eq!(partly.files.len(), 3);
}

#[test]
fn remembers_the_checksum_of_a_kept_image() {
    let (first, mut world) = applied(&config(), &["resources"]);
    let bytes = world.observe(&first).bytes(&first);
    let second = read(&changed(config(), |config| {
        config.kernel_args = List::from_iter(["quiet"]);
        config.common.keep_previous = true.into();
    }));
    world.run(&second);
    assert!(bytes.is_some());
    assert_eq!(world.observe(&first).bytes(&first), bytes);
}

#[test]
fn destroy_removes_owned_files() {
    let (desired, mut world) = applied(&installer(config()), &["resources"]);
    let observed = world.observe(&desired);
    let steps = plan_removal(&observed);
    let sentences: Vec<String> = steps.iter().map(ToString::to_string).collect();
    expect!["remove resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve01 (shared)"]
        .assert_eq(&sentences.join("\n"));
    for step in &steps {
        world.apply(&desired, step);
    }
    assert_eq!(plan_removal(&world.observe(&desired)), []);
}

#[test]
fn keeps_a_file_that_was_overwritten_externally() {
    let (desired, mut world) = applied(&config(), &["resources"]);
    world.files.values_mut().for_each(|file| file.size = 3);
    let observed = world.observe(&desired);
    assert_eq!(plan_removal(&observed), []);
    assert_eq!(kept_modified_files(&observed).len(), 1);
    let other = read(&Config { kernel_args: List::from_iter(["quiet"]), ..config() });
    let description = world.describe(&other);
    assert!(!description.contains("remove resources"), "{description}");
    assert!(
        description.contains("warned at proxmox: Modified file was not removed"),
        "{description}"
    );
    world.run(&other);
    assert_eq!(world.describe(&other), "status: ready", "it is forgotten");
    assert_eq!(world.files.len(), 2);
}
