//! One path of a layout: how it is installed, observed and compared.

use crate::{
    host::{
        expected::Access,
        item::Item,
        managed::{Managed, deleted},
        permissions::{PUBLIC, directory_drift, exposed},
        rendered_file::{RenderedFile, sha256},
    },
    observation::facts::{FileKind, HostFacts},
};

/// A directory that exists on every host, and that every refresh observes. Stored facts may
/// lack it.
const OBSERVED_DIRECTORY: &str = "/opt";

/// Why a host differs from the configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The host has changed. Holds the drift sentence, without the node prefix.
    Drift(String),
    /// The configuration has changed, or earlier work is unfinished. This is not drift.
    Pending,
}

impl Cause {
    pub(crate) fn into_drift(self) -> Option<String> {
        match self {
            Self::Drift(sentence) => Some(sentence),
            Self::Pending => None,
        }
    }
}

/// One path to observe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Query {
    pub path: String,
    pub with_content: bool,
}

/// What must hold for a path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Rule {
    /// The resource compares it in its own way, or not at all.
    Custom,
    /// It exists with its owner and mode, and has not been edited.
    Intact,
    /// It is intact, and has the content of its item.
    Current,
    /// It is intact, if the provider has created it. The host may lack it, or have had it before.
    IntactIfCreated,
    /// It has not been deleted. Another tool may replace it.
    NotDeleted,
    Absent,
    /// See [`directory_drift`]. A missing directory is reported through its missing files.
    SharedDirectory,
    /// It exists, and its user owns everything in it.
    DataDirectory,
    /// It is intact, and the ledger lists the resource among its users. Removing the last of those
    /// deletes it.
    Binary,
    /// It is a symlink to this path.
    LinkTo(String),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Observation {
    None,
    Metadata,
    Content,
}

#[derive(Clone, Debug)]
#[must_use]
pub(crate) struct Entry {
    path: String,
    /// `None` if another call installs the path, as it does for binaries and keys.
    item: Option<Item>,
    observation: Observation,
    rule: Rule,
    mode: u32,
    user: String,
    group: &'static str,
    /// See [`Self::or_stricter`].
    needed_bits: Option<u32>,
    /// See [`Self::after_files`].
    follows_files: bool,
}

impl Entry {
    /// A path of root that is observed, and neither installed nor compared.
    pub(crate) fn at(path: impl Into<String>) -> Self {
        Self {
            path: path.into(),
            item: None,
            observation: Observation::Metadata,
            rule: Rule::Custom,
            mode: 0o644,
            user: "root".to_owned(),
            group: "root",
            needed_bits: None,
            follows_files: false,
        }
    }

    pub(crate) fn file(file: RenderedFile) -> Self {
        let entry = Self::at(&file.path).rule(Rule::Current).mode(file.mode);
        Self { user: file.user.to_owned(), group: file.group, ..entry }.installs(Item::File(file))
    }

    pub(crate) fn absent(path: String) -> Self {
        Self::at(&path).rule(Rule::Absent).installs(Item::Absent(path))
    }

    /// A directory of root that several resources use.
    pub(crate) fn shared_directory(path: &str, mode: u32) -> Self {
        let item = Item::SharedDirectory { path: path.to_owned(), mode };
        Self::at(path).rule(Rule::SharedDirectory).mode(mode).installs(item)
    }

    pub(crate) fn data_directory(path: String, user: &str, group: &'static str) -> Self {
        let entry = Self::at(&path).rule(Rule::DataDirectory).mode(0o700);
        let item = Item::Data { path, user: user.to_owned(), group };
        Self { user: user.to_owned(), group, ..entry }.installs(item)
    }

    pub(crate) fn binary(path: String) -> Self {
        Self::at(path).rule(Rule::Binary).mode(PUBLIC)
    }

    /// A directory that the installation of a binary creates.
    pub(crate) fn binary_directory(path: String) -> Self {
        Self::at(path).rule(Rule::SharedDirectory).mode(PUBLIC)
    }

    /// The copy of the helper that timers run. The helper reports on it without a query.
    pub(crate) fn timer_helper() -> Self {
        Self::without_path(Item::TimerHelper)
    }

    /// An item that is not observed through a path, such as a user.
    pub(crate) fn without_path(item: Item) -> Self {
        Self::at("").unobserved().installs(item)
    }

    pub(crate) fn installs(self, item: Item) -> Self {
        Self { item: Some(item), ..self }
    }

    pub(crate) fn rule(self, rule: Rule) -> Self {
        Self { rule, ..self }
    }

    /// The mode that the comparison expects.
    pub(crate) fn mode(self, mode: u32) -> Self {
        Self { mode, ..self }
    }

    /// Accepts the result of hardening, if it leaves these bits. Otherwise any other mode is drift.
    pub(crate) fn or_stricter(self, needed_bits: u32) -> Self {
        Self { needed_bits: Some(needed_bits), ..self }
    }

