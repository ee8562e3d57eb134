//! Facts about files, directories and links.

use std::{fs, io, os::unix::fs::MetadataExt, path::Path};

use formats::{backup::Secrets, etcd::member::DATABASE};
use store::database::Database;

use crate::{
    failure::Failed,
    files::{bounded, record, root::Root, tree::Tree},
    install,
    proto::{FileFact, FileQuery, file_fact::Kind},
    state::ledger::{Ledger, holds_secret, is_secret},
    system::account,
};

/// The maximum size of returned content.
const CONTENT_LIMIT: u64 = 64 * 1024;

pub(super) fn fact(
    root: &Root,
    query: &FileQuery,
    ledger: &Ledger,
    owners: &[String],
    names: &mut account::Names,
) -> Result<FileFact, Failed> {
    let path = root.checked_path(&query.path)?;
    let (owner, recorded, pending) = ledger.find(&query.path, owners).unwrap_or_default();
    let mut fact = FileFact {
        path: query.path.clone(),
        owner: owner.to_owned(),
        recorded_sha256: recorded.to_owned(),
        is_created: ledger.is_created(&query.path),
        ..FileFact::default()
    };
    let Ok(found) = fs::symlink_metadata(&path) else {
        return Ok(fact);
    };
    // A symbolic link always has mode 0777. For a parent of the binaries, its target decides who
    // can replace them.
    let target = match install::linked_directory(root, &query.path) {
        Some(target) if !ledger.is_data(&query.path) => Some(target),
        _ => None,
    };
    let access = target.as_ref().map_or(&found, |(_, target)| target);
    fact.mode = access.mode() & 0o7777;
    fact.user = names.user(root, access.uid());
    fact.group = names.group(root, access.gid());
    fact.size_bytes = found.len();
    fact.modified_ms = found.mtime() * 1000 + found.mtime_nsec() / 1_000_000;
    let kind = if found.is_file() {
        if is_secret(&query.path) || found.len() <= CONTENT_LIMIT {
            // The file may have been replaced since it was examined.
            let content = bounded::read(&path).map(|content| content.bytes);
            let content = content.unwrap_or_default();
            fact.sha256 = ledger.fingerprint(&query.path, &content);
            if is_secret(&query.path)
                && let Ok(secrets) = serde_json::from_slice::<Secrets>(&content)
            {
                let inventory = secrets.inventory().into_iter();
                fact.secrets = inventory.map(|(name, id)| (name.to_string(), id)).collect();
            }
            let returns_content = query.content
                && found.len() <= CONTENT_LIMIT
                && !holds_secret(&query.path, &content);
            fact.content = returns_content.then(|| String::from_utf8(content).ok()).flatten();
        } else if found.uid() == record::root_ids().uid {
            fact.sha256 = crate::files::digest::binary(&path).unwrap_or_default();
        }
        // Large files of other users are not hashed: they could take days, and none of them is
        // managed.
        //
        // A matching pending hash means that a run was killed between the write and the ledger
        // update.
        if pending == Some(fact.sha256.as_str()) {
            fact.recorded_sha256.clone_from(&fact.sha256);
        } else if let Some(pending) = pending
            && !fact.secrets.is_empty()
        {
            // The run was killed before the write. The manifest already has the new secrets
            // version, so the old secrets must not count as intact.
            pending.clone_into(&mut fact.recorded_sha256);
        }
        Kind::File
    } else if found.is_dir() {
        fact.populated = Tree::open(&path).is_ok_and(|directory| directory.holds_data());
        if ledger.is_data(&query.path) {
            fact.misowned_path = Tree::open(&path)
                .ok()
                .and_then(|tree| tree.first_misowned_path())
                .map_or_default(|below| format!("{}/{}", query.path, below.display()));
            fact.database_bytes = database_bytes(&path).unwrap_or_default();
        }
        Kind::Directory
    } else if found.is_symlink() {
        fact.link_target =
            fs::read_link(&path).map_or_default(|target| target.display().to_string());
        Kind::Link
    } else {
        Kind::Other
    };
    fact.kind = kind.into();
    Ok(fact)
}

/// The size of the database in a data directory, as etcd compares it with the quota. The file is up
/// to 16 MiB larger.
fn database_bytes(directory: &Path) -> io::Result<u64> {
    Ok(Database::new(bounded::open(&directory.join(DATABASE))?)?.size_bytes())
}
