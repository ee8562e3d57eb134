//! Attributes that several resources have, described for each resource that uses them.

use model::{Attribute, Type};

use crate::config::change_plan::CHANGE_PLAN;

pub use planning::config::descriptions::*;

pub fn id() -> Attribute {
    Attribute::computed(
        "id",
        Type::String,
        "Unique identifier, generated when the resource is created.",
    )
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
