//! Failures during an apply are reported and lose nothing, and the next apply completes the work.

use proxmox_server::{Effect, Fault, TaskEnd};
use tests::Outcome;

use crate::scene::{LOCAL, RESOURCE, SHARED, Scene, on_local, on_shared};

#[test]
fn the_next_apply_recovers_from_failed_uploads() -> Outcome {
    let scene = Scene::new()?;
    scene.artifact(&on_local())?;
    scene.workdir.init()?;
    scene.proxmox.fault(
        Fault::once("/nodes/pve02/storage/local/upload", Effect::CutAfter(100_000)).times(1000),
    );
    let apply = scene.workdir.apply()?;
    apply.expect_output_at("was lost after", "storage = \"local\"");
    apply.expect_output("pve02");
    // The completed uploads are in the state, and the resource is not tainted.
    assert_ne!(scene.state("status")?, "ready");
    assert_eq!(scene.proxmox.files().len(), 2, "no partial file remains");
    scene.proxmox.clear_faults();
    scene.proxmox.end_task("imgcopy", TaskEnd::Early("disk quota exceeded".to_owned()));
    let apply = scene.workdir.apply()?;
    assert_ne!(apply.code, 0, "{apply}");
    apply.expect_output_at("disk quota exceeded", "storage = \"local\"");
    scene.workdir.apply()?.expect_ok();
    assert_eq!(scene.state("status")?, "ready");
    scene.workdir.expect_no_change()?;
    let builds = scene.factory.front().builds();
    assert_eq!(builds.len(), 2, "image and installer, built once: {builds:?}");
    scene.workdir.destroy()?.expect_ok();
    assert!(scene.proxmox.files().is_empty());
    Ok(())
}

#[test]
fn an_offline_storage_is_not_treated_as_empty() -> Outcome {
    let scene = Scene::applied(&on_local())?;
    scene.proxmox.take_offline(LOCAL, &["pve02"]);
    let plan = scene.workdir.plan()?;
    assert_eq!(plan.code, 0, "{plan}");
    plan.expect_output("storage local on pve02 could not be checked");
    scene.proxmox.take_offline(LOCAL, &["pve02", "pve03"]);
    let plan = scene.workdir.plan()?;
    assert_eq!(plan.code, 0, "{plan}");
    plan.expect_output("storage local on pve02 and pve03 could not be checked");
    let destroy = scene.workdir.destroy()?;
    assert_ne!(destroy.code, 0, "{destroy}");
    destroy.expect_output("forget_unreachable");
    assert_eq!(scene.proxmox.files().len(), 3, "all or nothing");
    scene.proxmox.bring_online(LOCAL);
    scene.workdir.destroy()?.expect_ok();
    Ok(())
}

#[test]
fn retries_transient_factory_errors() -> Outcome {
    let scene = Scene::new()?;
    scene.artifact(&on_shared())?;
    scene.workdir.init()?;
    scene.factory.front().fail([
        registries::Fault::Status(500),
        registries::Fault::CutAfter(1000),
        registries::Fault::Status(503),
    ]);
    scene.workdir.apply()?.expect_ok();
    scene.workdir.expect_no_change()?;
    Ok(())
}

/// Asserts the diagnostics of a create whose factory is unreachable, and that nothing is created.
fn expect_factory_outage(scene: &Scene, line: &str) -> Outcome {
    let plan = scene.changes()?;
    let version = "talos_version = \"v1.11.5\"";
    plan.expect_output_at("Cannot verify the Talos version and extensions", version);
    plan.expect_output_at("a required service is unreachable", line);
    let apply = scene.workdir.apply()?;
    assert_eq!(apply.code, 1, "{apply}");
    apply.expect_output_at("cannot continue", line);
    apply.expect_output_at(&format!("The Image Factory {} is unreachable", url(line, scene)), line);
    assert!(scene.proxmox.files().is_empty());
    // No resource was created, so none is tainted.
    let state = scene.workdir.run(&["state", "list"])?;
    assert_eq!(state.text.trim(), "", "{state}");
    Ok(())
}

/// The factory URL in `line`, or else the provider's.
fn url(line: &str, scene: &Scene) -> String {
    let named = line.split('"').nth(1).filter(|word| word.contains("//"));
    named.map_or_else(|| scene.factory.url(), str::to_owned)
}

