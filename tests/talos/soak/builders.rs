//! Build host failures are reported at the right attribute with a hint, and leave nothing behind.

use lab::{HostSpec, Release, containers::build_host};
use tests::Outcome;

use crate::{scene::on_shared, workshop::Workshop};

/// Enough for the engine's image store, with a margin.
const DISK_BYTES: u64 = 4 << 30;

#[test]
fn reports_build_failures_and_leaves_nothing() -> Outcome {
    let hosts =
        vec![build_host::spec(Release::Trixie).disk(DISK_BYTES), HostSpec::new(Release::Bullseye)];
    let shop = Workshop::on("failing", hosts)?;
    let workdir = &shop.scene.workdir;
    let image = format!("{}{}", shop.kept(), on_shared());
    shop.artifact(workdir, &format!("  kernel_args = [\"stand-in.exit=3\"]\n{image}"))?;
    workdir.init()?;
    let apply = workdir.apply()?;
    assert_eq!(apply.code, 1, "{apply}");
    let line = format!("imager = \"{}\"", shop.imager);
    apply.expect_output_at("could not build the ISO for nocloud", &line);
    apply.expect_output("exited with status 3");
    apply.expect_output("Error: extension frr needs Talos >= 9");
    assert_eq!(shop.changes()?, Vec::<String>::new());

    let extension = "  extension_images = [\"ghcr.io/siderolabs/absent:v1\"]\n";
    shop.artifact(workdir, &format!("{extension}{image}"))?;
    workdir.apply()?.expect_output("error pulling ghcr.io/siderolabs/absent:v1: no route to host");

    // Neither the controller nor the imager can pull it.
    let extension = "  extension_images = [\"127.0.0.1:1/absent:v1\"]\n";
    shop.artifact(workdir, &format!("{extension}{image}"))?;
    let apply = workdir.apply()?;
    apply.expect_output("error pulling 127.0.0.1:1/absent:v1");
    apply.expect_output("because this machine could not");

    let lines = format!("  extension_images = [\"oci:/srv/nothing\"]\n{image}");
    shop.artifact(workdir, &lines)?;
    let apply = workdir.apply()?;
    apply.expect_output("/srv/nothing is not an OCI image layout");
    apply.expect_output("skopeo copy");

    let builder = |host: &lab::Host, imager: &str| {
        let address = host.address();
        format!("  builder {{\n    host   = \"{address}\"\n    imager = \"{imager}\"\n  }}\n")
    };
    // The imager image does not exist.
    let absent = shop.imager.replace("imager:", "nobody:");
    shop.artifact_by(workdir, &builder(shop.host(), &absent), &image)?;
    workdir.apply()?.expect_output("podman cannot pull");
    // A host without an engine.
    let bare = &shop.lab.hosts()[1];
    shop.artifact_by(workdir, &builder(bare, &shop.imager), &image)?;
    let plan = shop.scene.changes()?;
    plan.expect_output("is not ready");
    let apply = workdir.apply()?;
    assert_eq!(apply.code, 1, "{apply}");
    for run in [&plan, &apply] {
        let line = format!("host = \"{}\"", bare.address());
        run.expect_output_at("neither podman nor docker is installed", &line);
        run.expect_output("apt-get install podman");
    }

    shop.host().fill_disk(1 << 30)?;
    shop.artifact(workdir, &image)?;
    let apply = workdir.apply()?;
    let line = format!("host = \"{}\"", shop.host().address());
    apply.expect_output_at("the build needs 2048 MiB", &line);
    apply.expect_output("Free up space on the build host");
    shop.host().free_disk()?;

    assert_eq!(shop.changes()?, Vec::<String>::new());
    assert!(shop.scene.proxmox.files().is_empty());
    workdir.apply()?.expect_ok();
    workdir.expect_no_change()?;

    // An unchanged artifact needs no build host. A plan that needs a build warns if the host is
    // down.
    shop.host().cut_network()?;
    workdir.expect_no_change()?;
    let lines =
        format!("  kernel_args = [\"a=b\"]\n  timeouts {{\n    update = \"20s\"\n  }}\n{image}");
    shop.artifact(workdir, &lines)?;
    let plan = shop.scene.changes()?;
    // The list of steps is a warning too.
    let address = shop.host().address().to_string();
    let is_host_warning = |line: &str| {
        line.contains("Warning: ") && line.contains(&address) && line.contains("is not ready")
    };
    assert!(plan.text.lines().any(is_host_warning), "{plan}");
    let apply = workdir.apply()?;
    assert_eq!(apply.code, 1, "{apply}");
    apply.expect_output("could not build the ISO for nocloud");
    apply.expect_output(&address);
    apply.expect_output("Hint:");
    shop.host().join_network()?;
    workdir.apply()?.expect_ok();
    workdir.expect_no_change()?;
    workdir.destroy()?.expect_ok();
    assert_eq!(shop.changes()?, Vec::<String>::new());
    shop.down()
}
