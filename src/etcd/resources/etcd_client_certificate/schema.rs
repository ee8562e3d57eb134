//! The schema of `etcd_client_certificate`.

use model::{Attribute, Block, Schema, Type};
use runtime::config::{
    attributes::{self, CLUSTER_REFERENCE, IDENTIFYING_ADDRESS},
    timeouts,
};

use crate::{config::cluster_type::handle_type, pki::revocation};

pub(super) fn schema() -> Schema {
    Schema {
        version: 0,
        block: Block {
            description:
                "Manages a client certificate for an etcd cluster on each host that needs one, \
                 such as the hosts of Kubernetes API servers. Each private key is generated on \
                 its host and never leaves it. A systemd timer renews the certificate.\n\nFor a \
                 certificate that is needed only during a plan or an apply, use the [ephemeral \
                 resource](../ephemeral-resources/client_certificate.md).\n\n~> **Note:** \
                 Destroying this resource deletes the files. Unless `revoke_on_destroy` is set, the \
                 cluster still accepts a copy of them."
                    .to_owned(),
            attributes: attributes(),
            blocks: vec![timeouts::block()],
        },
    }
}

pub(super) fn common_name() -> Attribute {
    Attribute::optional(
        "common_name",
        Type::String,
        "Common name of the certificate. If [authentication](../guides/rbac.md) is enabled, it is the client's etcd user. \
         Set it to `\"\"` for a certificate without a common name, for a client that logs in with a password. `root` and other \
         names under `etcd.internal` are reserved. Default: `<cluster>.client.etcd.internal`.",
    )
}

pub(super) fn attributes() -> Vec<Attribute> {
    let text = |name, description: &str| Attribute::optional(name, Type::String, description);
    let path = |name, what: &str, end: &str| {
        let description = format!(
            "Path of {what} on the hosts. Its directory must be writable only by root. Cannot be \
             changed. Default: `/etc/etcd-client/ssl/etcd-<cluster>-{end}`."
        );
        Attribute::optional_computed(name, Type::String, &description)
    };
    let mut attributes = vec![
        attributes::id(),
        Attribute::required(
            "name",
            Type::String,
            "Name of the certificate, unique on its hosts: 1 to 40 lowercase letters, digits and \
             hyphens. Cannot be changed.",
        ),
        Attribute::required(
            "cluster",
            handle_type(),
            &format!("The cluster that the certificate grants access to. {CLUSTER_REFERENCE}"),
        ),
        Attribute::optional_computed(
            "nodes",
            Type::Dynamic,
            &attributes::describe_nodes(
                "The hosts that get a certificate, by node key. A key has 1 to 16 lowercase letters \
                 and digits, and is independent of the cluster's node keys. Default: the cluster's \
                 hosts, with their SSH settings.",
                &[IDENTIFYING_ADDRESS, attributes::MACHINE],
            ),
        ),
        text(
            "user",
            "System user that owns the private key. Set it to the user that the client runs as. \
             Default: `root`.",
        ),
        text(
            "group",
            "Group that owns the private key. Default: the group with the same name as `user`.",
        ),
        text(
            "key_mode",
            "File mode of the private key: `0400`, `0440`, `0600` or `0640`. Default: `0400`.",
        ),
        common_name(),
        Attribute::optional(
            "sans",
            Type::list(Type::String),
            "Additional DNS names and IP addresses (subject alternative names) for the \
             certificate. The cluster does not require any, and permits none if it has `http_gateway`.",
        ),
        text(
            "certificate_lifetime",
            "Lifetime of the certificates, from `1h` to `26280h`. They are renewed after two \
             thirds of their lifetime. Default: `17520h` (two years).",
        ),
        Attribute::optional(
            "renewal_timers",
            Type::Bool,
            "Whether systemd timers on the hosts renew the certificates. If `false`, the plan \
             lists the certificates that are due and the apply renews them. Default: `true`, \
             unless `revoke_on_destroy` is set.",
        ),
        text(
            "renew_trigger",
            "Arbitrary string, such as a date. Changing it reissues the certificates with the \
             same private keys.",
        ),
        Attribute::optional(
            "trusted_roots",
            Type::list(Type::String),
            "PEM-encoded root certificates to write to `ca_file`. Set it to \
             `etcd_cluster.<name>.trusted_roots` to keep the client working during a [CA \
             rotation](../guides/certificates.md). Default: the root of the cluster's CA.",
        ),
        text(
            "issuer_password",
            "Provisioner password, if the cluster uses an [external \
             step-ca](../guides/your-own-ca.md). It is needed whenever an apply issues \
             certificates, and is never stored.",
        )
        .write_only(),
        revocation::attribute(
            "It can be enabled only at creation, and replaces the renewal timers with renewal by \
             apply. ",
        ),
        path("ca_file", "the trusted root certificates", "ca.crt"),
        path("certificate_file", "the certificate", "client.crt"),
        path("key_file", "the private key", "client.key"),
        text(
            "reload_unit",
            "The systemd service to reload after each renewal. A service that cannot reload is \
             restarted. kube-apiserver does not need this, because it rereads the certificate for \
             each connection, but it must be restarted when the roots in `ca_file` change.",
        ),
    ];
    attributes.extend(attributes::deletion(
        "certificate",
        "Has no effect on this resource: a destroy always deletes the certificate, its private \
         key and its renewal timer, and never touches the cluster's data.",
    ));
    attributes.push(Attribute::computed(
        "apiserver_flags",
        Type::list(Type::String),
        "The command-line flags that connect a kube-apiserver on these hosts to the cluster.",
    ));
    attributes.extend(attributes::reports());
    attributes
}
