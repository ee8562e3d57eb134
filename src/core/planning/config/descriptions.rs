//! Descriptions that the attributes of several resources share.

use super::nodes;

pub const ID: &str = "Unique identifier, generated when the resource is created.";

pub const HOST_KEYS: &str = "SSH host keys by node key, pinned by the provider's \
                             `trust_on_first_use`. Null if that is not enabled.";

/// Where the AWS SDK finds credentials if the configuration has none.
pub const AWS_CREDENTIALS: &str = "the default AWS credential chain (environment variables, \
                                   shared profile or instance role) on the machine that runs \
                                   OpenTofu or Terraform";

/// Closes the description of an attribute that takes the `cluster` output of `etcd_cluster`.
pub const CLUSTER_REFERENCE: &str = "Set it to `etcd_cluster.<name>.cluster`. It has the same \
                                     attributes as [that output](../resources/cluster.md#outputs).";

/// Closes the description of an attribute that takes the `issuer` output of `etcd_step_ca`.
pub const ISSUER_REFERENCE: &str = "It has the same attributes as [`issuer` of \
                                    `etcd_step_ca`](../resources/step_ca.md#read-only).";

/// The `address` item of `nodes` for resources that do not listen on it.
pub const IDENTIFYING_ADDRESS: &str = "- `address` (string): IP address of the host. Required if \
                                       `host` is a DNS name. Default: `host`.";

/// The `machine` item of `nodes` for resources other than clusters.
pub const MACHINE: &str = "- `machine` (string): Value that changes when the machine is replaced, \
                           such as the ID of its VM resource. After a change, the apply waits for \
                           the machine to boot and resets its pinned host key.";

/// The description of `nodes`: `summary`, the SSH settings, and the resource's own list `items`.
pub fn describe_nodes(summary: &str, items: &[&str]) -> String {
    let ssh = [
        summary,
        "- `host` (string, required): DNS name or IP address to connect to over SSH.",
        "- `port` (number): SSH port. Default: the port in the provider configuration, or `22`.",
        "- `user` (string): SSH user. Default: the user in the provider configuration.",
        "- `ssh_profile` (string): Name of the provider's `ssh_profile` block to use instead of \
         its `ssh` block.",
        "- `host_key` (string): Expected SSH host key, as a public key or a `SHA256:` \
         fingerprint. If set, only the revocations in `known_hosts` apply.",
    ];
    let mut lines = vec![[&ssh[..], items].concat().join("\n")];
    for (name, ty) in nodes::MEMBERS {
        if !lines[0].contains(&format!("\n- `{name}` (")) {
            lines.push(format!(
                "- `{name}` ({ty}): Has no effect here. Accepted so that a cluster's `nodes` can \
                 be reused."
            ));
        }
    }
    lines.join("\n")
}
