//! The host's users and groups, from /etc or else from the name service.

use std::collections::BTreeMap;

use formats::system_user;

use super::{command, name_service};
use crate::{
    failure::Failed,
    files::{ownership::Ids, root::Root},
    proto::{Outcome, User, failure::Kind},
    state::ledger::{Ledger, SharedKind},
};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Account {
    pub(crate) uid: u32,
    pub(crate) gid: u32,
    pub(crate) home: String,
}

pub(crate) fn user(root: &Root, name: &str) -> Option<Account> {
    row(root, "passwd", 0, name).and_then(|fields| {
        Some(Account {
            uid: fields.get(2)?.parse().ok()?,
            gid: fields.get(3)?.parse().ok()?,
            home: fields.get(5)?.clone(),
        })
    })
}

fn group(root: &Root, name: &str) -> Option<u32> {
    row(root, "group", 0, name)?.get(2)?.parse().ok()
}

/// The name of a UID, or the number if it has none.
pub(crate) fn user_name(root: &Root, uid: u32) -> String {
    row(root, "passwd", 2, &uid.to_string())
        .map_or_else(|| uid.to_string(), |fields| fields[0].clone())
}

/// The name of a GID, or the number if it has none.
pub(crate) fn group_name(root: &Root, gid: u32) -> String {
    row(root, "group", 2, &gid.to_string())
        .map_or_else(|| gid.to_string(), |fields| fields[0].clone())
}

/// Looks up each UID and GID once. The files of an observation have few owners, and the value must
/// not outlive it.
#[derive(Default)]
pub(crate) struct Names {
    users: BTreeMap<u32, String>,
    groups: BTreeMap<u32, String>,
}

impl Names {
    /// See [`user_name`].
    pub(crate) fn user(&mut self, root: &Root, uid: u32) -> String {
        let name = self.users.entry(uid);
        name.or_insert_with(|| user_name(root, uid)).clone()
    }

    /// See [`group_name`].
    pub(crate) fn group(&mut self, root: &Root, gid: u32) -> String {
        let name = self.groups.entry(gid);
        name.or_insert_with(|| group_name(root, gid)).clone()
    }
}

fn row(root: &Root, table: &str, column: usize, value: &str) -> Option<Vec<String>> {
    local_row(root, table, column, value).or_else(|| name_service::entry(root, table, value))
}

/// A row of a table in /etc. Only these accounts can be removed with the host's tools.
fn local_row(root: &Root, table: &str, column: usize, value: &str) -> Option<Vec<String>> {
    let text = root.read_text(&format!("/etc/{table}")).ok()?;
    let mut lines = text.lines();
    let line = lines.find(|line| line.split(':').nth(column) == Some(value))?;
    Some(line.split(':').map(str::to_owned).collect())
}

/// Resolves a user name and a group name.
pub(crate) fn ids(root: &Root, user_name: &str, group_name: &str) -> Result<Ids, Failed> {
    let missing = |what: &str, name: &str| {
        Failed::new(Kind::NotFound, name, format!("the {what} {name} does not exist on this host"))
    };
    let uid = user(root, user_name).ok_or_else(|| missing("user", user_name))?.uid;
    let gid = group(root, group_name).ok_or_else(|| missing("group", group_name))?;
    Ok(Ids { uid, gid })
}

/// The requested primary group, which defaults to the user's name.
fn group_of(desired: &User) -> &str {
    if desired.group.is_empty() { &desired.name } else { &desired.group }
}

/// Records that `owner` needs a user and its group. Owners of a user with the group's name need the
/// group too, because older versions recorded both as one item.
pub(crate) fn track(
    root: &Root,
    ledger: &mut Ledger,
    owner: &str,
    desired: &User,
) -> Result<(), Failed> {
    let found = user(root, &desired.name);
    let lacks_user = found.is_none();
    let key = format!("user:{}", desired.name);
    if let Some(found) = found
        && !ledger.shared.contains_key(&key)
    {
        check_dedicated(root, desired, &found)?;
    }
    ledger.share_key(owner, &key, SharedKind::User, lacks_user, None);
    let name = group_of(desired);
    let key = format!("group:{name}");
    let namesake = ledger.shared.get(&format!("user:{name}")).cloned();
    let was_created = namesake.as_ref().is_some_and(|user| user.is_created);
    let is_created_here = was_created || group(root, name).is_none();
    let others = namesake.into_iter().flat_map(|user| user.owners);
    for owner in others.chain([owner.to_owned()]) {
        ledger.share_key(&owner, &key, SharedKind::User, is_created_here, None);
    }
    Ok(())
}

