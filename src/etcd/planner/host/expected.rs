//! The facts of a host once the helper has installed items on it.

use formats::{
    name::Name,
    pki::revocation::{copy_path, crl_path, list_path, parse, render},
    unit_state::{LoadState, UnitFileState},
};

use crate::{
    host::{
        item::Item,
        rendered_file::{sha256, unit_path},
    },
    observation::facts::{FileFact, FileKind, HostFacts},
};

/// Who owns a path, and its permission bits.
#[derive(Clone, Copy)]
pub(crate) struct Access<'a> {
    pub(crate) user: &'a str,
    pub(crate) group: &'a str,
    pub(crate) mode: u32,
}

impl Access<'_> {
    pub(crate) const fn root(mode: u32) -> Self {
        Self { user: "root", group: "root", mode }
    }
}

impl HostFacts {
    /// `owner` is the resource's name in the host's ledger.
    pub(crate) fn expect_items(&mut self, owner: &str, items: impl IntoIterator<Item = Item>) {
        for item in items {
            self.expect_item(owner, item);
        }
    }

    fn expect_item(&mut self, owner: &str, item: Item) {
        match item {
            Item::User { name, .. } if self.users.contains(&name) => {}
            Item::User { name, .. } => self.users.push(name),
            Item::SharedDirectory { path, mode } => {
                self.expect_path(owner, &path, FileKind::Directory, Access::root(mode));
            }
            Item::Data { path, user, group } => {
                let access = Access { user: &user, group, mode: 0o700 };
                self.expect_path(owner, &path, FileKind::Directory, access);
            }
            Item::File(file) => {
                let access = Access { user: file.user, group: file.group, mode: file.mode };
                self.expect_text(owner, &file.path, file.content, access);
            }
            Item::Link { path, target, .. } => {
                let link = self.expect_path(owner, &path, FileKind::Link, Access::root(0o777));
                link.link_target = target;
                // Such a link is what enables a unit.
                let name = path.rsplit_once(".wants/").map(|(_, name)| name);
                if let Some(unit) = name.and_then(|name| self.units.get_mut(name)) {
                    unit.unit_file_state = UnitFileState::Enabled;
                }
            }
            Item::Owned { path, user, group, mode } => {
                self.expect_owner(owner, &path, Access { user: &user, group, mode });
            }
            Item::GatewayTrust { anchors_path, identity_path, user, group, .. } => {
                self.expect_path(owner, &anchors_path, FileKind::File, Access::root(0o644));
                let access = Access { user: &user, group, mode: 0o400 };
                self.expect_path(owner, &identity_path, FileKind::File, access);
            }
            Item::Revocations { cluster, mut serials, is_provisional } => {
                let listed = self.files.get(&list_path(&cluster));
                let listed = listed.and_then(|file| file.content.as_deref()).map(parse);
                if is_provisional && listed.is_some() {
                    serials.clear();
                }
                serials.extend(listed.unwrap_or_default());
                self.expect_revocations(owner, &cluster, render(&serials));
            }
            Item::Absent(path) => {
                self.files.remove(&path);
                self.certificates.remove(&path);
                self.deleted.remove(&path);
            }
            Item::TimerHelper => self.timer_helper = Some(true),
            Item::Reload => self.expect_reload(),
        }
    }

    /// The path exists as the resource has recorded it. Its content is that of the record.
    pub(crate) fn expect_path(
        &mut self,
        owner: &str,
        path: &str,
        kind: FileKind,
        access: Access<'_>,
    ) -> &mut FileFact {
        self.deleted.remove(path);
        let new = FileFact { is_created: true, modified_ms: self.now_ms, ..FileFact::default() };
        let fact = self.files.entry(path.to_owned()).or_insert(new);
        fact.kind = kind;
        fact.mode = access.mode;
        access.user.clone_into(&mut fact.user);
        access.group.clone_into(&mut fact.group);
        owner.clone_into(&mut fact.owner);
        fact.sha256.clone_from(&fact.recorded_sha256);
        fact.misowned_path.clear();
        fact
    }

    fn expect_text(&mut self, owner: &str, path: &str, text: String, access: Access<'_>) {
        let (now_ms, hash) = (self.now_ms, sha256(text.as_bytes()));
        let is_changed = self.files.get(path).is_some_and(|fact| fact.sha256 != hash);
        let fact = self.expect_path(owner, path, FileKind::File, access);
        if is_changed {
            fact.modified_ms = now_ms;
        }
        fact.recorded_sha256.clone_from(&hash);
        fact.sha256 = hash;
        fact.content = Some(text);
    }

    /// Certificates and their keys are observed as pairs.
    fn expect_owner(&mut self, owner: &str, path: &str, access: Access<'_>) {
        if self.files.contains_key(path) {
            self.expect_path(owner, path, FileKind::File, access);
        }
        if let Some(certificate) = self.certificates.get_mut(path) {
            (certificate.user, certificate.mode) = (access.user.to_owned(), access.mode);
        }
        let of_key = path.strip_suffix(".key").map(|stem| format!("{stem}.crt"));
        if let Some(certificate) = of_key.and_then(|path| self.certificates.get_mut(&path)) {
            (certificate.key_user, certificate.key_mode) = (access.user.to_owned(), access.mode);
        }
    }

    fn expect_revocations(&mut self, owner: &str, cluster: &Name, list: String) {
        for path in [crl_path(cluster), copy_path(cluster)] {
            self.expect_path(owner, &path, FileKind::File, Access::root(0o644));
        }
        self.expect_text(owner, &list_path(cluster), list, Access::root(0o644));
    }

    /// systemd reads the unit files.
    fn expect_reload(&mut self) {
        let directory = unit_path("");
        for (path, file) in &self.files {
            let Some((name, text)) = path.strip_prefix(&directory).zip(file.content.as_ref())
            else {
                continue;
            };
            let values = |key| text.lines().filter_map(move |line| line.strip_prefix(key));
            let unit = self.units.entry(name.to_owned()).or_default();
            unit.load_state = LoadState::Loaded;
            if unit.drop_ins.is_empty() {
                unit.exec_start = values("ExecStart=").map(str::to_owned).collect();
                unit.user = values("User=").collect();
            }
        }
    }
}
