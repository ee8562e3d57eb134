//! The provider is killed during an apply. The next apply completes the work, rebuilds nothing, and
//! owns the files of the killed run.

use std::{
    error::Error,
    time::{Duration, Instant},
};

use proxmox_server::{Effect, Fault};
use tests::{Outcome, plugin::kill_provider};

use crate::scene::{Scene, on_local, on_shared};

/// How long an apply may take to reach the point where it is killed.
const TIMEOUT: Duration = Duration::from_mins(2);

/// An image size whose second half does not fit into this kernel's socket buffers. A smaller upload
/// that is held midway would still arrive whole after the kill.
fn larger_than_socket_buffers() -> Result<u64, Box<dyn Error>> {
    let mut buffered = 0;
    for setting in ["tcp_rmem", "tcp_wmem"] {
        let limits = std::fs::read_to_string(format!("/proc/sys/net/ipv4/{setting}"))?;
        buffered += limits.split_whitespace().last().ok_or("a maximum")?.parse::<u64>()?;
    }
    Ok(2 * buffered + (16 << 20))
}

/// Starts an apply, waits until `is_there`, and kills the provider.
fn kill_when(scene: &Scene, is_there: impl Fn() -> bool) -> Result<(), Box<dyn Error>> {
    let log = scene.workdir.directory().join("provider.log");
    let apply = ["apply", "-auto-approve", "-no-color"];
    let mut cli = scene.workdir.start(&apply, &log)?;
    let end = Instant::now() + TIMEOUT;
    while !is_there() {
        if let Some(status) = cli.try_wait()? {
            return Err(format!("the apply ended with {status} before it was killed").into());
        }
        if Instant::now() > end {
            cli.kill()?;
            let logged_text = std::fs::read_to_string(&log).unwrap_or_default();
            return Err(format!("the apply did not reach the kill point: {logged_text}").into());
        }
        std::thread::sleep(Duration::from_millis(5));
    }
    kill_provider(&cli)?;
    let status = cli.wait()?;
    assert!(!status.success(), "an apply whose provider was killed");
    Ok(())
}

/// The logged progress values of a transfer, in percent.
fn percents(log: &str, what: &str) -> Vec<u32> {
    let what = format!("what=\"{what}");
    let lines = log.lines().filter(|line| line.contains("transfer progress"));
    let percents = lines.filter(|line| line.contains(&what)).map(|line| {
        let (_, percent) = line.split_once(" percent=")?;
        percent.split(' ').next()?.parse().ok()
    });
    percents.flatten().collect()
}

/// Waits until the server has noticed that the client is gone.
fn settle(scene: &Scene) {
    scene.proxmox.release_uploads();
    let end = Instant::now() + TIMEOUT;
    while scene.proxmox.open_uploads() > 0 {
        assert!(Instant::now() < end, "the server waits for an upload");
        std::thread::sleep(Duration::from_millis(5));
    }
}

/// Asserts that the next apply completes without building or fetching again, leaves no extra files,
/// and that a destroy removes everything.
fn completes(scene: &Scene, files: usize, uploads: usize) -> Outcome {
    let fetched = fetches(scene);
    scene.workdir.apply()?.expect_ok();
    assert_eq!(scene.state("status")?, "ready");
    scene.workdir.expect_no_change()?;
    assert_eq!(fetches(scene), fetched, "the image was on this machine");
    assert_eq!(images(scene), 1, "built once");
    let found = scene.proxmox.files();
    assert_eq!(found.len(), files, "{found:?}");
    assert_eq!(scene.proxmox.count("POST", "/upload"), uploads);
    let size = scene.state("size_bytes")?;
    for file in &found {
        let path = scene.proxmox.path("pve01", "local", "iso", "x");
        let root = path.ancestors().find(|root| root.join(file).is_file());
        let root = root.ok_or("the server keeps its files in one place")?;
        assert_eq!(size, root.join(file).metadata()?.len(), "{}", file.display());
    }
    scene.workdir.destroy()?.expect_ok();
    let left = scene.proxmox.files();
    assert!(left.is_empty(), "the killed run's files are owned: {left:?}");
    Ok(())
}

/// Images that the factory built, without installers.
fn images(scene: &Scene) -> usize {
    let builds = scene.factory.front().builds();
    builds.iter().filter(|build| build.contains("nocloud-amd64")).count()
}

/// How often the image was fetched.
fn fetches(scene: &Scene) -> usize {
    let requests = scene.factory.front().requests();
    let is_image = |line: &&String| line.starts_with("GET /image/");
    requests.iter().filter(is_image).count()
}

