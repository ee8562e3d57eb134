//! Creating, updating and destroying artifacts.

use tests::{Outcome, defaults, frozen};

use crate::scene::{SHARED, Scene, on_local, on_shared};

const EXTENSIONS: &str = "  extensions = [\"siderolabs/qemu-guest-agent\"]\n";

/// The ID that the Talos documentation publishes for this schematic.
const ID: &str = "ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515";

#[test]
fn uploads_to_each_local_storage_and_repairs_drift() -> Outcome {
    let scene = Scene::applied(&format!("{EXTENSIONS}{}", on_local()))?;
    assert_eq!(scene.proxmox.count("POST", "/upload"), 3);
    let name = scene.state("talos_image_file_name")?;
    let name = name.as_str().unwrap_or_default();
    std::fs::remove_file(scene.proxmox.path("pve02", "local", "iso", name))?;
    scene.changes()?.expect_output(&format!("pve02: local:iso/{name} is missing"));
    scene.workdir.apply()?.expect_ok();
    scene.workdir.expect_no_change()?;
    assert_eq!(scene.proxmox.count("POST", "/upload"), 4, "on one node only");

    std::fs::write(scene.proxmox.path("pve03", "local", "iso", name), "short")?;
    let size = scene.state("size_bytes")?;
    scene
        .changes()?
        .expect_output(&format!("pve03: local:iso/{name} has 5 bytes instead of {size}"));
    scene.workdir.apply()?.expect_ok();
    scene.workdir.expect_no_change()?;
    scene.workdir.destroy()?.expect_ok();
    assert!(scene.proxmox.files().is_empty());
    Ok(())
}

#[test]
fn pushes_to_a_registry_and_restores_a_moved_tag() -> Outcome {
    let scene = Scene::new()?;
    let host = scene.registry.host().to_owned();
    scene.artifact(&format!(
        "{EXTENSIONS}  artifact_repository = \"{host}/images\"\n  installer {{\n    repository = \
         \"{host}/installer\"\n    platform   = \"metal\"\n  }}\n"
    ))?;
    scene.workdir.init()?;
    scene.workdir.apply()?.expect_ok();
    scene.workdir.expect_no_change()?;
    let tag = scene.state("installer_image")?;
    let tag = tag.as_str().unwrap_or_default().to_owned();
    assert!(tag.starts_with(&format!("{host}/installer:v1.11.5-")), "{tag}");
    let digest = scene.state("installer_image_digest")?;
    assert!(digest.as_str().is_some_and(|digest| digest.contains("@sha256:")), "{digest}");
    assert!(scene.state("image")?["oci"].as_str().is_some_and(|oci| oci.contains("@sha256:")));

    // Move the tag outside the provider.
    let registries = registry::Registries::new(registry::Settings {
        keychain: registry::Keychain::anonymous(),
        ..registry::Settings::default()
    })?;
    let at: registry::Reference = tag.parse()?;
    let other = scene.state("image")?["oci"].clone();
    let other: registry::Reference = other.as_str().unwrap_or_default().parse()?;
    let silent = registry::Progress::silent();
    scene.runtime.block_on(registries.copy(&other, &at, true, &silent))?;
    scene.changes()?.expect_output(&format!("tag {tag} points to a different image"));
    scene.workdir.apply()?.expect_ok();
    scene.workdir.expect_no_change()?;
    assert_eq!(scene.state("installer_image_digest")?, digest);
    // The tag survives the destroy, because other clusters may install from it.
    scene.workdir.destroy()?.expect_ok();
    assert!(scene.runtime.block_on(registries.find(&at))?.is_some());
    Ok(())
}

