//! The schema of `etcd_step_ca`.

use model::{Attribute, Block, Schema, Type};
use runtime::config::{attributes, timeouts};

use super::origin;
use crate::config::issuer_handle;

pub(super) fn schema() -> Schema {
    Schema {
        version: 0,
        block: Block {
            description:
                "Manages a [step-ca](https://smallstep.com/docs/step-ca/) certificate authority \
                 that issues certificates to etcd clusters and their clients. One CA can serve \
                 many clusters.\n\nThe CA's private keys and passwords are generated on the \
                 active node and never reach the state. Standby nodes receive copies that are \
                 encrypted from host to host.\n\n~> **Note:** The state cannot restore a lost CA. \
                 Add a standby node, or back up the keys with the `issuer` argument of \
                 [`etcd_backup_schedule`](backup_schedule.md)."
                    .to_owned(),
            attributes: attributes(),
            blocks: vec![
                <model::Attr<planner::backup::CaRestore> as model::field::Blocks>::nested(
                    "restore", "",
                ),
                timeouts::block(),
            ],
        },
    }
}

pub(super) fn attributes() -> Vec<Attribute> {
    let text = |name, description: &str| Attribute::optional(name, Type::String, description);
    let computed = |name, ty, description: &str| Attribute::computed(name, ty, description);
    let mut attributes = vec![
        attributes::id(),
        Attribute::required(
            "name",
            Type::String,
            "Name of the CA: 1 to 40 lowercase letters, digits and hyphens. Cannot be changed.",
        ),
        Attribute::required(
            "nodes",
            Type::Dynamic,
            &attributes::describe_nodes(
                "The hosts of the CA, by node key. A key has 1 to 16 lowercase letters and \
                 digits. Every node other than `active_node` is a standby.",
                &[
                    "- `address` (string): IP address of the host, which is included in step-ca's \
                     server certificate. Required if `host` is a DNS name. Default: `host`.",
                    "- `advertise` (string): DNS name or IP address in this node's URL. Default: \
                     `address`.",
                    "- `server_sans` (list of strings): Additional subject alternative names for \
                     step-ca's server certificate.",
                    attributes::MACHINE,
                ],
            ),
        ),
        Attribute::required(
            "active_node",
            Type::String,
            "Key of the node that issues certificates. The other nodes are standbys with the same \
             keys. Change it to fail over, even if the previous active node is lost. Clusters are \
             not affected by a failover.",
        ),
        Attribute::optional(
            "standbys_renew",
            Type::Bool,
            "Whether step-ca also runs on the standby nodes, so that certificates can be renewed \
             while the active node is down. New certificates are always issued by the active \
             node. Default: `false`.",
        ),
        Attribute::optional(
            "may_issue",
            Type::map(Type::list(Type::String)),
            "Users and `%groups` on the CA's hosts that may [issue one-hour client \
             certificates](../guides/certificates.md), by cluster name. Each gets a sudo rule \
             that permits only this, and only for that cluster.",
        ),
        Attribute::optional(
            "port",
            Type::Number,
            "Port that step-ca listens on. Cannot be changed. Default: `9000`.",
        ),
        text(
            "instance",
            "Instance name that gives the CA its own systemd unit and directory. Set it to run a \
             second CA on the same host. Cannot be changed.",
        ),
        text(
            "provisioner_name",
            "Name of the step-ca provisioner. Cannot be changed. Default: `etcd-provisioner`.",
        ),
        text(
            "min_lifetime",
            "Minimum lifetime of the certificates that the CA issues. Default: `1h`.",
        ),
        text(
            "default_lifetime",
            "Lifetime of a certificate whose request does not specify one. Default: `17520h` (two \
             years).",
        ),
        text(
            "max_lifetime",
            "Maximum lifetime of the certificates that the CA issues. Default: `26280h` (three \
             years).",
        ),
        text(
            "take_over_unit",
            "The systemd service with which another tool runs step-ca on the active node, such as \
             `step-ca.service`. The creation [takes that CA over](../guides/migrate-from-etcd-ansible.md): \
             it keeps the root, the port and the provisioners, and stops and disables the service on all \
             nodes. Removing this attribute removes those provisioners, and their certificates can no longer \
             be renewed.",
        ),
    ];
    attributes.extend(origin::attributes());
    attributes.extend(attributes::deletion(
        "CA",
        "Whether destroying the CA deletes its directory, including its private keys. If `false`, \
         the directory is moved aside and stays on the hosts.",
    ));
    attributes.extend([
        issuer_handle::output(),
        computed(
            "root_certificate",
            Type::String,
            "The PEM-encoded root certificate that members trust. It is always self-signed, even \
             if a company CA certifies this CA.",
        ),
        computed(
            "root_fingerprint",
            Type::String,
            "SHA-256 fingerprint of the root certificate, in hexadecimal.",
        ),
        computed(
            "urls",
            Type::list(Type::String),
            "URLs of step-ca on all nodes, ordered by node key.",
        ),
    ]);
    attributes.extend(attributes::reports());
    attributes
}