#[test]
fn in_the_middle_of_an_upload() -> Outcome {
    let scene = Scene::new()?;
    scene.factory.front().set_image_size(larger_than_socket_buffers()?);
    scene.artifact(&on_local())?;
    scene.workdir.init()?;
    scene.proxmox.hold_uploads(&["pve03"]);
    // Two nodes have the image, and the third has part of it in a temporary file.
    let proxmox = &scene.proxmox;
    let log = scene.workdir.directory().join("provider.log");
    kill_when(&scene, || {
        let is_whole = |call: &proxmox_server::LoggedCall| {
            call.method == "GET" && call.path.contains("/content?") && call.status == 200
        };
        let listings = |node: &str| {
            let calls = proxmox.calls();
            let path = format!("/nodes/{node}/storage/local/upload");
            let sent = calls.iter().rposition(|call| call.path == path);
            sent.is_some_and(|sent| calls[sent..].iter().any(is_whole))
        };
        let log = std::fs::read_to_string(&log).unwrap_or_default();
        let expected = percents(&log, "uploading to local on pve03");
        let is_on_its_way = expected.iter().any(|percent| (50..100).contains(percent));
        proxmox.open_uploads() == 1 && is_on_its_way && listings("pve01") && listings("pve02")
    })?;
    settle(&scene);
    assert_eq!(scene.proxmox.files().len(), 2, "no partial file remains");
    let log = std::fs::read_to_string(&log)?;
    for (what, expected) in
        [("fetching ", [50, 100].as_slice()), ("uploading to local on pve01", &[100])]
    {
        let found = percents(&log, what);
        let is_logged = |percent| found.contains(percent);
        assert!(expected.iter().all(is_logged), "{what}: {found:?}");
        let mut tenths = found.clone();
        tenths.dedup();
        assert_eq!(tenths, found, "each tenth once: {what}");
    }
    // The count includes the interrupted upload.
    completes(&scene, 3, 4)
}

#[test]
fn between_upload_and_state() -> Outcome {
    let scene = Scene::new()?;
    scene.artifact(&on_shared())?;
    scene.workdir.init()?;
    scene.proxmox.hold_tasks();
    let proxmox = &scene.proxmox;
    let is_held = std::cell::Cell::new(true);
    kill_when(&scene, || {
        if is_held.get() && proxmox.count("POST", "/upload") == 1 {
            // Let the task copy the file, but hide the result from the provider.
            proxmox.fault(Fault::once("/content", Effect::Silence).times(1000));
            proxmox.release_tasks();
            is_held.set(false);
        }
        let path = proxmox.path("pve01", "resources", "iso", "x");
        let folder = path.parent().map(std::fs::read_dir);
        let mut files = folder.into_iter().flatten().flatten().flatten();
        let is_whole = files.any(|file| file.metadata().is_ok_and(|data| data.len() == 1 << 20));
        !is_held.get() && is_whole
    })?;
    scene.proxmox.clear_faults();
    completes(&scene, 1, 1)
}

#[test]
fn replaces_a_partial_file_from_a_failed_copy() -> Outcome {
    let scene = Scene::new()?;
    scene.artifact(&on_shared())?;
    scene.workdir.init()?;
    scene.proxmox.hold_tasks();
    let proxmox = &scene.proxmox;
    kill_when(&scene, || proxmox.count("POST", "/upload") == 1)?;
    // Older Proxmox versions leave a partial file when the disk is full.
    let name = planned_name(&scene)?;
    scene.proxmox.release_tasks();
    let path = scene.proxmox.path("pve01", "resources", "iso", &name);
    let end = Instant::now() + TIMEOUT;
    while !path.metadata().is_ok_and(|data| data.len() == 1 << 20) {
        assert!(Instant::now() < end, "the task does not copy");
        std::thread::sleep(Duration::from_millis(5));
    }
    std::fs::write(&path, "a part")?;
    completes(&scene, 1, 2)
}

/// The planned file name of the image.
fn planned_name(scene: &Scene) -> Result<String, Box<dyn Error>> {
    scene.workdir.run(&["plan", "-no-color", "-out=saved"])?.expect_ok();
    let shown = scene.workdir.command(&["show", "-json", "saved"])?.output()?;
    let plan: serde_json::Value = serde_json::from_slice(&shown.stdout)?;
    let after = &plan["resource_changes"][0]["change"]["after"];
    let name = after["talos_image_file_name"].as_str();
    Ok(name.ok_or("the name is known at plan")?.to_owned())
}
