//! Takes over a member from another tool: copies its certificates, stops its unit and moves its
//! data to a managed directory.
//!
//! The member's user can replace any entry in its directories at any time, so nothing there is
//! accessed by path. Each directory is opened relative to its parent, without following links.

pub(crate) mod jobs;
mod renewer;

use std::{fs, io, os::unix::fs::MetadataExt, path::Path, time::Duration};

use formats::{etcd::member, pki::pem, unit_state::LoadState};

use crate::{
    ensure::{self, DesiredFile, Sharing},
    failure::Failed,
    files::{
        atomic,
        root::{Root, parents},
        tree::Tree,
    },
    proto::{
        CopiedFile, Outcome, TakeOverRequest, TakeOverResponse, control_unit_request::Verb,
        failure::Kind,
    },
    state::{
        ledger::{ItemKind, Ledger, Ownership, has_extension, is_secret},
        lock,
    },
    system::{account, command, unit},
};

/// The subdirectory in which etcd stores its data.
const MEMBER: &str = "member";

/// The directory of administrator-installed units.
const UNITS: &str = "/etc/systemd/system/";

/// Members have 90 s to stop.
const STOP_TIMEOUT: Duration = Duration::from_mins(2);

pub(crate) fn take_over(
    root: &Root,
    request: &TakeOverRequest,
    operator: &str,
) -> Result<TakeOverResponse, Failed> {
    let mut outcome = Outcome::NotNeeded;
    let mut copies = request.copies.iter();
    // Copy only before the stop: the previous tool may renew the files until then, and they may be
    // gone afterwards.
    if !request.stops {
        copies.try_for_each(|file| {
            let written = copy(root, request, file, operator)?;
            if written != Outcome::NotNeeded {
                outcome = written;
            }
            Ok::<_, Failed>(())
        })?;
    }
    if request.stops || !request.from.is_empty() {
        check_data(root, request)?;
    }
    if request.stops {
        check_stop(root, request)?;
        retire(root, request)?;
        move_data(root, request, operator)?;
        outcome = Outcome::Updated;
    }
    Ok(TakeOverResponse { outcome: outcome.into() })
}

/// Disables a job that another tool runs for etcd.
pub(crate) fn retire_job(
    root: &Root,
    job: &str,
    operator: &str,
) -> Result<TakeOverResponse, Failed> {
    // The jobs of two clusters may share one crontab.
    let _lock = lock::host(root, operator)?;
    let outcome = jobs::retire(root, job)?.into();
    Ok(TakeOverResponse { outcome })
}

fn copy(
    root: &Root,
    request: &TakeOverRequest,
    file: &CopiedFile,
    operator: &str,
) -> Result<Outcome, Failed> {
    root.checked_path(&file.from)?;
    let (directory, name) = file.from.rsplit_once('/').unwrap_or_default();
    let content = Tree::open_without_links(root, directory)?.read(name.as_ref())?;
    check_not_owned_by_others(root, request, &file.from)?;
    let public;
    let (kind, content) = if is_secret(&file.to) {
        (ItemKind::Key, content.expose())
    } else {
        public = certificates(&file.from, content.expose())?;
        (ItemKind::File, public.as_bytes())
    };
    let desired = DesiredFile {
        path: &file.to,
        user: &file.user,
        group: &file.group,
        mode: file.mode,
        content,
        sharing: Sharing::Own(kind),
        is_hashed: false,
    };
    ensure::one_file(root, &request.owner, &request.id, &desired, operator)
}

/// Extracts only the certificates from a file. The member's user could have configured any file,
/// and the copy is world-readable.
fn certificates(path: &str, content: &[u8]) -> Result<String, Failed> {
    let text = String::from_utf8_lossy(content);
    let blocks: String = pem::certificate_texts(&text).flat_map(|block| [block, "\n"]).collect();
    if blocks.is_empty() {
        return Err(Failed::new(Kind::Conflict, path, format!("{path} contains no certificate"))
            .hint("Check `cert-file` in this member's configuration."));
    }
    Ok(blocks)
}

