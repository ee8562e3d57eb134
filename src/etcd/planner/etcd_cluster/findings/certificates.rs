//! The three certificates of a member and their keys.

use std::collections::BTreeSet;

use formats::pki::{
    role::{ROOT_USER, Role},
    serial::Serial,
};

use crate::{
    etcd_cluster::{
        change::Desired,
        findings::{Finding, Remedy, drifted, requested},
        render::certificate::{CERTIFICATE_MODE, KEY_MODE, split_sans, subject},
    },
    name::NodeKey,
    observation::facts::{CertificateFact, HostFacts},
    pki::renewal::{has_other_lifetime, is_late},
};

pub(super) fn certificates(
    desired: &Desired,
    key: &NodeKey,
    host: &HostFacts,
    revoked: &BTreeSet<Serial>,
    found: &mut Vec<Finding>,
) {
    for role in Role::ALL {
        let remedy = Remedy::Issue(role);
        let stem = desired.certificate_stem(key, role.as_str());
        let path = format!("{stem}.crt");
        let Some(certificate) = host.certificates.get(&path).filter(|fact| fact.present) else {
            found.push(drifted(format!("{role} certificate is missing"), remedy));
            continue;
        };
        if !certificate.error.is_empty() {
            found.push(drifted(format!("{path} is not a certificate"), remedy));
            continue;
        }
        let expected_names = subject(desired, key, role, &[]);
        let ip_addresses = sorted(&certificate.ip_addresses);
        let unlisted_sources = unlisted_sources(host, role, &ip_addresses);
        if certificate.chain.has_failed() {
            found
                .push(drifted(format!("{path} was not issued by {}", desired.issuer.name), remedy));
        } else if certificate.serial.is_some_and(|serial| revoked.contains(&serial)) {
            found.push(drifted(format!("the {role} certificate has been revoked"), remedy));
        } else if !certificate.key_matches {
            found.push(drifted(
                format!("{role} certificate does not match its key {stem}.key"),
                remedy,
            ));
        } else if certificate.key_mode & 0o077 != 0
            || certificate.key_mode & KEY_MODE == 0
            || certificate.key_user != desired.user
        {
            found.push(drifted(
                format!(
                    "{stem}.key has mode {:04o} and owner {}, expected {KEY_MODE:04o} and {}",
                    certificate.key_mode, certificate.key_user, desired.user
                ),
                remedy,
            ));
        } else if !unlisted_sources.is_empty() {
            found.push(drifted(
                format!(
                    "the host connects to other members from {}, which they reject: its peer \
                     certificate is for {}",
                    unlisted_sources.join(", "),
                    ip_addresses.join(", ")
                ),
                remedy,
            ));
        } else if sorted(&certificate.dns_names) != expected_names.dns_names
            || !has_addresses(role, &ip_addresses, &expected_names.ip_addresses)
            || (certificate.common_name == ROOT_USER) != (expected_names.common_name == ROOT_USER)
            || has_other_lifetime(certificate, desired.certificate_lifetime_s)
            || (desired.issuer.keeps_serials && !certificate.has_credential)
            || desired.change.replaced.contains(&certificate.fingerprint)
        {
            found.push(requested(remedy));
        }
        // Stored facts may lack the owner.
        if !certificate.user.is_empty()
            && (certificate.mode != CERTIFICATE_MODE || certificate.user != desired.user)
        {
            found.push(drifted(
                format!(
                    "{path} has mode {:04o} and owner {}, expected {CERTIFICATE_MODE:04o} and {}",
                    certificate.mode, certificate.user, desired.user
                ),
                remedy,
            ));
        }
        found.extend(
            validity_fault(role, certificate, host.now_ms).map(|fault| drifted(fault, remedy)),
        );
    }
}

/// Whether a member can run with its current certificates, even if they are due for renewal.
pub(super) fn are_valid(desired: &Desired, key: &NodeKey, host: &HostFacts) -> bool {
    Role::ALL
        .into_iter()
        .all(|role| intact(desired, key, host, role).is_some_and(|fact| !fact.chain.has_failed()))
}

/// The certificate of a role, if it is [`loadable`] and has the name that others use after the
/// member's next start.
pub(super) fn intact<'a>(
    desired: &Desired,
    key: &NodeKey,
    host: &'a HostFacts,
    role: Role,
) -> Option<&'a CertificateFact> {
    loadable(desired, key, host, role).filter(|fact| {
        let node = &desired.nodes[key];
        let advertised =
            if role == Role::Server { node.name_for_clients() } else { &node.advertise };
        let (names, addresses) = split_sans([advertised.to_owned()]);
        let is_named = names.iter().all(|name| fact.dns_names.contains(name))
            && addresses.iter().all(|name| fact.ip_addresses.contains(name));
        is_named || role == Role::Client
    })
}

/// The certificate of a role, if the member can load it and it is valid now. Its issuer is not
/// checked.
pub(super) fn loadable<'a>(
    desired: &Desired,
    key: &NodeKey,
    host: &'a HostFacts,
    role: Role,
) -> Option<&'a CertificateFact> {
    let stem = desired.certificate_stem(key, role.as_str());
    let certificate = host.certificates.get(&format!("{stem}.crt"));
    certificate.filter(|fact| {
        fact.present
            && fact.error.is_empty()
            && fact.key_matches
            && fact.key_mode & KEY_MODE != 0
            && fact.key_user == desired.user
            && (fact.not_before_ms..fact.ends_ms()).contains(&host.now_ms)
    })
}

/// Whether the certificate of a role is [`intact`], and the other members accept it on a new
/// connection.
pub(super) fn is_accepted(desired: &Desired, key: &NodeKey, host: &HostFacts, role: Role) -> bool {
    intact(desired, key, host, role).is_some_and(|fact| {
        !fact.chain.has_failed() && unlisted_sources(host, role, &fact.ip_addresses).is_empty()
    })
}

/// Source addresses of the host's peer connections that the certificate does not list.
fn unlisted_sources<'a>(host: &'a HostFacts, role: Role, named: &[String]) -> Vec<&'a str> {
    if role != Role::Peer {
        return Vec::new();
    }
    host.sources.iter().filter(|source| !named.contains(source)).map(String::as_str).collect()
}

/// A peer certificate may list extra addresses, which the host once used as source addresses.
fn has_addresses(role: Role, named: &[String], expected: &[String]) -> bool {
    match role {
        Role::Peer => expected.iter().all(|address| named.contains(address)),
        _ => named == expected,
    }
}

fn sorted(list: &[String]) -> Vec<String> {
    let mut list = list.to_vec();
    list.sort();
    list.dedup();
    list
}

fn validity_fault(role: Role, certificate: &CertificateFact, now_ms: i64) -> Option<String> {
    if certificate.ends_ms() <= now_ms {
        Some(format!("the {role} certificate has expired, and is no longer accepted"))
    } else if certificate.not_before_ms > now_ms {
        Some(format!("the {role} certificate is not valid yet according to this host's clock"))
    } else {
        is_late(certificate, now_ms)
            .then(|| format!("renewal of the {role} certificate is overdue"))
    }
}
