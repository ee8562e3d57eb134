//! The schema of `etcd_signed_certificate`.

use model::{Attribute, Block, Schema, Type};
use runtime::config::attributes::{self, CLUSTER_REFERENCE};

use crate::{
    config::{cluster_type::handle_type, ssh},
    pki::revocation,
};

pub(super) fn schema() -> Schema {
    let text = |name, description: &str| Attribute::optional(name, Type::String, description);
    let computed = |name, description: &str| Attribute::computed(name, Type::String, description);
    let mut cluster = Attribute::required(
        "cluster",
        handle_type(),
        &format!("The cluster that the certificate grants access to. {CLUSTER_REFERENCE}"),
    );
    ssh::extend_cluster_type(&mut cluster);
    let attributes = vec![
        attributes::id(),
        cluster,
        Attribute::required(
            "csr",
            Type::String,
            "PEM-encoded certificate signing request. Only its public key is used, which must be \
             RSA with at least 2048 bits, ECDSA on P-256 or P-384, or Ed25519.",
        ),
        text(
            "common_name",
            "Common name of the certificate, which is the client's etcd user if authentication \
             is enabled. Set it to `\"\"` for none. `root` and other names under `etcd.internal` \
             are reserved. Default: `<cluster>.client.etcd.internal`.",
        ),
        text(
            "certificate_lifetime",
            "Lifetime of the certificate, from `1h` to `26280h`. Default: `17520h` (two years).",
        ),
        text(
            "renew_trigger",
            "Arbitrary string, such as a date. Changing it reissues the certificate.",
        ),
        revocation::attribute(""),
        computed(
            "certificate",
            "The PEM-encoded certificate, followed by the intermediate certificate that signed it.",
        ),
        computed(
            "root_certificate",
            "The PEM-encoded root certificate of the cluster's CA.",
        ),
        computed(
            "expires_at",
            "When the certificate or its intermediate expires, in RFC 3339 format.",
        ),
        computed(
            "renew_at",
            "When two thirds of that time have passed, in RFC 3339 format. From then on, an \
             apply reissues the certificate.",
        ),
        computed(
            "status",
            "`ready`, `renewal is due` or `expired`, as of the last refresh.",
        ),
    ];
    let description = "Signs a certificate signing request for a client that is not an SSH host, such as a \
         [pod](../guides/signed-certificates.md). The private key stays with the client, and the \
         provider sets all names.\n\n~> **Note:** No timer renews this certificate. Run an apply \
         between `renew_at` and `expires_at`.";
    Schema {
        version: 0,
        block: Block {
            description: description.to_owned(),
            attributes,
            blocks: Vec::new(),
        },
    }
}
