//! Resources with unreachable hosts: what a plan reports, and what can still be stored.

use model::Value;
use tests::{
    Outcome,
    client::{Lifecycle, List, errors},
};

use crate::{
    plan::as_if_applied,
    provider::{ca, closed_port, cluster, configure, running},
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
            assert!(planned.get("status").is_unknown(), "a postcondition would stop it");
            lifecycle.apply(&config).await?;
            assert_eq!(lifecycle.stored.state.get(name), config.get(name));
        }
        // Before a removal Core plans an update.
        assert!(lifecycle.is_settled(&config).await?, "{}", lifecycle.type_name);
        lifecycle.apply(&Value::Null).await?;
        assert!(lifecycle.stored.state.is_null());
    }
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn a_query_refuses_invalid_hosts_and_fails_if_none_is_reachable() -> Outcome {
    let plugin = running().await?;
    configure(&plugin, [("port", closed_port()?)]).await?;
    let config = |hosts: &[Value]| Value::object([("hosts", Value::List(hosts.to_vec()))]);
    for type_name in ["etcd_cluster", "etcd_step_ca"] {
        let list = List::new(&plugin, type_name).await?;
        let host = Value::string("127.0.0.1");
        let valid = config(&[host.clone(), Value::unknown()]);
        assert_eq!(list.validate(&valid).await?, [""; 0]);
        for (hosts, words) in [
            (vec![], "at least one host"),
            (vec![host.clone(), Value::Null], "must not contain null"),
            (vec![Value::string("root@a")], "\"root@a\" is not a hostname"),
        ] {
            let refused = list.validate(&config(&hosts)).await?.concat();
            assert!(
                refused.starts_with(".config.hosts: Invalid hosts") && refused.contains(words),
                "{refused}"
            );
        }
        let events = list.events(&config(&[host])).await?;
        assert_eq!(events.len(), 1, "{events:?}");
        let failed = errors(&events[0].diagnostic).concat();
        assert!(failed.contains("no host is reachable: - 127.0.0.1 is unreachable"), "{failed}");
    }
    plugin.shutdown().await?;
    Ok(())
}