/// Fails if `path` or one of its parents belongs to another owner.
fn check_not_owned_by_others(
    root: &Root,
    request: &TakeOverRequest,
    path: &str,
) -> Result<(), Failed> {
    let ledger = Ledger::load(root)?;
    for part in std::iter::once(path).chain(parents(path)) {
        if let Ownership::Other(other) = ledger.ownership(part, &request.owner) {
            return Err(Failed::conflict(path, other));
        }
    }
    Ok(())
}

/// Checks for errors that would otherwise appear only after the member is stopped, or would move
/// another etcd's data.
fn check_stop(root: &Root, request: &TakeOverRequest) -> Result<(), Failed> {
    let TakeOverRequest { unit, from, to, .. } = request;
    let home = member::home_of(to);
    if from != home
        && let Ok(found) = fs::symlink_metadata(root.at(home))
    {
        ensure::check_not_unmanaged_data(root, home, &found)?;
    }
    let Ok(data) = fs::symlink_metadata(root.at(from).join(MEMBER)) else {
        return Ok(());
    };
    let owner = account::user_name(root, data.uid());
    let user = unit::facts(std::slice::from_ref(unit))?.remove(0).runs_as;
    if ["", "root", &owner].contains(&user.as_str()) {
        return Ok(());
    }
    let message = format!("{unit} runs as {user}, but the data in {from} belongs to {owner}");
    Err(Failed::new(Kind::Conflict, from, message)
        .hint("Check that this is the member's data directory, and make that user its owner."))
}

/// Checks that the data can be moved, so that no member is stopped in vain.
fn check_data(root: &Root, request: &TakeOverRequest) -> Result<(), Failed> {
    let TakeOverRequest { from, to, .. } = request;
    check_not_owned_by_others(root, request, from)?;
    let is_moved = Tree::find(&root.at(to))?.is_some_and(|tree| tree.has(MEMBER.as_ref()));
    let refuse =
        |message: String, hint: &str| Err(Failed::new(Kind::Conflict, from, message).hint(hint));
    let data = match Tree::open_without_links(root, from) {
        Ok(data) if data.has(MEMBER.as_ref()) => data,
        // It has already been moved.
        _ if is_moved => return Ok(()),
        Err(failed) => return Err(failed),
        Ok(_) => {
            return refuse(
                format!("{from} contains no member data"),
                "Check that its disk is mounted.",
            );
        }
    };
    if from == to {
        return data.check_no_mounts();
    }
    if is_moved {
        return refuse(
            format!("both {from} and {to} contain member data"),
            "Move the one that no member uses out of the way.",
        );
    }
    data.check_no_mounts()?;
    let mut above = parents(to).map(|parent| Tree::find(&root.at(parent)));
    let Some(above) = above.find_map(Result::transpose) else {
        return Ok(());
    };
    match data.check_rename_to(&above?) {
        Ok(()) => Ok(()),
        Err(error) if error.kind() == io::ErrorKind::CrossesDevices => refuse(
            format!(
                "{from} and {to} are on different file systems, and the data is moved rather than \
                 copied"
            ),
            "Set `data_dir` to a directory on the data's file system that only root can write to, \
             and apply again.",
        ),
        Err(error) => Err(Failed::io("moving a directory out of", &root.at(from), &error)),
    }
}

