//! The provider's `proxmox`, `factory` and `registry` blocks.

use model::{Attr, List, Map, Model};
use talos_planner::PUBLIC_FACTORY;

/// The sources and destinations of Talos images, to be flattened into the provider's model.
#[derive(Clone, Default, PartialEq, Model)]
pub struct TalosConfig {
    #[tf(block)]
    pub(crate) proxmox: Attr<ProxmoxBlock>,
    #[tf(block)]
    pub(crate) factory: Attr<FactoryBlock>,
    #[tf(block)]
    pub(crate) registry: Attr<RegistryBlock>,
}

/// The Proxmox VE cluster to upload Talos images to.
#[derive(Clone, Default, PartialEq, Model)]
pub(crate) struct ProxmoxBlock {
    /// API URL of any node, such as `https://pve01.example:8006`. Default: the
    /// `PROXMOX_VE_ENDPOINT` environment variable.
    #[tf(optional)]
    pub(crate) endpoint: Attr<String>,
    /// API token, in the form `USER@REALM!TOKENID=UUID`. It needs `Datastore.AllocateTemplate` and
    /// `Datastore.Audit` on the storage to upload images, and `Datastore.Allocate` to delete them.
    /// Default: the `PROXMOX_VE_API_TOKEN` environment variable.
    #[tf(optional, sensitive)]
    pub(crate) api_token: Attr<String>,
    /// User name with its realm, such as `root@pam`. Used only if there is no API token. Default:
    /// the `PROXMOX_VE_USERNAME` environment variable.
    #[tf(optional)]
    pub(crate) username: Attr<String>,
    /// Password for `username`. Default: the `PROXMOX_VE_PASSWORD` environment variable.
    #[tf(optional, sensitive)]
    pub(crate) password: Attr<String>,
    /// Path of the PEM-encoded CA certificate that signed the nodes' certificates, such as a copy
    /// of a node's `/etc/pve/pve-root-ca.pem`.
    #[tf(optional)]
    pub(crate) ca_file: Attr<String>,
    /// SHA-256 fingerprint of the node's TLS certificate, as an alternative to `ca_file`. With
    /// `node_endpoints`, list the fingerprints of all nodes, separated by commas.
    #[tf(optional)]
    pub(crate) fingerprint: Attr<String>,
    /// Whether to skip TLS certificate verification. An attacker on the network path can then read
    /// and change all traffic. Default: `false`.
    #[tf(optional)]
    pub(crate) insecure: Attr<bool>,
    /// API URLs by node name, for uploading directly to a node. Otherwise an upload goes to
    /// `endpoint` and is copied from there to the target node.
    #[tf(optional)]
    pub(crate) node_endpoints: Map<String>,
}

/// The Talos Image Factory that builds images.
#[derive(Clone, Default, PartialEq, Model)]
pub(crate) struct FactoryBlock {
    #[tf(optional, description = format!("URL of the Image Factory. Default: `{PUBLIC_FACTORY}`."))]
    pub(crate) url: Attr<String>,
    /// User name for HTTP basic authentication. It is also used to pull installer images from the
    /// factory.
    #[tf(optional)]
    pub(crate) username: Attr<String>,
    /// Password for `username`.
    #[tf(optional, sensitive)]
    pub(crate) password: Attr<String>,
    /// Bearer token, as an alternative to `username` and `password`.
    #[tf(optional, sensitive)]
    pub(crate) token: Attr<String>,
    /// Path of PEM-encoded CA certificates to trust in addition to the system's. They are also used
    /// to pull installer images from the factory.
    #[tf(optional)]
    pub(crate) ca_file: Attr<String>,
}

/// Settings for the OCI registries that hold installer images and artifacts.
#[derive(Clone, Default, PartialEq, Model)]
pub(crate) struct RegistryBlock {
    /// Path of a credentials file as written by `docker login` or `podman login`. Default: the
    /// standard locations of those tools.
    #[tf(optional)]
    pub(crate) config_file: Attr<String>,
    /// Registries, as `host:port`, to connect to over plain HTTP. Plain HTTP is always allowed for
    /// localhost.
    #[tf(optional)]
    pub(crate) insecure: List<String>,
    /// Path of PEM-encoded CA certificates to trust in addition to the system's.
    #[tf(optional)]
    pub(crate) ca_file: Attr<String>,
}
