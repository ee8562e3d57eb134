//! The schema of `etcd_rbac`.

use model::{Attribute, Block, NestedBlock, Nesting, Schema, Type};
use runtime::config::{
    attributes::{self, CLUSTER_REFERENCE},
    timeouts,
};

use crate::config::cluster_type::handle_type;

const DESCRIPTION: &str = "Manages all users and roles of a cluster, and enables authentication. The changes are made \
    from a member's host, so the machine that runs the apply needs no access to etcd's ports. See the [RBAC \
    guide](../guides/rbac.md).\n\nThe resource is authoritative: it deletes users, roles and permissions that it does not \
    list, except the user `root` and the role `root`. Use only one for each cluster.\n\n~> **Note:** Destroying this \
    resource changes nothing in etcd. To disable authentication, apply `enabled = false`.";

pub(super) fn schema() -> Schema {
    let mut attributes = vec![
        Attribute::required(
            "cluster",
            handle_type(),
            &format!("The cluster, which must have `admin_user = \"root\"`. {CLUSTER_REFERENCE}"),
        ),
        Attribute::optional(
            "enabled",
            Type::Bool,
            "Whether authentication is enabled. If `false`, users and roles exist but etcd does not enforce them. Default: `true`.",
        ),
        Attribute::optional_computed(
            "nodes",
            Type::Dynamic,
            &attributes::describe_nodes(
                "The hosts of the members, under the cluster's node keys. Default: the cluster's hosts, with their SSH settings.",
                &[attributes::MACHINE],
            ),
        ),
    ];
    attributes.extend(super::maps::attributes());
    attributes.extend(attributes::reports());
    Schema {
        version: 0,
        block: Block {
            description: DESCRIPTION.to_owned(),
            attributes,
            blocks: vec![role(), user(), timeouts::block()],
        },
    }
}

fn text(name: &'static str, description: &str) -> Attribute {
    Attribute::optional(name, Type::String, description)
}

fn role() -> NestedBlock {
    let permission = NestedBlock {
        name: "permission",
        nesting: Nesting::List,
        block: Block {
            description:
                "Access to a prefix, a key or a range of keys. Set either `prefix` or `key`."
                    .to_owned(),
            attributes: vec![
                Attribute::required("access", Type::String, "`read`, `write` or `readwrite`."),
                text(
                    "prefix",
                    "Selects all keys that start with this string. An empty string selects every key.",
                ),
                text(
                    "key",
                    "Selects this key, or starts a range if `range_end` is set.",
                ),
                text(
                    "range_end",
                    "The first key after the range. `\"\\u0000\"` selects all keys from `key` onward.",
                ),
            ],
            blocks: Vec::new(),
        },
    };
    NestedBlock {
        name: "role",
        nesting: Nesting::Map,
        block: Block {
            description: "A role. The label is its name.".to_owned(),
            attributes: Vec::new(),
            blocks: vec![permission],
        },
    }
}

fn user() -> NestedBlock {
    NestedBlock {
        name: "user",
        nesting: Nesting::Map,
        block: Block {
            description: "A user. The label is its name. A client authenticates as this user with a certificate that has \
                 this `common_name`, or with the password."
                .to_owned(),
            attributes: vec![
                Attribute::required(
                    "roles",
                    Type::Set(Box::new(Type::String)),
                    "Labels of `role` blocks, or `root` for all permissions, including changes to users and members.",
                ),
                text("password", "The password, 1 to 72 bytes long. Requires `password_version`.").sensitive().write_only(),
                text(
                    "password_version",
                    "Arbitrary string. The password is set when the user is created and when this value changes.",
                ),
            ],
            blocks: Vec::new(),
        },
    }
}