/// Stops the previous tool's unit, and ensures that nothing starts it again.
fn retire(root: &Root, request: &TakeOverRequest) -> Result<(), Failed> {
    let TakeOverRequest { owner, unit, .. } = request;
    unit::interrupt(unit, Verb::Stop, request.limits_shutdown, STOP_TIMEOUT)?;
    let ledger = Ledger::load(root)?;
    let path = format!("{UNITS}{unit}");
    let is_own = |path: &str| ledger.ownership(path, owner) != Ownership::Unknown;
    let mut unmanaged: Vec<&String> =
        request.replaced.iter().chain([&path]).filter(|path| !is_own(path)).collect();
    // The previous tool's renewal units may have the same names as the managed ones. Stop timers
    // first, or they would restart their services.
    unmanaged.sort_by_key(|path| !has_extension(path, "timer"));
    for path in unmanaged {
        renewer::keep(root, path)?;
        if let Some(unit) = path.strip_prefix(UNITS) {
            unit::apply_verb(unit, Verb::Disable, false, STOP_TIMEOUT)?;
            unit::apply_verb(unit, Verb::Stop, false, STOP_TIMEOUT)?;
        }
        rename_aside(root, path)?;
    }
    unit::reload()?;
    let fact = unit::facts(std::slice::from_ref(unit))?.remove(0);
    // Mask a packaged unit, which an upgrade would reinstall.
    if !is_own(&path)
        && !matches!(LoadState::parse(&fact.load_state), LoadState::NotFound | LoadState::Masked)
    {
        command::run("systemctl", &["mask", "--quiet", "--", unit])?;
        unit::sync_links()?;
    }
    Ok(())
}

