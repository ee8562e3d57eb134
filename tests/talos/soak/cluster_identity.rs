//! Files are tied to their Proxmox cluster, and stay owned while their storage is disabled.

use proxmox_server::{Server, Spec};
use tests::Outcome;

use crate::scene::{LOCAL, RESOURCE, SHARED, Scene, on_local, on_shared};

/// Points the provider at another cluster, and returns the previous one.
fn switch_cluster(scene: &mut Scene, other: Server) -> Result<Server, Box<dyn std::error::Error>> {
    scene.workdir.write("ca.pem", other.ca_pem())?;
    let previous = std::mem::replace(&mut scene.proxmox, other);
    scene.artifact(&on_shared())?;
    Ok(previous)
}

#[test]
fn another_cluster_with_the_same_names_is_not_touched() -> Outcome {
    let mut scene = Scene::applied(&on_shared())?;
    let name = scene.state("talos_image_file_name")?;
    let name = name.as_str().ok_or("a name")?.to_owned();
    let image = std::fs::read(scene.proxmox.path("pve01", SHARED, "iso", &name))?;
    // The other cluster has an unrelated file with the same name and content.
    let other = Server::start(Spec::default()).map_err(|error| error.to_string())?;
    other.put("pve01", SHARED, "iso", &name, &image)?;
    let first = switch_cluster(&mut scene, other)?;
    let message = "The endpoint belongs to a different Proxmox cluster";
    let plan = scene.workdir.plan()?;
    plan.expect_output_at(message, "storage = \"resources\"");
    let without_refresh = ["destroy", "-auto-approve", "-refresh=false", "-no-color"];
    for run in [
        plan,
        scene.workdir.apply()?,
        scene.workdir.destroy()?,
        scene.workdir.run(&without_refresh)?,
    ] {
        assert_eq!(run.code, 1, "{run}");
        run.expect_output(message);
    }
    assert_eq!(scene.proxmox.files().len(), 1);
    let other = switch_cluster(&mut scene, first)?;
    scene.workdir.expect_no_change()?;
    scene.workdir.destroy()?.expect_ok();
    assert!(scene.proxmox.files().is_empty());
    assert_eq!(other.files().len(), 1);
    Ok(())
}

#[test]
fn keeps_tracking_files_on_a_disabled_storage() -> Outcome {
    let scene = Scene::applied(&on_local())?;
    scene.proxmox.change_storage(LOCAL, |storage| storage.is_disabled = true);
    let plan = scene.workdir.plan()?;
    assert_ne!(plan.code, 1, "{plan}");
    plan.expect_output("storage local on pve01, pve02 and pve03 could not be checked");
    plan.expect_output("The storage is disabled or restricted to other nodes");
    let destroy = scene.workdir.destroy()?;
    assert_eq!(destroy.code, 1, "{destroy}");
    destroy.expect_output("Cannot remove local:iso/");
    destroy.expect_output("set forget_unreachable = true");
    // Removing the resource block fails in the same way.
    scene.write("")?;
    let apply = scene.workdir.apply()?;
    assert_eq!(apply.code, 1, "{apply}");
    apply.expect_output("Cannot remove local:iso/");
    assert_eq!(scene.proxmox.files().len(), 3);
    scene.proxmox.change_storage(LOCAL, |storage| storage.is_disabled = false);
    scene.artifact(&on_local())?;
    scene.workdir.expect_no_change()?;
    scene.workdir.destroy()?.expect_ok();
    assert!(scene.proxmox.files().is_empty());
    Ok(())
}

#[test]
fn repairs_drift_when_the_configuration_is_unknown_at_plan() -> Outcome {
    let scene = Scene::new()?;
    let write = |turn: u32| {
        scene.write(&format!(
            "resource \"terraform_data\" \"version\" {{\n  input = \"v1.11.5\"\n  \
             triggers_replace = {turn}\n}}\n{RESOURCE}\n  provider = etcd\n  talos_version = \
             terraform_data.version.output\n{}}}\n",
            on_local()
        ))
    };
    write(1)?;
    scene.workdir.init()?;
    scene.workdir.apply()?.expect_ok();
    let name = scene.state("talos_image_file_name")?;
    let name = name.as_str().ok_or("a name")?.to_owned();
    std::fs::remove_file(scene.proxmox.path("pve02", LOCAL, "iso", &name))?;
    write(2)?;
    scene.workdir.apply()?.expect_ok();
    scene.workdir.apply()?.expect_ok();
    scene.workdir.expect_no_change()?;
    assert_eq!(scene.proxmox.files().len(), 3);
    Ok(())
}
