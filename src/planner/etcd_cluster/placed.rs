//! How a host reaches its own member, by the configuration file that we wrote for it.

use super::{render::parse, role::server_name};
use crate::name::Name;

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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::{Role, admitted, fixture::desired, names, render};

    #[test]
    fn a_host_finds_its_member_by_the_configuration_file() {
        let desired = desired(3);
        let (key, node) = desired.nodes.iter().next().expect("a node");
        let files = render::files(&desired, key, node, render::Phase::Existing);
        let placed = placed(&files[0].content).expect("a member");
        assert_eq!(placed.endpoint, desired.local_endpoint(node));
        assert_eq!(placed.cluster, desired.name);
        assert_eq!(placed.ca_path, desired.trusted_path());
        assert_eq!(placed.server_name, admitted(&desired, Role::Server));
        let stem = names::certificate_stem(&desired.name, key, Role::Client.as_str());
        assert_eq!(placed.client_stem, stem);
        assert_eq!(super::placed("name: default\n"), None);
    }
}