/// Renames a file to `<path>.before`, which nothing reads.
fn rename_aside(root: &Root, path: &str) -> Result<(), Failed> {
    let place = root.checked_path(path)?;
    let failed = |error: &io::Error| Failed::io("moving", &place, error);
    match fs::symlink_metadata(&place) {
        Ok(found)
            if found.is_symlink()
                && fs::read_link(&place).is_ok_and(|to| to == Path::new("/dev/null")) =>
        {
            Ok(())
        }
        Ok(_) => atomic::rename(&place, &root.at(&format!("{path}.before")))
            .map_err(|error| failed(&error)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(failed(&error)),
    }
}

fn move_data(root: &Root, request: &TakeOverRequest, operator: &str) -> Result<(), Failed> {
    let TakeOverRequest { owner, id, from, to, .. } = request;
    let _lock = lock::host(root, operator)?;
    let mut ledger = Ledger::load(root)?;
    ledger.owner_mut(owner, id)?;
    match ledger.ownership(to, owner) {
        Ownership::Other(other) => return Err(Failed::conflict(to, other)),
        Ownership::Shared => return Err(Failed::conflict(to, "several owners")),
        Ownership::Own | Ownership::Unknown => {}
    }
    ledger.track(root, owner, to, ItemKind::Data, None);
    let items = ledger.owner_mut(owner, id)?.items.get_mut(to);
    if let Some(item) = items {
        // From now on, it is removed with its owner.
        item.is_created = true;
    }
    ledger.save(root)?;
    if from == to {
        return Ok(());
    }
    let (parent, name) = to.rsplit_once('/').unwrap_or_default();
    ensure::create_parents(&root.at(to))?;
    let target = Tree::open(&root.at(parent))?.private_subdirectory(name)?;
    let Ok(data) = Tree::open_without_links(root, from) else {
        return Ok(());
    };
    if data.has(MEMBER.as_ref()) {
        let name = MEMBER.as_ref();
        let moved = data.move_entry(name, &target, name);
        moved.map_err(|error| Failed::io("moving the data in", &root.at(from), &error))?;
        target.sync()?;
        data.sync()?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use property::assert_error;

    use super::*;
    use crate::test_host::TestHost;

    const HOME: &str = "/var/lib/etcd";
    const DATA: &str = "/var/lib/etcd/etcd-k8s-1";

    fn request(from: &str) -> TakeOverRequest {
        TakeOverRequest {
            owner: "etcd_cluster/k8s".to_owned(),
            id: "1".to_owned(),
            unit: "etcd.service".to_owned(),
            from: from.to_owned(),
            to: DATA.to_owned(),
            ..TakeOverRequest::default()
        }
    }

    fn moved(host: &TestHost, from: &str) -> Result<(), Failed> {
        check_data(host.root(), &request(from))?;
        move_data(host.root(), &request(from), "a test")
    }

    #[test]
    fn moving_data_is_idempotent_and_works_into_a_subdirectory() {
        for from in [HOME, DATA, "/srv/etcd"] {
            let host = TestHost::new();
            host.write(&format!("{from}/member/wal/0.wal"), "log");
            for _ in 0..2 {
                moved(&host, from).expect("moved");
                assert_eq!(host.read(&format!("{DATA}/member/wal/0.wal")), "log");
            }
            let ledger = Ledger::load(host.root()).expect("a ledger");
            assert!(ledger.is_data(DATA) && ledger.is_created(DATA));
        }
    }

    #[test]
    fn copying_needs_no_data_unless_a_directory_is_named() {
        let host = TestHost::new();
        take_over(host.root(), &request(""), "a test").expect("no data is needed");
        assert_error(take_over(host.root(), &request("/srv/etcd"), "a test"), "NotFound");
    }

    #[test]
    fn rejects_data_that_cannot_be_moved() {
        let host = TestHost::new();
        let why = |host: &TestHost| {
            let failed = check_data(host.root(), &request("/srv/etcd"));
            failed.expect_err("it stays").0.message
        };
        host.write("/srv/etcd/other", "x");
        assert!(why(&host).contains("contains no member data"), "{}", why(&host));
        host.write("/srv/etcd/member/wal/0.wal", "log");
        host.write(&format!("{DATA}/member/wal/0.wal"), "another");
        assert!(why(&host).contains("contain member data"), "{}", why(&host));
        let host = TestHost::new();
        host.write("/data/member/wal/0.wal", "log");
        fs::create_dir(host.root().at("/srv")).expect("created");
        symlink("/data", host.root().at("/srv/etcd")).expect("linked");
        assert!(why(&host).contains("is a symbolic link"), "{}", why(&host));
    }

    #[test]
    fn copies_a_key_but_never_through_a_link() {
        let host = TestHost::new();
        host.write("/etc/pki/own.key", "key");
        host.write("/root/secret", "secret");
        symlink("/root/secret", host.root().at("/etc/pki/link.key")).expect("linked");
        symlink("/root", host.root().at("/etc/pki/directory")).expect("linked");
        let twice = host.root().at("/etc/pki/twice.key");
        fs::hard_link(host.root().at("/root/secret"), twice).expect("linked");
        let copied = |from: &str| {
            let file = CopiedFile {
                from: from.to_owned(),
                to: "/etc/etcd/ssl/kept.key".to_owned(),
                user: host.user().to_owned(),
                group: host.user().to_owned(),
                mode: 0o400,
            };
            copy(host.root(), &request(HOME), &file, "a test")
        };
        assert_eq!(copied("/etc/pki/own.key").ok(), Some(Outcome::Added));
        assert_eq!(host.read("/etc/etcd/ssl/kept.key"), "key");
        for from in ["link.key", "directory/secret", "twice.key"] {
            let failed = copied(&format!("/etc/pki/{from}"));
            let failed = failed.expect_err("another user's file");
            assert_eq!(failed.0.kind(), Kind::Conflict, "{failed}");
        }
    }

    #[test]
    fn copies_only_the_certificates_from_a_file() {
        let block = "-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----\n";
        assert_eq!(
            certificates("a", format!("key{block}key{block}key").as_bytes()).ok(),
            Some(block.repeat(2))
        );
        assert_error(certificates("/etc/shadow", b"root:hash"), "contains no certificate");
    }

    #[test]
    fn rejects_the_data_of_another_cluster() {
        let host = TestHost::new();
        host.write("/srv/etcd/member/wal/0.wal", "log");
        moved(&host, "/srv/etcd").expect("moved");
        let thief = TakeOverRequest {
            owner: "etcd_cluster/thief".to_owned(),
            to: format!("{HOME}/etcd-thief-1"),
            ..request(DATA)
        };
        assert_error(check_data(host.root(), &thief), "belongs to etcd_cluster/k8s");
    }
}
