//! Resources with unreachable hosts: what a plan reports, and what can still be stored.

use tests::{
    Outcome,
    client::{Life, errors},
};
use tf_plugin::Value;

use crate::{
    plan::pretend_made,
    provider::{ca, cluster, running},
};

/// As after an apply, and a refresh that saw nothing.
async fn lose(life: &mut Life, config: &Value) -> Outcome {
    let planned = life.plan(config).await?;
    life.stored.state = pretend_made(&planned.state);
    life.stored.private = planned.response.planned_private;
    life.stored.identity = planned.response.planned_identity;
    life.refresh().await?;
    Ok(())
}

#[tokio::test]
async fn a_fully_unreachable_cluster_does_not_plan_as_unchanged() -> Outcome {
    let plugin = running().await?;
    let (mut life, config) = cluster(&plugin).await?;
    lose(&mut life, &config).await?;
    let refused = errors(&life.ask_plan(&config).await?.diagnostics);
    assert!(
        refused.len() == 1 && refused[0].contains("No host of cluster k8s could be observed"),
        "{refused:?}"
    );
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn settings_are_stored_without_hosts_and_allow_destroy() -> Outcome {
    let plugin = running().await?;
    for (mut life, config) in [ca(&plugin).await?, cluster(&plugin).await?] {
        // Its CA exists by now.
        let mut config = pretend_made(&config);
        lose(&mut life, &config).await?;
        for name in ["deletion_protection", "forget_unreachable"] {
            config.set(name, Value::Bool(name == "forget_unreachable"));
            let planned = life.plan(&config).await?.state;
            assert!(
                planned.get("status").is_unknown(),
                "a postcondition would stop it"
            );
            life.apply(&config).await?;
            assert_eq!(life.stored.state.get(name), config.get(name));
        }
        // Before a removal Core plans an update.
        assert!(life.is_settled(&config).await?, "{}", life.type_name);
        life.apply(&Value::Null).await?;
        assert!(life.stored.state.is_null());
    }
    plugin.shutdown().await?;
    Ok(())
}
