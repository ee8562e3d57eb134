//! Configuration errors are reported at plan time, at their attribute, before anything is changed.

use tests::{Outcome, Run};

use crate::scene::{RESOURCE, Scene, on_shared};

/// Plans an artifact with these lines and asserts that the plan fails.
fn refused(scene: &Scene, lines: &str) -> Result<Run, Box<dyn std::error::Error>> {
    scene.artifact(lines)?;
    let plan = scene.workdir.plan()?;
    assert_eq!(plan.code, 1, "{lines}: {plan}");
    Ok(plan)
}

#[test]
fn reports_configuration_errors_with_suggestions() -> Outcome {
    let scene = Scene::new()?;
    scene.artifact("")?;
    scene.workdir.init()?;
    for (lines, message, at) in [
        (
            "  extensions = [\"siderolabs/qemu-guest-agnt\"]",
            "siderolabs/qemu-guest-agent",
            "extensions = [",
        ),
        ("  platform = \"noclod\"", "nocloud", "platform = \"noclod\""),
        ("  image_format = \"iso.xz\"", "image_format", "image_format = \"iso.xz\""),
        ("  mode = \"imager\"", "builder", RESOURCE),
        (
            "  builder {\n    host = \"127.0.0.1\"\n  }",
            "builder requires mode",
            "host = \"127.0.0.1\"",
        ),
        ("  file_name = \"my image.iso\"", "my_image.iso", "file_name = \"my image.iso\""),
        (
            "  installer {\n    repository = \"127.0.0.1:1/x\"\n    platform = \"noclod\"\n  }",
            "Did you mean \"nocloud\"",
            "platform = \"noclod\"",
        ),
        ("  kernel_args = [\"talos.platform=metal\"]", "talos.platform", "kernel_args = ["),
        (
            "  schematic = \"customisation: {}\"",
            "customization",
            "schematic = \"customisation: {}\"",
        ),
        ("  factory_url = \"factory\"", "factory_url", "factory_url = \"factory\""),
        (
            "  installer {\n    repository = \"127.0.0.1:1/X\"\n  }",
            "lower-case",
            "repository = \"127.0.0.1:1/X\"",
        ),
        (
            "  proxmox {\n    storage = \"rbd-vm\"\n    nodes = [\"pve01\"]\n  }",
            "holds only VM disks. Use a file-based storage",
            "storage = \"rbd-vm\"",
        ),
        (
            "  overlay {\n    image = \"siderolabs/sbc-raspberrypi\"\n    name = \
             \"rpi_generik\"\n  }",
            "offers rpi_generic. Did you mean that?",
            "name = \"rpi_generik\"",
        ),
        (
            "  architecture = \"amd64\"\n  overlay {\n    image = \
             \"siderolabs/sbc-raspberrypi\"\n    name = \"rpi_generic\"\n  }",
            "The overlay requires arm64",
            "architecture = \"amd64\"",
        ),
        ("  extensions = [null]", "Null element not allowed", "extensions = [null]"),
        ("  meta = { \"10\" = null }", "Null element not allowed", "meta = { \"10\" = null }"),
        (
            "  proxmox {\n    storage = \"local\"\n    nodes = [\"pve01\", null]\n  }",
            "Null element not allowed",
            "nodes = [\"pve01\", null]",
        ),
        (
            "  proxmox {\n    storage = \"isos\"\n    nodes = [\"pve01\", \"pve03\"]\n  }",
            "Storage not available on the node",
            "nodes = [\"pve01\", \"pve03\"]",
        ),
    ] {
        refused(&scene, lines)?.expect_output_at(message, at);
    }
    assert!(scene.proxmox.files().is_empty());
    for (version, message) in [
        ("v1.11.50", "does not offer Talos v1.11.50"),
        ("1.11", "is not a version such as"),
        ("latest", "is not a version such as"),
    ] {
        let line = format!("  talos_version = \"{version}\"\n");
        scene.write(&format!("{RESOURCE}\n  provider = etcd\n{line}}}\n"))?;
        let plan = scene.workdir.plan()?;
        assert_eq!(plan.code, 1, "{plan}");
        plan.expect_output_at(message, &line);
    }
    assert_eq!(scene.factory.front().builds(), Vec::<String>::new());
    Ok(())
}

#[test]
fn overwrites_an_unmanaged_file_only_if_allowed() -> Outcome {
    let scene = Scene::new()?;
    scene.proxmox.put("pve01", "resources", "iso", "mine.iso", b"mine")?;
    scene.artifact(&format!("  file_name = \"mine.iso\"\n{}", on_shared()))?;
    scene.workdir.init()?;
    let apply = scene.workdir.apply()?;
    assert_ne!(apply.code, 0, "{apply}");
    apply.expect_output_at("File name already in use", "file_name = \"mine.iso\"");
    let path = scene.proxmox.path("pve01", "resources", "iso", "mine.iso");
    assert_eq!(std::fs::read(&path)?, b"mine");
    scene.artifact(&format!("  file_name = \"mine.iso\"\n  overwrite = true\n{}", on_shared()))?;
    scene.workdir.apply()?.expect_ok();
    scene.workdir.expect_no_change()?;
    assert_ne!(std::fs::read(&path)?, b"mine");
    Ok(())
}

#[test]
fn the_function_computes_ids() -> Outcome {
    let scene = Scene::new()?;
    scene.write(
        "output \"id\" {\n  value = provider::etcd::schematic_id(\"customization: {}\\n\")\n}\n",
    )?;
    scene.workdir.init()?;
    let apply = scene.workdir.apply()?;
    apply.expect_ok();
    apply.expect_output("376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba");
    Ok(())
}
