//! What each event does to the world and to the configuration.

use std::time::Duration;

use formats::name::NodeKey;

use super::{
    blueprint::{CA, CA_HOST, CLIENT_HOST, CLUSTER, STANDBY_HOST, key},
    checks::Finding,
    run::{Run, User},
    script::{Event, Feature},
};
use crate::model::{
    change::VERSIONS,
    config::Restore,
    etcd::database::Point,
    fault::Fault,
    firewall::Firewall,
    names,
    world::{Recovery, World},
};

const HOST_FAULTS: [Fault; 8] = [
    Fault::StopUnit,
    Fault::DisableUnit,
    Fault::Reboot,
    Fault::RemoveFile,
    Fault::EditFile,
    Fault::BlockSsh,
    Fault::PowerOff,
    Fault::LoseData,
];

impl Run {
    /// Returns false, having changed nothing, if the event cannot occur now.
    pub(super) async fn inject(&mut self, event: Event) -> Result<bool, Finding> {
        match event {
            Event::KillApply => {
                let moment =
                    self.world().choose(&["last", "5", "10", "20", "30", "45", "60", "90", "120"]);
                let (before, is_replaced) =
                    (self.user.state.get(CLUSTER).cloned(), !self.user.replaced.is_empty());
                self.apply(moment.parse().ok().map(Duration::from_secs)).await?;
                // The hosts have recorded the end of the cluster's change, and Core has not.
                if moment == "last" && !is_replaced {
                    self.user.state.remove(CLUSTER);
                    self.user.state.extend(before.map(|object| (CLUSTER.to_owned(), object)));
                }
            }
            // The state would have an ID that the hosts no longer know.
            Event::DiscardResults if !self.user.replaced.is_empty() => return Ok(false),
            Event::DiscardResults => {
                let moment = self.world().choose(&["end", "10", "30", "60", "120"]);
                let before = self.user.state.clone();
                self.apply(moment.parse().ok().map(Duration::from_secs)).await?;
                self.user.state = before;
            }
            Event::SavePlan => {
                let plan = self.plan().await.ok();
                self.pass_time().await?;
                let (mut world, user) = self.parts();
                if world.choose(&["timers", "fault"]) == "fault" {
                    host_fault(&mut world, user);
                }
                user.saved_plan = plan;
            }
            Event::StaleState if self.user.history.is_empty() => return Ok(false),
            Event::StaleState => self.apply_stale_state().await?,
            Event::EmptyState => self.apply_empty_state().await?,
            Event::ReturnHosts => return Ok(self.return_lost_hosts()),
            Event::LoseContact => self.plan_without_contact().await?,
            Event::FailRecovery => return self.fail_recovery().await,
            Event::ReinstallAll => return self.reinstall_all().await,
            Event::ReturnCaHost => return self.return_ca_host().await,
            Event::MoveBack => return self.move_back().await,
            Event::MoveUnsaved => self.move_unsaved().await?,
            Event::AbandonRecovery => return self.abandon_recovery().await,
            Event::StaleSecrets => self.apply_with_stale_secrets().await?,
            Event::DisksSurvive => return self.rebuild_with_disks().await,
            Event::Survivor => return self.leave_one_survivor().await,
            Event::PasteLeave => return self.paste_leave_again().await,
            Event::Drain => self.apply_while_drained().await?,
            Event::LongOutage => self.change_during_outage().await?,
            Event::RevertAndLose => return self.revert_one_disk_and_lose_another().await,
            Event::LoseCa => return self.lose_ca().await,
            Event::InterruptRecovery => return self.interrupt_recovery().await,
            Event::FailCreation => self.fail_creation().await?,
            _ => {
                let (mut world, user) = self.parts();
                let has_effect = change(event, &mut world, user).is_some();
                user.can_revert |=
                    has_effect && (Event::ChangeOptions..=Event::Replace).contains(&event);
                return Ok(has_effect);
            }
        }
        Ok(true)
    }
}

pub(super) fn members(world: &World) -> Vec<NodeKey> {
    world.desired.nodes.keys().cloned().collect()
}

/// The hosts of all resources.
pub(super) fn hosts(world: &World, user: &User) -> Vec<NodeKey> {
    let client = user.blueprint.has(Feature::Client).then(|| key(CLIENT_HOST));
    members(world).into_iter().chain([key(CA_HOST)]).chain(client).collect()
}

