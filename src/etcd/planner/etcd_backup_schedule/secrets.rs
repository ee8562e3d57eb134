//! Decides, for each secret on each host, whether an apply writes it or keeps the stored one
//! (ADR 48).
//!
//! No state shows whether a write-only value is current. A colleague with last week's passphrase
//! changes only `schedule`. If that apply wrote its secrets, the next backups would open only with
//! the withdrawn passphrase. So a host keeps a secret, and the apply does not need it, unless:
//!
//! - `secrets_version` or the secret's `access_key_id` changes,
//! - the host has not needed it so far, or
//! - the host's file is missing or damaged.
//!
//! A host that gets secrets while the version stays the same may still get last week's. So the
//! apply first compares the passphrase and the ping URLs with those of the other hosts, and then
//! takes a backup on that host to verify the access keys.

use std::collections::BTreeSet;

use formats::backup::{Encryption, SecretInventory, SecretName, UnverifiedSecrets, secrets_file};
use model::Diagnostic;

use super::{View, config::Config, desired::Desired, manifest::Manifest, needs::Needs};
use crate::{
    config::secrets::{Missing, is_unset},
    name::NodeKey,
    observation::{facts::HostFacts, observed::Observed},
};

/// The secrets that a backup or its restore test fails without.
const VERIFIABLE: [SecretName; 5] = [
    SecretName::BucketKey,
    SecretName::KmsKey,
    SecretName::ReadingKey,
    SecretName::KmsReadingKey,
    SecretName::ProxyUrl,
];

impl Needs {
    /// The needs of `desired`, with what has changed since `before`.
    pub(super) fn between(before: &Desired, desired: &Desired) -> Self {
        let has_new_id = |(name, id): &(&SecretName, &String)| {
            !id.is_empty() && before.secrets.required.get(*name) != Some(*id)
        };
        let new_key_ids = desired.secrets.required.iter().filter(has_new_id);
        let replaces_identity = match (&before.encryption, &desired.encryption) {
            (Encryption::Recipients(old), Encryption::Recipients(new)) => {
                old.iter().any(|recipient| !new.contains(recipient))
            }
            _ => false,
        };
        Self {
            is_version_applied: before.secrets_version == desired.secrets_version,
            new_key_ids: new_key_ids.map(|(name, _)| name.clone()).collect(),
            replaces_identity,
            ..desired.secrets.clone()
        }
    }
}

/// What an installation does with the secrets of one host. It drops those that are neither kept
/// nor given.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SecretsUpdate {
    /// The secrets that the apply must be given.
    pub written: BTreeSet<SecretName>,
    /// The secrets whose stored values stay.
    pub kept: BTreeSet<SecretName>,
    /// Whether the host has no intact secrets of this version.
    pub replaces_file: bool,
    /// What a backup on this host verifies next.
    pub unverified: UnverifiedSecrets,
    /// The nodes that have this version, and therefore the right secrets.
    pub reference_nodes: Vec<NodeKey>,
    /// The other nodes that could have it, but are unreachable.
    pub unreachable: Vec<NodeKey>,
}

impl SecretsUpdate {
    pub(super) fn of(
        desired: &Desired,
        observed: &Observed,
        key: &NodeKey,
        host: &HostFacts,
    ) -> Self {
        if desired.secrets_version.is_none() {
            return Self::default();
        }
        let needs = &desired.secrets;
        let stored = intact(desired, host);
        let unverified = Manifest::unverified_on(host);
        let is_kept = |name: &SecretName, id: &String| {
            stored.is_some_and(|stored| stored.get(name) == Some(id))
                && !unverified.contains(name)
                && !(needs.replaces_identity && *name == SecretName::Identity)
        };
        let mut update = Self { replaces_file: stored.is_none(), ..Self::default() };
        for (name, id) in needs.required.iter().filter(|(name, _)| may_have(desired, key, name)) {
            let names = if is_kept(name, id) { &mut update.kept } else { &mut update.written };
            names.insert(name.clone());
        }
        let optional = stored.into_iter().flat_map(SecretInventory::keys);
        update.kept.extend(optional.filter(|name| is_optional(needs, name)).cloned());

        let has_version = |key| observed.host(key).is_some_and(|host| has_version(desired, host));
        if !needs.is_version_applied && !desired.nodes.keys().any(has_version) {
            return update;
        }
        if VERIFIABLE.iter().any(|name| update.written.contains(name)) {
            update.unverified.secrets.clone_from(&update.written);
        }
        for node in desired.nodes.keys() {
            match observed.host(node) {
                Some(host) if intact(desired, host).is_some() => {
                    update.reference_nodes.push(node.clone());
                }
                Some(_) => {}
                None => update.unreachable.push(node.clone()),
            }
        }
        update
    }

    /// Whether the apply must be given the passphrase.
    pub fn writes_passphrase(&self) -> bool {
        self.written.contains(&SecretName::ProtectedKey)
            || self.written.contains(&SecretName::Passphrase)
    }
}

