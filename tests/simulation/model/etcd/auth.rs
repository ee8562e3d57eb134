//! Users, roles and authentication (`src/node/etcd/rbac.rs`).

use std::collections::{BTreeMap, BTreeSet};

use formats::{backup::access, etcd::member::token_key_beside, name::NodeKey, pki::role::Role};
use node::proto::{
    EtcdPermission, EtcdQuery, EtcdRole, EtcdUser, RbacChange, ReadRbacResponse, failure::Kind,
    rbac_change::Action,
};
use serde::{Deserialize, Serialize};

use crate::model::{
    names,
    world::{CallResult, Host, World, failed, violation},
};

const ROOT: &str = "root";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Rules {
    pub(crate) is_enabled: bool,
    /// The roles of each user.
    pub(crate) users: BTreeMap<String, BTreeSet<String>>,
    roles: BTreeMap<String, Vec<Permission>>,
    /// The number of changes.
    pub(crate) changes: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Permission {
    key: Vec<u8>,
    range_end: Vec<u8>,
    access: i32,
}

impl Rules {
    /// As the helper reads them from a database, whose buckets are opaque to the provider.
    pub(crate) fn stored(&self) -> access::Rules {
        let content = serde_json::to_string(self).expect("plain data");
        access::Rules {
            is_enabled: self.is_enabled,
            revision: self.changes + 1,
            buckets: [(content, BTreeMap::new())].into(),
            is_saved: false,
        }
    }

    pub(crate) fn carry_over(&mut self, text: &str) {
        if let Some(rules) =
            access::Rules::parse(text).filter(|rules| rules.replace(&self.stored()))
        {
            *self = serde_json::from_str(&rules.buckets.into_keys().collect::<String>())
                .expect("rules of the model");
        }
    }

    pub(crate) fn response(self) -> ReadRbacResponse {
        let permission =
            |Permission { key, range_end, access }| EtcdPermission { access, key, range_end };
        ReadRbacResponse {
            is_enabled: self.is_enabled,
            users: self
                .users
                .into_iter()
                .map(|(name, roles)| EtcdUser { name, roles: roles.into_iter().collect() })
                .collect(),
            roles: self
                .roles
                .into_iter()
                .map(|(name, all)| EtcdRole {
                    name,
                    permissions: all.into_iter().map(permission).collect(),
                })
                .collect(),
            cluster_version: String::new(),
        }
    }

    /// Whether a client with this user name has any permission.
    pub(crate) fn admits(&self, user: &str) -> bool {
        let mut roles =
            self.users.get(user).into_iter().flatten().filter_map(|role| self.roles.get(role));
        !self.is_enabled || roles.any(|permissions| !permissions.is_empty())
    }

    /// `None` if the request names a user or a role that does not exist.
    fn change(&mut self, request: RbacChange) -> Option<()> {
        let action = request.action();
        let RbacChange { user, role, permission, .. } = request;
        match action {
            Action::Enable => {
                self.users.insert(ROOT.to_owned(), [ROOT.to_owned()].into());
                self.roles.entry(ROOT.to_owned()).or_default();
                self.is_enabled = true;
            }
            Action::Disable => self.is_enabled = false,
            Action::CreateRole => {
                self.roles.entry(role).or_default();
            }
            Action::DeleteRole => {
                self.roles.remove(&role);
                for roles in self.users.values_mut() {
                    roles.remove(&role);
                }
            }
            Action::GrantPermission | Action::RevokePermission => {
                let EtcdPermission { access, key, range_end } = permission.unwrap_or_default();
                let permissions = self.roles.get_mut(&role)?;
                permissions.retain(|other| other.key != key || other.range_end != range_end);
                permissions.extend((action == Action::GrantPermission).then_some(Permission {
                    key,
                    range_end,
                    access,
                }));
            }
            Action::CreateUser => {
                self.users.entry(user).or_default();
            }
            Action::DeleteUser => {
                self.users.remove(&user);
            }
            Action::SetPassword => {
                self.users.get(&user)?;
            }
            Action::GrantRole => {
                self.roles.get(&role)?;
                self.users.get_mut(&user)?.insert(role);
            }
            Action::RevokeRole => {
                self.users.get_mut(&user)?.remove(&role);
            }
        }
        Some(())
    }
}

impl Host {
    /// The token key that belongs to a client key.
    pub(crate) fn token_key(&self, client_key_path: &str) -> Option<&String> {
        Some(&self.files.get(&token_key_beside(client_key_path)?)?.content)
    }

    pub(crate) fn common_name(&self, path: &str) -> &str {
        self.certificates.get(path).map_or("", |certificate| &certificate.fact.common_name)
    }
}

impl World {
    /// Whether the member on `to` takes the helper on `from` for the user root.
    pub(crate) fn is_root(&self, from: &NodeKey, to: &NodeKey, query: &EtcdQuery) -> bool {
        let host = &self.hosts[from];
        self.process(to).is_some_and(|process| match &process.token_key {
            Some(key) => host.token_key(&query.key_path) == Some(key),
            None => host.common_name(&query.certificate_path) == ROOT,
        })
    }

    /// With authentication, every call of the helper needs the user root.
    pub(crate) fn authorise(&self, from: &NodeKey, to: &NodeKey, query: &EtcdQuery) -> CallResult {
        if self.database.rules.is_enabled && !self.is_root(from, to, query) {
            return failed(Kind::Etcd, "etcdserver: permission denied");
        }
        Ok(())
    }

    pub(crate) fn change_rules(&mut self, via: &NodeKey, request: RbacChange) -> CallResult {
        if request.user == ROOT || (request.role == ROOT && request.user.is_empty()) {
            return failed(
                Kind::InvalidRequest,
                "the user root and the role root cannot be changed",
            );
        }
        self.require_quorum(via)?;
        let is_denied = |key: &NodeKey| {
            self.hosts[key].common_name(&names::certificate(key, Role::Client)) != ROOT
        };
        if request.action() == Action::Enable
            && self.voting().iter().any(is_denied)
            && !self.is_excused()
        {
            return violation("enabling authentication locks the provider out of a member");
        }
        let is_open = |key| self.process(key).is_some_and(|process| process.token_key.is_some());
        if request.action() == Action::Disable && self.hosts.keys().any(is_open) {
            return failed(Kind::InvalidRequest, "members may admit clients without a certificate");
        }
        self.database
            .rules
            .change(request)
            .map_or_else(|| failed(Kind::Etcd, "etcdserver: name not found"), Ok)
    }
}
