//! The model of `etcd_step_ca`.

use model::{Attr, Block, List, Map, Model};

use crate::{
    backup::CaRestore,
    config::{
        common::{Common, Descriptions},
        descriptions::{MACHINE, describe_nodes},
        issuer_handle::IssuerHandle,
    },
};

/// Manages a [step-ca](https://smallstep.com/docs/step-ca/) certificate authority that issues
/// certificates to etcd clusters and their clients. One CA can serve many clusters.
///
/// The CA's private keys and passwords are generated on the active node and never reach the state.
/// Standby nodes receive copies that are encrypted from host to host.
///
/// **Note:** The state cannot restore a lost CA. Add a standby node, or back up the keys with
/// the `issuer` argument of [`etcd_backup_schedule`](backup_schedule.md).
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct Config {
    /// For a CA with [name constraints](../guides/own-ca.md#name-constraints): the domain that is
    /// appended to the generated names in certificates. They then contain no other names than
    /// `address`, `advertise` and `server_sans`. It cannot be changed.
    #[tf(optional)]
    pub certificate_domain: Attr<String>,
    #[tf(block)]
    pub restore: Attr<CaRestore>,
    #[tf(flatten = common())]
    pub common: Common,
    /// Key of the node that issues certificates. The other nodes are standbys with the same keys.
    /// Change it to fail over, even if the previous active node is lost. Clusters are not affected
    /// by a failover. Default: the first key of `nodes`. That node then stays active until it is
    /// removed.
    #[tf(optional, computed)]
    pub active_node: Attr<String>,
    /// Whether step-ca also runs on the standby nodes, so that certificates can be renewed while
    /// the active node is down. New certificates are always issued by the active node. Default:
    /// `false`.
    #[tf(optional)]
    pub standbys_renew: Attr<bool>,
    /// Users and `%groups` on the CA's hosts that may [issue one-hour client
    /// certificates](../guides/certificates.md), by cluster name. Each gets a sudo rule that
    /// permits only this, and only for that cluster.
    #[tf(optional)]
    pub may_issue: Map<Vec<Attr<String>>>,
    /// Port that step-ca listens on. Cannot be changed. Default: `9000`.
    #[tf(optional)]
    pub port: Attr<i64>,
    /// Instance name that gives the CA its own systemd unit and directory. Set it to run a second
    /// CA on the same host. Cannot be changed.
    #[tf(optional)]
    pub instance: Attr<String>,
    /// Name of the step-ca provisioner. Cannot be changed. Default: `etcd-provisioner`.
    #[tf(optional)]
    pub provisioner_name: Attr<String>,
    /// Minimum lifetime of the certificates that the CA issues. Default: `1h`.
    #[tf(optional)]
    pub min_lifetime: Attr<String>,
    /// Lifetime of a certificate whose request does not specify one. Default: `17520h` (two years).
    #[tf(optional)]
    pub default_lifetime: Attr<String>,
    /// Maximum lifetime of the certificates that the CA issues. Default: `26280h` (1,095 days).
    #[tf(optional)]
    pub max_lifetime: Attr<String>,
    /// PEM-encoded root certificate of the [company CA](../guides/own-ca.md) that is to certify
    /// this CA. It is used to validate `signed_chain`; members do not trust it. It cannot be added
    /// to a CA that has generated a root of its own.
    #[tf(optional)]
    pub parent_root: Attr<String>,
    /// The PEM-encoded certificate that the company CA issued for `intermediate_csr`, followed by
    /// any CAs between it and `parent_root`. Set it after the creation, and change it to renew the
    /// intermediate. Changing it restarts step-ca, but no member.
    #[tf(optional)]
    pub signed_chain: Attr<String>,
    /// PEM-encoded certificate of an [existing CA](../guides/own-ca.md) to sign with, either a root
    /// or an intermediate. Requires `import_key`. It is used only by the creation, and can be
    /// removed afterwards but not changed.
    #[tf(optional)]
    pub import_certificate: Attr<String>,
    /// The unencrypted RSA or EC private key of `import_certificate`, PEM-encoded. It is sent to
    /// the active node during the creation, and is never stored in the state or the plan.
    #[tf(optional, sensitive, write_only)]
    pub import_key: Attr<String>,
    /// Like `import_certificate`, as a path on the active node. Requires `import_key_file`.
    #[tf(optional)]
    pub import_certificate_file: Attr<String>,
    /// Like `import_key`, as a path on the active node. The file is copied, and stays in place.
    #[tf(optional)]
    pub import_key_file: Attr<String>,
    /// The systemd service with which another tool runs step-ca on the active node, such as
    /// `step-ca.service`. The creation [takes that CA
    /// over](../guides/migrate-from-etcd-ansible.md): it keeps the root, the port and the
    /// provisioners, and stops and disables the service on all nodes. Removing this attribute
    /// removes those provisioners, and their certificates can no longer be renewed.
    #[tf(optional)]
    pub take_over_unit: Attr<String>,
    /// Reference to this CA, for the `issuer` argument of `etcd_cluster` and
    /// `etcd_backup_schedule`. It contains no secrets.
    #[tf(computed, nested)]
    pub issuer: Attr<IssuerHandle>,
    /// PEM-encoded certificate signing request for the CA's signing key, to be signed by the
    /// company CA. Null unless the CA was created with `parent_root` or imported.
    #[tf(computed)]
    pub intermediate_csr: Attr<String>,
    /// The PEM-encoded root certificate that members trust. It is always self-signed, even if a
    /// company CA certifies this CA.
    #[tf(computed)]
    pub root_certificate: Attr<String>,
    /// SHA-256 fingerprint of the root certificate, in hexadecimal.
    #[tf(computed)]
    pub root_fingerprint: Attr<String>,
    /// URLs of step-ca on all nodes, ordered by node key.
    #[tf(computed)]
    pub urls: List<String>,
}

fn common() -> Block {
    let nodes = describe_nodes(
        "The hosts of the CA, by node key. A key has 1 to 16 lowercase letters and digits. Every \
         node other than `active_node` is a standby.",
        &[
            "- `address` (string): IP address of the host, which is included in step-ca's server \
             certificate. Required if `host` is a DNS name. Default: `host`.",
            "- `advertise` (string): DNS name or IP address in this node's URL. Default: \
             `address`.",
            "- `client_address` (string): IP address of the host in [the clients' \
             network](../guides/networks.md). The node gets a second URL there.",
            "- `client_advertise` (string): DNS name or IP address in that second URL. Default: \
             `client_address`.",
            "- `zone` (string): The host's [failure domain](../guides/networks.md#zones), such as \
             a rack. Changing it restarts nothing.",
            "- `server_sans` (list of strings): Additional subject alternative names for \
             step-ca's server certificate.",
            MACHINE,
        ],
    );
    Common::described(Descriptions {
        noun: "CA",
        name: "Name of the CA: 1 to 40 lowercase letters, digits and hyphens. Cannot be changed.",
        nodes: &nodes,
        inherits_nodes: false,
        delete_data: "Whether destroying the CA deletes its directory, including its private \
                      keys. If `false`, the directory is moved aside and stays on the hosts.",
    })
}

impl Config {
    /// Whether its creation generates a root, below which no other tool has issued certificates.
    pub fn generates_root(&self) -> bool {
        let origins = [
            &self.parent_root,
            &self.import_certificate,
            &self.import_certificate_file,
            &self.take_over_unit,
        ];
        self.restore.is_null() && origins.iter().all(|origin| origin.is_null())
    }
}
