//! Images in files on the machine that runs the provider.

use std::fs;

use tests::Outcome;

use crate::scene::{RESOURCE, SHARED, Scene, on_shared};

#[test]
fn a_local_file_is_written_repaired_and_removed() -> Outcome {
    let scene = Scene::new()?;
    let path = scene.workdir.directory().join("images/talos.iso");
    let at = |path: &str| scene.artifact(&format!("  local_file = \"{path}\""));
    at("main.tf/talos.iso")?;
    scene.workdir.init()?;
    let refused = scene.workdir.plan()?;
    assert_eq!(refused.code, 1, "{refused}");
    refused.expect_output_at("The local file cannot be written", "local_file =");

    at("images/talos.iso")?;
    scene.workdir.apply()?.expect_ok();
    let image = fs::read(&path)?;
    assert_eq!(scene.state("sha256")?, registry::Digest::of(&image).hex());

    fs::write(&path, vec![0; image.len()])?;
    let repaired = scene.workdir.apply()?;
    repaired.expect_ok();
    repaired.expect_output("images/talos.iso has different content");
    assert!(fs::read(&path)? == image);

    // Another spelling of the path is the same file, which this resource still owns.
    let absolute = path.display().to_string();
    at(&absolute)?;
    scene.workdir.apply()?.expect_ok();
    assert!(fs::read(&path)? == image);
    assert_eq!(scene.state("image")?["path"], absolute);
    scene.workdir.expect_no_change()?;
    scene.workdir.destroy()?.expect_ok();
    assert!(!path.exists());
    Ok(())
}

mod soak {
    use super::*;

    #[test]
    fn a_copy_reads_image_path_and_accepts_a_source_without_it() -> Outcome {
        let scene = Scene::new()?;
        let [original, copied] =
            ["a.iso", "b.iso"].map(|name| scene.workdir.directory().join(name));
        scene.write(&format!(
            r#"{RESOURCE}
  provider      = etcd
  talos_version = "v1.11.5"
  local_file    = "{}"
}}
resource "talos_artifact_copy" "from_path" {{
  provider   = etcd
  source     = merge(talos_artifact.image.image, {{ url = null }})
  local_file = "{}"
}}
resource "talos_artifact_copy" "without_path" {{
  provider = etcd
  source   = {{ for name, value in talos_artifact.image.image : name => value if name != "path" }}
{}}}
"#,
            original.display(),
            copied.display(),
            on_shared()
        ))?;
        scene.workdir.init()?;
        scene.workdir.apply()?.expect_ok();
        scene.workdir.expect_no_change()?;
        let name = scene.state("talos_image_file_name")?;
        let name = name.as_str().ok_or("the image has no file name")?;
        let image = fs::read(&original)?;
        assert!(fs::read(&copied)? == image);
        assert!(fs::read(scene.proxmox.path("pve01", SHARED, "iso", name))? == image);

        fs::write(&copied, "not the image")?;
        let destroyed = scene.workdir.destroy()?;
        destroyed.expect_ok();
        destroyed.expect_output("is no longer the file that this resource wrote");
        assert_eq!(fs::read(&copied)?, b"not the image");
        assert!(!original.exists());
        Ok(())
    }
}
