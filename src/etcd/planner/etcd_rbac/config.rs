//! The attributes of `etcd_rbac`.

use std::collections::BTreeMap;

use model::{Attr, Diagnostics, List, Map, Model, Type, Value, field::Data};

use crate::config::{
    cluster_handle::ClusterHandle,
    descriptions::{CLUSTER_REFERENCE, HOST_KEYS, MACHINE, describe_nodes},
    nodes::Nodes,
    reports::Reports,
    timeouts::Timeouts,
};

/// The permissions of a role, each as a map of strings.
type Permissions = List<BTreeMap<String, Attr<String>>>;

const NODES: &str = "The hosts of the members, under the cluster's node keys. Default: the \
                     cluster's hosts, with their SSH settings.";

/// Manages all users and roles of a cluster, and enables authentication. The changes are made from
/// a member's host, so the machine that runs the apply needs no access to etcd's ports. See the
/// [RBAC guide](../guides/authentication.md).
///
/// The resource is authoritative: it deletes users, roles and permissions that it does not list,
/// except the user `root` and the role `root`. Use only one for each cluster.
///
/// **Note:** Destroying this resource changes nothing in etcd. To disable authentication, apply
/// `enabled = false`.
#[derive(Clone, Default, PartialEq, Model)]
pub struct Config {
    #[tf(
        description = format!(
            "The cluster, which must have `admin_user = \"root\"`. {CLUSTER_REFERENCE}"
        )
    )]
    pub cluster: Attr<ClusterHandle>,
    /// Whether authentication is enabled. If `false`, users and roles exist but etcd does not
    /// enforce them. Default: `true`.
    #[tf(optional)]
    pub enabled: Attr<bool>,
    #[tf(optional, computed, description = describe_nodes(NODES, &[MACHINE]))]
    pub nodes: Nodes,
    /// The permissions of each role, with the arguments of a `permission` block:
    /// `{ app = [{ prefix = "/app/", access = "read" }] }`. Use this and `users` for rules that
    /// come from variables, and the blocks `role` and `user` for rules that you write out.
    #[tf(optional)]
    pub roles: Attr<BTreeMap<String, Permissions>>,
    /// The roles of each user: `{ app = ["app"] }`.
    #[tf(optional)]
    pub users: Map<RoleNames>,
    /// The passwords of `users` that have one, 1 to 72 bytes long.
    #[tf(optional, sensitive, write_only)]
    pub passwords: Map<String>,
    /// An arbitrary string for each entry of `passwords`. The password is set when the user is
    /// created and when this value changes.
    #[tf(optional)]
    pub password_versions: Map<String>,
    #[tf(flatten)]
    pub reports: Reports,
    #[tf(computed, description = HOST_KEYS)]
    pub host_keys: Map<String>,
    #[tf(block)]
    pub role: Map<RoleConfig>,
    #[tf(block)]
    pub user: Map<UserConfig>,
    #[tf(flatten)]
    pub timeouts: Timeouts,
}

/// A role. The label is its name.
#[derive(Clone, Default, PartialEq, Model)]
pub struct RoleConfig {
    #[tf(block)]
    pub permission: List<PermissionConfig>,
}

/// Access to a prefix, a key or a range of keys. Set either `prefix` or `key`.
#[derive(Clone, Default, PartialEq, Model)]
pub struct PermissionConfig {
    /// `read`, `write` or `readwrite`.
    pub access: Attr<String>,
    /// Selects all keys that start with this string. An empty string selects every key.
    #[tf(optional)]
    pub prefix: Attr<String>,
    /// Selects this key, or starts a range if `range_end` is set.
    #[tf(optional)]
    pub key: Attr<String>,
    /// The first key after the range. `"\u0000"` selects all keys from `key` onward.
    #[tf(optional)]
    pub range_end: Attr<String>,
}

/// A user. The label is its name. A client authenticates as this user with a certificate that has
/// this `common_name`, or with the password.
#[derive(Clone, Default, PartialEq, Model)]
pub struct UserConfig {
    /// Labels of `role` blocks, or `root` for all permissions, including changes to users and
    /// members.
    pub roles: Attr<RoleNames>,
    /// The password, 1 to 72 bytes long. Requires `password_version`.
    #[tf(optional, sensitive, write_only)]
    pub password: Attr<String>,
    /// Arbitrary string. The password is set when the user is created and when this value changes.
    #[tf(optional)]
    pub password_version: Attr<String>,
}

/// A set of strings.
#[derive(Clone, Default, PartialEq)]
pub struct RoleNames(Vec<Attr<String>>);

impl Data for RoleNames {
    fn ty() -> Type {
        Type::Set(Box::new(Type::String))
    }

    fn decode(value: &Value, diagnostics: &mut Diagnostics) -> Option<Self> {
        Vec::decode(value, diagnostics).map(Self)
    }

    fn encode(&self) -> Value {
        self.0.encode()
    }
}

impl UserConfig {
    pub(super) fn with_roles<'a>(roles: impl Iterator<Item = &'a str>) -> Self {
        Self { roles: RoleNames(roles.map(Attr::from).collect()).into(), ..Self::default() }
    }

    pub(super) fn role_names(&self) -> impl Iterator<Item = &String> {
        let names = self.roles.known().into_iter().flat_map(|names| &names.0);
        names.filter_map(Attr::known)
    }
}

impl Config {
    /// Names the resource in diagnostics.
    pub fn title(&self) -> String {
        match self.cluster.known().and_then(|cluster| cluster.name.known()) {
            Some(name) => format!("RBAC of cluster {name}"),
            None => "RBAC".to_owned(),
        }
    }

    pub fn cluster_id(&self) -> Attr<String> {
        self.cluster.member(|cluster| &cluster.id)
    }
}
