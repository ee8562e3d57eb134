//! Differences between a host and the configuration, each with the step that repairs it.
//!
//! A path unit reloads `reload_unit` when a timer renews the certificate. In an apply, it would
//! restart the application on all hosts at once. So an apply takes one host at a time: it stops the
//! path unit, writes the certificate or the roots, reloads the application, and starts the path
//! unit again. A stopped path unit thus also tells the next apply that a reload is still due.

use super::{
    desired::Desired,
    install::{layout, path_unit, subject, units},
    step::{Manifest, Step},
};
use crate::{
    etcd_cluster::render::{CERTIFICATE_MODE, split_sans},
    host::{
        layout::Cause,
        managed::Managed,
        rendered_file::{sha256, unit_path},
    },
    lifecycle::finding::{
        Finding, {self},
    },
    name::NodeKey,
    observation::facts::{CertificateFact, FileFact, HostFacts, UnitFact},
    pki::renewal::{has_other_lifetime, is_late},
};

pub(super) fn findings(desired: &Desired, key: &NodeKey, host: &HostFacts) -> Vec<Finding<Step>> {
    let node = key.clone();
    let mut found = Vec::new();
    let roots = roots_cause(desired, host);
    let certificate = certificate_cause(desired, key, host);
    let is_resumed = has_stopped_path_unit(desired, host);
    let is_due = roots.is_some() || certificate.is_some() || is_resumed;
    let reloaded = if is_due { desired.reload_unit.clone() } else { None };
    let mut install = |cause: Cause| {
        let step = Step::Install { node: node.clone(), precedes_reload: reloaded.is_some() };
        found.push(Finding { cause, step });
    };
    // Only a helper that knows credentials can renew the new certificate.
    let needs_helper = desired.has_timers
        && fact(desired, host).is_some_and(|fact| lacks_credential(desired, fact));
    if !is_recorded(desired, host) || desired.issuer.has_moved(host) || needs_helper {
        install(Cause::Pending);
    }
    // The reload starts a path unit that is merely stopped.
    let mut units = units(desired);
    let path_unit = path_unit(desired);
    units.retain(|name| !(is_resumed && *name == path_unit && host.units[name].is_enabled()));
    finding::of_timers(host, &units).into_iter().for_each(&mut install);
    layout(desired, "").differences((), host).into_iter().for_each(&mut install);
    roots.into_iter().for_each(install);
    if let Some(cause) = certificate {
        found.push(Finding { cause, step: Step::Issue { node: node.clone() } });
    }
    if let Some(unit) = reloaded {
        let step = Step::Reload { node: node.clone(), unit, is_resumed };
        let stopped = || Cause::Drift(format!("{path_unit} is stopped, so a reload may be due"));
        found.push(Finding { cause: if is_resumed { stopped() } else { Cause::Pending }, step });
    }
    if host.journal.as_ref().is_some_and(|entry| entry.id == desired.id) {
        let cause = Cause::Pending;
        let step = Step::ClaimCreation { node };
        found.push(Finding { cause, step });
    }
    found
}

/// Why the content of `ca_file` must change.
fn roots_cause(desired: &Desired, host: &HostFacts) -> Option<Cause> {
    let path = &desired.ca_file;
    let issuer = &desired.issuer;
    let hash = |path: &str| host.files.get(path).map(|file| file.sha256.clone());
    if let Some(bundle) = desired.trusted_roots.bundle() {
        return (hash(path) != Some(sha256(bundle.as_bytes()))).then_some(Cause::Pending);
    }
    let root = host.certificates.get(path);
    if root.is_none_or(|root| Some(&root.fingerprint) != issuer.fingerprint.as_ref()) {
        let ca = &issuer.name;
        return Some(Cause::Drift(format!("{path} is not the root certificate of CA {ca}")));
    }
    // After the issuer's root, the file may still have those of an earlier `trusted_roots`. So it
    // is compared with the host's copy of the issuer's root, which the application does not read,
    // unless that copy is damaged.
    let copy = host.files.get(&issuer.root_path()).filter(|file| !file.is_edited());
    let is_edited = host.files.get(path).is_some_and(FileFact::is_edited);
    let differs = copy.is_some_and(|copy| hash(path).as_ref() != Some(&copy.sha256));
    (is_edited || differs).then_some(Cause::Pending)
}

/// Whether an unfinished apply of this change has already completed its reload on this host.
pub(super) fn has_reloaded(desired: &Desired, host: &HostFacts) -> bool {
    let path_unit = host.units.get(&path_unit(desired));
    desired.is_changed && is_recorded(desired, host) && path_unit.is_some_and(UnitFact::is_up)
}

fn has_stopped_path_unit(desired: &Desired, host: &HostFacts) -> bool {
    let name = path_unit(desired);
    host.files.contains_key(&unit_path(&name))
        && host.units.get(&name).is_some_and(|unit| !unit.is_up())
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

/// The certificate on a host, unless its service may still be using an earlier one.
pub(super) fn settled<'a>(desired: &Desired, host: &'a HostFacts) -> Option<&'a CertificateFact> {
    let is_current = is_valid(desired, host) && !has_stopped_path_unit(desired, host);
    fact(desired, host).filter(|fact| is_current && fact.common_name == desired.common_name)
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

fn lacks_credential(desired: &Desired, fact: &CertificateFact) -> bool {
    desired.issuer.keeps_serials && !fact.has_credential
}

/// Why the certificate must be reissued.
fn certificate_cause(desired: &Desired, node: &NodeKey, host: &HostFacts) -> Option<Cause> {
    let path = &desired.certificate_file;
    let key = &desired.key_file;
    let Some(fact) = fact(desired, host) else {
        return Some(Cause::Drift(format!("{path} is missing or is not a valid certificate")));
    };
    let expected = subject(desired);
    let sans = fact.dns_names.iter().chain(&fact.ip_addresses);
    let has_own_serial = fact.serial.is_some_and(|serial| serial.is_for_node(&desired.id, node));
    let is_outdated = split_sans(sans.cloned()) != (expected.dns_names, expected.ip_addresses)
        || fact.common_name != expected.common_name
        || has_other_lifetime(fact, desired.lifetime_s)
        || lacks_credential(desired, fact)
        || (desired.has_stable_serials() && !has_own_serial)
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
