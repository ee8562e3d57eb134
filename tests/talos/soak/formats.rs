//! Disk image formats, and images without a destination.

use tests::Outcome;

use crate::scene::{LOCAL, SHARED, Scene, on_local, on_shared};

const ID: &str = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba";

#[test]
fn decompresses_a_raw_image_before_the_upload() -> Outcome {
    let scene = Scene::applied(&format!("  image_format = \"raw\"\n{}", on_local()))?;
    let image = scene.factory.front().image(ID, "v1.11.5", "nocloud-amd64.raw");
    // The factory serves the image compressed.
    let builds = scene.factory.front().builds();
    assert!(builds.contains(&format!("{ID}/v1.11.5/nocloud-amd64.raw.zst")), "{builds:?}");
    assert_eq!(scene.state("sha256")?, image.digest().hex());
    assert_eq!(scene.state("size_bytes")?, image.size_bytes());
    let name = format!("talos-v1.11.5-nocloud-amd64-{}.raw", &ID[..8]);
    let ids = scene.state("talos_image_file_ids")?;
    for node in ["pve01", "pve02", "pve03"] {
        assert_eq!(ids[node], format!("{LOCAL}:import/{name}"));
        let path = scene.proxmox.path(node, LOCAL, "import", &name);
        assert!(std::fs::read(path)? == image.bytes(), "{node}");
    }
    scene.workdir.expect_no_change()?;
    scene.workdir.destroy()?.expect_ok();
    assert!(scene.proxmox.files().is_empty());
    Ok(())
}

#[test]
fn transfers_a_qcow2_image_by_upload_and_by_download() -> Outcome {
    let image_of =
        |scene: &Scene| scene.factory.front().image(ID, "v1.11.5", "nocloud-amd64.qcow2");
    let name = format!("talos-v1.11.5-nocloud-amd64-{}.qcow2", &ID[..8]);
    for (lines, how) in [
        (on_shared(), "/upload"),
        (on_shared().replace("  }\n", "    transfer = \"download\"\n  }\n"), "/download-url"),
    ] {
        let scene = Scene::applied(&format!("  image_format = \"qcow2\"\n{lines}"))?;
        assert_eq!(scene.proxmox.count("POST", how), 1);
        assert_eq!(
            scene.state("talos_image_file_ids")?["pve02"],
            format!("{SHARED}:import/{name}")
        );
        let path = scene.proxmox.path("pve01", SHARED, "import", &name);
        assert!(std::fs::read(path)? == image_of(&scene).bytes(), "{how}");
        scene.workdir.expect_no_change()?;
        scene.workdir.destroy()?.expect_ok();
        assert!(scene.proxmox.files().is_empty());
    }
    Ok(())
}

#[test]
fn rejects_unsupported_destinations_for_raw_images() -> Outcome {
    let scene = Scene::new()?;
    let on_isos = "  proxmox {\n    storage = \"isos\"\n    nodes = [\"pve01\", \"pve02\"]\n  }\n";
    scene.artifact(&format!("  image_format = \"raw\"\n{on_isos}"))?;
    scene.workdir.init()?;
    let plan = scene.workdir.plan()?;
    assert_eq!(plan.code, 1, "{plan}");
    plan.expect_output("--content iso,import");
    // Nodes cannot decompress a download.
    let download = on_local().replace("  }\n", "    transfer = \"download\"\n  }\n");
    scene.artifact(&format!("  image_format = \"raw\"\n{download}"))?;
    let plan = scene.workdir.plan()?;
    assert_eq!(plan.code, 1, "{plan}");
    plan.expect_output("The factory serves raw images compressed");
    Ok(())
}

#[test]
fn reports_checksum_size_and_digest_without_a_destination() -> Outcome {
    for (format, path) in [("iso", "nocloud-amd64.iso"), ("raw", "nocloud-amd64.raw")] {
        let scene = Scene::new()?;
        scene.artifact(&format!("  image_format = \"{format}\"\n"))?;
        scene.workdir.init()?;
        scene.changes()?.expect_output("compute the checksum of the image");
        scene.workdir.apply()?.expect_ok();
        let image = scene.factory.front().image(ID, "v1.11.5", path);
        let state = scene.workdir.state(crate::scene::IMAGE)?;
        assert_eq!(state["sha256"], image.digest().hex());
        assert_eq!(state["size_bytes"], image.size_bytes());
        assert_eq!(state["image"]["sha256"], image.digest().hex());
        let repository = format!("{}/nocloud-installer/{ID}", scene.factory.host());
        assert_eq!(state["installer_image"], format!("{repository}:v1.11.5"));
        let digest = state["installer_image_digest"].as_str().unwrap_or_default();
        assert!(digest.starts_with(&format!("{repository}@sha256:")), "{digest}");
        assert_eq!(state["image"]["installer_image_digest"], digest);
        scene.workdir.expect_no_change()?;
        let cache = scene.workdir.directory().join("cache");
        let mut kept = 0;
        let mut folders = vec![cache];
        while let Some(folder) = folders.pop() {
            for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
                if entry.file_type()?.is_dir() {
                    folders.push(entry.path());
                } else {
                    kept += entry.metadata()?.len();
                }
            }
        }
        assert!(kept < 1 << 20, "the image was kept: {kept} bytes");
    }
    Ok(())
}

#[test]
fn a_missing_installer_digest_is_only_a_warning() -> Outcome {
    let scene = Scene::new()?;
    scene.artifact(&on_shared())?;
    scene.workdir.init()?;
    scene.factory.front().refuse_installers(true);
    let apply = scene.workdir.apply()?;
    apply.expect_ok();
    apply.expect_output("Cannot resolve the installer digest");
    assert!(scene.state("installer_image_digest")?.is_null());
    assert_eq!(scene.state("status")?, "ready");
    scene.workdir.expect_no_change()?;
    Ok(())
}
