//! The `cluster` argument of actions: a whole `etcd_cluster` resource.
//!
//! An action cannot read the state, and the record on the hosts is neither trusted nor always
//! current. Core converts the resource to the argument's type, which drops every attribute that the
//! type does not list.

use model::{Attr, Attribute, AttributeName, Diagnostic, Diagnostics, Mode, Model, Object, Type};
use planner::{
    backup::RestoreConfig,
    config::{
        common::Common,
        reports::Reports,
        timeouts::{Durations, Timeouts},
    },
    etcd_cluster::Config,
};

pub(super) const NAME: AttributeName = AttributeName::new("cluster");

/// Computed attributes that an operation needs. `status` is unknown whenever the same run changes
/// the cluster.
const COMPUTED: [AttributeName; 6] = [
    Config::CERTIFICATE_SCOPE,
    Common::GENERATION,
    Common::HOST_KEYS,
    Common::ID,
    Config::RESTORED_FROM,
    Reports::STATUS,
];

/// The argument, with these attributes of the resource. All are optional, so that a wrong value
/// gets the error of [`check`].
pub(super) fn attribute(members: impl IntoIterator<Item = (&'static str, Type)>) -> Attribute {
    let mut object = Object::default();
    for (name, ty) in members {
        object.members.insert(name.to_owned(), ty);
    }
    object.optional = object.members.keys().cloned().collect();
    Attribute::required(
        NAME.as_str(),
        Type::Object(object),
        "The whole resource, such as `etcd_cluster.k8s`, and not its `cluster` attribute. It has \
         the same attributes as [`etcd_cluster`](../resources/cluster.md).",
    )
}

/// The attributes that define a cluster and how to reach it, without any secret.
pub(super) fn definition() -> Vec<(&'static str, Type)> {
    let is_needed = |attribute: &Attribute| {
        let is_secret = attribute.sensitive || attribute.write_only;
        !is_secret && (attribute.mode != Mode::Computed || is_among(&COMPUTED, attribute))
    };
    let attributes = Config::block().attributes.into_iter().filter(is_needed);
    let needed = [RestoreConfig::FROM, RestoreConfig::TRIGGER, RestoreConfig::GONE_NODES];
    let mut restore = RestoreConfig::block();
    restore.attributes.retain(|one| is_among(&needed, one));
    restore.blocks.clear();
    attributes
        .map(|attribute| (attribute.name, attribute.ty))
        .chain([
            (Config::RESTORE.as_str(), restore.ty()),
            (Timeouts::TIMEOUTS.as_str(), Durations::block().ty()),
        ])
        .collect()
}

fn is_among(names: &[AttributeName], attribute: &Attribute) -> bool {
    names.iter().any(|name| name.as_str() == attribute.name)
}

/// Rejects a value that lacks an attribute that every `etcd_cluster` has.
pub(super) fn check<M>(cluster: &Attr<M>, lacks: impl FnOnce(&M) -> bool) -> Diagnostics {
    if !cluster.is_null() && !cluster.known().is_some_and(lacks) {
        return Diagnostics::new();
    }
    let detail = "Set cluster to a whole etcd_cluster resource, such as etcd_cluster.k8s, and not \
                  to its cluster attribute.";
    Diagnostic::error("Invalid cluster reference", detail).at(NAME).into()
}

/// Points diagnostics at the argument, because the action does not have the attributes of the
/// resource.
pub(super) fn attach_to_argument(diagnostics: &Diagnostics) -> Diagnostics {
    let mut moved = Diagnostics::new();
    for diagnostic in diagnostics.iter() {
        moved.push(diagnostic.clone().at(NAME));
    }
    moved
}

#[cfg(test)]
mod tests {
    use planner::config::nodes::Nodes;

    use super::*;

    #[test]
    fn the_definition_has_what_identifies_a_cluster_and_no_secret() {
        let names: Vec<&str> = definition().into_iter().map(|(name, _)| name).collect();
        for name in COMPUTED.into_iter().chain([Common::NODES, Config::ISSUER, Config::VERSION]) {
            assert!(names.contains(&name.as_str()), "{name}");
        }
        assert!(!names.contains(&Config::ISSUER_PASSWORD.as_str()));
    }

    #[test]
    fn rejects_the_cluster_attribute_in_place_of_the_resource() {
        let has_errors = |cluster| {
            check(&cluster, |cluster: &Config| cluster.common.nodes.is_null()).has_errors()
        };
        let mut cluster = Config::default();
        cluster.common.name = "k8s".into();
        assert!(has_errors(Attr::Known(cluster.clone())));
        cluster.common.nodes = Nodes::unknown();
        assert!(!has_errors(Attr::Known(cluster)));
        assert!(!has_errors(Attr::unknown()));
    }
}
