//! The commands `etcd-node leave` and `etcd-node drain`, which an operator runs on a host.

use formats::{
    etcd::member::DRAIN_UNIT,
    leave::{AsOf, WORD},
    name::NodeKey,
};

use super::{names, world::World};

/// A printed `leave` command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Leave {
    pub(crate) address: String,
    /// Each with its ID.
    owners: Vec<(String, String)>,
    as_of: Option<AsOf>,
}

impl Leave {
    /// The commands in a diagnostic that log in to their host.
    pub(crate) fn all_in(text: &str) -> Vec<Self> {
        text.lines().filter_map(Self::parse).collect()
    }

    fn parse(line: &str) -> Option<Self> {
        let (login, arguments) =
            line.trim().strip_prefix("ssh ")?.split_once("/etcd-node leave ")?;
        let address = login.split([' ', '@']).find(|word| word.starts_with("10."))?.to_owned();
        let words: Vec<&str> = arguments.split(' ').filter(|word| *word != "--forgotten").collect();
        let (guards, owners): (Vec<[&str; 2]>, Vec<[&str; 2]>) =
            words.as_chunks().0.iter().partition(|[name, _]| *name == WORD);
        Some(Self {
            address,
            owners: owners
                .into_iter()
                .map(|[owner, id]| (owner.to_owned(), id.to_owned()))
                .collect(),
            as_of: guards.first().and_then(|[_, time]| AsOf::parse(time)),
        })
    }
}

impl World {
    /// Returns the owners that it has removed. It checks no quorum.
    pub(crate) fn leave(&mut self, command: &Leave) -> Vec<String> {
        let mut nodes = self.nodes.iter().filter(|(key, _)| self.hosts.contains_key(*key));
        let Some((key, _)) = nodes.find(|(_, node)| node.host == command.address) else {
            return Vec::new();
        };
        let key = key.clone();
        let ledger = &self.hosts[&key].ledger;
        let entries =
            command.owners.iter().filter_map(|(owner, id)| Some((owner, id, ledger.get(owner)?)));
        let mut named = Vec::new();
        for (owner, id, entry) in entries {
            if entry.id != *id || command.as_of.is_some_and(|as_of| !as_of.covers(entry.changed_ms))
            {
                return Vec::new();
            }
            named.push(owner.clone());
        }
        for owner in &named {
            if owner == names::OWNER {
                self.keep_own_directory(&key);
            }
            self.host(&key).uninstall(owner);
            self.log(format!("{owner} leaves {key}"));
        }
        named
    }

    /// Stops the member until [`Self::resume`].
    pub(crate) fn drain(&mut self, key: &NodeKey) {
        self.unit(key).is_up = false;
        self.unit(key).process = None;
        self.host(key).units.entry(DRAIN_UNIT.to_owned()).or_default().is_up = true;
    }

    pub(crate) fn resume(&mut self, key: &NodeKey) {
        self.host(key).units.remove(DRAIN_UNIT);
        self.unit(key).is_up = true;
    }

    pub(crate) fn has_drained_host(&self) -> bool {
        self.hosts.values().any(|host| host.units.contains_key(DRAIN_UNIT))
    }
}
