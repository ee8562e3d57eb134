//! Resources with unreachable hosts: what a plan reports, and what can still be stored.

use tests::{
    Outcome,
    client::{Lifecycle, errors},
};
use tf_plugin::Value;

use crate::{
    plan::as_if_applied,
    provider::{ca, cluster, running},
};

/// The state after an apply and a refresh that reached no host.
async fn lose(lifecycle: &mut Lifecycle, config: &Value) -> Outcome {
    let planned = lifecycle.plan(config).await?;
    lifecycle.stored.state = as_if_applied(&planned.state);
    lifecycle.stored.private = planned.response.planned_private;
    lifecycle.stored.identity = planned.response.planned_identity;
    lifecycle.refresh().await?;
    Ok(())
}

#[tokio::test]
async fn a_fully_unreachable_cluster_does_not_plan_as_unchanged() -> Outcome {
    let plugin = running().await?;
    let (mut lifecycle, config) = cluster(&plugin).await?;
    lose(&mut lifecycle, &config).await?;
    let refused = errors(&lifecycle.request_plan(&config).await?.diagnostics);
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
    for (mut lifecycle, config) in [ca(&plugin).await?, cluster(&plugin).await?] {
        // Its CA exists by now.
        let mut config = as_if_applied(&config);
        lose(&mut lifecycle, &config).await?;
        for name in ["deletion_protection", "forget_unreachable"] {
            config.set(name, Value::Bool(name == "forget_unreachable"));
            let planned = lifecycle.plan(&config).await?.state;
            assert!(
                planned.get("status").is_unknown(),
                "a postcondition would stop it"
            );
            lifecycle.apply(&config).await?;
            assert_eq!(lifecycle.stored.state.get(name), config.get(name));
        }
        // Before a removal Core plans an update.
        assert!(
            lifecycle.is_settled(&config).await?,
            "{}",
            lifecycle.type_name
        );
        lifecycle.apply(&Value::Null).await?;
        assert!(lifecycle.stored.state.is_null());
    }
    plugin.shutdown().await?;
    Ok(())
}
