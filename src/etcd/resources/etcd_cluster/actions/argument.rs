//! The `cluster` argument of actions: a whole `etcd_cluster` resource.
//!
//! An action cannot read the state, and the record on the hosts is neither trusted nor always current. Core converts the
//! resource to the argument's type, which drops every attribute that the type does not list.

use model::{Attribute, Mode, Object, Path, Problem, Problems, Type, Value};
use runtime::config::timeouts;

use crate::etcd_cluster::schema;

pub(super) const NAME: &str = "cluster";

/// Computed attributes that an operation needs. `status` is unknown whenever the same run changes the cluster.
const COMPUTED: [&str; 4] = ["certificate_scope", "id", "restored_from", "status"];

/// The argument, with these attributes of the resource. All are optional, so that a wrong value gets the error of [`check`].
pub(super) fn attribute(members: impl IntoIterator<Item = (&'static str, Type)>) -> Attribute {
    let mut object = Object::default();
    for (name, ty) in members {
        object.members.insert(name.to_owned(), ty);
    }
    object.optional = object.members.keys().cloned().collect();
    Attribute::required(
        NAME,
        Type::Object(object),
        "The whole resource, such as `etcd_cluster.k8s`, and not its `cluster` attribute. It has the same \
         attributes as [`etcd_cluster`](../resources/cluster.md).",
    )
}

/// The attributes that define a cluster and how to reach it, without any secret.
pub(super) fn definition() -> Vec<(&'static str, Type)> {
    let is_needed = |attribute: &Attribute| {
        let is_secret = attribute.sensitive || attribute.write_only;
        !is_secret && (attribute.mode != Mode::Computed || COMPUTED.contains(&attribute.name))
    };
    let attributes = schema::attributes().into_iter().filter(is_needed);
    let restore = Type::object([
        ("from", Type::String),
        ("trigger", Type::String),
        ("gone_nodes", Type::list(Type::String)),
    ]);
    attributes
        .map(|attribute| (attribute.name, attribute.ty))
        .chain([
            ("host_keys", Type::map(Type::String)),
            ("restore", restore),
            ("timeouts", timeouts::block().block.ty()),
        ])
        .collect()
}

/// Rejects a value that lacks `member`, which every `etcd_cluster` has.
pub(super) fn check(config: &Value, member: &str) -> Problems {
    let cluster = config.get(NAME);
    if cluster.is_unknown() || !cluster.get(member).is_null() {
        return Problems::new();
    }
    let detail = "Set cluster to a whole etcd_cluster resource, such as etcd_cluster.k8s, and not to its \
         cluster attribute.";
    Problem::error("Invalid cluster reference", detail)
        .at(Path::attribute(NAME))
        .into()
}

/// Points diagnostics at the argument, because the action does not have the attributes of the resource.
pub(super) fn blame(diagnostics: &Problems) -> Problems {
    let mut moved = Problems::new();
    for diagnostic in diagnostics.iter() {
        moved.push(diagnostic.clone().at(Path::attribute(NAME)));
    }
    moved
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_definition_has_what_identifies_a_cluster_and_no_secret() {
        let names: Vec<&str> = definition().into_iter().map(|(name, _)| name).collect();
        for name in COMPUTED.into_iter().chain(["nodes", "issuer", "version"]) {
            assert!(names.contains(&name), "{name}");
        }
        assert!(!names.contains(&"issuer_password"));
    }

    #[test]
    fn rejects_the_cluster_attribute_in_place_of_the_resource() {
        let has_errors = |cluster| check(&Value::object([(NAME, cluster)]), "nodes").has_errors();
        assert!(has_errors(Value::object([("name", Value::string("k8s"))])));
        assert!(!has_errors(Value::object([("nodes", Value::unknown())])));
        assert!(!has_errors(Value::unknown()));
    }
}
