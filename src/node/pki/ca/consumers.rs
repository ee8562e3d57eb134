//! The register of a CA's consumers. It prevents two clusters with the same name under one CA,
//! which would accept each other's certificates.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    time::Duration,
};

use serde::{Deserialize, Serialize};

use super::{REGISTER, configuration::Configuration};
use crate::{
    failure::Failed,
    files::{record, root::Root},
    proto::{Consumer, EnterConsumerRequest, ForgetConsumerRequest, Outcome, failure::Kind},
    state::lock::{self, Lock},
};

const FORMAT: u32 = 1;

/// The lock is only ever held briefly.
const LOCK_TIMEOUT: Duration = Duration::from_secs(10);

/// The consumers' IDs, by name.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Register {
    format: u32,
    written_by: String,
    pub(crate) consumers: BTreeMap<String, String>,
    /// Each consumer's latest configuration, from which a recovery without the state and the
    /// removal of the CA learn its hosts.
    #[serde(default)]
    records: BTreeMap<String, String>,
    /// The name that each consumer requires in client certificates.
    #[serde(default)]
    pub(super) client_names: BTreeMap<String, String>,
}

impl Register {
    fn path(place: &Path) -> PathBuf {
        place.join(REGISTER)
    }

    /// Loads the register from a CA's directory. A missing file is an empty register.
    pub(crate) fn load(place: &Path) -> Result<Self, Failed> {
        let empty = || Self {
            format: FORMAT,
            written_by: record::VERSION.to_owned(),
            consumers: BTreeMap::new(),
            records: BTreeMap::new(),
            client_names: BTreeMap::new(),
        };
        Ok(record::read(&Self::path(place), FORMAT)?.unwrap_or_else(empty))
    }

    pub(crate) fn all(self) -> Vec<Consumer> {
        let mut records = self.records;
        let mut client_names = self.client_names;
        let consumer = |(name, id): (String, String)| Consumer {
            record: records.remove(&name).unwrap_or_default(),
            client_name: client_names.remove(&name).unwrap_or_default(),
            name,
            id,
        };
        self.consumers.into_iter().map(consumer).collect()
    }

    fn save(&self, place: &Path) -> Result<(), Failed> {
        record::write(&Self::path(place), self)
    }
}

fn lock(root: &Root, directory: &str, holder: &str) -> Result<Lock, Failed> {
    lock::take(root, &lock::name_of("register", directory), holder, LOCK_TIMEOUT)
}

/// Registers a consumer for signing, and fills in what its entry lacks. The request's configuration
/// may belong to a change that is reverted later, so it does not replace the recorded one.
pub(super) fn add(root: &Root, directory: &str, consumer: &Consumer) -> Result<Outcome, Failed> {
    let place = root.checked_path(directory)?;
    let _lock = lock(root, directory, &consumer.name)?;
    add_or_update(&place, consumer, false)
}

/// Fails if the name is registered with a different ID.
fn add_or_update(place: &Path, consumer: &Consumer, replaces: bool) -> Result<Outcome, Failed> {
    let Consumer { name, id, record, client_name } = consumer;
    if name.is_empty() || id.is_empty() {
        return Err(Failed::invalid("consumer", "the consumer has no name or no ID"));
    }
    let mut register = Register::load(place)?;
    match register.consumers.get(name) {
        Some(known) if known != id => Err(Failed::new(
            Kind::Conflict,
            name,
            format!("this CA already serves another consumer named {name}, with the ID {known}"),
        )
        .hint(
            "Two clusters with the same name under one CA would accept each other's clients. \
             Choose another name or another CA.",
        )),
        _ => {
            let mut outcome = Outcome::NotNeeded;
            // A request for one of the cluster's client certificates leaves fields empty.
            for (known, value) in [
                (&mut register.consumers, id),
                (&mut register.records, record),
                (&mut register.client_names, client_name),
            ] {
                let is_outdated = |old: &String| old.is_empty() || (replaces && old != value);
                if !value.is_empty() && known.get(name).is_none_or(is_outdated) {
                    known.insert(name.clone(), value.clone());
                    outcome = Outcome::Updated;
                }
            }
            if outcome == Outcome::Updated {
                register.save(place)?;
            }
            Ok(outcome)
        }
    }
}

