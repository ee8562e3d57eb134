//! If the factory rebuilds a schematic with different bytes, all destinations still have one
//! SHA-256.

use std::{collections::BTreeSet, path::PathBuf};

use tests::{Outcome, Run};

use crate::scene::{LOCAL, SHARED, Scene, on_local, on_shared};

const COPY: &str = "talos_artifact_copy.copy";

/// An artifact with these lines, and a copy of it on the shared storage.
fn both(scene: &Scene, lines: &str) -> Outcome {
    scene.write(&format!(
        "resource \"talos_artifact\" \"image\" {{\n  provider      = etcd\n  talos_version = \
         \"v1.11.5\"\n{lines}}}\nresource \"talos_artifact_copy\" \"copy\" {{\n  provider = \
         etcd\n  source = talos_artifact.image.image\n{}}}\n",
        on_shared()
    ))
}

/// The paths of the stored image files.
fn places(scene: &Scene) -> Result<Vec<PathBuf>, Box<dyn std::error::Error>> {
    let name = name(scene)?;
    let own = ["pve01", "pve02", "pve03"].map(|node| (node, LOCAL));
    let all = own.into_iter().chain([("pve01", SHARED)]);
    let paths = all.map(|(node, storage)| scene.proxmox.path(node, storage, "iso", &name));
    Ok(paths.filter(|path| path.exists()).collect())
}

/// The distinct SHA-256 checksums of those files.
fn hashes(scene: &Scene) -> Result<BTreeSet<String>, Box<dyn std::error::Error>> {
    let mut hashes = BTreeSet::new();
    for path in places(scene)? {
        hashes.insert(registry::Digest::of(&std::fs::read(path)?).hex());
    }
    Ok(hashes)
}

fn name(scene: &Scene) -> Result<String, Box<dyn std::error::Error>> {
    let name = scene.state("talos_image_file_name")?;
    Ok(name.as_str().unwrap_or_default().to_owned())
}

/// Asserts that an apply rejects a different build, and returns the next plan.
fn refused(scene: &Scene) -> Result<Run, Box<dyn std::error::Error>> {
    let before = scene.state("sha256")?;
    let apply = scene.workdir.apply()?;
    assert_ne!(apply.code, 0, "{apply}");
    apply.expect_output("has changed:");
    apply.expect_output("Run plan again");
    assert_eq!(scene.state("sha256")?, before);
    assert_eq!(hashes(scene)?.len(), 1, "nothing was written");
    scene.changes()
}

#[test]
fn rejects_a_different_build_then_plans_it_for_all_destinations() -> Outcome {
    let scene = Scene::new()?;
    both(&scene, &on_local())?;
    scene.workdir.init()?;
    scene.workdir.apply()?.expect_ok();
    assert_eq!(scene.proxmox.files().len(), 4);
    let name = name(&scene)?;
    scene.factory.front().rebuild();
    std::fs::remove_file(scene.proxmox.path("pve02", LOCAL, "iso", &name))?;
    // The recorded checksum stays known, so the copy does not change.
    let plan = scene.changes()?;
    plan.expect_output("0 to add, 1 to change");
    assert!(!plan.text.contains("sha256"), "{plan}");
    let before = scene.state("sha256")?;
    let plan = refused(&scene)?;
    for node in ["pve01", "pve03"] {
        plan.expect_output(&format!("{node}: {LOCAL}:iso/{name} is a different build"));
        let step = format!("upload {LOCAL}:iso/{name} on {node}, replacing the existing one");
        plan.expect_output(&step);
    }
    plan.expect_output("0 to add, 2 to change");
    scene.workdir.apply()?.expect_ok();
    scene.workdir.expect_no_change()?;
    assert_eq!(scene.proxmox.files().len(), 4);
    let after = scene.state("sha256")?;
    assert_ne!(before, after);
    assert_eq!(scene.workdir.state(COPY)?["sha256"], after);
    let hashes = hashes(&scene)?;
    assert_eq!(
        hashes.iter().map(String::as_str).collect::<Vec<_>>(),
        [after.as_str().unwrap_or_default()]
    );
    Ok(())
}

#[test]
fn recovers_after_a_node_downloads_a_different_build() -> Outcome {
    let lines = on_local().replace("  }\n", "    transfer = \"download\"\n  }\n");
    let scene = Scene::applied(&lines)?;
    let name = name(&scene)?;
    scene.factory.front().rebuild();
    std::fs::remove_file(scene.proxmox.path("pve02", LOCAL, "iso", &name))?;
    let plan = refused(&scene)?;
    plan.expect_output(&format!("pve01: {LOCAL}:iso/{name} is a different build"));
    scene.workdir.apply()?.expect_ok();
    scene.workdir.expect_no_change()?;
    assert_eq!(scene.proxmox.files().len(), 3);
    assert_eq!(hashes(&scene)?.len(), 1);
    Ok(())
}

#[test]
fn restores_the_image_from_the_registry() -> Outcome {
    let scene = Scene::new()?;
    let host = scene.registry.host().to_owned();
    let lines = format!("  artifact_repository = \"{host}/images\"\n{}", on_local());
    scene.artifact(&lines)?;
    scene.workdir.init()?;
    scene.workdir.apply()?.expect_ok();
    let sha256 = scene.state("sha256")?;
    let front = scene.factory.front();
    front.rebuild();
    let fetched = || {
        let requests = front.requests().into_iter();
        requests.filter(|line| line.starts_with("GET /image/")).count()
    };
    assert_eq!(fetched(), 1);
    std::fs::remove_file(scene.proxmox.path("pve02", LOCAL, "iso", &name(&scene)?))?;
    scene.workdir.apply()?.expect_ok();
    scene.workdir.expect_no_change()?;
    // Simulate a second machine with its own state.
    let places = places(&scene)?;
    scene.workdir.run(&["state", "rm", "talos_artifact.image"])?.expect_ok();
    assert_eq!(places.len(), 3);
    for path in places {
        std::fs::remove_file(path)?;
    }
    scene.workdir.apply()?.expect_ok();
    scene.workdir.expect_no_change()?;
    assert_eq!(scene.state("sha256")?, sha256);
    assert_eq!(hashes(&scene)?.len(), 1);
    assert_eq!(fetched(), 1, "the image was downloaded from the factory once");
    Ok(())
}

#[test]
fn change_plan_records_the_steps_that_were_taken() -> Outcome {
    let scene = Scene::applied(&on_shared())?;
    scene.workdir.run(&["state", "rm", "talos_artifact.image"])?.expect_ok();
    let apply = scene.workdir.apply()?;
    apply.expect_output("upload resources:iso/");
    scene.workdir.expect_no_change()?;
    scene.workdir.apply()?.expect_ok();
    let done = scene.state("change_plan")?.to_string();
    assert!(done.contains(&format!("adopt {SHARED}:iso/")), "{done}");
    assert!(!done.contains("upload"), "{done}");
    // A repeated change appears in the plan each time.
    let path = scene.proxmox.path("pve01", SHARED, "iso", &name(&scene)?);
    for _ in 0..2 {
        std::fs::remove_file(&path)?;
        scene.changes()?.expect_output("upload resources:iso/");
        scene.workdir.apply()?.expect_ok();
    }
    Ok(())
}
