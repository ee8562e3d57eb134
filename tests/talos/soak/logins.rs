//! Factories and registries that require authentication.

use registries::{Login, Options, PASSWORD, RegistryServer, USER};
use tests::Outcome;

use crate::scene::{RESOURCE, Scene, on_local, on_shared};

/// `ops:secret of the lab`.
const HEADER: &str = "Basic b3BzOnNlY3JldCBvZiB0aGUgbGFi";
const LOGIN: &str = "    username = \"ops\"\n    password = \"secret of the lab\"\n";
/// The ID of the empty schematic.
const USUAL_ID: &str = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba";

#[test]
fn uses_the_id_from_a_factory_with_accounts() -> Outcome {
    let mut scene = Scene::new()?;
    scene.factory.front().require_login(HEADER);
    scene.artifact(&on_local())?;
    scene.workdir.init()?;
    // Without credentials, the apply fails.
    let apply = scene.workdir.apply()?;
    assert_ne!(apply.code, 0, "{apply}");
    apply.expect_output_at("the factory requires authentication", RESOURCE);
    assert!(scene.proxmox.files().is_empty());

    scene.lines.factory = LOGIN.to_owned();
    let host = scene.registry.host().to_owned();
    let installer = format!("  installer {{\n    repository = \"{host}/installer\"\n  }}\n");
    scene.artifact(&format!("{}{installer}", on_local()))?;
    let plan = scene.changes()?;
    plan.expect_output("schematic_id = (known after apply)");
    plan.expect_output("talos_image_file_ids = (known after apply)");
    assert!(!plan.text.contains(USUAL_ID), "{plan}");
    scene.workdir.apply()?.expect_ok();
    let id = scene.state("schematic_id")?;
    let id = id.as_str().unwrap_or_default().to_owned();
    assert_ne!(id, USUAL_ID);
    assert_eq!(scene.state("talos_image_id")?, id.as_str());
    let name = scene.state("talos_image_file_name")?;
    assert!(name.as_str().is_some_and(|name| name.contains(&id[..8])));
    let image = scene.factory.front().image(&id, "v1.11.5", "nocloud-amd64.iso");
    assert_eq!(scene.state("sha256")?, image.digest().hex());
    assert_eq!(scene.proxmox.files().len(), 3);
    for _ in 0..2 {
        scene.workdir.expect_no_change()?;
    }

    // A change that does not affect the content keeps the ID.
    scene.artifact(&format!("{}{installer}", on_shared()))?;
    scene.changes()?.expect_output(&id[..8]);
    scene.workdir.apply()?.expect_ok();
    assert_eq!(scene.state("schematic_id")?, id.as_str());
    scene.workdir.expect_no_change()?;

    // New content gets a new ID, which the factory assigns again.
    scene.artifact(&format!("  kernel_args = [\"console=ttyS0\"]\n{}{installer}", on_shared()))?;
    scene.changes()?.expect_output("(known after apply)");
    scene.workdir.apply()?.expect_ok();
    assert_ne!(scene.state("schematic_id")?, id.as_str());
    scene.workdir.expect_no_change()?;
    scene.workdir.destroy()?.expect_ok();
    assert!(scene.proxmox.files().is_empty());
    Ok(())
}

#[test]
fn the_plan_is_empty_if_authentication_does_not_change_the_id() -> Outcome {
    let mut scene = Scene::new()?;
    scene.factory.front().require_login_of_a_proxy(HEADER);
    scene.lines.factory = LOGIN.to_owned();
    scene.artifact(&on_shared())?;
    scene.workdir.init()?;
    scene.workdir.apply()?.expect_ok();
    assert_eq!(scene.state("schematic_id")?, USUAL_ID);
    // The factory's registry is queried with the same credentials.
    let digest = scene.state("installer_image_digest")?;
    let expected = format!("{}/nocloud-installer/{USUAL_ID}@sha256:", scene.factory.host());
    assert!(digest.as_str().is_some_and(|digest| digest.starts_with(&expected)), "{digest}");
    scene.workdir.expect_no_change()?;
    Ok(())
}

