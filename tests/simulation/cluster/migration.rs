//! Migration by joining: old members on hosts that the provider never reaches, and runs that
//! replace them or roll back.
//!
//! These runs are repeated by their seed. Their events cannot be replayed.

use std::{mem, pin::pin, time::Duration};

use formats::name::NodeKey;
use tokio::time::sleep;

use super::{
    generate::{after_apply, repair, verify},
    terraform::{ApplyError, Terraform},
};
use crate::model::{
    config::Node,
    fault::{Fault, MINOR},
    pki::Authority,
    world::{Host, World, locked},
};

/// What can happen to a host that the provider does not manage.
const OLD_FAULTS: &[Fault] = &[Fault::Crash, Fault::Reboot, Fault::PowerOff, Fault::ClientWrite];

impl World {
    /// Starts a cluster under the configured CA on further hosts, and configures the nodes to join
    /// it.
    fn create_old_cluster(&mut self, members: usize) {
        let old = (1..=members).map(|number| {
            let key = NodeKey::parse(&format!("old{number}")).expect("a node key");
            (key, Node::at(format!("10.0.2.{number}")))
        });
        let nodes = mem::replace(&mut self.desired.nodes, old.collect());
        let old = self.desired.nodes.clone();
        let empty = old.keys().map(|key| (key.clone(), Host::empty(key)));
        let mut hosts = mem::replace(&mut self.hosts, empty.collect());
        self.nodes.extend(old.clone());
        self.create_unmanaged_cluster();
        for key in old.keys() {
            let host = self.host(key);
            for certificate in host.certificates.values_mut() {
                certificate.issuer = Authority::Main;
            }
            let roots = host.files.values_mut();
            for root in roots.filter(|file| file.content == Authority::Previous.root_pem()) {
                root.content = Authority::Main.root_pem();
            }
            self.unit(key).process = None;
        }
        self.hosts.append(&mut hosts);
        self.desired.nodes = nodes;
        let endpoints = old.values().map(|node| self.desired.client_url(node));
        self.desired.join_endpoints = endpoints.collect();
    }

    fn disturb(&mut self) {
        let keys = self.keys();
        let key = self.random.pick(&keys);
        let faults = if self.is_unmanaged(&key) {
            OLD_FAULTS.to_vec()
        } else {
            [MINOR, &[Fault::LoseData]].concat()
        };
        let fault = self.random.pick(&faults);
        self.inject(fault, &key, &[]);
        // The provider learns of an old member's fault when it next observes the other hosts.
        for key in keys {
            if self.is_unmanaged(&key) {
                self.host(&key).has_unobserved_fault = false;
            }
        }
    }

    /// Checks the number of old and new members in the member list.
    fn check_listed(&self, old: usize, new: usize) -> Result<(), String> {
        let members = self.member_list.iter();
        let found = members.filter(|member| member.peer_url.contains("//10.0.2.")).count();
        let listed = (found, self.member_list.len() - found);
        if listed == (old, new) {
            return Ok(());
        }
        Err(format!("{listed:?} old and new members are listed, expected {:?}", (old, new)))
    }
}

#[derive(Clone, Copy)]
enum Command {
    Apply,
    Destroy,
}

/// The nodes join an old cluster while faults occur. Then they replace its members, or the
/// migration is rolled back.
pub(crate) async fn migrate(terraform: &mut Terraform) -> Result<(), String> {
    let world = terraform.world.clone();
    let (old, new, rolls_back) = {
        let mut world = locked(&world);
        let old = world.random.pick(&[1, 2, 3, 3, 3, 5]);
        world.create_old_cluster(old);
        (old, world.desired.nodes.len(), world.random.once_in(3))
    };
    sleep(Duration::from_secs(30)).await;
    disturbed(terraform, Command::Apply).await?;
    // An unfinished creation is rolled back too, if it is in the state.
    if !rolls_back || terraform.state.is_null() {
        complete(terraform, Command::Apply).await?;
        locked(&world).check_listed(old, new)?;
    }
    if rolls_back {
        disturbed(terraform, Command::Destroy).await?;
        complete(terraform, Command::Destroy).await?;
        sleep(Duration::from_secs(30)).await;
        let mut world = locked(&world);
        world.advance().map_err(|error| format!("{error:?}"))?;
        world.check_listed(old, 0)?;
        return world
            .commit()
            .then_some(())
            .ok_or_else(|| "the old members have no quorum".to_owned());
    }
    locked(&world).desired.clients_moved = true;
    disturbed(terraform, Command::Apply).await?;
    complete(terraform, Command::Apply).await?;
    repair(terraform).await?;
    {
        let mut world = locked(&world);
        world.desired.join_endpoints.clear();
        world.desired.clients_moved = false;
    }
    verify(terraform).await
}

async fn run(
    terraform: &mut Terraform,
    command: Command,
    kill_after: Option<Duration>,
) -> Result<(), ApplyError> {
    match command {
        Command::Apply => Box::pin(terraform.apply(kill_after)).await,
        Command::Destroy => Box::pin(terraform.destroy(kill_after)).await,
    }
}

/// Up to four attempts that are killed or disturbed. They may fail, but must not violate an
/// invariant.
async fn disturbed(terraform: &mut Terraform, command: Command) -> Result<(), String> {
    let world = terraform.world.clone();
    let draw = |below| locked(&world).random.below(below) as u64;
    for _ in 0..=draw(4) {
        if draw(2) == 0 {
            locked(&world).heal();
        }
        if draw(2) == 0 {
            locked(&world).disturb();
        }
        let kill_after = (draw(4) != 0).then(|| Duration::from_secs(draw(90)));
        let result = {
            let mut attempt = pin!(run(terraform, command, kill_after));
            loop {
                let pause = Duration::from_secs(10 + draw(120));
                tokio::select! {
                    biased;
                    result = &mut attempt => break result,
                    () = sleep(pause) => locked(&world).disturb(),
                }
            }
        };
        after_apply(terraform, &result)?;
    }
    Ok(())
}

/// Without faults, the command must succeed, unless its error has a hint that is followed.
async fn complete(terraform: &mut Terraform, command: Command) -> Result<(), String> {
    locked(&terraform.world).heal();
    sleep(Duration::from_secs(30)).await;
    locked(&terraform.world).is_undisturbed = true;
    let mut result = run(terraform, command, None).await;
    locked(&terraform.world).is_undisturbed = false;
    after_apply(terraform, &result)?;
    let is_destroy = matches!(command, Command::Destroy);
    let says = |words| matches!(&result, Err(ApplyError::Refused(why)) if why.contains(words));
    let must_repair = is_destroy && says("cannot leave the old cluster");
    let must_rejoin = says("Apply without clients_moved");
    let is_excused = matches!(
        &result, Err(ApplyError::Refused(why)) if locked(&terraform.world).excuses(why)
    );
    let may_repeat = must_repair || must_rejoin || is_excused;
    if must_repair {
        // The hint: stopped members must be started first, and broken ones repaired.
        let repaired = run(terraform, Command::Apply, None).await;
        after_apply(terraform, &repaired)?;
    }
    if must_rejoin {
        // A member that lost its data has not rejoined yet.
        locked(&terraform.world).desired.clients_moved = false;
        let rejoined = run(terraform, Command::Apply, None).await;
        after_apply(terraform, &rejoined)?;
        locked(&terraform.world).desired.clients_moved = true;
    }
    if may_repeat {
        result = run(terraform, command, None).await;
        after_apply(terraform, &result)?;
    }
    result.map_err(|reason| format!("without faults: {reason:?}"))
}
