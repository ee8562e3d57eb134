//! A member on its host: its directory, its owner in the ledger, and its configuration file.

use std::collections::BTreeMap;

use crate::{name::Name, role::server_name};

/// Where etcd's own directories lie.
pub const HOME: &str = "/var/lib/etcd";

/// Owner in the ledger.
pub fn owner(cluster: &Name) -> String {
    format!("etcd_cluster/{cluster}")
}

/// The options in a file that was written here, or edited by hand.
pub fn parse(text: &str) -> BTreeMap<String, String> {
    let mut options = BTreeMap::new();
    let mut block = String::new();
    for line in text
        .lines()
        .filter(|line| !line.trim_start().starts_with('#'))
    {
        let Some((name, value)) = line.split_once(':') else {
            continue;
        };
        let (nested, name, value) = (name.starts_with(' '), name.trim(), value.trim());
        if value.is_empty() {
            name.clone_into(&mut block);
        } else if nested {
            options.insert(format!("{block}.{name}"), value.to_owned());
        } else {
            options.insert(name.to_owned(), value.to_owned());
        }
    }
    options
}

/// A member as its host reaches it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Placed {
    /// Its name.
    pub member: String,
    /// Its cluster.
    pub cluster: Name,
    /// Its client URL on the host.
    pub endpoint: String,
    /// What it trusts.
    pub ca_path: String,
    /// Path of the host's own client certificate and key, without the endings.
    pub client_stem: String,
    /// A name that only members of this cluster have.
    pub server_name: String,
}

/// Reads that from the configuration file that we wrote for a member.
pub fn placed(configuration: &str) -> Option<Placed> {
    let options = parse(configuration);
    let text = |name: &str| Some(options.get(name)?.trim_matches(['"', '[', ']']).to_owned());
    let member = text("name")?;
    let (cluster, _) = member.strip_prefix("etcd-")?.rsplit_once('-')?;
    let urls = text("listen-client-urls")?;
    let certificate = text("client-transport-security.cert-file")?;
    let client_name = text("client-transport-security.allowed-hostname")?;
    Some(Placed {
        cluster: Name::parse(cluster).ok()?,
        endpoint: urls.split(',').next_back()?.to_owned(),
        ca_path: text("client-transport-security.trusted-ca-file")?,
        client_stem: format!("{}client", certificate.strip_suffix("server.crt")?),
        server_name: server_name(&client_name),
        member,
    })
}
