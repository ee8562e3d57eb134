//! Wrong records, broken links, lost zones, and addresses for clients.

use std::time::Duration;

use tokio::time::sleep;

use super::{
    blueprint::{Blueprint, CLUSTER, key},
    run::SETTLE,
    workspace::{Workspace, run},
};
use crate::{
    cli::process::ApplyError,
    model::{
        config::Node,
        world::{World, locked},
    },
};

const MEMBERS: [&str; 3] = ["1", "2", "3"];

impl Workspace {
    /// Changes the world, and the configuration with it.
    fn edit(&mut self, change: impl FnOnce(&mut World)) {
        let mut world = locked(&self.world);
        change(&mut world);
        let blueprint = Blueprint { omits_machines: true, ..Blueprint::default() };
        self.configuration = blueprint.render(&world);
    }

    fn member_ids(&self) -> Vec<u64> {
        locked(&self.world).member_list.iter().map(|member| member.id).collect()
    }

    async fn expect_converged(&self) {
        self.expect_no_change().await;
        let world = locked(&self.world);
        assert_eq!((&world.violation, world.voting().len()), (&None, 3));
    }
}

/// Points the name of a node at the host of another, or at its own.
fn point(world: &mut World, name: &str, host: &str) {
    let address = world.nodes[&key(host)].address.clone();
    world.topology.records.insert(format!("etcd-{name}.example"), address);
}

fn move_nodes(world: &mut World, keys: &[&str]) {
    let mut nodes = world.desired.nodes.clone();
    let moved = keys.iter().map(|node| (key(node), Node::at(world.next_address()))).collect();
    world.move_nodes(&moved);
    nodes.extend(moved);
    world.desired.nodes = nodes;
}

async fn create_with_names(workspace: &mut Workspace) {
    workspace.edit(|world| {
        for node in MEMBERS {
            point(world, node, node);
        }
    });
    workspace.apply().await.expect("a creation");
}

#[test]
fn a_stale_record_keeps_a_healthy_member_and_delays_only_the_join_of_a_dead_one() {
    for is_dead in [false, true] {
        run(async |mut workspace| {
            create_with_names(&mut workspace).await;
            let before = workspace.member_ids();
            workspace.edit(|world| {
                if is_dead { world.assign_new_host(&key("3")) } else { move_nodes(world, &["3"]) }
            });
            sleep(SETTLE).await;
            let Err(ApplyError::Refused(error)) = workspace.apply().await else {
                panic!("it is applied")
            };
            assert!(
                error.contains("etcd-3.example resolves to 10.0.1.13 (the former host"),
                "{error}"
            );
            assert_eq!(workspace.member_ids(), before[..if is_dead { 2 } else { 3 }]);
            workspace.edit(|world| point(world, "3", "3"));
            workspace.apply().await.expect("a move");
            assert!(!workspace.member_ids().contains(&before[2]));
            workspace.expect_converged().await;
        });
    }
}

#[test]
fn a_record_may_change_between_the_plan_and_the_apply() {
    run(async |mut workspace| {
        create_with_names(&mut workspace).await;
        workspace.edit(|world| move_nodes(world, &["3"]));
        let plan = workspace
            .cli
            .plan(&workspace.configuration, &workspace.state, &[])
            .await
            .expect("a plan");
        assert!(plan.text(CLUSTER).contains("still leads to its former host"));
        workspace.edit(|world| point(world, "3", "3"));
        assert_eq!(workspace.cli.apply(&plan, &mut workspace.state, None).await, Ok(()));
        workspace.expect_converged().await;
        workspace.edit(|world| move_nodes(world, &["1", "2"]));
        workspace.expect_refusal("move one in each apply").await;
    });
}

#[test]
fn doctor_names_a_record_that_leads_elsewhere() {
    run(async |mut workspace| {
        create_with_names(&mut workspace).await;
        for (host, what) in [("2", "the host of node 2"), ("ca", "its member does not answer")] {
            workspace.edit(|world| point(world, "3", host));
            let report = workspace.cli.doctor(&workspace.state, None).await;
            assert!(
                report.contains("etcd-3.example resolves to") && report.contains(what),
                "{report}"
            );
            workspace.expect_no_change().await;
        }
    });
}

