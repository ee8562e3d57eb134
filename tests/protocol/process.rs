//! Startup and shutdown of the provider process.

use model::{Type, Value};
use rustix::process::Signal;
use tests::{
    Outcome,
    client::{COOKIE, ClientCertificate, Failure, Plugin, Trust},
};
use tf_plugin::{tfplugin5 as wire, tfplugin5::provider_client::ProviderClient};
use tokio::{
    net::{TcpListener, TcpStream},
    task::JoinHandle,
};

use crate::provider::{configure, nodes, running, start};

#[tokio::test]
async fn without_the_cookie_prints_an_explanation_to_stderr() -> Outcome {
    let wrong = start(Trust::Mutual)?.env(COOKIE.0, "something else");
    for start in [start(Trust::Mutual)?.without(COOKIE.0), wrong] {
        let output = start.output().await?;
        assert_eq!(output.status.code(), Some(1), "{output:?}");
        assert!(output.stdout.is_empty(), "{output:?}");
        let printed = String::from_utf8_lossy(&output.stderr);
        assert!(printed.contains("required_providers"), "{printed}");
    }
    Ok(())
}

#[tokio::test]
async fn it_serves_with_and_without_tls() -> Outcome {
    for trust in [Trust::Mutual, Trust::Plaintext] {
        let plugin = start(trust)?.plugin().await?;
        assert_eq!(plugin.line()?.certificate.is_some(), trust == Trust::Mutual);
        configure(&plugin, []).await?;
        plugin.shutdown().await?;
    }
    Ok(())
}

#[tokio::test]
async fn accepts_only_the_callers_certificate() -> Outcome {
    let plugin = running().await?;
    let untrusted = ClientCertificate::new()?;
    for client in [None, Some(&untrusted)] {
        if let Ok(channel) = Plugin::channel(&plugin.line()?, client).await {
            let request = wire::get_provider_schema::Request {};
            assert!(ProviderClient::new(channel).get_schema(request).await.is_err());
        }
    }
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn exits_with_core_and_cleans_up() -> Outcome {
    for is_requested in [true, false] {
        let mut plugin = running().await?;
        plugin.signal(Signal::INT)?;
        plugin.schemas().await?;
        if is_requested {
            plugin.request_shutdown().await?;
        } else {
            plugin.disconnect();
        }
        let ended = plugin.ended().await?;
        assert!(ended.status.success(), "{ended:#?}");
        assert_eq!(ended.stdout, "", "standard output is for the first line only");
        assert_eq!(ended.left, Vec::<String>::new(), "no socket and nothing else");
    }
    Ok(())
}

/// A host that accepts a connection and never responds, and an apply that waits an hour for it.
struct Waiting {
    plugin: Plugin,
    apply: JoinHandle<Result<(Type, wire::apply_resource_change::Response), String>>,
    _host: (TcpListener, TcpStream),
}

async fn waiting() -> Result<Waiting, Failure> {
    let host = TcpListener::bind("127.0.0.1:0").await?;
    let port = Value::integer(host.local_addr()?.port());
    let plugin = start(Trust::Mutual)?.plugin().await?;
    let (mut lifecycle, mut config) = crate::provider::ca(&plugin).await?;
    let planned = lifecycle.plan(&config).await?;
    configure(&plugin, [("connect_timeout", Value::string("1h"))]).await?;
    config.set(
        "nodes",
        nodes([
            ("host", Value::string("127.0.0.1")),
            ("port", port),
            ("address", Value::string("10.0.1.10")),
        ]),
    );
    let mut planned = planned;
    planned.state.set("nodes", config.get("nodes").clone());
    planned.response.planned_state = Some(tests::client::write(&planned.state, &lifecycle.ty));
    let apply = tokio::spawn(async move {
        let response = lifecycle.request_apply(&config, &planned).await;
        response.map_err(|error| error.to_string()).map(|response| (lifecycle.ty, response))
    });
    let (connection, _) = tokio::time::timeout(tests::client::DEADLINE, host.accept()).await??;
    Ok(Waiting { plugin, apply, _host: (host, connection) })
}

#[tokio::test]
async fn stop_interrupts_an_apply_that_waits_for_an_unresponsive_host() -> Outcome {
    let Waiting { plugin, apply, _host } = waiting().await?;
    plugin.calls()?.stop(wire::stop::Request {}).await?;
    let (ty, response) = tokio::time::timeout(tests::client::DEADLINE, apply).await???;
    assert_eq!(tests::client::errors(&response.diagnostics).len(), 1, "{response:?}");
    let state = tests::client::read(response.new_state.as_ref(), &ty)?;
    assert!(state.is_null(), "nothing was made");
    plugin.shutdown().await?;
    Ok(())
}

/// After the second Ctrl-C, Core sends only this, and kills the provider after 2 s.
#[tokio::test]
async fn shutdown_exits_during_an_apply() -> Outcome {
    let Waiting { plugin, _host, .. } = waiting().await?;
    let ended = plugin.shutdown().await?;
    assert!(ended.status.success(), "{ended:#?}");
    assert_eq!(ended.left, Vec::<String>::new());
    Ok(())
}
