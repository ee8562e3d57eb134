//! Identifies a cluster.

use serde::Deserialize;

use crate::{Client, Error, api::call::Call};

/// The file name of a cluster's self-signed CA.
const CLUSTER_CA: &str = "pve-root-ca.pem";

impl Client {
    /// The SHA-256 fingerprint of the cluster's self-signed CA, in the API's format. It is the same
    /// on all nodes and addresses of a cluster, and differs between clusters even if their node and
    /// storage names match. The request needs no privilege (pve-manager,
    /// `PVE/API2/Certificates.pm`). Returns `None` if the node does not list the CA.
    pub async fn cluster_ca(&self) -> Result<Option<String>, Error> {
        #[derive(Deserialize)]
        struct Certificate {
            filename: Option<String>,
            fingerprint: Option<String>,
        }
        // `localhost` selects the node that receives the request.
        let call =
            Call::get("identify the cluster", &["nodes", "localhost", "certificates", "info"]);
        let certificates: Vec<Certificate> = self.get(&call).await?;
        let is_ca = |certificate: &Certificate| certificate.filename.as_deref() == Some(CLUSTER_CA);
        let ca = certificates.into_iter().find(is_ca);
        Ok(ca.and_then(|certificate| certificate.fingerprint))
    }
}
