//! The provider responds to every call.

use tests::{
    Outcome,
    client::{errors, every_call, read},
};

use crate::provider::{artifact, ca, ca_with_short_timeout, cluster, copy, running};

#[tokio::test]
async fn invalid_requests_return_diagnostics_instead_of_grpc_errors() -> Outcome {
    let plugin = running().await?;
    let schemas = plugin.schemas().await?;
    let resources = schemas.resource_schemas.keys();
    let mut names: Vec<_> = resources.chain(schemas.data_source_schemas.keys()).cloned().collect();
    names.extend([String::new(), "etcd_nothing".to_owned()]);
    for name in names {
        for (call, errors) in every_call(&plugin, &name).await? {
            // These requests have only a name, and Core closes whatever it has opened.
            let is_valid = schemas.ephemeral_resource_schemas.contains_key(&name)
                && (call.starts_with("renew_") || call.starts_with("close_"));
            assert_eq!(errors.is_empty(), is_valid, "{call} of {name:?}");
        }
    }
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn a_creation_that_reaches_no_host_leaves_no_object() -> Outcome {
    let plugin = running().await?;
    for ((mut lifecycle, config), words) in [
        (ca_with_short_timeout(&plugin).await?, "127.0.0.1"),
        (artifact(&plugin).await?, "127.0.0.1"),
        (copy(&plugin).await?, "no proxmox block"),
    ] {
        let planned = lifecycle.plan(&config).await?;
        let answer = lifecycle.request_apply(&config, &planned).await?;
        let errors = errors(&answer.diagnostics);
        assert!(
            errors.iter().any(|error| error.contains(words)),
            "names what was not reached: {errors:?}"
        );
        let state = read(answer.new_state.as_ref(), &lifecycle.ty)?;
        assert!(state.is_null(), "{}", lifecycle.type_name);
    }
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn a_destruction_is_refused_while_the_object_is_protected() -> Outcome {
    let plugin = running().await?;
    for (mut lifecycle, config) in [ca(&plugin).await?, cluster(&plugin).await?] {
        lifecycle.stored.state = crate::plan::as_if_applied(&lifecycle.plan(&config).await?.state);
        let refused = errors(&lifecycle.request_plan(&model::Value::Null).await?.diagnostics);
        assert!(
            refused.iter().any(|error| error.starts_with(".deletion_protection")),
            "{}: {refused:?}",
            lifecycle.type_name
        );
    }
    plugin.shutdown().await?;
    Ok(())
}
