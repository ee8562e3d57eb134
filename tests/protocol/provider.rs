//! Starts the built provider, and builds sample configurations for it.

use std::{
    net::TcpListener,
    path::{Path, PathBuf},
};

use model::{Type, Value};
use tests::client::{
    Failure, Lifecycle, Plugin, Start, Trust, block_type, configuration, errors, write,
};
use tf_plugin::tfplugin5 as wire;

/// The variable that holds the path of the provider binary.
const PATH: &str = "ETCD_PROVIDER_PATH";

pub(crate) fn program() -> Result<PathBuf, Failure> {
    let path = std::env::var_os(PATH)
        .ok_or_else(|| format!("{PATH} is not set to the provider binary"))?;
    Ok(path.into())
}

/// The provider with its own home directory, not started yet.
pub(crate) fn start(trust: Trust) -> Result<Start, Failure> {
    let start = Start::new(&program()?, trust)?;
    let home = start.temporary().to_owned();
    Ok(start.env("HOME", &home).env("XDG_CACHE_HOME", home.join("cache")).without("SSH_AUTH_SOCK"))
}

/// A running provider without SSH keys or known hosts.
pub(crate) async fn running() -> Result<Plugin, Failure> {
    trusting("v0").await
}

/// A running provider that trusts the lab builds which the states of a release refer to.
pub(crate) async fn trusting(release: &str) -> Result<Plugin, Failure> {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures");
    let builds = fixtures.join(format!("SHA256SUMS-{release}"));
    let start = start(Trust::Mutual)?.env("ETCD_DOWNLOAD_SHA256SUMS", builds);
    let plugin = start.plugin().await?;
    configure(&plugin, []).await?;
    Ok(plugin)
}

/// Configures it with an `ssh` block.
pub(crate) async fn configure<const N: usize>(
    plugin: &Plugin,
    ssh: [(&str, Value); N],
) -> Result<(), Failure> {
    let schema = plugin.schemas().await?.provider.and_then(|schema| schema.block);
    let schema = schema.ok_or("the provider has a schema")?;
    let nested = schema.block_types.iter().find(|nested| nested.type_name == "ssh");
    let nested = nested.and_then(|nested| nested.block.as_ref()).ok_or("it has an ssh block")?;
    let config = configuration(&schema, [("ssh", configuration(nested, ssh))]);
    let request = wire::configure::Request {
        terraform_version: "1.13.0".to_owned(),
        config: Some(write(&config, &block_type(&schema)?)),
        client_capabilities: None,
    };
    let answer = plugin.calls()?.configure(request).await?.into_inner();
    match errors(&answer.diagnostics)[..] {
        [] => Ok(()),
        ref errors => Err(errors.join("\n").into()),
    }
}

/// A `nodes` attribute with one node.
pub(crate) fn nodes<const N: usize>(members: [(&str, Value); N]) -> Value {
    let ty = |value: &Value| match value {
        Value::Number(_) => Type::Number,
        _ => Type::String,
    };
    let types = Type::Object(model::Object {
        members: members.iter().map(|(name, value)| ((*name).to_owned(), ty(value))).collect(),
        optional: Vec::new(),
    });
    let value = Value::object([("1", Value::object(members))]);
    Value::Dynamic(Box::new((Type::object([("1", types)]), value)))
}

/// A closed local port.
pub(crate) fn closed_port() -> Result<Value, Failure> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    Ok(Value::integer(listener.local_addr()?.port()))
}

/// Like [`ca`], for tests that apply: a creation waits for its hosts until `timeouts.create`.
pub(crate) async fn ca_with_short_timeout(plugin: &Plugin) -> Result<(Lifecycle, Value), Failure> {
    let (lifecycle, mut config) = ca(plugin).await?;
    let timeouts = Value::object([
        ("create", Value::string("3s")),
        ("read", Value::Null),
        ("update", Value::Null),
        ("delete", Value::Null),
    ]);
    config.set("timeouts", timeouts);
    Ok((lifecycle, config))
}

/// A CA on a host that refuses connections.
pub(crate) async fn ca(plugin: &Plugin) -> Result<(Lifecycle, Value), Failure> {
    let lifecycle = Lifecycle::new(plugin, "etcd_step_ca").await?;
    let node = [
        ("host", Value::string("127.0.0.1")),
        ("port", closed_port()?),
        ("address", Value::string("10.0.1.10")),
    ];
    let config = lifecycle.config([
        ("name", Value::string("main")),
        ("nodes", nodes(node)),
        ("active_node", Value::string("1")),
    ]);
    Ok((lifecycle, config))
}

/// An artifact of a factory that refuses connections.
pub(crate) async fn artifact(plugin: &Plugin) -> Result<(Lifecycle, Value), Failure> {
    let lifecycle = Lifecycle::new(plugin, "talos_artifact").await?;
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let factory = format!("http://{}", listener.local_addr()?);
    let config = lifecycle.config([
        ("talos_version", Value::string("v1.11.5")),
        ("kubernetes_version", Value::string("1.31.4")),
        ("factory_url", Value::string(factory)),
        ("proxmox", Value::List(vec![storage()])),
    ]);
    Ok((lifecycle, config))
}

/// A copy of that artifact as if it had been created.
pub(crate) async fn copy(plugin: &Plugin) -> Result<(Lifecycle, Value), Failure> {
    let (mut artifact, config) = artifact(plugin).await?;
    let applied = crate::plan::as_if_applied(&artifact.plan(&config).await?.state);
    let mut image = applied.get("image").clone();
    let sha256 = "ab".repeat(32);
    let installer = format!("127.0.0.1/installer@sha256:{sha256}");
    image.set("installer_image_digest", Value::string(installer));
    image.set("sha256", Value::string(sha256));
    image.set("size_bytes", Value::integer(1 << 20));
    let lifecycle = Lifecycle::new(plugin, "talos_artifact_copy").await?;
    let config = lifecycle.config([("source", image), ("proxmox", Value::List(vec![storage()]))]);
    Ok((lifecycle, config))
}

/// A storage of a Proxmox cluster for which the provider has no configuration.
fn storage() -> Value {
    Value::object([
        ("storage", Value::string("resources")),
        ("nodes", Value::strings(["pve01".to_owned()])),
        ("transfer", Value::Null),
    ])
}

/// One of each resource that connects to a service, with every service unreachable.
pub(crate) async fn each(plugin: &Plugin) -> Result<[(Lifecycle, Value); 4], Failure> {
    Ok([ca(plugin).await?, cluster(plugin).await?, artifact(plugin).await?, copy(plugin).await?])
}

/// A cluster on a host that refuses connections, with certificates of a CA that is only planned.
pub(crate) async fn cluster(plugin: &Plugin) -> Result<(Lifecycle, Value), Failure> {
    let (mut ca, mut config) = ca(plugin).await?;
    // A unique name and port, because a run refuses duplicates on one host.
    config.set("name", Value::string("issuing"));
    config.set("port", Value::integer(9100_u16));
    let issuer = ca.plan(&config).await?.state.get("issuer").clone();
    let lifecycle = Lifecycle::new(plugin, "etcd_cluster").await?;
    let node = [
        ("host", Value::string("127.0.0.1")),
        ("port", closed_port()?),
        ("address", Value::string("10.0.1.10")),
    ];
    let config = lifecycle.config([
        ("name", Value::string("k8s")),
        ("issuer", issuer),
        ("nodes", nodes(node)),
    ]);
    Ok((lifecycle, config))
}
