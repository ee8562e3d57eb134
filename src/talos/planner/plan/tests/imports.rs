//! Files that were imported.

use model::Diagnostics;

use super::applied;
use crate::{
    Config, Desired, ImportedFile, Recorded, check_imported,
    fixture::{World, config, lines, read},
    plan_removal,
};

/// A world whose state was lost after an apply, and in which the files on `nodes` were imported.
fn imported(shared: &[&str], nodes: &[&str]) -> (Desired, World) {
    let (desired, mut world) = applied(&config(), shared);
    let id = |node: &&str| format!("{node}/resources:{}", desired.volume());
    let id = nodes.iter().map(id).collect::<Vec<_>>().join(",");
    world.recorded = Recorded {
        imported: ImportedFile::parse_id(&id).expect("a valid ID"),
        ..Recorded::default()
    };
    (desired, world)
}

#[test]
fn an_imported_file_is_owned_without_an_upload() {
    let (desired, mut world) = imported(&["resources"], &["pve02"]);
    let plan = world.describe(&desired);
    assert!(!plan.contains("warned"), "{plan}");
    let steps = world.run(&desired);
    assert!(steps.contains("adopt ") && !steps.contains("upload "), "{steps}");
    assert_eq!(world.describe(&desired), "status: ready");
    assert_eq!(world.recorded.imported.len(), 0);
    assert_eq!(plan_removal(&world.observe(&desired)).len(), 1);
}

#[test]
fn only_the_imported_copies_on_local_storages_are_owned() {
    let (desired, mut world) = imported(&[], &["pve01", "pve03"]);
    world.run(&desired);
    let files = world.recorded.files.iter();
    let owned: Vec<_> = files.map(|file| (&*file.node, file.is_owned)).collect();
    assert_eq!(owned, [("pve01", true), ("pve02", false), ("pve03", true)]);
}

#[test]
fn a_configuration_of_another_image_is_refused() {
    let (desired, world) = imported(&["resources"], &["pve01"]);
    let check = |desired: &Desired| {
        let mut diagnostics = Diagnostics::default();
        check_imported(desired, &world.observe(desired), &mut diagnostics);
        lines(&diagnostics.0)
    };
    assert_eq!(check(&desired), "");
    let refusal = check(&read(&Config { talos_version: "v1.11.6".into(), ..config() }));
    let expected = "was imported, but the configuration puts resources:iso/talos-v1.11.6-";
    assert!(refusal.contains(expected), "{refusal}");
}

#[test]
fn rejects_malformed_ids() {
    for id in [
        "",
        "local:iso/a.iso",
        "pve01/local:a.iso",
        "pve01/local:import/",
        "pve01/local:import/a.iso",
        "pve01/local:iso/a.iso,",
        "pve01.example.org/local:iso/a.iso",
    ] {
        assert_eq!(ImportedFile::parse_id(id), None, "{id}");
    }
}
