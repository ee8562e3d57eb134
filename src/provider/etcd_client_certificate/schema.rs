//! The schema of `etcd_client_certificate`.

use tf_plugin::{Attribute, Block, Schema, Type};

use crate::{common, etcd_cluster::handle_type, nodes, timeouts};

pub(super) fn schema() -> Schema {
    Schema {
        version: 0,
        block: Block {
            description: "A client certificate for a cluster on each host that uses it, such as those of API servers. \
                          The key is made on the host and never leaves it, and a timer renews the certificate."
                .to_owned(),
            attributes: attributes(),
            blocks: vec![timeouts::block()],
        },
    }
}

pub(super) fn attributes() -> Vec<Attribute> {
    let text = |name, description: &str| Attribute::optional(name, Type::String, description);
    let path = |name, what: &str, end: &str| {
        let description = format!(
            "Path of {what} on the hosts, in a directory that only root can write to. Cannot change. Default: \
             `/etc/etcd-client/ssl/etcd-CLUSTER-{end}`."
        );
        Attribute::optional_computed(name, Type::String, &description)
    };
    let mut attributes = vec![
        Attribute::computed("id", Type::String, "Uid, made at creation."),
        Attribute::required(
            "name",
            Type::String,
            "Name of the certificate, unique on its hosts: 1 to 40 lower-case letters, digits and hyphens. Cannot \
             change.",
        ),
        Attribute::required(
            "cluster",
            handle_type(),
            "The cluster that accepts it: `etcd_cluster.NAME.cluster`.",
        ),
        Attribute::optional_computed(
            "nodes",
            Type::Dynamic,
            &format!(
                "Default: the cluster's hosts, with their SSH settings. {}",
                nodes::DESCRIPTION
            ),
        ),
        text(
            "user",
            "System user that owns the key: the one of the service that uses it. Default: `root`.",
        ),
        text(
            "group",
            "Group of the key. Default: that of the name of the user.",
        ),
        text(
            "key_mode",
            "Permission bits of the key: `0400`, `0440`, `0600` or `0640`. Default: `0400`.",
        ),
        Attribute::optional(
            "sans",
            Type::list(Type::String),
            "More names and addresses for the certificate. The cluster does not need them.",
        ),
        text(
            "certificate_lifetime",
            "Lifetime of certificates, `1h` to `26280h`. They are renewed after two thirds of it. Default: `17520h` \
             (two years).",
        ),
        Attribute::optional(
            "renewal_timers",
            Type::Bool,
            "Let timers on the hosts renew the certificates. With `false`, each plan names those that are due, and an \
             apply renews them. Default: `true`.",
        ),
        text(
            "renew_trigger",
            "Any text, such as a date. When it changes, the certificates are issued anew, for the same keys.",
        ),
        Attribute::optional(
            "trusted_roots",
            Type::list(Type::String),
            "Root certificates in PEM for `ca_file`: `etcd_cluster.NAME.trusted_roots`. The client then keeps working while \
             its cluster [goes to another CA](../guides/certificates.md#go-to-another-ca). Default: the root of the cluster's CA.",
        ),
        path("ca_file", "the root certificate", "ca.crt"),
        path("certificate_file", "the certificate", "client.crt"),
        path("key_file", "its key", "client.key"),
        text(
            "reload_unit",
            "Service that is reloaded after each renewal, or restarted if it cannot reload. An API server needs none: \
             it reads the certificate anew for each connection. It does need a restart when `ca_file` gets another root.",
        ),
    ];
    attributes.extend(common::deletion_attributes("certificate"));
    attributes.push(Attribute::computed(
        "apiserver_flags",
        Type::list(Type::String),
        "What a kube-apiserver on these hosts is started with to keep its objects in the cluster.",
    ));
    attributes.extend(common::account_attributes());
    attributes
}
