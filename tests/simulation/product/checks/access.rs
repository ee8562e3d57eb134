//! After an apply, a client has access only if it had it before, or if the configuration grants it.

use std::collections::BTreeSet;

use formats::pki::revocation;

use super::Check;
use crate::{
    cli::Plan,
    model::names,
    product::{
        blueprint::{CLUSTER, USERS},
        run::Run,
    },
};

impl Run {
    pub(in crate::product) fn check_access(&mut self, plan: &Plan) {
        let (world, user) = self.parts();
        for (address, object) in
            plan.refreshed.iter().filter(|(address, _)| plan.destroyed.contains(*address))
        {
            let id = object.values.get("id");
            let is_destroyed = user.state.get(address).is_none_or(|now| now.values.get("id") != id);
            if is_destroyed && object.values.get("revoke_on_destroy").as_bool() == Some(true) {
                user.revoked.extend(id.as_str().and_then(revocation::serial));
            }
        }
        if plan.destroyed.contains(CLUSTER) || user.history.is_empty() {
            // A new cluster has nothing to protect yet, and admits no certificate of an earlier
            // one.
            (user.admitted, user.revoked) = (USERS.into(), BTreeSet::new());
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
        let members = world.voting().into_iter().filter(|key| world.hosts[key].answers());
        let lists = members.map(|key| {
            world.hosts[&key].files.get(names::REVOKED).map(|file| revocation::parse(&file.content))
        });
        let revoked: BTreeSet<u64> = lists.flatten().flatten().collect();
        if !revoked.is_superset(&user.revoked) {
            findings.push("a revoked certificate is accepted again".to_owned());
        }
        (user.admitted, user.revoked) = (admitted, revoked);
        drop(world);
        self.findings.extend(findings.into_iter().map(|detail| Check::Access.finding(detail)));
    }
}
