//! The helper version that timers run: a link into the cache. Only an apply moves it, and never to
//! an older version.

use std::{
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt,
    path::Path,
};

use formats::metrics::{Gauges, HELPER_FILE};
use semver::Version;

use super::directory::create_parents;
use crate::{
    failure::Failed,
    files::{atomic, digest, record, root::Root},
    proto::Outcome,
    state::{ledger::Ledger, own_files},
    system::command,
};

/// Directory with the helper that timers use.
pub(crate) const CURRENT: &str = "/opt/etcd-node/current";
/// Helper binaries, by SHA-256.
const CACHE: &str = "/opt/etcd-node/cache";
const NAME: &str = "etcd-node";

/// This process's binary, which is readable even after its file is deleted.
const OWN_BINARY: &str = "/proc/self/exe";

/// Installs or repairs the helper and its own files.
pub(super) fn install(root: &Root, ledger: &mut Ledger) -> Result<Outcome, Failed> {
    let outcome = update_link(root)?;
    own_files::protect(root)?;
    if Ledger::lost_file(root).is_some() {
        ledger.save(root)?;
    }
    let mut gauges = Gauges::default();
    let version = version(root);
    let labels = [("version", version.as_deref().unwrap_or(record::VERSION))];
    gauges.add(("etcd_node_info", "The version of the helper that timers run."), &labels, 1);
    record::write_metrics(root, HELPER_FILE, &gauges)?;
    Ok(outcome)
}

/// Points the timers to this helper, unless they already use a newer one.
fn update_link(root: &Root) -> Result<Outcome, Failed> {
    let is_newer = version(root)
        .and_then(|installed| {
            Some((Version::parse(&installed).ok()?, Version::parse(record::VERSION).ok()?))
        })
        .is_some_and(|(installed, own)| installed > own);
    if is_newer || is_running(root) {
        return Ok(Outcome::NotNeeded);
    }
    let own = Path::new(OWN_BINARY);
    let sha256 = digest::binary(own).map_err(|error| Failed::io("reading", own, &error))?;
    let directory = format!("{CACHE}/{sha256}");
    ensure_cached(root, own, &format!("{directory}/{NAME}"))?;
    let current = root.at(CURRENT);
    let before = fs::read_link(&current).ok();
    if before.as_deref() == Some(Path::new(&directory)) {
        return Ok(Outcome::NotNeeded);
    }
    // The link must not survive a power cut without its target, whose path the launch script does
    // not sync.
    let cached = root.at(&directory);
    atomic::sync_directory(&cached)
        .and_then(|()| atomic::sync_parent(&cached))
        .map_err(|error| Failed::io("writing", &cached, &error))?;
    atomic::link(&current, &directory)?;
    Ok(if before.is_some() { Outcome::Updated } else { Outcome::Added })
}

/// Copies the binary into the cache if it is missing. Removing the host's last owner may have
/// deleted the cache while this process was running.
fn ensure_cached(root: &Root, own: &Path, path: &str) -> Result<(), Failed> {
    let path = root.at(path);
    if path.exists() {
        return Ok(());
    }
    create_parents(&path)?;
    let scratch = path.with_extension("new");
    fs::copy(own, &scratch)
        .and_then(|_| fs::set_permissions(&scratch, Permissions::from_mode(0o755)))
        .and_then(|()| fs::File::open(&scratch)?.sync_all())
        .and_then(|()| atomic::rename(&scratch, &path))
        .map_err(|error| Failed::io("writing", &path, &error))
}

/// Whether the timers' helper is the file that this process is running.
fn is_running(root: &Root) -> bool {
    let of = |path: &Path| digest::Identity::of(path).ok();
    of(Path::new(OWN_BINARY)).is_some_and(|own| of(&root.at(CURRENT).join(NAME)) == Some(own))
}

/// Version of the helper that timers use, if there is one.
pub(crate) fn version(root: &Root) -> Option<String> {
    describe(root).map(|(version, _)| version)
}

/// The version of the helper that timers use, and whether its build differs from this one.
pub(crate) fn describe(root: &Root) -> Option<(String, bool)> {
    let path = root.at(CURRENT).join(NAME);
    if !path.exists() {
        return None;
    }
    if is_running(root) {
        return Some((record::VERSION.to_owned(), false));
    }
    let text = command::run(path.to_str()?, &["--version"]).ok()?;
    Some((text.split_whitespace().nth(1)?.to_owned(), text.trim() != record::VERSION_LINE.trim()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{system::command::on_a_thread, test_host::TestHost};

    #[test]
    fn timers_never_get_an_older_helper() {
        let host = TestHost::new();
        let installed = format!("{CACHE}/there");
        let path = format!("{installed}/{NAME}");
        let point_with = |version: &str| {
            let line = record::VERSION_LINE.replace(record::VERSION, version);
            host.program(&path, &format!("echo '{}'", line.trim()));
            let current = host.root().at(CURRENT);
            atomic::link(&current, &host.root().at(&installed).to_string_lossy()).expect("a link");
            let root = host.root().clone();
            let (found, outcome) = on_a_thread(move || (super::version(&root), update_link(&root)));
            assert_eq!(found.as_deref(), Some(version));
            outcome.expect("pointed")
        };
        assert_eq!(point_with("99.0.0"), Outcome::NotNeeded);
        assert_eq!(point_with("0.0.1"), Outcome::Updated);
    }
}