/// Accepts a pre-existing user only if its name or primary group shows that it is meant for this
/// service. Any other user runs something else, such as a database, which could then read keys and
/// data.
fn check_dedicated(root: &Root, desired: &User, found: &Account) -> Result<(), Failed> {
    let name = &desired.name;
    let expected = group_of(desired);
    if name.starts_with(expected) || group(root, expected) == Some(found.gid) {
        return Ok(());
    }
    let group = group_name(root, found.gid);
    let message = format!("the existing user {name} has the primary group {group}, not {expected}");
    Err(Failed::new(Kind::Unmanaged, name, message).hint(format!(
        "Other processes that run as {name} could read keys and data. Choose a dedicated user, \
         or, if {name} is one, run `usermod --gid {expected} {name}`."
    )))
}

/// Whether a ledger key is a group. Groups are removed after their users.
pub(crate) fn is_group(key: &str) -> bool {
    key.starts_with("group:")
}

/// Creates a system user and its group, if they are missing.
pub(crate) fn create(root: &Root, desired: &User) -> Result<Outcome, Failed> {
    for name in [&desired.name, group_of(desired)] {
        if !system_user::is_name(name) {
            let why = format!("{name:?} is not a valid user or group name");
            return Err(Failed::invalid(name, why));
        }
    }
    let group_name = group_of(desired);
    let lacks_group = group(root, group_name).is_none();
    if lacks_group {
        change(root, "groupadd", &["--system", "--", group_name])?;
    }
    if user(root, &desired.name).is_some() {
        return Ok(if lacks_group { Outcome::Added } else { Outcome::NotNeeded });
    }
    let arguments = [
        "--system",
        "--home-dir",
        desired.home.as_str(),
        "--no-create-home",
        "--shell",
        "/usr/sbin/nologin",
        "--gid",
        group_name,
        "--",
        desired.name.as_str(),
    ];
    change(root, "useradd", &arguments)?;
    Ok(Outcome::Added)
}

/// Removes a managed `user:NAME` or `group:NAME`. A group with the user's name and no ledger entry
/// was created with the user, and is removed with it.
pub(crate) fn remove(root: &Root, ledger: &Ledger, key: &str) -> Result<(), Failed> {
    let (kind, name) = key.split_once(':').unwrap_or(("user", key));
    if kind == "user" {
        if local_row(root, "passwd", 0, name).is_none() {
            return Ok(());
        }
        let gid = group(root, name);
        change(root, "userdel", &["--", name])?;
        if ledger.shared.contains_key(&format!("group:{name}")) {
            return keep_group(root, name, gid);
        }
    }
    // `groupdel` refuses to remove a user's primary group, and that user is unmanaged.
    let is_primary =
        group(root, name).and_then(|gid| local_row(root, "passwd", 3, &gid.to_string())).is_some();
    if local_row(root, "group", 0, name).is_some() && !is_primary {
        change(root, "groupdel", &["--", name])?;
    }
    Ok(())
}

/// Recreates a group that `userdel` removed. With `USERGROUPS_ENAB`, it removes the group with the
/// user's name unless that is another user's primary group, but other services may still run with
/// it.
fn keep_group(root: &Root, name: &str, gid: Option<u32>) -> Result<(), Failed> {
    if group(root, name).is_none()
        && let Some(gid) = gid
    {
        change(root, "groupadd", &["--system", "--gid", &gid.to_string(), "--", name])?;
    }
    Ok(())
}

