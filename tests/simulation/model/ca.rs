//! The keys and the register of a CA on a host (`src/node/pki/ca`).

use std::collections::BTreeMap;

use formats::{
    name::NodeKey,
    pki::ca::{Manifest, Part},
};
use node::proto::{CaFact, CaQuery, Consumer, InitialiseCaRequest, failure::Kind};
use serde::{Deserialize, Serialize};

use super::{
    names,
    pki::Authority,
    world::{self, CallResult, File, Host, World, failed, violation},
};

/// Far beyond the end of any run.
const NOT_AFTER_MS: i64 = 2_100_000_000_000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CaCopy {
    /// Stands for its keys.
    pub(crate) authority: Authority,
    /// Its resource in the ledger.
    pub(crate) owner: String,
    /// The register, by name.
    pub(crate) consumers: BTreeMap<String, Registration>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Registration {
    pub(crate) id: String,
    record: String,
    client_name: String,
}

impl CaCopy {
    pub(crate) fn new(authority: Authority) -> Self {
        Self { authority, owner: String::new(), consumers: BTreeMap::new() }
    }

    /// Adds a consumer to the register. With `replaces`, it also updates a known one. Returns
    /// whether the register changed.
    pub(crate) fn register(&mut self, consumer: Consumer, replaces: bool) -> CallResult<bool> {
        let known = self.consumers.get(&consumer.name);
        if known.is_some_and(|known| known.id != consumer.id) {
            return failed(Kind::Conflict, "another cluster has that name");
        }
        let is_outdated = |known: &Registration| {
            !consumer.record.is_empty()
                && (known.record.is_empty() || (replaces && known.record != consumer.record))
        };
        let changes = known.is_none_or(is_outdated);
        let Consumer { name, id, record, client_name } = consumer;
        if changes {
            self.consumers.insert(name, Registration { id, record, client_name });
        }
        Ok(changes)
    }

    /// The facts of a configured and running CA.
    pub(crate) fn fact(&self, query: &CaQuery) -> CaFact {
        let consumers = self.consumers.clone().into_iter();
        let consumers = consumers.map(|(name, Registration { id, record, client_name })| {
            Consumer { name, id, record, client_name }
        });
        let parts = [Part::Root, Part::RootKey, Part::Intermediate, Part::ProvisionerKey];
        CaFact {
            directory: query.directory.clone(),
            present: true,
            healthy: true,
            root_fingerprint: self.authority.fingerprint(),
            root_pem: self.authority.root_pem(),
            root_not_after_ms: NOT_AFTER_MS,
            intermediate_not_after_ms: NOT_AFTER_MS,
            parts: parts.map(|part| (part.key().to_owned(), self.authority.fingerprint())).into(),
            consumers: consumers.collect(),
            ..CaFact::default()
        }
    }
}

fn configuration(directory: &str) -> String {
    format!("{directory}/config/ca.json")
}

impl Host {
    pub(crate) fn runs_ca(&self) -> bool {
        self.ca.is_some() && self.units.get(names::CA_UNIT).is_some_and(|unit| unit.is_up)
    }

    pub(crate) fn ca_fact(&self, query: &CaQuery) -> CaFact {
        self.ca.as_ref().map_or_else(CaFact::default, |copy| CaFact {
            present: self.files.contains_key(&configuration(&query.directory)),
            healthy: self.runs_ca(),
            ..copy.fact(query)
        })
    }

    /// Only the active node signs. The helper signs a short-lived certificate without step-ca.
    pub(crate) fn check_can_sign(&self, is_short_lived: bool) -> CallResult {
        let entry = self.ca.as_ref().and_then(|copy| self.ledger.get(&copy.owner));
        if entry
            .and_then(|entry| Manifest::parse(&entry.manifest))
            .is_some_and(|manifest| !manifest.signs)
        {
            failed(Kind::Standby, "the CA on this host is a standby")
        } else if is_short_lived || self.runs_ca() {
            Ok(())
        } else {
            failed(Kind::CaUnavailable, "connection refused")
        }
    }

    /// Installs a copy of a CA, unless the host has another CA. Returns whether anything changed.
    pub(crate) fn place_ca(&mut self, directory: &str, copy: CaCopy) -> CallResult<bool> {
        if self.ca.as_ref().is_some_and(|there| there.authority != copy.authority) {
            return failed(Kind::Conflict, "the host has a different CA");
        }
        self.write(
            &copy.owner,
            directory,
            File { kind: world::Kind::Directory, mode: 0o750, ..File::public("") },
        );
        let is_changed = self.ca.as_ref() != Some(&copy);
        self.ca = Some(copy);
        Ok(is_changed)
    }
}

impl World {
    /// The copies of a managed CA.
    pub(crate) fn copies(&self, authority: Authority) -> impl Iterator<Item = &CaCopy> {
        self.hosts
            .values()
            .filter_map(|host| host.ca.as_ref())
            .filter(move |copy| copy.authority == authority)
    }

    /// Generates the keys if there are none, and writes the configuration. Returns whether that
    /// changed.
    pub(crate) fn initialise_ca(
        &mut self,
        key: &NodeKey,
        request: &InitialiseCaRequest,
    ) -> CallResult<bool> {
        let unused = Authority::ISSUERS.into_iter().find(|ca| self.copies(*ca).next().is_none());
        let host = self.host(key);
        host.enter(&request.owner, &request.id)?;
        if host.ca.is_none() {
            if request.is_copy {
                return failed(Kind::NotFound, "the keys have not been copied");
            }
            let Some(authority) = unused.filter(|_| request.root_fingerprint.is_empty()) else {
                return violation(format!("{key} generates new keys for an existing CA"));
            };
            host.place_ca(
                &request.directory,
                CaCopy { owner: request.owner.clone(), ..CaCopy::new(authority) },
            )?;
        }
        let content = format!("{} {:?}\n", request.listen, request.dns_names);
        Ok(host.write(&request.owner, &configuration(&request.directory), File::public(content)))
    }
}