/// Only one host gets the key that can delete, and only one those that can read and decrypt. That
/// limits what an attacker on another host can do.
pub fn may_have(desired: &Desired, key: &NodeKey, name: &SecretName) -> bool {
    match name {
        SecretName::DeletingKey => desired.retention_node.as_ref() == Some(key),
        SecretName::ReadingKey
        | SecretName::KmsReadingKey
        | SecretName::Identity
        | SecretName::Passphrase => desired.rehearsal.as_ref().is_some_and(|(node, _)| node == key),
        _ => true,
    }
}

/// Whether this secret is optional in a block that is still configured.
fn is_optional(needs: &Needs, name: &SecretName) -> bool {
    (needs.has_ping && name.is_ping_url())
        || (*name == SecretName::NoProxy && needs.required.contains_key(&SecretName::ProxyUrl))
}

fn has_version(desired: &Desired, host: &HostFacts) -> bool {
    Manifest::on(host).is_some_and(|manifest| manifest.secrets_version == desired.secrets_version)
}

/// The secrets of a host, if they have the configured version and are as they were written.
pub fn intact<'a>(desired: &Desired, host: &'a HostFacts) -> Option<&'a SecretInventory> {
    let file = host.files.get(&secrets_file(&desired.name))?;
    (has_version(desired, host) && !file.is_edited()).then_some(&file.secrets)
}

/// Whether this change gives an access key of the host another ID.
pub(super) fn has_new_key_id(desired: &Desired, update: &SecretsUpdate) -> bool {
    !desired.secrets.new_key_ids.is_disjoint(&update.written)
}

fn missing(names: impl IntoIterator<Item = SecretName>, config: &Config) -> Missing {
    let given = config.set_secrets();
    let attribute = |name| match name {
        SecretName::Passphrase => SecretName::ProtectedKey,
        other => other,
    };
    let names: BTreeSet<SecretName> = names.into_iter().map(attribute).collect();
    names.iter().fold(Missing::default(), |all, name| all.and(name.as_str(), !given.contains(name)))
}

/// The secrets that a first installation lacks.
pub fn missing_for_creation(config: &Config) -> Missing {
    let is_only_ping = config.secrets_version.known().is_some() && config.set_secrets().is_empty();
    missing(Needs::of(config).required.into_keys(), config)
        .and("a URL in ping", is_only_ping && config.ping.known().is_some())
}

/// Refuses these updates if they lack a secret.
pub fn require(config: &Config, view: &View, updates: &[SecretsUpdate]) -> Result<(), Diagnostic> {
    let written = updates.iter().flat_map(|update| update.written.iter().cloned());
    missing(written, config).require()?;
    if !updates.iter().any(|update| update.replaces_file) {
        return Ok(());
    }
    let desired = &view.desired;
    let set = config.set_secrets();
    if desired.secrets.required.is_empty() {
        missing_for_creation(config).require()?;
    }
    // A new version may drop an optional secret, but never all URLs of a block that stays.
    let lacks_pings = !set.iter().any(SecretName::is_ping_url);
    let mut dropped = BTreeSet::new();
    for host in view.observed.hosts.values().filter_map(|host| host.known()) {
        let Some(file) = host.files.get(&secrets_file(&desired.name)) else { continue };
        let optional = file.secrets.keys().filter(|name| is_optional(&desired.secrets, name));
        let stays =
            |name: &&SecretName| has_version(desired, host) || (lacks_pings && name.is_ping_url());
        dropped.extend(optional.filter(stays).cloned());
    }
    missing(dropped, config).require().map_err(|error| {
        error.with_hint(
            "Set it for the apply. To remove it from the hosts, increase secrets_version, and \
             remove its block if that is empty.",
        )
    })
}

impl Config {
    /// The secrets that this run was given, or will be once they are known. CI systems pass one
    /// that they lack as an empty string.
    fn set_secrets(&self) -> BTreeSet<SecretName> {
        let storage = &self.storage;
        let rehearsal = self.rehearsal.or_default();
        let ping = self.ping.or_default();
        let proxy = self.proxy.or_default();
        let all = [
            (SecretName::BucketKey, storage.s3.or_default().key.secret_access_key),
            (SecretName::KmsKey, storage.kms_credentials.or_default().key.secret_access_key),
            (SecretName::ProtectedKey, storage.passphrase.or_default().value),
            (SecretName::DeletingKey, self.retention.or_default().key.secret_access_key),
            (
                SecretName::KmsReadingKey,
                rehearsal.kms_credentials.or_default().key.secret_access_key,
            ),
            (SecretName::ReadingKey, rehearsal.key.secret_access_key),
            (SecretName::Identity, rehearsal.identity),
            (SecretName::SuccessUrl, ping.success_url),
            (SecretName::FailureUrl, ping.failure_url),
            (SecretName::RehearsalUrl, ping.rehearsal_url),
            (SecretName::ProxyUrl, proxy.url),
            (SecretName::NoProxy, proxy.no_proxy),
        ];
        all.into_iter().filter(|(_, value)| !is_unset(value)).map(|(name, _)| name).collect()
    }
}

#[cfg(test)]
mod tests;