/// Runs an account tool. It is refused under a test root, where it would change the developer's
/// machine.
fn change(root: &Root, program: &str, arguments: &[&str]) -> Result<(), Failed> {
    if *root != Root::host() {
        let why = format!("{program} can only be run on a real host");
        return Err(Failed::invalid(program, why));
    }
    command::run(program, arguments).map(|_| ())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::test_host::TestHost;

    #[test]
    fn reads_the_tables_and_falls_back_to_numbers() {
        let directory = tempfile::tempdir().expect("a directory");
        fs::create_dir(directory.path().join("etc")).expect("etc");
        fs::write(
            directory.path().join("etc/passwd"),
            "root:x:0:0:root:/root:/bin/sh\nbroken\netcd:x:998:997::/var/lib/etcd:/bin/false\n",
        )
        .expect("a table");
        fs::write(directory.path().join("etc/group"), "root:x:0:\netcd:x:997:\n").expect("a table");
        let root = Root::below(directory.path());
        let etcd = user(&root, "etcd").expect("a user");
        assert_eq!((etcd.uid, etcd.gid, etcd.home.as_str()), (998, 997, "/var/lib/etcd"));
        assert_eq!(user(&root, "broken"), None);
        assert_eq!(ids(&root, "root", "etcd").expect("both"), Ids { uid: 0, gid: 997 });
        assert_eq!(ids(&root, "nobody", "etcd").expect_err("absent").0.kind(), Kind::NotFound);
        assert_eq!((user_name(&root, 998), group_name(&root, 5)), ("etcd".into(), "5".into()));
    }

    #[test]
    fn rejects_invalid_names() {
        let directory = tempfile::tempdir().expect("a directory");
        let root = Root::below(directory.path());
        for name in ["", "-o", "a b", "Etcd", "a:b", "../x"] {
            let desired = |name: &str, group: &str| User {
                name: name.to_owned(),
                home: "/".to_owned(),
                group: group.to_owned(),
            };
            for desired in [desired(name, ""), desired("etcd-k8s", name)] {
                if desired.group != name || !name.is_empty() {
                    let failed = create(&root, &desired).expect_err(name);
                    assert_eq!(failed.0.kind(), Kind::InvalidRequest);
                }
            }
        }
    }

    #[test]
    fn a_group_is_kept_while_any_owner_needs_it() {
        let host = TestHost::new();
        let mut ledger = Ledger::load(host.root()).expect("new");
        // Older versions recorded the user and its group as one item.
        ledger.share_key("etcd_cluster/a", "user:etcd", SharedKind::User, true, None);
        host.write("/etc/group", "etcd:x:997:\n");
        let desired = |name: &str| User {
            name: name.to_owned(),
            home: "/".to_owned(),
            group: "etcd".to_owned(),
        };
        let mut track = |name| track(host.root(), &mut ledger, "etcd_cluster/b", &desired(name));
        track("etcd-b").expect("a new one");
        host.write("/etc/passwd", "postgres:x:5:5::/:/bin/sh\nkeeper:x:6:997::/:/bin/sh\n");
        let refused = track("postgres").expect_err("an unrelated user");
        assert_eq!(refused.0.kind(), Kind::Unmanaged);
        track("keeper").expect("made for etcd by hand");
        let needed = |key: &str| {
            let shared = &ledger.shared[key];
            let owners = shared.owners.iter().map(|owner| owner.rsplit('/').next());
            (shared.is_created, owners.flatten().collect::<String>())
        };
        assert_eq!(needed("group:etcd"), (true, "ab".to_owned()));
        assert_eq!(needed("user:etcd"), (true, "a".to_owned()));
        assert_eq!(needed("user:etcd-b"), (true, "b".to_owned()));
    }

    #[test]
    fn a_latin1_name_does_not_hide_the_other_users() {
        let host = TestHost::new();
        let table = b"m:x:1000:1000:M\xfcller:/home/m:/bin/sh\netcd:x:998:997::/:/bin/false\n";
        fs::write(host.root().at("/etc/passwd"), table).expect("a table");
        assert!(local_row(host.root(), "passwd", 0, "etcd").is_some());
    }
}