    pub(crate) fn with_content(self) -> Self {
        Self { observation: Observation::Content, ..self }
    }

    /// It is installed, but neither observed nor compared.
    pub(crate) fn unobserved(self) -> Self {
        Self { observation: Observation::None, ..self.rule(Rule::Custom) }
    }

    /// Delays a removal until the files that may refer to the path have been written.
    pub(crate) fn after_files(self) -> Self {
        Self { follows_files: true, ..self }
    }

    /// Obsolete files are removed before the others are written. If an apply is interrupted, the
    /// files that are still outdated then make the next plan repeat the step.
    pub(super) fn installation_order(&self) -> u8 {
        match self.item {
            None | Some(Item::User { .. }) => 0,
            Some(Item::SharedDirectory { .. }) => 1,
            Some(Item::Data { .. }) => 2,
            Some(Item::TimerHelper) => 3,
            Some(Item::Absent(_)) if !self.follows_files => 4,
            // A configuration file refers to these.
            Some(Item::GatewayTrust { .. } | Item::Revocations { .. }) => 5,
            Some(Item::File(_) | Item::Owned { .. }) => 6,
            Some(Item::Link { .. } | Item::Absent(_) | Item::Reload) => 7,
        }
    }

    pub(super) fn path(&self) -> &str {
        &self.path
    }

    pub(super) fn item(&self) -> Option<&Item> {
        self.item.as_ref()
    }

    pub(super) fn query(&self) -> Option<Query> {
        let with_content = self.observation == Observation::Content;
        (self.observation != Observation::None)
            .then(|| Query { path: self.path.clone(), with_content })
    }

    /// `owner` is the resource's name in the host's ledger.
    pub(crate) fn difference(&self, host: &HostFacts, owner: &str) -> Option<Cause> {
        if let Some(sentence) = self.drift(host) {
            return Some(Cause::Drift(sentence));
        }
        let fact = host.files.get(&self.path)?;
        let is_pending = match (&self.rule, &self.item) {
            (Rule::Current, Some(Item::File(file))) => {
                fact.sha256 != sha256(file.content.as_bytes())
            }
            (Rule::Binary, _) => fact.owner != owner,
            (Rule::Absent, _) => true,
            _ => false,
        };
        is_pending.then_some(Cause::Pending)
    }

    /// Makes the facts of a host satisfy the rule, for an entry without an item.
    pub(super) fn expect(&self, host: &mut HostFacts, owner: &str) {
        let (kind, target) = match &self.rule {
            Rule::Custom | Rule::Absent => return,
            Rule::Intact | Rule::Current | Rule::IntactIfCreated | Rule::Binary => {
                (FileKind::File, "")
            }
            Rule::SharedDirectory | Rule::DataDirectory => (FileKind::Directory, ""),
            Rule::NotDeleted => (FileKind::Link, ""),
            Rule::LinkTo(target) => (FileKind::Link, target.as_str()),
        };
        let access = Access { user: &self.user, group: self.group, mode: self.mode };
        target.clone_into(&mut host.expect_path(owner, &self.path, kind, access).link_target);
    }

    fn drift(&self, host: &HostFacts) -> Option<String> {
        let Self { path, mode, user, group, .. } = self;
        let mut managed = Managed::new(path, *mode, user, group);
        if let Some(needed_bits) = self.needed_bits {
            managed = managed.or_stricter(needed_bits);
        }
        match (&self.rule, host.files.get(path)) {
            (Rule::Custom | Rule::Absent, _) => None,
            (Rule::Binary, Some(fact)) if fact.is_edited() => {
                Some(format!("{path} differs from the binary that was installed"))
            }
            (Rule::Intact | Rule::Current | Rule::Binary, _) => managed.drift(host),
            (Rule::IntactIfCreated, _) => managed.drift_if_created(host),
            (Rule::NotDeleted, _) => deleted(path, host),
            (Rule::SharedDirectory, fact) => directory_drift(path, fact?, *mode),
            (Rule::DataDirectory, None) => Some(format!("data directory {path} is missing")),
            (Rule::DataDirectory, Some(fact)) if !fact.misowned_path.is_empty() => Some(format!(
                "{} is not owned by {user}, so the member cannot write to it",
                fact.misowned_path
            )),
            (Rule::DataDirectory, Some(fact)) => exposed(path, fact, *mode, user, group),
            (Rule::LinkTo(_), None) => {
                host.files.contains_key(OBSERVED_DIRECTORY).then(|| format!("{path} is missing"))
            }
            (Rule::LinkTo(target), Some(fact)) => {
                let is_right = fact.kind == FileKind::Link && fact.link_target == *target;
                (!is_right).then(|| format!("{path} does not point to {target}"))
            }
        }
    }
}
