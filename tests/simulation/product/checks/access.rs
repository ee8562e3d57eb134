//! After an apply, a client has access only if it had it before, or if the configuration grants it.
//! After a successful one, no withdrawn certificate is accepted, and no current one is rejected.

use std::collections::BTreeSet;

use formats::pki::{revocation::OPTIONS, role::Role, serial::Serial};

use super::Check;
use crate::{
    cli::Plan,
    model::{names, world::World},
    product::{
        blueprint::{CLUSTER, USERS},
        run::{Run, User},
    },
};

impl User {
    /// The serial numbers on the hosts of the members and of the client.
    fn configured_certificates(&self, world: &World) -> BTreeSet<Serial> {
        let members = world
            .desired
            .nodes
            .keys()
            .flat_map(|key| Role::ALL.map(|role| (key.clone(), names::certificate(key, role))));
        let path = format!("/etc/app{}/client.crt", self.blueprint.certificate);
        let clients = self.blueprint.hosts(world, &self.blueprint.client());
        let clients = clients.into_iter().map(|key| (key, path.clone()));
        let serial = |(key, path)| {
            Serial::parse(&world.hosts.get(&key)?.certificates.get(&path)?.fact.serial)
        };
        members.chain(clients).filter_map(serial).collect()
    }
}

impl Run {
    /// `had_outage` is whether a fault may have kept the apply from a member.
    pub(in crate::product) fn check_access(
        &mut self,
        plan: &Plan,
        has_succeeded: bool,
        had_outage: bool,
    ) {
        let (world, user) = self.parts();
        // A state cannot revoke what it has never seen.
        let id_of = |address: &str| Some(plan.refreshed.get(address)?.values.get("id").clone());
        let is_continued = plan.refreshed.iter().all(|(address, object)| {
            user.held_by.get(address).is_none_or(|generation| {
                object.values.get("generation") == generation && id_of(address).is_some()
            })
        });
        if !is_continued || user.held_by.keys().any(|address| id_of(address).is_none()) {
            user.held.clear();
        }
        if has_succeeded {
            let held = user.configured_certificates(&world);
            user.revoked.extend(&user.held - &held);
            user.held = held;
            let generations = user.state.iter().map(|(address, object)| {
                (address.clone(), object.values.get("generation").clone())
            });
            user.held_by = generations.collect();
        }
        if plan.destroyed.contains(CLUSTER) || user.history.is_empty() {
            // A new cluster has nothing to protect yet, and admits no certificate of an earlier
            // one.
            (user.admitted, user.revoked) = (USERS.into(), BTreeSet::new());
            if !has_succeeded {
                user.held.clear();
            }
        }
        if !world.has_quorum() {
            return;
        }
        let mut findings = Vec::new();
        let admitted: BTreeSet<&str> =
            USERS.into_iter().filter(|name| world.database.rules.admits(name)).collect();
        let gained = admitted.difference(&user.admitted).find(|name| !user.blueprint.admits(name));
        if let Some(name) = gained {
            findings.push(format!("the user {name} has gained access"));
        }
        // A member that cannot be reached is named in the warnings of the revocation.
        let mut members = world.voting();
        members.retain(|key| world.hosts[key].answers());
        let revoked: BTreeSet<Serial> =
            members.iter().flat_map(|key| world.hosts[key].revoked()).collect();
        if !revoked.is_superset(&user.revoked) {
            findings.push("a withdrawn certificate is accepted".to_owned());
        }
        for key in members.iter().filter(|_| has_succeeded && !had_outage) {
            let reads_crl = world.process(key).is_some_and(|process| {
                OPTIONS.iter().all(|option| process.options.contains_key(*option))
            });
            if !reads_crl || !world.hosts[key].revoked().is_superset(&user.revoked) {
                findings.push(format!("member {key} accepts a withdrawn certificate"));
            }
        }
        if has_succeeded && !revoked.is_disjoint(&user.held) {
            findings.push("a current certificate is rejected".to_owned());
        }
        (user.admitted, user.revoked) = (admitted, revoked);
        drop(world);
        self.findings.extend(findings.into_iter().map(|detail| Check::Access.finding(detail)));
    }
}