#[test]
fn a_copy_distributes_the_image_of_an_artifact() -> Outcome {
    let scene = Scene::new()?;
    let copy = format!(
        "resource \"talos_artifact\" \"image\" {{\n  provider = etcd\n  talos_version = \
         \"1.11.5\"\n  kubernetes_version = \"v1.31.4\"\n  factory_url = \"{}\"\n}}\nresource \
         \"talos_artifact_copy\" \"copy\" {{\n  provider = etcd\n  source = \
         talos_artifact.image.image\n{}}}\n",
        scene.factory.url(),
        on_local()
    );
    scene.write(&copy)?;
    scene.workdir.init()?;
    scene.workdir.apply()?.expect_ok();
    scene.workdir.expect_no_change()?;
    let state = scene.workdir.state("talos_artifact_copy.copy")?;
    assert_eq!(state["talos_version"], "v1.11.5");
    assert_eq!(state["kubernetes_version"], "1.31.4");
    assert_eq!(scene.proxmox.files().len(), 3);
    let ids = state["talos_image_file_ids"].as_object().map(serde_json::Map::len);
    assert_eq!(ids, Some(3));
    frozen::keep(scene.workdir.directory(), &[])?;
    for kind in ["talos_artifact", "talos_artifact_copy"] {
        defaults::expect_same_when_written(&scene.workdir, &provider::EtcdProvider::new(), kind)?;
    }
    scene.workdir.destroy()?.expect_ok();
    assert!(scene.proxmox.files().is_empty());
    Ok(())
}

#[test]
fn nodes_download_the_image_with_its_checksum() -> Outcome {
    let lines = on_local().replace("  }\n", "    transfer = \"download\"\n  }\n");
    let scene = Scene::applied(&lines)?;
    assert_eq!(scene.proxmox.count("POST", "/upload"), 0);
    assert_eq!(scene.proxmox.count("POST", "/download-url"), 3);
    assert_eq!(scene.proxmox.files().len(), 3);
    scene.workdir.expect_no_change()?;
    scene.workdir.destroy()?.expect_ok();
    Ok(())
}

mod soak {
    use super::*;

    #[test]
    fn uploads_once_to_a_shared_storage_and_removes_on_destroy() -> Outcome {
        let scene = Scene::new()?;
        scene.artifact(&format!("{EXTENSIONS}{}", on_shared()))?;
        scene.workdir.init()?;
        let plan = scene.changes()?;
        // The ID and the file name are known at plan time.
        plan.expect_output(ID);
        let name = format!("talos-v1.11.5-nocloud-amd64-{}.iso", &ID[..8]);
        plan.expect_output(&format!("{SHARED}:iso/{name}"));
        plan.expect_output(&format!("upload {SHARED}:iso/{name}"));
        scene.workdir.apply()?.expect_ok();
        assert_eq!(scene.proxmox.count("POST", "/upload"), 1, "once for all nodes");
        assert_eq!(scene.proxmox.files().len(), 1);
        let front = scene.factory.front();
        let image = front.image(ID, "v1.11.5", "nocloud-amd64.iso");
        assert_eq!(scene.state("sha256")?, image.digest().hex());
        assert_eq!(scene.state("size_bytes")?, image.size_bytes());
        assert_eq!(scene.state("status")?, "ready");
        let ids = scene.state("talos_image_file_ids")?;
        assert_eq!(ids["pve01"], ids["pve03"]);
        for _ in 0..2 {
            scene.workdir.expect_no_change()?;
        }
        // The factory built the image, and the installer whose digest was resolved.
        assert_eq!(front.builds().len(), 2, "{:?}", front.builds());

        // New content adds a file and keeps the old one, from which VMs still boot.
        scene.artifact(&on_shared())?;
        let plan = scene.changes()?;
        assert!(!plan.text.contains("remove "), "{plan}");
        scene.workdir.apply()?.expect_ok();
        scene.workdir.expect_no_change()?;
        assert_eq!(scene.proxmox.files().len(), 2);
        // Turning `keep_previous` off removes the old file.
        scene.artifact(&format!("  keep_previous = false\n{}", on_shared()))?;
        let step = format!("remove {SHARED}:iso/{name} on pve01 (shared)");
        scene.changes()?.expect_output(&step);
        scene.workdir.apply()?.expect_ok();
        scene.workdir.expect_no_change()?;
        let files = scene.proxmox.files();
        assert_eq!(files.len(), 1, "{files:?}");

        scene.workdir.destroy()?.expect_ok();
        assert!(scene.proxmox.files().is_empty());
        Ok(())
    }
}
