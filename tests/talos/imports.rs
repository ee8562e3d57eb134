//! Importing files after the state was lost.

use std::error::Error;

use tests::Outcome;

use crate::scene::{IMAGE, LOCAL, SHARED, Scene, on_local, on_shared};

/// Forgets a resource, and returns the name of its file.
fn forget(scene: &Scene, address: &str) -> Result<String, Box<dyn Error>> {
    let name = scene.workdir.state(address)?["talos_image_file_name"].clone();
    scene.workdir.run(&["state", "rm", address])?.expect_ok();
    Ok(name.as_str().ok_or("a file name")?.to_owned())
}

#[test]
fn an_import_block_takes_over_the_files_of_a_copy() -> Outcome {
    const COPY: &str = "talos_artifact_copy.copy";
    let scene = Scene::new()?;
    // The artifact's block is closed first, and the caller closes the last one.
    let copy = format!(
        "}}\nresource \"talos_artifact_copy\" \"copy\" {{\n  provider = etcd\n  source = \
         {IMAGE}.image\n{}",
        on_local()
    );
    scene.artifact(&copy)?;
    scene.workdir.init()?;
    scene.workdir.apply()?.expect_ok();
    let name = forget(&scene, COPY)?;
    let id = ["pve01", "pve02", "pve03"].map(|node| format!("{node}/{LOCAL}:iso/{name}"));
    let block =
        format!("import {{\n  provider = etcd\n  to = {COPY}\n  id = \"{}\"\n}}\n", id.join(","));
    scene.workdir.write("import.tf", &block)?;
    let apply = scene.workdir.apply()?;
    apply.expect_ok();
    apply.expect_output("1 imported");
    scene.workdir.expect_no_change()?;
    assert_eq!(scene.proxmox.count("POST", "/upload"), 3);
    scene.workdir.destroy()?.expect_ok();
    assert!(scene.proxmox.files().is_empty());
    Ok(())
}

mod soak {
    use super::*;

    #[test]
    fn an_imported_file_is_not_uploaded_again_and_is_removed_on_destroy() -> Outcome {
        let scene = Scene::applied(&on_shared())?;
        let before = scene.state("image")?;
        let id = format!("pve02/{SHARED}:iso/{}", forget(&scene, IMAGE)?);
        let import = |id: &str| scene.workdir.run(&["import", IMAGE, id]);
        for (wrong, message) in [
            ("talos.iso", "Invalid import ID"),
            ("pve01/local:iso/talos.iso", "has no such file"),
            ("pve01/missing:iso/talos.iso", "has no such file"),
        ] {
            let run = import(wrong)?;
            assert_eq!(run.code, 1, "{run}");
            run.expect_output(message);
        }

        // Until an apply has compared the file with the image, a destroy keeps it.
        import(&id)?.expect_ok();
        scene.workdir.destroy()?.expect_ok();
        assert_eq!(scene.proxmox.files().len(), 1);

        import(&id)?.expect_ok();
        scene.artifact(&format!("  kernel_args = [\"quiet\"]\n{}", on_shared()))?;
        let plan = scene.workdir.plan()?;
        assert_eq!(plan.code, 1, "{plan}");
        plan.expect_output("The configuration does not match the imported file");

        scene.artifact(&on_shared())?;
        let plan = scene.changes()?;
        plan.expect_output(&format!("adopt {SHARED}:iso/"));
        assert!(!plan.text.contains("File already exists"), "{plan}");
        scene.workdir.apply()?.expect_ok();
        scene.workdir.expect_no_change()?;
        assert_eq!(scene.state("image")?, before);
        assert_eq!(scene.proxmox.count("POST", "/upload"), 1);
        scene.workdir.destroy()?.expect_ok();
        assert!(scene.proxmox.files().is_empty());
        Ok(())
    }
}
