//! A build host: nested containers, and a stub of the imager's container image.
//!
//! The real image has hundreds of megabytes and comes from a registry that the lab cannot reach.
//! The stub is built from busybox and implements the same interface (`stand_in_imager.sh`).

use crate::containers::base::Release;
use crate::containers::host::{Error, Host};
use crate::containers::spec::HostSpec;

/// The stub's reference in the host's image store.
pub const IMAGE: &str = "registry.internal/stand-in/imager:v1.11.5";

/// A directory in the OCI image layout. A build that uses it blocks while it contains the file
/// `hold`.
pub const GATE: &str = "/srv/gate";

const STAND_IN: &str = include_str!("stand_in_imager.sh");

/// Binaries available to the stub.
const APPLETS: &str = "awk cat cut dd gzip mkdir mv rm sed sh sha256sum sleep tar tr";

/// Disables control groups, the kernel keyring and networking, which a nested container cannot
/// have.
const CONTAINERS: &str = r#"[containers]
cgroups = "disabled"
keyring = false
log_driver = "k8s-file"
netns = "none"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
runtime = "crun"
"#;

/// An overlay file system cannot be stacked on another.
const STORAGE: &str = r#"[storage]
driver = "vfs"
graphroot = "/var/lib/containers/storage"
runroot = "/run/containers/storage"
"#;

/// A host with a container engine.
pub fn spec(release: Release) -> HostSpec {
    HostSpec::new(release).with_packages(&["busybox-static", "crun", "podman"])
}

/// Configures the engine, loads the stub, which builds ISOs of `image_mib` MiB, and unblocks
/// builds.
pub fn prepare(host: &Host, image_mib: u32) -> Result<(), Error> {
    write(host, "/etc/containers/containers.conf", CONTAINERS)?;
    write(host, "/etc/containers/storage.conf", STORAGE)?;
    write(host, &format!("{GATE}/oci-layout"), "{\"imageLayoutVersion\": \"1.0.0\"}")?;
    write(host, "/root/stand-in/imager", STAND_IN)?;
    let make = format!(
        "cd /root/stand-in
        chmod 755 imager
        mkdir bin out
        cp /bin/busybox bin/
        for name in {APPLETS}; do ln -s busybox bin/$name; done
        tar -c . | podman import --quiet --change 'ENTRYPOINT [\"/imager\"]' --change 'ENV \
         PATH=/bin' --change 'ENV MIB={image_mib}' - {IMAGE}
        rm -r /root/stand-in"
    );
    host.root_text(&["sh", "-ceu", &make])?;
    Ok(())
}

/// Moves the stub from the host's store to a plain HTTP registry, and returns its new reference.
pub fn publish(host: &Host, registry: &str) -> Result<String, Error> {
    let trust = format!("[[registry]]\nlocation = \"{registry}\"\ninsecure = true\n");
    write(host, "/etc/containers/registries.conf.d/lab.conf", &trust)?;
    let reference = format!("{registry}/stand-in/imager:v1.11.5");
    host.root_text(&["podman", "push", "--quiet", IMAGE, &reference])?;
    host.root_text(&["podman", "image", "rm", IMAGE])?;
    Ok(reference)
}

/// Blocks or unblocks the completion of builds.
pub fn hold(host: &Host, held: bool) -> Result<(), Error> {
    let gate = format!("{GATE}/hold");
    let verb = if held { "touch" } else { "rm" };
    host.root_text(&[verb, &gate])?;
    Ok(())
}

/// Names of the existing containers, running or not.
pub fn containers(host: &Host) -> Result<Vec<String>, Error> {
    lines(host, &["podman", "ps", "--all", "--format", "{{.Names}}"])
}

/// Names of all containers in the engine's event log.
pub fn containers_so_far(host: &Host) -> Result<Vec<String>, Error> {
    let argv = "podman events --stream=false --since 24h --filter event=create --filter \
                type=container --format '{{.Name}}'";
    lines(host, &["sh", "-c", argv])
}

/// Images in the engine's store.
pub fn images(host: &Host) -> Result<Vec<String>, Error> {
    let format = "{{.Repository}}:{{.Tag}}";
    lines(host, &["podman", "images", "--all", "--format", format])
}

/// Writes a file as root.
pub fn write(host: &Host, path: &str, text: &str) -> Result<(), Error> {
    let script = "mkdir -p \"$(dirname \"$1\")\"\nprintf %s \"$2\" >\"$1\"";
    host.root_text(&["sh", "-ceu", script, "sh", path, text])?;
    Ok(())
}

fn lines(host: &Host, argv: &[&str]) -> Result<Vec<String>, Error> {
    let text = host.root_text(argv)?;
    Ok(text.lines().map(str::to_owned).collect())
}