fn host_fault(world: &mut World, user: &User) {
    let (fault, key) = (world.choose(&HOST_FAULTS), world.choose(&hosts(world, user)));
    world.cause(fault, &key);
}

/// Chooses a host whose disk has nothing irreplaceable.
fn expendable_host(world: &mut World, user: &User) -> Option<NodeKey> {
    let mut keys = hosts(world, user);
    keys.retain(|key| key.as_str() != CA_HOST || user.blueprint.has(Feature::Standby));
    (world.spare_voters() > 0).then(|| world.choose(&keys))
}

/// The windows in the store that hold the current cluster's data.
fn windows(world: &World) -> Vec<(Point, Point)> {
    let mut windows = world.recoverable();
    windows.retain(|(first, _)| first.lineage == world.point().lineage);
    windows
}

pub(super) fn latest(world: &World) -> Option<Point> {
    windows(world).into_iter().map(|(_, last)| last).max()
}

/// `None` if the event cannot occur now.
pub(super) fn change(event: Event, world: &mut World, user: &mut User) -> Option<()> {
    let needs = |feature| user.blueprint.has(feature).then_some(());
    match event {
        Event::HostFault => host_fault(world, user),
        Event::Firewall => {
            let open_ports =
                [&world.desired.ports()[..], &[names::CA_PORT.parse().expect("a port")]].concat();
            let firewall =
                Firewall { open_ports, rejects: world.choose(&["drop", "reject"]) == "reject" };
            for key in members(world) {
                world.host(&key).firewall = Some(firewall.clone());
            }
        }
        Event::SlowStop => world.stop_ms = world.choose(&[15, 30, 45]) * 1000,
        Event::LoseObject => {
            // The names contain a random ID, but sort by time without it.
            let mut objects: Vec<String> = world.bucket.whole.keys().cloned().collect();
            // Nothing can bring back the only record of a change of access. Markers do not sort by
            // time.
            objects.retain(|path| !path.contains("/access/") && !path.contains("/incarnations/"));
            objects.sort_by_key(|path| path.rsplit('/').next().map(str::to_owned));
            let age = world.choose(&[0, 1, 2, 3, 4]);
            let lost = objects.iter().rev().nth(age)?;
            world.bucket.whole.remove(lost);
            world.log(format!("{lost} is lost"));
        }
        Event::FillDatabase => world.fill_database(),
        Event::ChangeOptions => world.desired.snapshot_count += 1,
        Event::ChangeVersion => {
            let mut versions = VERSIONS.to_vec();
            versions.retain(|version| version.minor.abs_diff(world.desired.version.minor) == 1);
            world.desired.version = world.choose(&versions);
        }
        Event::ChangePorts => {
            world.desired.peer_port += 100;
            world.desired.client_port += world.choose(&[0, 100]);
        }
        Event::Resize if members(world).len() == 3 => world.add_node(),
        Event::Resize => {
            world.desired.nodes.pop_last();
        }
        Event::ChangeRules => {
            needs(Feature::Rbac)?;
            user.blueprint.rules += 1;
        }
        Event::ChangeLogin => {
            needs(Feature::Rbac)?;
            user.blueprint.is_password_only ^= true;
        }
        Event::ChangeBackups => user.blueprint.backups += 1,
        Event::FailOverCa => {
            needs(Feature::Standby)?;
            user.blueprint.is_standby_active ^= true;
        }
        Event::RetireCertificate => {
            needs(Feature::Client)?;
            user.blueprint.certificate += 1;
        }
        Event::Restore => restore(world, user)?,
        Event::Replace => {
            let addresses: Vec<String> = user
                .state
                .keys()
                .filter(|address| ![CA, CLUSTER].contains(&address.as_str()))
                .cloned()
                .collect();
            user.replaced = match world.choose(&["cluster", "dependent"]) {
                "cluster" => [addresses, vec![CLUSTER.to_owned()]].concat(),
                _ => vec![world.choose(&addresses)],
            };
        }
        Event::Forget => {
            let address = world.choose(&user.state.keys().cloned().collect::<Vec<_>>());
            user.state.remove(&address);
        }
        Event::LoseHost => {
            let key = expendable_host(world, user)?;
            world.assign_new_host(&key);
        }
        Event::Rebuild => {
            let key = expendable_host(world, user)?;
            world.rebuild(&key);
        }
        Event::RevertDisk => {
            let key = world.choose(&members(world));
            (world.spare_voters() > 0).then(|| world.revert_disk(&key))?;
        }
        Event::Readdress => readdress(world, user)?,
        Event::Clone => {
            let mut originals = members(world);
            originals.retain(|key| key.as_str() != STANDBY_HOST);
            let original = world.choose(&originals);
            world.add_node();
            world.copy_disk(&original, &members(world).pop().expect("the new node"));
        }
        Event::LoseQuorum => {
            world.lose_quorum();
            world.is_recovering().then_some(())?;
        }
        Event::LoseAllMembers => {
            lose_all_members(world, user)?;
            if world.choose(&["forgotten", "in-state"]) == "forgotten" {
                user.state
                    .retain(|address, _| address == CA || *address == user.blueprint.client());
            }
        }
        Event::RestoreCopy => {
            let job = world.job(&key("1"), names::CLUSTER).ok()?;
            world.back_up_a_copy(&job);
        }
        Event::LoseContact
        | Event::ReturnHosts
        | Event::FailRecovery
        | Event::ReinstallAll
        | Event::MoveBack
        | Event::ReturnCaHost
        | Event::MoveUnsaved
        | Event::AbandonRecovery
        | Event::StaleSecrets
        | Event::DisksSurvive
        | Event::Survivor
        | Event::PasteLeave
        | Event::Drain
        | Event::LongOutage
        | Event::RevertAndLose
        | Event::LoseCa
        | Event::InterruptRecovery
        | Event::FailCreation
        | Event::DiscardResults
        | Event::KillApply
        | Event::SavePlan
        | Event::StaleState
        | Event::EmptyState => unreachable!("{event} needs the whole run"),
    }
    Some(())
}

