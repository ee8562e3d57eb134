//! Uploads of an image from a local file, which need neither a factory nor a registry.

use std::{error::Error, fs, path::PathBuf};

use proxmox_server::{ROOT_TOKEN, Server, Spec};
use tests::{Outcome, Workdir, cluster::until};

use crate::scene::{SHARED, on_shared};

const IMAGE: &[u8] = b"the first half and the second half";
const NAME: &str = "talos.iso";
const APPLY: [&str; 3] = ["apply", "-auto-approve", "-no-color"];

fn proxmox() -> Result<(Server, PathBuf), Box<dyn Error>> {
    let server = Server::start(Spec::default()).map_err(|error| error.to_string())?;
    let file = server.path("pve01", SHARED, "iso", NAME);
    Ok((server, file))
}

/// A state on a machine of its own, which copies the image to the shared storage.
fn machine(proxmox: &Server) -> Result<Workdir, Box<dyn Error>> {
    let mut workdir = Workdir::new(lab::Home::open()?)?;
    let [cache, image] = ["cache", NAME].map(|name| workdir.directory().join(name));
    workdir.environment.push(("XDG_CACHE_HOME", cache));
    fs::write(&image, IMAGE)?;
    workdir.write("ca.pem", proxmox.ca_pem())?;
    let text = format!(
        r#"
terraform {{
  required_providers {{
    etcd = {{ source = "etcd-fleet/etcd" }}
  }}
}}
provider "etcd" {{
  proxmox {{
    endpoint  = "{endpoint}"
    api_token = "{ROOT_TOKEN}"
    ca_file   = "ca.pem"
  }}
}}
resource "talos_artifact_copy" "image" {{
  provider = etcd
  source = {{
    artifact_id = "{sha256}", talos_version = "v1.11.5", kubernetes_version = null
    platform = "nocloud", architecture = "amd64", format = "iso", file_name = "{NAME}"
    url = null, oci = null, path = "{path}", sha256 = "{sha256}", size_bytes = {size}
    installer_image = null, installer_image_digest = null
  }}
{storage}}}
"#,
        endpoint = proxmox.endpoint("pve01"),
        sha256 = registry::Digest::of(IMAGE).hex(),
        path = image.display(),
        size = IMAGE.len(),
        storage = on_shared(),
    );
    workdir.write("main.tf", &text)?;
    workdir.init()?;
    Ok(workdir)
}

#[test]
fn an_image_is_uploaded_once_and_removed() -> Outcome {
    let (proxmox, file) = proxmox()?;
    let workdir = machine(&proxmox)?;
    workdir.apply()?.expect_ok();
    assert_eq!(fs::read(&file)?, IMAGE);
    workdir.expect_no_change()?;
    assert_eq!(proxmox.count("POST", "/upload"), 1);
    workdir.destroy()?.expect_ok();
    assert!(proxmox.files().is_empty());
    Ok(())
}

#[test]
fn an_apply_waits_for_the_copy_of_another_state_and_adopts_it() -> Outcome {
    let (proxmox, file) = proxmox()?;
    let [first, second] = [machine(&proxmox)?, machine(&proxmox)?];
    proxmox.hold_tasks();
    let uploading = first.start(&APPLY, &first.directory().join("log"))?;
    until("the copy task runs", || proxmox.count("GET", "/tasks/UPID") > 0)?;
    // Proxmox copies in place, so the storage lists what it has written so far.
    fs::create_dir_all(file.parent().ok_or("a directory")?)?;
    fs::write(&file, &IMAGE[..IMAGE.len() / 2])?;
    let mut waiting = second.start(&APPLY, &second.directory().join("log"))?;
    until("the second apply waits or fails", || {
        proxmox.count("GET", "/cluster/tasks") > 1 || !matches!(waiting.try_wait(), Ok(None))
    })?;
    proxmox.release_tasks();
    for apply in [uploading, waiting] {
        tests::Run::from(apply.wait_with_output()?).expect_ok();
    }
    assert_eq!(fs::read(&file)?, IMAGE);
    assert_eq!(proxmox.count("POST", "/upload"), 1);
    first.expect_no_change()?;
    second.expect_no_change()
}