#[test]
fn a_broken_link_costs_the_fault_tolerance() {
    run(async |mut workspace| {
        workspace.apply().await.expect("a creation");
        let leads = |node: &&str| {
            let world = locked(&workspace.world);
            world.process(&key(node)).map(|process| process.member_id) == world.leader
        };
        let (leader, followers): (Vec<&str>, Vec<&str>) = MEMBERS.into_iter().partition(leads);
        locked(&workspace.world)
            .topology
            .broken_links
            .insert([followers[0], followers[1]].map(key));
        let plan = workspace
            .cli
            .plan(&workspace.configuration, &workspace.state, &[])
            .await
            .expect("a plan");
        assert!(plan.is_empty() && plan.text(CLUSTER).contains("the fault tolerance is 0"));
        let mut world = locked(&workspace.world);
        world.power_off(&key(leader[0]));
        assert!(!world.has_quorum());
    });
}

#[test]
fn a_plan_warns_once_about_exactly_those_zones_whose_loss_costs_the_quorum() {
    run(async |mut workspace| {
        workspace.edit(|_| {});
        workspace.apply().await.expect("a creation");
        let started = |workspace: &Workspace| {
            let world = locked(&workspace.world);
            MEMBERS.map(|node| world.process(&key(node)).map(|process| process.since_ms))
        };
        let before = started(&workspace);
        for zones in [["a", "a", "a"], ["a", "a", "b"], ["a", "b", "c"], ["a", "b", "b"]] {
            workspace.edit(|world| {
                world.topology.zones =
                    MEMBERS.map(key).into_iter().zip(zones.map(str::to_owned)).collect();
            });
            let plan = workspace.apply().await.expect("new zones");
            for zone in zones {
                let mut after = locked(&workspace.world).clone();
                after.lose_zone(zone);
                let is_named =
                    plan.contains(&format!("The loss of zone {zone} would cost the quorum"));
                assert_eq!(is_named, !after.has_quorum(), "{zone} of {zones:?}: {plan}");
            }
            let next = workspace.apply().await.expect("no change");
            assert!(!next.contains("zone"), "{next}");
        }
        assert_eq!(started(&workspace), before);
    });
}

#[test]
fn a_killed_change_of_client_addresses_is_completed_or_reverted() {
    let place = |world: &mut World, has_own: bool| {
        for node in world.desired.nodes.values_mut() {
            node.client_address = has_own.then(|| node.addresses()[1].clone());
        }
        world.nodes.extend(world.desired.nodes.clone());
    };
    run(async |mut workspace| {
        workspace.apply().await.expect("a creation");
        let (members, mut has_own) = (workspace.member_ids(), false);
        for round in 0..24_u64 {
            workspace.edit(|world| place(world, !has_own));
            let plan = workspace
                .cli
                .plan(&workspace.configuration, &workspace.state, &[])
                .await
                .expect("a plan");
            assert!(plan.text(CLUSTER).contains("client endpoints of cluster k8s will change"));
            let kill_after = Duration::from_millis(1000 + round * 1300);
            let _ = workspace.cli.apply(&plan, &mut workspace.state, Some(kill_after)).await;
            sleep(SETTLE).await;
            has_own ^= round % 3 != 0;
            workspace.edit(|world| place(world, has_own));
            workspace.apply().await.unwrap_or_else(|error| panic!("round {round}: {error:?}"));
            workspace.expect_converged().await;
            let world = locked(&workspace.world);
            for (key, node) in &world.desired.nodes {
                let listeners =
                    &world.process(key).expect("a member").options["listen-client-urls"];
                assert!(listeners.contains(&node.addresses()[usize::from(has_own)]), "{listeners}");
            }
        }
        assert_eq!(workspace.member_ids(), members);
    });
}