fn readdress(world: &mut World, user: &User) -> Option<()> {
    let (keys, members) = (hosts(world, user), members(world));
    let moved = match world.choose(&["one", "one", "most", "all", "copy", "swap", "survivors"]) {
        "one" => vec![world.choose(&keys)],
        "most" => members[1..].to_vec(),
        "all" => keys,
        "survivors" => {
            let lost = expendable_host(world, user)?;
            world.assign_new_host(&lost);
            members.into_iter().filter(|key| *key != lost).collect()
        }
        "copy" => {
            let key = world.choose(&members);
            (world.spare_voters() > 0).then(|| world.renew_machine_id(&key))?;
            vec![key]
        }
        _ => {
            let [first, second] = [0, 1].map(|index| world.nodes[&members[index]].address.clone());
            world.readdress(&members[0], second);
            world.readdress(&members[1], first);
            Vec::new()
        }
    };
    for key in &moved {
        let address = world.next_address();
        world.readdress(key, address);
    }
    Some(())
}

/// Requests a restore in place: of the latest point, or of a revision between two deltas.
fn restore(world: &mut World, user: &mut User) -> Option<()> {
    let mut target = latest(world)?;
    let mut windows = windows(world);
    windows.retain(|(first, last)| first < last);
    windows.sort_unstable();
    if !windows.is_empty() && world.choose(&["latest", "revision"]) == "revision" {
        let (first, last) = windows[world.choose(&(0..windows.len()).collect::<Vec<_>>())];
        target = Point { revision: i64::midpoint(first.revision + 1, last.revision), ..first };
        user.blueprint.to_revision = Some(target.revision);
    }
    user.restore_target = Some(target);
    world.request_restore("latest".to_owned());
    Some(())
}

/// Follows "All hosts are lost" in the guide to disaster recovery.
pub(super) fn lose_all_members(world: &mut World, user: &mut User) -> Option<()> {
    user.restore_target = Some(latest(world)?);
    world.note_lost_site();
    let earlier = world.lost_hosts.len();
    for key in members(world) {
        world.assign_new_host(&key);
    }
    world.lost_hosts[earlier..].iter_mut().for_each(|host| host.has_quorum = true);
    request_recovery(world, user);
    Some(())
}

pub(super) fn request_recovery(world: &mut World, user: &mut User) {
    world.member_list.clear();
    world.recovery = Recovery::Requested;
    world.desired.restore = Some(Restore { from: "latest".to_owned(), trigger: None });
    user.blueprint.gone_nodes = Some(members(world));
}