#[test]
fn reports_a_factory_outage() -> Outcome {
    let scene = Scene::new()?;
    let front = scene.factory.front();
    // Nothing listens on the port.
    let listener = std::net::TcpListener::bind("127.0.0.1:0")?;
    let closed = listener.local_addr()?;
    drop(listener);
    let line = format!("factory_url = \"http://{closed}\"");
    scene.artifact(&format!("  {line}\n{}", on_shared()))?;
    scene.workdir.init()?;
    expect_factory_outage(&scene, &line)?;

    // The factory is reachable but keeps failing.
    front.set_outage(Some(503));
    scene.artifact(&on_shared())?;
    expect_factory_outage(&scene, RESOURCE)?;
    // The factory recovers, but every download is interrupted.
    front.set_outage(None);
    front.fail(vec![registries::Fault::CutAfter(1000); 4]);
    let apply = scene.workdir.apply()?;
    assert_eq!(apply.code, 1, "{apply}");
    apply.expect_output_at("could not fetch the image", RESOURCE);
    assert!(scene.proxmox.files().is_empty());
    scene.workdir.apply()?.expect_ok();
    assert_eq!(scene.state("status")?, "ready");
    scene.workdir.expect_no_change()?;

    // A resource that has its image does not need the factory.
    front.set_outage(Some(503));
    let plan = scene.workdir.plan()?;
    assert_eq!(plan.code, 0, "{plan}");
    plan.expect_output("could not be checked");
    plan.expect_output("503");
    scene.workdir.apply()?.expect_ok();
    assert_eq!(scene.state("status")?, "ready");
    // New content cannot be applied, and the existing file is kept.
    scene.artifact(&format!("  kernel_args = [\"a=b\"]\n{}", on_shared()))?;
    scene.changes()?.expect_output("Cannot verify the Talos version and extensions");
    let apply = scene.workdir.apply()?;
    assert_eq!(apply.code, 1, "{apply}");
    apply.expect_output_at("is unreachable", RESOURCE);
    assert_eq!(scene.proxmox.files().len(), 1);
    let shown = scene.workdir.run(&["show", "-no-color"])?;
    assert!(!shown.text.contains("tainted"), "{shown}");
    front.set_outage(None);
    scene.workdir.apply()?.expect_ok();
    scene.workdir.expect_no_change()?;
    Ok(())
}

#[test]
fn registers_a_schematic_that_the_factory_lost() -> Outcome {
    let mut scene = Scene::applied(&format!(
        "  extensions = [\"siderolabs/qemu-guest-agent\"]\n{}",
        on_shared()
    ))?;
    let id = scene.state("schematic_id")?;
    let id = id.as_str().unwrap_or_default().to_owned();
    // Restart the factory with an empty store.
    let catalog = registries::Catalog::default();
    scene.runtime.block_on(scene.factory.restart_with(&catalog));
    let plan = scene.changes()?;
    plan.expect_output(&format!("no longer has schematic {id}"));
    plan.expect_output(&format!("register schematic {id} with {}", scene.factory.url()));
    scene.workdir.apply()?.expect_ok();
    scene.workdir.expect_no_change()?;
    let front = scene.factory.front();
    let asked = front.requests();
    assert!(asked.contains(&"POST /schematics".to_owned()), "{asked:?}");
    assert_eq!(front.builds(), Vec::<String>::new(), "nothing was rebuilt");
    assert_eq!(scene.proxmox.count("POST", "/upload"), 1);
    assert_eq!(scene.proxmox.files().len(), 1, "{SHARED}");
    Ok(())
}

#[test]
fn reports_an_expired_token() -> Outcome {
    let scene = Scene::applied(&format!("{}  forget_unreachable = true\n", on_shared()))?;
    scene.proxmox.expire_token("root@pam!lab");
    // This must be an error, or a nightly plan would report no changes forever.
    let plan = scene.workdir.plan()?;
    assert_eq!(plan.code, 1, "{plan}");
    plan.expect_output_at("Proxmox authentication failed", "storage = \"resources\"");
    plan.expect_output("expired");
    // An expired token is not a lost storage, so `forget_unreachable` does not apply.
    let destroy = ["destroy", "-auto-approve", "-no-color", "-refresh=false"];
    let destroy = scene.workdir.run(&destroy)?;
    assert_ne!(destroy.code, 0, "{destroy}");
    destroy.expect_output("Proxmox authentication failed");
    assert_eq!(scene.state("status")?, "ready");
    Ok(())
}

#[test]
fn waits_for_a_slow_first_build() -> Outcome {
    let scene = Scene::new()?;
    scene.artifact(&on_shared())?;
    scene.workdir.init()?;
    let front = scene.factory.front();
    front.hold();
    let log = scene.workdir.directory().join("provider.log");
    let apply = ["apply", "-auto-approve", "-no-color"];
    let mut cli = scene.workdir.start(&apply, &log)?;
    let is_asked = |line: &String| line.starts_with("GET /image/");
    while !front.requests().iter().any(is_asked) {
        assert!(cli.try_wait()?.is_none(), "the apply did not wait");
        std::thread::sleep(std::time::Duration::from_millis(5));
    }
    assert!(scene.proxmox.files().is_empty());
    front.release();
    assert!(cli.wait()?.success());
    scene.workdir.expect_no_change()?;
    Ok(())
}

#[test]
fn a_copy_rejects_a_build_that_differs_from_its_source() -> Outcome {
    let scene = Scene::new()?;
    let image = "resource \"talos_artifact\" \"image\" {\n  provider = etcd\n  talos_version = \
                 \"v1.11.5\"\n}\n";
    scene.write(image)?;
    scene.workdir.init()?;
    scene.workdir.apply()?.expect_ok();
    // The factory has rebuilt the image with different bytes.
    scene.factory.front().set_image_size(2 << 20);
    scene.write(&format!(
        "{image}resource \"talos_artifact_copy\" \"copy\" {{\n  provider = etcd\n  source = \
         talos_artifact.image.image\n{}}}\n",
        on_shared()
    ))?;
    let apply = scene.workdir.apply()?;
    assert_ne!(apply.code, 0, "{apply}");
    apply.expect_output_at(", expected ", "source = talos_artifact.image.image");
    apply.expect_output("-replace=ADDRESS");
    assert!(scene.proxmox.files().is_empty());
    scene
        .workdir
        .run(&["apply", "-auto-approve", "-no-color", "-replace=talos_artifact.image"])?
        .expect_ok();
    scene.workdir.expect_no_change()?;
    assert_eq!(scene.proxmox.files().len(), 1);
    Ok(())
}
