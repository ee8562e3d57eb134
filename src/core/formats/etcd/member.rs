//! A member on its host: its directory, its owner in the ledger, and its configuration file.

use std::path::Path;

use crate::{etcd::configuration::Configuration, name::Name, pki::role::server_name};

/// The default `data_dir`, and the parent of a cluster's other files of value, such as snapshots.
pub const HOME: &str = "/var/lib/etcd-members";

/// Where packages and kubeadm keep etcd's data, and which they delete when they are removed. It is
/// the `data_dir` of a cluster whose state has none.
pub const CONVENTIONAL_HOME: &str = "/var/lib/etcd";

/// The directory for a cluster's other files of value. It is the conventional one only if the data
/// is there too.
pub fn home_of(data: &str) -> &'static str {
    if Path::new(data).starts_with(CONVENTIONAL_HOME) { CONVENTIONAL_HOME } else { HOME }
}

/// The database, relative to a data directory.
pub const DATABASE: &str = "member/snap/db";

/// The cluster's owner name in the ledger.
pub fn owner(cluster: &Name) -> String {
    format!("etcd_cluster/{cluster}")
}

/// Whether a running unit may have read a file's current content. One that is still starting has
/// no `active_since_ms`, and systemd reports whole seconds.
pub fn may_have_read(active_since_ms: i64, modified_ms: i64) -> bool {
    active_since_ms == 0 || active_since_ms / 1000 >= modified_ms / 1000
}

/// The cluster that an owner name in the ledger stands for, if any.
pub fn cluster_of(owner: &str) -> Option<Name> {
    Name::parse(owner.strip_prefix("etcd_cluster/")?).ok()
}

/// The transient unit that runs while a host is drained.
pub const DRAIN_UNIT: &str = "etcd-node-drain.service";

/// The drop-in below `/run` that keeps a drained member from starting.
pub const DRAIN_DROP_IN: &str = "zz-etcd-node-drain.conf";

/// The helper that timers and operators run. It is not on the `PATH`.
pub const TIMER_HELPER: &str = "/opt/etcd-node/current/etcd-node";

/// The `call` of a line in the audit log that is a step of an apply, in the plan's words.
pub const STEP_CALL: &str = "Step";

/// The end of the path of a member's configuration file.
pub const CONFIGURATION_SUFFIX: &str = "-conf.yaml";

/// A member's data directory. While another tool runs the member, only the cluster's manifest in
/// the ledger names it.
pub fn data_directory(manifest: &str, configuration: &str) -> Option<String> {
    let manifest: serde_json::Value = serde_json::from_str(manifest).unwrap_or_default();
    let configured = || Configuration::parse(configuration).get("data-dir");
    manifest["origin"]["data"].as_str().or_else(configured).map(str::to_owned)
}

/// Whether the cluster's manifest in a host's ledger describes a takeover that has not converged.
pub fn is_run_by_another_tool(manifest: &str) -> bool {
    let manifest: serde_json::Value = serde_json::from_str(manifest).unwrap_or_default();
    !manifest["origin"].is_null()
}

/// The incarnation of the cluster, according to its manifest in a host's ledger.
pub fn incarnation(manifest: &str) -> u32 {
    let manifest: serde_json::Value = serde_json::from_str(manifest).unwrap_or_default();
    manifest["incarnation"].as_u64().and_then(|number| number.try_into().ok()).unwrap_or(1)
}

/// The end of the path of a member's token key, which is beside its client key.
pub const TOKEN_KEY_SUFFIX: &str = "-token.pem";

/// The path of the token key that belongs to a member's client key.
pub fn token_key_beside(client_key: &str) -> Option<String> {
    let stem = client_key.strip_suffix("-client.key")?;
    Some(format!("{stem}{TOKEN_KEY_SUFFIX}"))
}

/// The same configuration, except that clients always need a certificate of the cluster.
pub fn requiring_certificates(configuration: &str) -> String {
    let options = Configuration::parse(configuration);
    if !options.is_password_only() {
        return configuration.to_owned();
    }
    let copied = ["trusted-ca-file", "allowed-hostname"].map(|name| {
        let value = options.literals.get(&format!("peer-transport-security.{name}"));
        value.map_or_else(String::new, |value| {
            let value = value.replace(".peer.etcd.internal", ".client.etcd.internal");
            format!("\n  {name}: {value}")
        })
    });
    let required = format!("client-cert-auth: true{}", copied.concat());
    configuration.replace("client-cert-auth: false", &required)
}

/// How to connect to a member from its own host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LocalConnection {
    /// The member's name.
    pub member: String,
    pub cluster: Name,
    /// The local client URL.
    pub endpoint: String,
    pub ca_path: String,
    /// The path of the host's client certificate and key, without the extension.
    pub client_stem: String,
    /// A name that only this cluster's members have in their certificates.
    pub server_name: String,
}

/// The URL at which a member serves clients on its own host. The provider writes it last, or writes
/// a wildcard that includes it.
pub fn local_endpoint(options: &Configuration<'_>) -> Option<String> {
    let url = options.get("listen-client-urls")?.split(',').next_back()?;
    Some(url.replace("//0.0.0.0:", "//127.0.0.1:").replace("//[::]:", "//[::1]:"))
}

/// Reads the connection settings from a configuration file that the provider wrote.
pub fn placed(configuration: &str) -> Option<LocalConnection> {
    let options = Configuration::parse(configuration);
    let member = options.get("name")?.to_owned();
    let (cluster, _) = member.strip_prefix("etcd-")?.rsplit_once('-')?;
    let certificate = options.client("cert-file")?;
    // With the HTTP gateway, only the peer port has the cluster's name and its plain roots.
    let peer_name = options.peer("allowed-hostname")?.trim_matches(['"', '[', ']']);
    let client_name = peer_name.replace(".peer.etcd.internal", ".client.etcd.internal");
    Some(LocalConnection {
        cluster: Name::parse(cluster).ok()?,
        endpoint: local_endpoint(&options)?,
        ca_path: options.roots()?.to_owned(),
        client_stem: format!("{}client", certificate.strip_suffix("server.crt")?),
        server_name: server_name(&client_name),
        member,
    })
}

/// Whether this version of etcd can be killed safely. The first releases of 3.5 can lose an applied
/// entry if they crash under load.
pub fn is_crash_safe(version: &str) -> bool {
    !["3.5.0", "3.5.1", "3.5.2"].contains(&version)
}
