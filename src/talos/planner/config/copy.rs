//! The model of `talos_artifact_copy`.

use model::{Attr, Model};

use super::{common::Common, handle::Handle};

/// Copies an image that a `talos_artifact` built to the storages of a Proxmox VE cluster. Use it to
/// build images independently of Proxmox, or to share one image between several Proxmox clusters.
///
/// Set `provider = etcd` in the resource block, because the type name does not start with
/// `etcd_`.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct CopyConfig {
    /// The `image` attribute of the `talos_artifact` to copy, from this configuration or from
    /// another state. It has the same attributes as [that output](talos_artifact.md#read-only),
    /// except that `path` may be omitted.
    #[tf(may_be_unknown)]
    pub source: Attr<Handle>,
    #[tf(flatten)]
    pub common: Common,
    /// Talos version of the image, with the `v` prefix.
    #[tf(computed)]
    pub talos_version: Attr<String>,
    /// Kubernetes version from the source, without the `v` prefix.
    #[tf(computed)]
    pub kubernetes_version: Attr<String>,
}