#[test]
fn reports_wrong_factory_credentials() -> Outcome {
    let mut scene = Scene::new()?;
    scene.factory.front().require_login(HEADER);
    scene.lines.factory = "    token = \"wrong\"\n".to_owned();
    scene.artifact(&on_shared())?;
    scene.workdir.init()?;
    let plan = scene.changes()?;
    plan.expect_output("401");
    assert!(!plan.text.contains("wrong"), "the token is in {plan}");
    let apply = scene.workdir.apply()?;
    assert_ne!(apply.code, 0, "{apply}");
    apply.expect_output_at("username and password or token", RESOURCE);
    Ok(())
}

#[test]
fn reports_registry_rejections_and_the_next_apply_completes() -> Outcome {
    let scene = Scene::new()?;
    let closed = scene
        .runtime
        .block_on(RegistryServer::start(Options { login: Login::Basic, ..Options::default() }));
    let host = closed.host().to_owned();
    let lines =
        format!("  installer {{\n    repository = \"{host}/installer\"\n  }}\n{}", on_shared());
    scene.artifact(&lines)?;
    scene.workdir.init()?;
    // The registry rejects anonymous clients.
    let line = format!("repository = \"{host}/installer\"");
    scene
        .changes()?
        .expect_output_at(&format!("{host} did not authenticate an anonymous client"), &line);
    let apply = scene.workdir.apply()?;
    apply.expect_output_at("no credentials are configured for this registry", &line);
    // The next run has credentials, but the registry is read-only.
    let auth = serde_json::json!({"auths": {&host: {"username": USER, "password": PASSWORD}}});
    scene.workdir.write("auth.json", &auth.to_string())?;
    let closed = scene.runtime.block_on(closed.restart(Options {
        login: Login::Basic,
        is_read_only: true,
        ..Options::default()
    }));
    let apply = scene.workdir.apply()?;
    apply.expect_output_at("could not copy the installer", &line);
    assert!(!apply.text.contains(PASSWORD), "{apply}");
    assert_ne!(scene.state("status")?, "ready", "{apply}");
    let closed = scene
        .runtime
        .block_on(closed.restart(Options { login: Login::Basic, ..Options::default() }));
    scene.workdir.apply()?.expect_ok();
    assert_eq!(scene.state("status")?, "ready");
    scene.workdir.expect_no_change()?;
    assert_eq!(scene.proxmox.count("POST", "/upload"), 1, "sent once");
    drop(closed);
    Ok(())
}

#[test]
fn overwrites_a_tag_only_with_overwrite_tag() -> Outcome {
    let scene = Scene::new()?;
    let host = scene.registry.host().to_owned();
    let installer = |more: &str| {
        format!(
            "  image_format = \"none\"\n  installer {{\n    repository = \"{host}/installer\"\n    \
             tag =              \"v1.11.5\"\n{more}  }}\n"
        )
    };
    scene.artifact(&installer(""))?;
    scene.workdir.init()?;
    scene.workdir.apply()?.expect_ok();
    let first = scene.state("installer_image_digest")?;
    // After the state is lost, the tag is adopted.
    std::fs::remove_file(scene.workdir.directory().join("terraform.tfstate"))?;
    scene.workdir.apply()?.expect_ok();
    assert_eq!(scene.state("installer_image_digest")?, first);
    // Different content for the tag that nodes install from.
    let other = format!("  kernel_args = [\"console=ttyS0\"]\n{}", installer(""));
    scene.artifact(&other)?;
    let plan = scene.workdir.plan()?;
    assert_eq!(plan.code, 1, "{plan}");
    plan.expect_output_at("Tag points to a different image", "tag = \"v1.11.5\"");
    plan.expect_output("overwrite_tag");
    let moved = installer("    overwrite_tag = true\n");
    scene.artifact(&format!("  kernel_args = [\"console=ttyS0\"]\n{moved}"))?;
    scene.workdir.apply()?.expect_ok();
    assert_ne!(scene.state("installer_image_digest")?, first);
    scene.workdir.expect_no_change()?;
    Ok(())
}
