//! Concurrent applies of the same image all succeed and end up with one build.

use std::{path::PathBuf, process::Child};

use lab::containers::build_host::{self, GATE};
use registries::Cut;
use tests::{Outcome, Workdir, cluster::until};

use crate::{
    scene::{SHARED, Scene, on_shared},
    workshop::{Workshop, logged, state},
};

/// An apply in the background, with its log.
struct Apply {
    child: Child,
    log: PathBuf,
}

impl Apply {
    fn start(workdir: &Workdir) -> Result<Self, Box<dyn std::error::Error>> {
        let log = workdir.directory().join("apply.log");
        let _ = std::fs::remove_file(&log);
        let child = workdir.start(&["apply", "-auto-approve", "-no-color"], &log)?;
        Ok(Self { child, log })
    }

    fn until_logged(&self, words: &str) -> Outcome {
        until(words, || logged(&self.log).contains(words))
    }

    /// Waits for the apply and asserts that it succeeded.
    fn end(self) -> Outcome {
        let output = self.child.wait_with_output()?;
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{stderr}\n{}", logged(&self.log));
        Ok(())
    }
}

/// The tag appears after the slow apply has last observed it, while that apply uploads its own
/// installer.
#[test]
fn overwrite_tag_keeps_the_installer_of_a_concurrent_build() -> Outcome {
    let shop = Workshop::new("overwrite")?;
    let registry = shop.scene.registry.host();
    let proxy = shop.scene.runtime.block_on(Cut::to(registry));
    let lines = shop
        .in_registry()
        .replace(registry, &proxy.host())
        .replace("installer {", "installer {\n    overwrite_tag = true");
    let [slow, fast] = &[shop.workdir()?, shop.workdir()?];
    for workdir in [slow, fast] {
        shop.artifact(workdir, &(on_shared() + &lines))?;
        workdir.init()?;
    }
    proxy.hold("POST /v2/installer/blobs/uploads/");
    let held = Apply::start(slow)?;
    until("the upload of the installer has started", || proxy.is_holding())?;
    fast.apply()?.expect_ok();
    proxy.release();
    held.end()?;
    assert_eq!(state(slow, "installer_image_digest")?, state(fast, "installer_image_digest")?);
    for workdir in [slow, fast] {
        workdir.expect_no_change()?;
    }
    assert_eq!(shop.scene.proxmox.files().len(), 1);
    shop.down()
}

#[test]
fn two_machines_that_build_at_once_have_one_image() -> Outcome {
    let shop = Workshop::new("turns")?;
    let workdirs = [shop.workdir()?, shop.workdir()?];
    let lines =
        format!("  extension_images = [\"oci:{GATE}\"]\n{}{}", on_shared(), shop.in_registry());
    build_host::hold(shop.host(), true)?;
    let mut applies = Vec::new();
    for workdir in &workdirs {
        shop.artifact(workdir, &lines)?;
        workdir.init()?;
        let apply = Apply::start(workdir)?;
        // The imager's progress is logged at level info.
        apply.until_logged(": 50%")?;
        applies.push(apply);
    }
    build_host::hold(shop.host(), false)?;
    for apply in applies {
        apply.end()?;
    }
    // Each imager run has different bytes, so the first build in the registry wins.
    let [first, second] = &workdirs;
    for attribute in ["sha256", "installer_image_digest"] {
        assert_eq!(state(first, attribute)?, state(second, attribute)?);
    }
    assert_eq!(shop.scene.proxmox.files().len(), 1);
    for workdir in &workdirs {
        workdir.expect_no_change()?;
    }
    assert_eq!(shop.changes()?, Vec::<String>::new());
    for workdir in &workdirs {
        workdir.destroy()?.expect_ok();
    }
    shop.down()
}

#[test]
fn killing_the_provider_stops_the_build_and_the_next_apply_rebuilds() -> Outcome {
    let shop = Workshop::new("killed")?;
    let workdir = shop.workdir()?;
    let lines =
        format!("  extension_images = [\"oci:{GATE}\"]\n{}{}", on_shared(), shop.in_registry());
    shop.artifact(&workdir, &lines)?;
    workdir.init()?;
    build_host::hold(shop.host(), true)?;
    let mut killed = Apply::start(&workdir)?;
    killed.until_logged("running the imager")?;
    tests::plugin::kill_provider(&killed.child)?;
    killed.child.wait()?;
    until("no container is left", || {
        build_host::containers(shop.host()).is_ok_and(|names| names.is_empty())
    })?;
    assert!(shop.scene.proxmox.files().is_empty());
    build_host::hold(shop.host(), false)?;
    workdir.apply()?.expect_ok();
    workdir.expect_no_change()?;
    assert_eq!(shop.changes()?, Vec::<String>::new());
    workdir.destroy()?.expect_ok();
    assert!(shop.scene.proxmox.files().is_empty());
    shop.down()
}

#[test]
fn two_applies_of_a_factory_image_give_one_upload() -> Outcome {
    let scene = Scene::new()?;
    scene.artifact(&on_shared())?;
    scene.workdir.init()?;
    let mut second = Workdir::new(lab::Home::open()?)?;
    second.environment.clone_from(&scene.workdir.environment);
    for name in ["ca.pem", "main.tf"] {
        let text = std::fs::read_to_string(scene.workdir.directory().join(name))?;
        second.write(name, &text)?;
    }
    second.init()?;
    // Hold the first apply while it has the cache lock.
    scene.proxmox.hold_tasks();
    let one = Apply::start(&scene.workdir)?;
    until("the upload has started", || scene.proxmox.count("POST", "/upload") == 1)?;
    let other = Apply::start(&second)?;
    other.until_logged("waiting for the image")?;
    scene.proxmox.release_tasks();
    one.end()?;
    other.end()?;
    assert_eq!(scene.proxmox.count("POST", "/upload"), 1);
    assert_eq!(scene.proxmox.files().len(), 1);
    scene.workdir.expect_no_change()?;
    second.expect_no_change()?;
    // The resource that wrote the file removes it. The one that adopted it does not.
    second.destroy()?.expect_ok();
    assert_eq!(scene.proxmox.files().len(), 1, "{SHARED}");
    scene.workdir.destroy()?.expect_ok();
    assert!(scene.proxmox.files().is_empty());
    Ok(())
}
