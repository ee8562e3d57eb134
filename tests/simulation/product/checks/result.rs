//! Once the plan is empty, everything works as configured.

use formats::name::NodeKey;

use super::{Check, Finding};
use crate::{
    model::{names, world::World},
    product::{
        blueprint::{CA, USERS},
        run::{Run, User},
        script::Feature,
    },
};

impl Run {
    pub(in crate::product) fn check_result(&self) -> Result<(), Finding> {
        check(&self.world(), &self.user)
            .map_err(|why| Check::Convergence.finding(format!("the plan is empty, but {why}")))
    }
}

fn check(world: &World, user: &User) -> Result<(), String> {
    let require = |holds: bool, why: &str| holds.then_some(()).ok_or_else(|| why.to_owned());
    let (blueprint, members) = (&user.blueprint, &world.desired.nodes);
    for (address, object) in &user.state {
        let status = object.values.get("status").as_str();
        require(
            status.is_none_or(|status| status == "ready"),
            &format!("{address} has the status {status:?}"),
        )?;
    }
    require(user.restore_target.is_none(), "the restore has not run")?;
    require(
        world.member_list.len() == members.len() && world.voting().len() == members.len(),
        "the voters are not the nodes",
    )?;
    require(!world.database.has_space_alarm, "the cluster accepts no writes")?;
    require(
        USERS.iter().all(|name| world.database.rules.admits(name) == blueprint.admits(name)),
        "the rules are not the configured ones",
    )?;
    let has_ca = |key: &NodeKey| {
        world.hosts[key].ca.as_ref().is_some_and(|copy| copy.consumers.contains_key(names::CLUSTER))
    };
    require(blueprint.hosts(world, CA).iter().all(has_ca), "a node of the CA cannot take over")?;
    let revoked = |key: &NodeKey| {
        world.hosts[key]
            .files
            .get(names::REVOKED)
            .map_or_default(|file| formats::pki::revocation::parse(&file.content))
    };
    for key in members.keys() {
        world.check_member(key)?;
        require(
            revoked(key).is_superset(&user.revoked),
            &format!("member {key} accepts a revoked certificate"),
        )?;
        let job = world.job(key, "k8s");
        require(
            job.iter().all(|job| world.hosts[key].withdrawn_secrets(job).is_empty()),
            &format!("host {key} has withdrawn secrets"),
        )?;
        require(
            job.and_then(|job| world.source(key, &job)).is_ok(),
            &format!("host {key} cannot take a backup"),
        )?;
    }
    if blueprint.has(Feature::Client) {
        let (host, member) = (
            &blueprint.hosts(world, &blueprint.client())[0],
            world.process(&world.voting()[0]).expect("a voter runs"),
        );
        let certificate = world.hosts[host]
            .certificates
            .get(&format!("/etc/app{}/client.crt", blueprint.certificate));
        let name = member.options.get("client-transport-security.allowed-hostname");
        let is_accepted = certificate.is_some_and(|found| {
            name.is_none_or(|name| found.fact.dns_names.iter().any(|own| name.contains(own)))
        });
        require(is_accepted, "the client has no certificate that the members accept")?;
    }
    Ok(())
}
