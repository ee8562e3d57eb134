//! What a resource keeps on a host, declared once.
//!
//! A path that is installed but not observed, or observed but not compared, is drift that no plan
//! reports. So a resource declares each path as one [`Entry`], and the rest is derived from that:
//!
//! ```text
//! layout.add(Part::Units, [Entry::file(unit).or_stricter(0), Entry::absent(old_timer)]);
//!
//! layout.queries()                       observe both paths
//! layout.differences(Part::Units, host)  "/etc/systemd/system/a.service was edited"
//! layout.items(&[Part::Units])           remove the timer, write the unit, reload systemd
//! ```
//!
//! A *part* is a set of entries that one step repairs. It thereby determines the effect of a
//! change, such as whether a service restarts.

mod entry;

pub use entry::Query;
pub(crate) use entry::{Cause, Entry, Rule};

use crate::{
    host::{item::Item, rendered_file::RenderedFile},
    observation::facts::HostFacts,
};

/// The paths of one resource on one host.
pub struct Layout<Part> {
    /// The resource's name in the host's ledger.
    owner: String,
    /// An entry without a part is only observed.
    entries: Vec<(Option<Part>, Entry)>,
}

impl<Part: Copy + PartialEq> Layout<Part> {
    pub(crate) fn new(owner: String) -> Self {
        Self { owner, entries: Vec::new() }
    }

    pub(crate) fn add(&mut self, part: Part, entries: impl IntoIterator<Item = Entry>) {
        self.entries.extend(entries.into_iter().map(|entry| (Some(part), entry)));
    }

    /// Adds paths that the resource's own checks read.
    pub(crate) fn observe(&mut self, paths: impl IntoIterator<Item = impl Into<String>>) {
        self.entries.extend(paths.into_iter().map(|path| (None, Entry::at(path))));
    }

    /// Like [`Self::observe`], for files whose content is needed.
    pub(crate) fn read(&mut self, paths: impl IntoIterator<Item = String>) {
        self.entries.extend(paths.into_iter().map(|path| (None, Entry::at(path).with_content())));
    }

    fn part(&self, part: Part) -> impl Iterator<Item = &Entry> {
        let entries = self.entries.iter();
        entries.filter(move |(other, _)| *other == Some(part)).map(|(_, entry)| entry)
    }

    /// What to observe, in the order of the declaration. The read-only login records that order on
    /// the hosts, so changing it is drift after an upgrade of the provider.
    pub fn queries(&self) -> Vec<Query> {
        self.entries.iter().filter_map(|(_, entry)| entry.query()).collect()
    }

    /// What to install for these parts, with every item after those that it needs.
    pub fn items(&self, parts: &[Part]) -> Vec<Item> {
        let mut entries: Vec<&Entry> = parts.iter().flat_map(|part| self.part(*part)).collect();
        entries.sort_by_key(|entry| entry.installation_order());
        let mut items: Vec<Item> = entries.into_iter().filter_map(Entry::item).cloned().collect();
        if items.iter().any(|item| matches!(item, Item::File(file) if file.unit)) {
            items.push(Item::Reload);
        }
        items
    }

    /// The files of a part, for a comparison that needs more than a [`Rule`].
    pub(crate) fn files(&self, part: Part) -> impl Iterator<Item = &RenderedFile> {
        self.part(part).filter_map(|entry| match entry.item()? {
            Item::File(file) => Some(file),
            _ => None,
        })
    }

    /// Updates facts for a part whose paths another call than `Ensure` installs, such as binaries.
    pub(crate) fn expect(&self, part: Part, host: &mut HostFacts) {
        for entry in self.part(part) {
            entry.expect(host, &self.owner);
        }
    }

    /// Each path of a part that differs on a host, with the reason.
    pub(crate) fn differences_by_path<'a>(
        &'a self,
        part: Part,
        host: &'a HostFacts,
    ) -> impl Iterator<Item = (&'a str, Cause)> {
        self.part(part)
            .filter_map(|entry| Some((entry.path(), entry.difference(host, &self.owner)?)))
    }

    pub(crate) fn differences(&self, part: Part, host: &HostFacts) -> Vec<Cause> {
        self.differences_by_path(part, host).map(|(_, cause)| cause).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use crate::{fixture::bare, host::rendered_file::sha256, observation::facts::FileFact};

    const UNIT: &str = "/etc/systemd/system/a.service";

    fn layout() -> Layout<()> {
        let mut layout = Layout::new("etcd_cluster/a".to_owned());
        let unit = RenderedFile::unit("a.service", "new".to_owned());
        layout.add((), [Entry::file(unit).or_stricter(0), Entry::absent("/old".to_owned())]);
        layout.add((), [Entry::timer_helper(), Entry::shared_directory("/etc/a", 0o755)]);
        layout.read(["/record".to_owned()]);
        layout
    }

    #[test]
    fn observes_in_the_declared_order_and_installs_prerequisites_first() {
        let queries = layout().queries();
        let paths: Vec<_> = queries.iter().map(|one| (&*one.path, one.with_content)).collect();
        assert_eq!(paths, [(UNIT, false), ("/old", false), ("/etc/a", false), ("/record", true)]);
        assert_matches!(
            layout().items(&[()])[..],
            [
                Item::SharedDirectory { .. },
                Item::TimerHelper,
                Item::Absent(_),
                Item::File(_),
                Item::Reload
            ]
        );
    }

    #[test]
    fn an_edit_is_drift_and_a_new_configuration_is_not() {
        let differences = |found: &str, written: &str, mode| {
            let fact = FileFact {
                sha256: sha256(found.as_bytes()),
                recorded_sha256: sha256(written.as_bytes()),
                mode,
                user: "root".to_owned(),
                ..FileFact::default()
            };
            let mut host = bare();
            host.files.insert(UNIT.to_owned(), fact);
            layout().differences((), &host)
        };
        assert_eq!(differences("new", "new", 0o644), []);
        assert_eq!(differences("new", "new", 0o600), []);
        assert_eq!(differences("old", "old", 0o644), [Cause::Pending]);
        let edited = Cause::Drift(format!("{UNIT} was edited"));
        assert_eq!(differences("edited", "new", 0o644), [edited]);
        assert_matches!(differences("new", "new", 0o666)[..], [Cause::Drift(_)]);
    }
}