/// Registers a consumer that already has certificates, with the configuration that it now runs. A
/// CA that was restored from an older backup may not know it.
pub(crate) fn reregister(root: &Root, request: &EnterConsumerRequest) -> Result<Outcome, Failed> {
    let directory = &request.ca_directory;
    let place = root.checked_path(directory)?;
    Configuration::load(&place)?;
    let consumer = request.consumer.clone().unwrap_or_default();
    let _lock = lock(root, directory, &consumer.name)?;
    add_or_update(&place, &consumer, true)
}

/// Removes a consumer, if its ID matches.
pub(crate) fn forget(root: &Root, request: &ForgetConsumerRequest) -> Result<Outcome, Failed> {
    let directory = &request.ca_directory;
    let place = root.checked_path(directory)?;
    let consumer = request.consumer.clone().unwrap_or_default();
    let _lock = lock(root, directory, &consumer.name)?;
    let mut register = Register::load(&place)?;
    if register.consumers.get(&consumer.name) != Some(&consumer.id) {
        return Ok(Outcome::NotNeeded);
    }
    register.consumers.remove(&consumer.name);
    register.records.remove(&consumer.name);
    register.client_names.remove(&consumer.name);
    register.save(&place)?;
    Ok(Outcome::Updated)
}

#[cfg(test)]
mod tests {
    use property::assert_error;

    use super::*;

    fn consumer(name: &str, id: &str) -> Consumer {
        Consumer {
            client_name: String::new(),
            name: name.to_owned(),
            id: id.to_owned(),
            record: format!("what {name} was made from"),
        }
    }

    #[test]
    fn a_name_belongs_to_its_first_consumer_until_it_is_removed() {
        let directory = tempfile::tempdir().expect("a directory");
        let root = Root::below(directory.path());
        let ca = "/etc/step-ca";
        add(&root, ca, &consumer("k8s", "1")).expect("first");
        add(&root, ca, &consumer("k8s", "1")).expect("again");
        let known = Register::load(&root.at(ca)).expect("a register").all();
        assert_eq!(known, [consumer("k8s", "1")]);
        let failed = add(&root, ca, &consumer("k8s", "2")).expect_err("another");
        assert_eq!(failed.0.kind(), Kind::Conflict);
        let forget = |id: &str| {
            let request = ForgetConsumerRequest {
                ca_directory: ca.to_owned(),
                consumer: Some(consumer("k8s", id)),
            };
            forget(&root, &request).expect("no failure")
        };
        assert_eq!(forget("2"), Outcome::NotNeeded);
        assert_eq!(forget("1"), Outcome::Updated);
        add(&root, ca, &consumer("k8s", "2")).expect("free now");
    }

    #[test]
    fn only_a_completed_change_replaces_the_recorded_configuration() {
        let directory = tempfile::tempdir().expect("a directory");
        let (root, ca) = (Root::below(directory.path()), "/etc/step-ca");
        let recording =
            |record: &str| Consumer { record: record.to_owned(), ..consumer("k8s", "1") };
        let outcomes = ["old hosts", "new hosts", "new hosts", ""].map(|record| {
            add_or_update(&root.at(ca), &recording(record), true).expect("no failure")
        });
        add(&root, ca, &recording("hosts of a change in progress")).expect("no failure");
        let (updated, not_needed) = (Outcome::Updated, Outcome::NotNeeded);
        assert_eq!(outcomes, [updated, updated, not_needed, not_needed]);
        let known = Register::load(&root.at(ca)).expect("a register").all();
        assert_eq!(known, [recording("new hosts")]);
    }

    #[test]
    fn an_unreadable_register_is_not_replaced() {
        let directory = tempfile::tempdir().expect("a directory");
        let root = Root::below(directory.path());
        let place = root.at("/etc/step-ca");
        std::fs::create_dir_all(&place).expect("a directory");
        std::fs::write(Register::path(&place), "{}").expect("a broken register");
        assert_error(add(&root, "/etc/step-ca", &consumer("k8s", "1")), "BrokenFile");
        assert_eq!(std::fs::read(Register::path(&place)).expect("still there"), b"{}");
    }
}
