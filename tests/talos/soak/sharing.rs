//! Several resources that share one file.

use tests::Outcome;

use crate::scene::{SHARED, Scene, on_shared};

/// Artifacts of these names and lines on the shared storage.
fn artifacts(names: &[(&str, &str)]) -> String {
    let one = |(name, lines): &(&str, &str)| {
        format!(
            "resource \"talos_artifact\" \"{name}\" {{\n  provider      = etcd\n  talos_version = \
             \"v1.11.5\"\n{lines}{}}}\n",
            on_shared()
        )
    };
    names.iter().map(one).collect()
}

#[test]
fn create_before_destroy_keeps_the_file() -> Outcome {
    let lines = "  lifecycle {\n    create_before_destroy = true\n  }\n";
    let scene = Scene::applied(&format!("{}{lines}", on_shared()))?;
    let replaced =
        scene.workdir.run(&["apply", "-auto-approve", "-replace=talos_artifact.image"])?;
    replaced.expect_ok();
    assert_eq!(scene.proxmox.files().len(), 1, "{replaced}");
    assert_eq!(scene.proxmox.count("DELETE", ""), 0);
    scene.workdir.expect_no_change()?;
    Ok(())
}

#[test]
fn keeps_a_shared_file_until_its_last_resource_is_destroyed() -> Outcome {
    let scene = Scene::new()?;
    scene.write(&artifacts(&[("image", ""), ("twin", "")]))?;
    scene.workdir.init()?;
    scene.workdir.apply()?.expect_ok();
    assert_eq!(scene.proxmox.count("POST", "/upload"), 1);
    scene.workdir.expect_no_change()?;
    // The file stays, regardless of which resource wrote it.
    scene.write(&artifacts(&[("image", "")]))?;
    scene.workdir.apply()?.expect_ok();
    assert_eq!(scene.proxmox.files().len(), 1);
    scene.workdir.expect_no_change()?;
    scene.workdir.destroy()?.expect_ok();
    assert!(scene.proxmox.files().is_empty());
    Ok(())
}

#[test]
fn rejects_two_resources_with_one_name_and_different_content() -> Outcome {
    let scene = Scene::new()?;
    let name = "  file_name = \"same.iso\"\n";
    let other = format!("{name}  kernel_args = [\"quiet\"]\n");
    scene.write(&artifacts(&[("image", name), ("other", &other)]))?;
    scene.workdir.init()?;
    let plan = scene.workdir.plan()?;
    assert_eq!(plan.code, 1, "{plan}");
    plan.expect_output("Two resources write the same file");
    plan.expect_output(&format!("{SHARED}:iso/same.iso"));
    Ok(())
}

#[test]
fn checks_new_destinations_at_plan() -> Outcome {
    let scene = Scene::applied(&on_shared())?;
    scene.proxmox.put("pve01", SHARED, "iso", "mine.iso", b"mine")?;
    for (lines, message) in [
        (format!("  file_name = \"mine.iso\"\n{}", on_shared()), "File name already in use"),
        (on_shared().replace(SHARED, "rbd-vm"), "Storage does not support this content type"),
        (on_shared().replace("pve03", "pve77"), "no node pve77"),
    ] {
        scene.artifact(&lines)?;
        let plan = scene.workdir.plan()?;
        assert_eq!(plan.code, 1, "{plan}");
        plan.expect_output(message);
    }
    Ok(())
}

#[test]
fn does_not_remove_a_file_that_was_overwritten() -> Outcome {
    let scene = Scene::applied(&on_shared())?;
    let name = scene.state("talos_image_file_name")?;
    let name = name.as_str().unwrap_or_default();
    let stored = scene.proxmox.path("pve01", SHARED, "iso", name);
    std::fs::write(&stored, "mine")?;
    let destroy = scene.workdir.destroy()?;
    destroy.expect_ok();
    destroy.expect_output("Modified file was not removed");
    assert_eq!(std::fs::read(&stored)?, b"mine");
    Ok(())
}
