//! Differences between a host and the configuration, each with the step that repairs it.

use super::{
    desired::Desired,
    install::{DIRECTORIES, files, subject, units, unwanted},
    step::{Manifest, Step},
};
use crate::{
    etcd_cluster::{CERTIFICATE_MODE, split_sans},
    host::{managed::Managed, rendered_file::sha256},
    lifecycle::finding::{self, Cause, Finding},
    name::NodeKey,
    observation::facts::{CertificateFact, HostFacts},
    pki::renewal::{has_other_lifetime, is_late},
};

pub(super) fn findings(desired: &Desired, key: &NodeKey, host: &HostFacts) -> Vec<Finding<Step>> {
    let node = key.clone();
    let mut found = Vec::new();
    let mut install = |cause: Cause| {
        let step = Step::Install { node: node.clone() };
        found.push(Finding { cause, step });
    };
    let has_unwanted = unwanted(desired).iter().any(|path| host.files.contains_key(path));
    if !is_recorded(desired, host) || has_unwanted || desired.issuer.has_moved(host) {
        install(Cause::Pending);
    }
    for cause in finding::of_files(host, &DIRECTORIES, &files(desired), &units(desired)) {
        install(cause);
    }
    let readable = if desired.user == "root" { 0 } else { 0o004 };
    let (root, issuer) = (desired.issuer.root_path(), desired.issuer.file_path());
    for (path, needed) in [(&root, 0), (&issuer, 0), (&desired.ca_file, readable)] {
        if let Some(sentence) = Managed::of_root(path, 0o644).or_stricter(needed).drift(host) {
            install(Cause::Drift(sentence));
        }
    }
    let root = host.certificates.get(&desired.ca_file);
    let expected = desired.issuer.fingerprint.as_ref();
    let hash = |path: &str| host.files.get(path).map(|file| file.sha256.clone());
    if let Some(bundle) = desired.trusted_roots.bundle() {
        if hash(&desired.ca_file) != Some(sha256(bundle.as_bytes())) {
            install(Cause::Pending);
        }
    } else if root.is_none_or(|root| Some(&root.fingerprint) != expected) {
        let (path, ca) = (&desired.ca_file, &desired.issuer.name);
        install(Cause::Drift(format!("{path} is not the root certificate of CA {ca}")));
    } else if hash(&desired.ca_file) != hash(&desired.issuer.root_path()) {
        // The file still has roots from an earlier `trusted_roots` after the issuer's root.
        install(Cause::Pending);
    }
    if let Some(cause) = certificate(desired, host) {
        let step = Step::Issue { node: node.clone() };
        found.push(Finding { cause, step });
    }
    if host.journal.as_ref().is_some_and(|entry| entry.id == desired.id) {
        let (cause, step) = (Cause::Pending, Step::ClaimCreation { node });
        found.push(Finding { cause, step });
    }
    found
}

/// Whether an import from this host would find the current configuration. Records are compared only
/// during a change, because another provider version may serialize the same configuration
/// differently.
fn is_recorded(desired: &Desired, host: &HostFacts) -> bool {
    host.owner.as_ref().is_some_and(|owner| {
        let manifest = serde_json::from_str::<Manifest>(&owner.manifest);
        !desired.is_changed || manifest.is_ok_and(|manifest| manifest.record == desired.record)
    })
}

/// Whether the cluster would accept this host's certificate now.
pub(super) fn is_valid(desired: &Desired, host: &HostFacts) -> bool {
    fact(desired, host).is_some_and(|fact| {
        fact.key_matches
            && !fact.chain.has_failed()
            && fact.dns_names.contains(&desired.cluster.client_name)
            && fact.ends_ms() > host.now_ms
    })
}

fn fact<'a>(desired: &Desired, host: &'a HostFacts) -> Option<&'a CertificateFact> {
    let fact = host.certificates.get(&desired.certificate_file)?;
    (fact.present && fact.error.is_empty()).then_some(fact)
}

/// Why the certificate must be reissued.
fn certificate(desired: &Desired, host: &HostFacts) -> Option<Cause> {
    let (path, key) = (&desired.certificate_file, &desired.key_file);
    let Some(fact) = fact(desired, host) else {
        return Some(Cause::Drift(format!("{path} is missing or is not a valid certificate")));
    };
    let expected = subject(desired);
    let sans = fact.dns_names.iter().chain(&fact.ip_addresses);
    let is_outdated = split_sans(sans.cloned()) != (expected.dns_names, expected.ip_addresses)
        || fact.common_name != expected.common_name
        || has_other_lifetime(fact, desired.lifetime_s)
        || desired.replaced.contains(&fact.fingerprint);
    let group = host.files.get(key).map(|file| &file.group);
    let managed =
        Managed::new(path, CERTIFICATE_MODE, &desired.user, &desired.group).or_stricter(0o400);
    let what = if fact.chain.has_failed() {
        format!("{path} was not issued by CA {}", desired.issuer.name)
    } else if !fact.key_matches {
        format!("{path} does not match the key {key}")
    } else if fact.key_mode != desired.key_mode || fact.key_user != desired.user {
        format!(
            "{key} has mode {:04o} and owner {}, expected {:04o} and {}",
            fact.key_mode, fact.key_user, desired.key_mode, desired.user
        )
    } else if let Some(group) = group.filter(|group| **group != desired.group) {
        format!("{key} has group {group}, expected {}", desired.group)
    } else if let Some(sentence) = host.files.get(path).and_then(|file| managed.access(file)) {
        sentence
    } else if fact.ends_ms() <= host.now_ms {
        format!("{path} has expired, so the cluster rejects it")
    } else if fact.not_before_ms > host.now_ms {
        format!("{path} is not valid yet according to the host's clock")
    } else if is_late(fact, host.now_ms) {
        format!("renewal of {path} is overdue")
    } else {
        return is_outdated.then_some(Cause::Pending);
    };
    Some(Cause::Drift(what))
}
