//! Attributes that several resources have, described for each resource that uses them.

use model::{Attribute, Type};

use crate::config::{change_plan::CHANGE_PLAN, nodes};

/// Where the AWS SDK finds credentials if the configuration has none.
pub const AWS_CREDENTIALS: &str = "the default AWS credential chain (environment \
    variables, shared profile or instance role) on the machine that runs OpenTofu or Terraform";

/// Closes the description of an attribute that takes the `cluster` output of `etcd_cluster`.
pub const CLUSTER_REFERENCE: &str = "Set it to `etcd_cluster.<name>.cluster`. It has the \
    same attributes as [that output](../resources/cluster.md#read-only).";

/// Closes the description of an attribute that takes the `issuer` output of `etcd_step_ca`.
pub const ISSUER_REFERENCE: &str = "It has the same attributes as [`issuer` of \
     `etcd_step_ca`](../resources/step_ca.md#read-only).";

/// The `address` item of `nodes` for resources that do not listen on it.
pub const IDENTIFYING_ADDRESS: &str = "- `address` (string): IP address of the host. \
    Required if `host` is a DNS name. Default: `host`.";

/// The `machine` item of `nodes` for resources other than clusters.
pub const MACHINE: &str = "- `machine` (string): Value that changes when the machine is \
    replaced, such as the ID of its VM resource. After a change, the apply waits for the machine \
    to boot and resets its pinned host key.";

pub fn id() -> Attribute {
    Attribute::computed(
        "id",
        Type::String,
        "Unique identifier, generated when the resource is created.",
    )
}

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
         fingerprint. If set, `known_hosts` is not consulted.",
    ];
    let mut lines = vec![[&ssh[..], items].concat().join("\n")];
    for (name, ty) in nodes::MEMBERS {
        if !lines[0].contains(&format!("\n- `{name}` (")) {
            lines.push(format!("- `{name}` ({ty}): Has no effect here. Accepted so that a cluster's `nodes` can be reused."));
        }
    }
    lines.join("\n")
}

/// The attributes that control a destroy. `delete_data` describes the attribute of that name.
pub fn deletion(noun: &str, delete_data: &str) -> [Attribute; 3] {
    let flag = |name, description: &str| Attribute::optional(name, Type::Bool, description);
    [
        flag(
            "deletion_protection",
            &format!(
                "Whether to refuse to destroy or replace the {noun}. To destroy it, set this to \
                 `false` and apply first. Default: `true`."
            ),
        ),
        flag("delete_data", &format!("{delete_data} Default: `false`.")),
        flag(
            "forget_unreachable",
            &format!(
                "Whether to skip unreachable hosts when removing the {noun} from them, instead of \
                 failing. Its files and units stay on a skipped host. Default: `false`."
            ),
        ),
    ]
}

/// The computed attributes that report drift, steps and health.
pub fn reports() -> [Attribute; 3] {
    let strings = || Type::list(Type::String);
    [
        Attribute::computed(
            "drift",
            strings(),
            "Differences between the configuration and what was observed, one sentence each. It \
             is always planned as empty, so any drift appears in the plan and the apply \
             repairs it.",
        ),
        Attribute::computed(
            CHANGE_PLAN,
            strings(),
            "In a plan, the steps that the apply will perform, in order, except that a \
             cluster's current leader is always restarted last. After the apply, the record of \
             the last change.",
        ),
        Attribute::computed(
            "status",
            Type::String,
            "`ready`, or a short description of what is wrong. Check it in a `postcondition` to \
             fail a run that leaves the resource unhealthy.",
        ),
    ]
}

pub fn certificate_domain() -> Attribute {
    Attribute::optional(
        "certificate_domain",
        Type::String,
        "For a CA with [name constraints](../guides/company-pki.md#name-constraints): the domain that is appended to the \
         generated names in certificates. They then contain no other names than `address`, `advertise` and `server_sans`. It \
         cannot be changed.",
    )
}
