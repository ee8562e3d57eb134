//! Saved plans, and changes between plan and apply.

use tests::Outcome;

use crate::scene::{LOCAL, SHARED, Scene, on_local, on_shared};

const PLAN: [&str; 3] = ["plan", "-no-color", "-out=saved"];
const APPLY: [&str; 3] = ["apply", "-no-color", "saved"];

#[test]
fn rejects_a_step_that_the_plan_did_not_include() -> Outcome {
    let scene = Scene::applied(&on_local())?;
    let name = scene.state("talos_image_file_name")?;
    let name = name.as_str().unwrap_or_default();
    scene.artifact(&on_local().replace(", \"pve03\"", ""))?;
    scene.workdir.run(&PLAN)?.expect_ok();
    std::fs::remove_file(scene.proxmox.path("pve01", LOCAL, "iso", name))?;
    // The factory has rebuilt the image in the meantime.
    scene.factory.front().set_image_size(2 << 20);
    let apply = scene.workdir.run(&APPLY)?;
    assert_ne!(apply.code, 0, "{apply}");
    apply.expect_output("infrastructure changed since the plan");
    apply.expect_output(&format!("\"upload {LOCAL}:iso/{name} on pve01\""));
    apply.expect_output("Run plan again");
    assert!(!apply.text.contains("bug in the provider"), "{apply}");
    assert_eq!(scene.proxmox.count("POST", "/upload"), 3, "those of creation");
    assert_eq!(scene.proxmox.count("DELETE", ""), 0, "it stops before all steps");
    scene.factory.front().set_image_size(1 << 20);
    scene.workdir.apply()?.expect_ok();
    scene.workdir.expect_no_change()?;
    assert_eq!(scene.proxmox.files().len(), 2);
    Ok(())
}

#[test]
fn applies_a_saved_plan() -> Outcome {
    let scene = Scene::applied(&on_local())?;
    // Move to a storage that no earlier plan has observed.
    scene.artifact(&on_shared())?;
    let plan = scene.workdir.run(&PLAN)?;
    plan.expect_output(&format!("upload {SHARED}:iso/"));
    scene.workdir.run(&APPLY)?.expect_ok();
    scene.workdir.expect_no_change()?;
    Ok(())
}

#[test]
fn forgets_a_permanently_lost_node() -> Outcome {
    let scene = Scene::applied(&on_local())?;
    scene.proxmox.stop_node("pve03");
    let fewer = on_local().replace(", \"pve03\"", "");
    scene.artifact(&format!("{fewer}  forget_unreachable = true\n"))?;
    let apply = scene.workdir.apply()?;
    apply.expect_ok();
    apply.expect_output("is no longer tracked");
    let plan = scene.workdir.plan()?;
    assert_eq!(plan.code, 0, "{plan}");
    assert!(!plan.text.contains("could not be checked"), "{plan}");
    scene.workdir.destroy()?.expect_ok();
    assert_eq!(scene.proxmox.files().len(), 1, "that of pve03");
    Ok(())
}
