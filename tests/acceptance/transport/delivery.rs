//! The routes by which archives and the helper reach hosts, observed as bytes on the controller's
//! link.

use std::{error::Error, fs, path::PathBuf, process::Command, sync::Arc};

use lab::{Host, HostSpec, Release, containers::link::Link, peers::mirror};
use serde_json::json;
use tests::{Outcome, Run, Site};

const ETCD: &str = "etcd/v3.7.5/etcd-v3.7.5-linux-amd64.tar.gz";
const STEP_CA: &str = "step-ca/v0.31.0/step-ca_linux_0.31.0_amd64.tar.gz";
const STEP: &str = "step/v0.31.1/step_linux_0.31.1_amd64.tar.gz";
/// An upper bound for everything but archives that an apply sends.
const OVERHEAD_BYTES: u64 = 2_000_000;

/// Configures a CA and a member on each host, behind a link that counts bytes.
fn configure(site: &Site, delivery: &str, mirror: &str) -> Result<Arc<Link>, Box<dyn Error>> {
    configure_behind(Link::unlimited(), site, Some(delivery), mirror)
}

fn configure_behind(
    link: Arc<Link>,
    site: &Site,
    delivery: Option<&str>,
    mirror: &str,
) -> Result<Arc<Link>, Box<dyn Error>> {
    let known_hosts = site.directory().join("known_hosts");
    let proxies = link.connect(site.hosts(), &known_hosts)?;
    let proxies = proxies.iter().map(|proxy| json!({ "host": proxy.ip(), "port": proxy.port() }));
    let addresses = site.hosts().iter().map(Host::address);
    site.write("main.tf", include_str!("../../lab/bench/far.tf"))?;
    site.set(&json!({
        "hosts": addresses.collect::<Vec<_>>(),
        "proxies": proxies.collect::<Vec<_>>(),
        "private_key_file": site.hosts()[0].private_key_file(),
        "known_hosts_file": known_hosts,
        "download_mirror": mirror,
        "delivery": delivery,
    }))?;
    site.init()?;
    Ok(link)
}

/// Runs the CLI, and returns the provider's log.
fn run_logged(site: &Site, arguments: &[&str]) -> Result<String, Box<dyn Error>> {
    let log = site.directory().join("delivery.log");
    let mut command = site.command(arguments)?;
    command.env("TF_LOG_PROVIDER", "info").env("TF_LOG_PATH", &log);
    Run::from(command.output()?).expect_ok();
    Ok(fs::read_to_string(log)?)
}

/// How many lines of a log contain all `parts`.
fn count(log: &str, parts: &[&str]) -> usize {
    let lines = log.lines();
    lines.filter(|line| parts.iter().all(|part| line.contains(part))).count()
}

/// How many archives took each route, in the order upload, relay, direct.
fn routes(log: &str) -> [usize; 3] {
    [" by upload", " by relay", " by direct"].map(|route| count(log, &[": delivered ", route]))
}

/// Creates the CA and the members, and checks that `uploaded` crossed the link once, recompressed.
fn expect_uploads(
    site: &Site,
    delivery: &str,
    mirror: &str,
    uploaded: &[&str],
    expected_routes: [usize; 3],
) -> Outcome {
    let link = configure(site, delivery, mirror)?;
    // The plan delivers the helper to every host.
    site.run(&["plan", "-out=plan"])?.expect_ok();
    link.take_sent_bytes();

    let log = run_logged(site, &["apply", "plan"])?;
    assert_eq!(routes(&log), expected_routes, "{log}");
    let sent = link.take_sent_bytes();
    let mut archives = 0;
    for path in uploaded {
        archives += fs::metadata(site.archives().join(path))?.len();
    }
    assert!(
        (archives / 2..archives * 2 / 3 + OVERHEAD_BYTES).contains(&sent),
        "{sent} bytes were sent, and the archives have {archives}"
    );
    site.expect_no_change()
}

/// Two hosts, and the controller's archive cache.
fn site(name: &str) -> Result<(Site, PathBuf), Box<dyn Error>> {
    let mut site = Site::new(name, vec![HostSpec::new(Release::Bookworm); 2])?;
    let cache = site.directory().join("cache");
    site.environment.push(("XDG_CACHE_HOME", cache.clone()));
    Ok((site, cache))
}

#[test]
fn hosts_that_cannot_reach_the_mirror_share_one_upload() -> Outcome {
    let (site, _) = site("relay")?;
    // It listens on the controller's loopback interface.
    let mirror = crate::transport::downloads::Mirror::new(site.archives())?;
    expect_uploads(&site, "direct", &mirror.url(), &[STEP_CA, STEP, ETCD], [3, 2, 0])?;
    site.down()
}

mod soak {
    use super::*;

    /// The routes of an apply with default settings over a slow link, and the bytes that it sent.
    fn apply_from_afar(site: &Site, mirror: &str) -> Result<(String, u64), Box<dyn Error>> {
        // The unoptimised helper is too large for that link.
        let _fast = configure(site, "upload", mirror)?;
        site.run(&["plan"])?.expect_ok();
        let link = configure_behind(Link::far(), site, None, mirror)?;
        let log = run_logged(site, &["apply", "-auto-approve"])?;
        let sent = link.take_sent_bytes();
        site.expect_no_change()?;
        Ok((log, sent))
    }

