//! What Core does besides planning and applying: it discards results, defers values, and ignores
//! changes.

use model::Value;
use property::assert_error;
use serde_json::{Value as Json, json};

use super::{
    blueprint::{Blueprint, CA, CA_HOST, CLIENT_HOST, CLUSTER, STANDBY_HOST, key},
    run::SETTLE,
    script::Feature,
    workspace::run,
};
use crate::{
    cli::values::{UNKNOWN, dynamic},
    model::{
        config::Node,
        fault::Fault,
        world::{Shared, locked},
    },
};

#[test]
fn an_unsaved_ca_is_resumed_until_a_finished_cluster_uses_it() {
    run(async |mut workspace| {
        let whole = workspace.configuration.clone();
        workspace.configuration.retain(|address, _| address == CA);
        workspace.apply_unsaved().await;
        workspace.configuration = whole;
        workspace.apply_unsaved().await;
        workspace.expect_refusal("import {").await;
    });
}

#[test]
fn a_standby_that_missed_an_unsaved_move_does_not_hide_it() {
    run(async |mut workspace| {
        // It sorts before the active node, so it is asked first.
        let standby = key("a");
        locked(&workspace.world).assign_new_host(&standby);
        let render = |world: &Shared, omits_machines| {
            let world = locked(world);
            let blueprint = Blueprint { omits_machines, ..Blueprint::default() };
            let mut configuration = blueprint.render(&world);
            let host = world.nodes[&standby].host.clone();
            configuration.get_mut(CA).expect("a CA")["nodes"]["a"] = json!({ "host": host });
            configuration
        };
        workspace.configuration = render(&workspace.world, true);
        workspace.apply().await.expect("a creation");
        let old_cluster = workspace.cluster().clone();
        let mut old_state = workspace.state.clone();
        let old_copy = locked(&workspace.world).host(&standby).ca.clone();
        {
            let mut world = locked(&workspace.world);
            let keys = ["1", "2", "3"].map(key).into_iter();
            let nodes = keys.map(|key| (key, Node::at(world.next_address()))).collect();
            world.move_nodes(&nodes);
        }
        workspace.configuration = render(&workspace.world, false);
        workspace.apply().await.expect("a move");

        locked(&workspace.world).host(&standby).ca = old_copy;
        old_state.extend(workspace.state.remove_entry(CA));
        workspace.state = old_state;
        *workspace.cluster() = old_cluster;
        workspace.expect_refusal("has moved to hosts that are not in this state").await;
    });
}

#[test]
fn only_the_state_with_the_same_name_resumes_all_unsaved_creations() {
    run(async |mut workspace| {
        workspace.cli.state_name = Some("production");
        workspace.apply_unsaved().await;
        for other in [None, Some("staging")] {
            workspace.cli.state_name = other;
            workspace.expect_refusal("already exists").await;
        }
        workspace.cli.state_name = Some("production");
        workspace.apply().await.expect("a resumed apply");
        workspace.expect_no_change().await;

        // That refresh has found them in a state.
        workspace.state.clear();
        workspace.expect_refusal("already exists").await;
    });
}

#[test]
fn an_unsaved_change_can_be_reverted_unless_that_could_lose_something() {
    run(async |mut workspace| {
        workspace.set_snapshot_count(10_000);
        workspace.apply().await.expect("a creation");
        workspace.set_snapshot_count(20_000);
        workspace.apply_unsaved().await;

        workspace.set_snapshot_count(10_000);
        workspace.cluster()["quota_backend_bytes"] = (1 << 30).into();
        workspace.expect_refusal("-target=ADDRESS").await;
        workspace.cluster()["quota_backend_bytes"] = Json::Null;
        let plan = workspace.apply().await.expect("a revert");
        assert!(plan.contains("reverts an apply") && plan.contains("restart"), "{plan}");
        workspace.expect_no_change().await;
    });
}

#[test]
fn a_state_that_is_behind_catches_up_with_ignore_changes() {
    run(async |mut workspace| {
        workspace.apply().await.expect("a creation");
        workspace.cli.ignored = Some(("quota_backend_bytes", Value::integer(1 << 30)));
        workspace.set_snapshot_count(20_000);
        workspace.apply_unsaved().await;
        let plan = workspace.apply().await.expect("it catches up");
        assert!(!plan.contains("reverts an apply"), "{plan}");
        workspace.expect_no_change().await;
    });
}

#[test]
fn a_mistyped_address_is_refused_but_can_be_corrected_in_a_state() {
    run(async |mut workspace| {
        workspace.apply().await.expect("a creation");
        workspace.cluster()["server_sans"] = json!(["192.0.2.300"]);
        workspace.expect_refusal("0 to 255").await;

        // As 0.4.0 has stored it.
        let stored = &mut workspace.state.get_mut(CLUSTER).expect("a cluster").values;
        stored.set("server_sans", Value::strings(["192.0.2.300"]));
        workspace.expect_refusal("0 to 255").await;
        workspace.cluster()["server_sans"] = json!(["192.0.2.30"]);
        workspace.apply().await.expect("the correction");
    });
}

