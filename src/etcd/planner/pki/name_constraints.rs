//! The names that a CA may certify (RFC 5280, section 4.2.1.10).

use std::net::IpAddr;

use model::{AttributeName, Diagnostics};

use crate::config::address;

/// The attribute that clusters and CAs share.
const DOMAIN: AttributeName = AttributeName::new("certificate_domain");

/// A set of names. Email addresses and URIs are left out, because no certificate of this provider
/// has one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Subtree {
    /// A domain and its subdomains; with a leading dot, only the subdomains.
    Dns(String),
    /// An address followed by its mask.
    Ip(Vec<u8>),
    /// Distinguished names.
    Subject,
}

impl Subtree {
    /// `None` if the name is of another type.
    fn contains(&self, name: &str) -> Option<bool> {
        match (self, name.parse()) {
            (Self::Dns(domain), Err(_)) => {
                let name = name.to_ascii_lowercase();
                let domain = domain.to_ascii_lowercase();
                Some(
                    domain.is_empty()
                        || name == domain
                        || name.ends_with(&format!(".{}", domain.trim_start_matches('.'))),
                )
            }
            (Self::Ip(bytes), Ok(address)) => {
                let address = match address {
                    IpAddr::V4(address) => address.octets().to_vec(),
                    IpAddr::V6(address) => address.octets().to_vec(),
                };
                let (network, mask) = bytes.split_at(bytes.len() / 2);
                let mut octets = address.iter().zip(network).zip(mask);
                Some(
                    address.len() == network.len()
                        && octets.all(|((own, other), mask)| own & mask == other & mask),
                )
            }
            _ => None,
        }
    }
}

/// The extension of one CA certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NameConstraints {
    pub permitted: Vec<Subtree>,
    pub excluded: Vec<Subtree>,
}

impl NameConstraints {
    /// A type of name that `permitted` does not list is unrestricted.
    pub(crate) fn allows(&self, name: &str) -> bool {
        let matches = |subtrees: &[Subtree]| {
            subtrees.iter().filter_map(|subtree| subtree.contains(name)).max()
        };
        matches(&self.permitted) != Some(false) && matches(&self.excluded) != Some(true)
    }
}

/// Validates `certificate_domain`.
pub(crate) fn check_domain(domain: Option<&str>, diagnostics: &mut Diagnostics) {
    let is_valid = |domain: &str| {
        let is_plain = domain == domain.trim_matches('.').to_ascii_lowercase()
            && !formats::pki::role::is_reserved(domain);
        address::is_name(domain)
            && domain.parse::<IpAddr>().is_err()
            && domain.len() <= 150
            && is_plain
    };
    if let Some(domain) = domain.filter(|domain| !is_valid(domain)) {
        let detail = format!(
            "Use a lowercase DNS name of at most 150 characters, such as corp.example, instead of \
             {domain:?}."
        );
        diagnostics.error(DOMAIN, "Invalid certificate_domain", detail);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_must_be_permitted_for_its_type_and_not_excluded() {
        let dns = |domain: &str| Subtree::Dns(domain.to_owned());
        let mut constraints = NameConstraints {
            permitted: vec![dns("Corp.example")],
            excluded: vec![dns(".hr.corp.example")],
        };
        assert!(constraints.allows("::1"));
        constraints.permitted.push(Subtree::Ip(vec![10, 0, 0, 0, 255, 0, 0, 0]));
        for name in ["corp.example", "a.b.CORP.example", "hr.corp.example", "10.1.2.3"] {
            assert!(constraints.allows(name), "{name}");
        }
        for name in ["mycorp.example", "localhost", "a.hr.corp.example", "127.0.0.1", "::1"] {
            assert!(!constraints.allows(name), "{name}");
        }
    }
}