    #[test]
    fn by_default_hosts_download_what_is_slow_to_upload() -> Outcome {
        let (site, _) = site("slow")?;
        let (log, sent) = apply_from_afar(&site, &mirror::serve(&site.lab, site.archives())?)?;
        assert_eq!(routes(&log), [0, 0, 5], "{log}");
        assert!(sent < fs::metadata(site.archives().join(ETCD))?.len(), "{sent} bytes");
        site.down()
    }

    #[test]
    fn a_slow_upload_continues_if_hosts_cannot_download() -> Outcome {
        let (site, _) = site("closed")?;
        let url = mirror::serve(&site.lab, site.archives())?;
        let (_, port) = url.rsplit_once(':').ok_or("the mirror has no port")?;
        for host in site.hosts() {
            host.root_text(&["ip", "rule", "add", "ipproto", "6", "dport", port, "prohibit"])?;
        }
        let (log, _) = apply_from_afar(&site, &url)?;
        assert_eq!(routes(&log), [5, 0, 0], "{log}");
        // Only the CA's host has tried, with at most both of its archives.
        assert!((1..=2).contains(&count(&log, &["falling back", "route=direct"])), "{log}");
        site.down()
    }

    #[test]
    fn archives_that_cannot_be_relayed_are_uploaded() -> Outcome {
        // Padding after the gzip stream makes the recompression of etcd fail. The first checksum of
        // a file counts.
        const COPY_AND_PAD: &str = r#"mkdir "$1"; cp --parents "$2" "$3" "$4" "$1"
        truncate --size +512 "$1/$2"; sha256sum "$1/$2" | cat - SHA256SUMS > "$1/SHA256SUMS""#;
        // Only a relay connects two ephemeral ports. TCP is given by number, because the hosts have
        // no /etc/protocols.
        const BLOCK_RELAY: &str =
            "ip rule add ipproto 6 sport 32768-65534 dport 32768-65534 prohibit";
        let (mut site, _) = site("fallback")?;
        let mirror = site.directory().join("mirror");
        let mut copy = Command::new("sh");
        copy.args(["-ec", COPY_AND_PAD, "sh"]).arg(&mirror).args([ETCD, STEP_CA, STEP]);
        Run::from(copy.current_dir(site.archives()).output()?).expect_ok();
        site.environment.push(("ETCD_DOWNLOAD_SHA256SUMS", mirror.join("SHA256SUMS")));
        site.hosts()[1].root_text(&["sh", "-c", BLOCK_RELAY])?;
        let _link = configure(&site, "relay", &mirror.display().to_string())?;

        let log = run_logged(&site, &["apply", "-auto-approve", "-no-color"])?;
        assert_eq!(routes(&log), [5, 0, 0], "{log}");
        let fallback = ["falling back", "route=relay", "step_linux", "connecting to"];
        assert_eq!(count(&log, &fallback), 1, "{log}");
        assert_eq!(count(&log, &["recompressing failed"]), 1, "{log}");
        site.expect_no_change()?;
        site.down()
    }

    #[test]
    fn the_helper_crosses_the_link_once_unless_hosts_cannot_fetch_it() -> Outcome {
        let site = Site::new("helper", Release::ALL.map(HostSpec::new).into())?;
        let hosts = site.hosts();
        let link = configure(&site, "relay", &site.archives().display().to_string())?;
        let sent_by_plan = |without_helper: &[Host]| -> Result<u64, Box<dyn Error>> {
            for host in without_helper {
                host.root_text(&["rm", "-rf", "/opt/etcd-node/cache"])?;
            }
            site.run(&["plan"])?.expect_ok();
            for host in without_helper {
                host.root_text(&["sh", "-c", "/opt/etcd-node/cache/*/etcd-node --version"])?;
            }
            Ok(link.take_sent_bytes())
        };
        let relayed = sent_by_plan(hosts)?;
        let one = sent_by_plan(&hosts[2..])?;
        let uploads = |sent: u64| (sent + one / 2) / one;
        assert!(one > OVERHEAD_BYTES, "one upload has {one} bytes");
        assert_eq!(uploads(relayed), 1, "{relayed} bytes, one upload has {one}");

        // The CA is planned first, so its host offers the helper. It drops its replies to the
        // second, and the third has no bash.
        let second = hosts[1].address().to_string();
        hosts[0].root_text(&["ip", "route", "add", "blackhole", &second])?;
        hosts[2].root_text(&[
            "sh",
            "-ec",
            "usermod -s /bin/sh root; rm -f /bin/bash /usr/bin/bash",
        ])?;
        let sent = sent_by_plan(hosts)?;
        assert_eq!(uploads(sent), 3, "{sent} bytes, one upload has {one}");
        site.down()
    }

    #[test]
    fn hosts_download_archives_themselves() -> Outcome {
        let (site, cache) = site("direct")?;
        let url = mirror::serve(&site.lab, site.archives())?;
        expect_uploads(&site, "direct", &url, &[], [0, 0, 5])?;
        assert!(
            !cache.join("terraform-provider-etcd").exists(),
            "the controller downloads no archive"
        );
        site.down()
    }
}