/// Every form of `nodes` in the state, with every form and every unknown part in the plan.
#[test]
fn plan_and_apply_agree_for_any_form_and_any_unknown_part_of_nodes() {
    // As a literal, from a module with optional attributes, and from JSON with empty values.
    let forms = [json!({}), json!({ "user": null, "port": null }), json!({ "server_sans": [] })];
    let parts = ["", "/1", "/1/host", "/1/machine", "/1/user", "/2/host_key", "/3/server_sans"];
    run(async |mut workspace| {
        workspace.apply().await.expect("a creation");
        let literal = workspace.cluster()["nodes"].clone();
        let written = |form: &Json| {
            let mut nodes = literal.clone();
            for node in nodes.as_object_mut().expect("nodes").values_mut() {
                let members = form.as_object().expect("a form").clone();
                node.as_object_mut().expect("a node").extend(members);
            }
            nodes
        };
        let mut applied = 0;
        for (stored, form) in forms.iter().flat_map(|one| forms.iter().map(move |two| (one, two))) {
            workspace.cluster()["nodes"] = written(stored);
            let values = &mut workspace.state.get_mut(CLUSTER).expect("a cluster").values;
            values.set("nodes", dynamic(&written(stored)));
            workspace.cluster()["nodes"] = written(form);
            workspace.expect_no_change().await;
            // Core also repeats a plan without changes if only the sensitivity of a value differs.
            let mut plan = workspace
                .cli
                .plan(&workspace.configuration, &workspace.state, &[])
                .await
                .expect("a plan");
            plan.changes.insert(CLUSTER.to_owned(), plan.refreshed[CLUSTER].values.clone());
            assert_eq!(workspace.cli.apply(&plan, &mut workspace.state, None).await, Ok(()));
            for part in parts {
                let mut deferred = workspace.configuration.clone();
                let nodes = &mut deferred.get_mut(CLUSTER).expect("a cluster")["nodes"];
                let Some(value) = nodes.pointer_mut(part) else { continue };
                *value = UNKNOWN.into();
                let mut state = workspace.state.clone();
                match workspace.cli.plan(&deferred, &state, &[]).await {
                    Ok(plan) => {
                        let plan = plan.with_known(&workspace.configuration);
                        let outcome = workspace.cli.apply(&plan, &mut state, None).await;
                        assert_eq!(outcome, Ok(()), "{stored} {form} {part}");
                        applied += 1;
                    }
                    // All machines could be replaced.
                    Err(error) => assert!(
                        part.is_empty() && format!("{error:?}").contains("nodes is known only"),
                        "{part}: {error:?}"
                    ),
                }
            }
        }
        assert!(applied >= 30, "{applied}");
    });
}

#[test]
fn a_dead_host_blocks_only_what_would_cost_the_quorum() {
    run(async |mut workspace| {
        let features = [Feature::Standby, Feature::Rbac].into();
        let mut blueprint = Blueprint {
            features,
            is_standby_active: true,
            backs_up_ca: true,
            ..Blueprint::default()
        };
        workspace.configuration = blueprint.render(&locked(&workspace.world));
        workspace.apply().await.expect("a creation");
        locked(&workspace.world).cause(Fault::PowerOff, &key(STANDBY_HOST));
        tokio::time::sleep(SETTLE).await;

        (blueprint.is_standby_active, blueprint.rules) = (false, 1);
        workspace.configuration = blueprint.render(&locked(&workspace.world));
        workspace.apply().await.expect("a failover and a change of users");
        workspace.expect_no_change().await;

        workspace.cluster()["restart_trigger"] = "now".into();
        assert_error(workspace.apply().await.map_err(|error| format!("{error:?}")), "quorum");

        locked(&workspace.world).assign_new_host(&key(STANDBY_HOST));
        workspace.configuration = blueprint.render(&locked(&workspace.world));
        workspace.apply().await.expect("a replacement");
        workspace.expect_no_change().await;
        assert_eq!(locked(&workspace.world).violation, None);
    });
}

/// As if the same apply created the machine, at an address that the plan already knows.
#[test]
fn plan_and_apply_agree_if_a_new_host_boots_in_between() {
    run(async |mut workspace| {
        let features = [Feature::Standby, Feature::Client].into();
        let blueprint = Blueprint {
            features,
            backs_up_ca: true,
            forgets_unreachable: true,
            ..Blueprint::default()
        };
        locked(&workspace.world).assign_new_host(&key(CLIENT_HOST));
        workspace.configuration = blueprint.render(&locked(&workspace.world));
        workspace.apply().await.expect("a creation");
        for host in [CLIENT_HOST, "2", STANDBY_HOST, CA_HOST] {
            {
                let mut world = locked(&workspace.world);
                world.assign_new_host(&key(host));
                world.cause(Fault::PowerOff, &key(host));
                workspace.configuration = blueprint.render(&world);
            }
            tokio::time::sleep(SETTLE).await;
            let plan = workspace.cli.plan(&workspace.configuration, &workspace.state, &[]).await;
            let plan = plan.expect("a plan");
            locked(&workspace.world).heal();
            let outcome = workspace.cli.apply(&plan, &mut workspace.state, None).await;
            assert_eq!(outcome, Ok(()), "{host}");
            tokio::time::sleep(SETTLE).await;
            workspace.expect_no_change().await;
        }
    });
}
