//! A download mirror that serves its own binaries with matching checksums.

use std::{
    error::Error,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use lab::{HostSpec, Release};
use tests::{Outcome, Site};

use crate::transport::downloads::Mirror;

const RELEASE: &str = "etcd/v3.7.5";
const NAME: &str = "etcd-v3.7.5-linux-amd64";
const BINARY: &str = "/opt/etcd/3.7.5/etcd";
const POISON: &str = "poison";

/// Copies the archives of a good mirror, and substitutes a different but working etcd.
fn poisoned(archives: &Path, directory: &Path) -> Result<PathBuf, Box<dyn Error>> {
    let script = r#"
        mkdir -p "$2/unpacked"
        cp -r "$1/etcd" "$1/step" "$1/step-ca" "$2"
        cd "$2/$3"
        tar -xzf "$4.tar.gz" -C "$2/unpacked"
        printf %s "$5" >> "$2/unpacked/$4/etcd"
        tar -czf "$4.tar.gz" -C "$2/unpacked" "$4"
        sha256sum "$4.tar.gz" > SHA256SUMS"#;
    let mirror = directory.join("mirror");
    let status = Command::new("sh")
        .args(["-ec", script, "sh"])
        .args([archives, &mirror])
        .args([RELEASE, NAME, POISON])
        .status()?;
    assert!(status.success(), "{status}");
    Ok(mirror)
}

mod soak {
    use super::*;

    #[test]
    fn a_malicious_mirror_cannot_install_its_own_binaries() -> Outcome {
        let mut site = Site::prepared("mirror", vec![HostSpec::new(Release::Bookworm); 3])?;
        let known = site.archives().join("SHA256SUMS");
        let directory = site.directory().to_owned();
        let bad = poisoned(site.archives(), &directory)?;
        let mirror = Mirror::new(&bad)?;
        site.environment.push(("XDG_CACHE_HOME", directory.join("cache")));
        let mut variables = site.quickstart();
        variables["download_mirror"] = mirror.url().into();
        site.set(&variables)?;

        let apply = site.apply()?;
        assert_eq!(apply.code, 1, "{apply}");
        apply.expect_output(&format!("SHA-256 of {}/{RELEASE}/{NAME}.tar.gz is", mirror.url()));
        for host in site.hosts() {
            host.root_text(&["test", "!", "-e", "/opt/etcd"])?;
        }

        // A user trusted the mirror once.
        let believed = directory.join("believed");
        let sums = fs::read_to_string(bad.join(RELEASE).join("SHA256SUMS"))?;
        fs::write(&believed, sums + &fs::read_to_string(&known)?)?;
        site.environment.push(("ETCD_DOWNLOAD_SHA256SUMS", believed));
        site.apply()?.expect_ok();
        site.expect_no_change()?;
        let tail = |host: &lab::Host, path: &str| host.root_text(&["tail", "-c", "6", path]);
        let first = &site.hosts()[0];
        assert_eq!(tail(first, BINARY)?, POISON);

        site.environment.push(("ETCD_DOWNLOAD_SHA256SUMS", known));
        site.set(&site.quickstart())?;
        let plan = site.plan()?;
        assert_eq!(plan.code, 2, "{plan}");
        plan.expect_output("/opt/etcd/3.7.5 was extracted from an archive with SHA-256");
        plan.expect_output(
            "restart nodes 1, 2, 3 one at a time (the leader last); the cluster \
             keeps serving, unless another member fails",
        );
        site.apply()?.expect_ok();
        site.expect_no_change()?;
        for (number, host) in (1..).zip(site.hosts()) {
            let unit = format!("etcd-demo-{number}");
            let running = host.root_text(&["systemctl", "show", "-P", "MainPID", &unit])?;
            for path in [BINARY, &format!("/proc/{}/exe", running.trim())] {
                assert_ne!(tail(host, path)?, POISON, "{path} on {}", host.host_name());
            }
        }
        site.down()
    }
}
