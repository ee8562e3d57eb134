//! Reads and changes a cluster's users and roles through the helpers on its hosts.

use std::{sync::Arc, time::Duration};

use host::{
    proto::{
        CertificateQuery, ChangeRbacRequest, EtcdPermission, EtcdQuery, FileQuery, ObserveRequest,
        RbacChange, ReadRbacRequest, ReadRbacResponse, etcd_permission, rbac_change::Action,
    },
    rpc,
};
use model::Diagnostics;
use planner::{
    etcd_backup_schedule::Cluster,
    etcd_cluster::spec::server_name,
    etcd_rbac::{Access, Config, Keys, Permission, Rules, Step, check_member},
    name::NodeKey,
};
use runtime::diagnostics::HostError;

use crate::{
    backup::access,
    config::cluster_handle,
    context::Context,
    remote::{
        connections,
        hosts::{Hosts, observe_hosts},
    },
};

/// The timeout of one request to etcd. It allows for an election, and for hashing a password.
const REQUEST_TIMEOUT_MS: u32 = 10_000;
const OBSERVE_TIMEOUT: Duration = Duration::from_secs(30);

/// What a member reported.
pub(super) struct Observed {
    pub(super) rules: Rules,
    pub(super) cluster_version: String,
}

/// A cluster and its hosts.
pub(super) struct Members {
    pub(super) hosts: Hosts,
    cluster: Cluster,
}

impl Members {
    /// Reads the cluster and its hosts from a plan or state whose `cluster` and `nodes` are known.
    pub(super) fn of(context: &Arc<Context>, values: &Config) -> Result<Self, Diagnostics> {
        let mut diagnostics = values.nodes.check();
        match cluster_handle::identify(&values.cluster, &mut diagnostics) {
            Some(cluster) if !diagnostics.has_errors() => {
                Ok(Self { hosts: Hosts::new(context, &values.nodes)?, cluster })
            }
            _ => Err(diagnostics),
        }
    }

    /// Gives up quickly on each host but the last, because any one of them can answer.
    pub(super) fn with_brief_patience(mut self) -> Self {
        let last = self.hosts.keys().last().cloned();
        self.hosts.set_patience(host::Patience::BriefUnlessRecentlyFailed, |key| {
            Some(key) != last.as_ref()
        });
        self
    }

    fn query(&self, key: &NodeKey) -> Option<EtcdQuery> {
        let member = self.cluster.members.get(key)?;
        Some(EtcdQuery {
            endpoint: member.url.clone(),
            ca_path: member.tls.ca_file.clone(),
            certificate_path: member.tls.certificate_file.clone(),
            key_path: member.tls.key_file.clone(),
            server_name: server_name(&self.cluster.client_name, &member.tls.ca_file),
            timeout_ms: REQUEST_TIMEOUT_MS,
            ..EtcdQuery::default()
        })
    }

    /// Reads the rules from the first member that answers, and returns them with its node.
    pub(super) async fn read(&self) -> Result<(&NodeKey, Observed), HostError> {
        let mut failure = HostError::refused(
            "nodes has none of the cluster's node keys",
            "use the cluster's node keys, or remove nodes.",
        );
        for key in self.hosts.keys() {
            let Some(query) = self.query(key) else {
                continue;
            };
            let request = ReadRbacRequest { etcd: Some(query) };
            match self.hosts.read_rbac(key, request).await {
                Ok(response) => return Ok((key, observed(response))),
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }

    /// Saves the rules for a recovery on new hosts. Returns warnings.
    pub(super) async fn save(&self) -> Diagnostics {
        access::save(&self.hosts, self.hosts.keys().collect(), &self.cluster.name, &self.cluster.id)
            .await
    }

    /// Returns warnings about the members whose connections stay open.
    pub(super) async fn close_connections(&self) -> Diagnostics {
        let members = self.cluster.members.iter();
        let members = members.filter(|(key, _)| self.hosts.keys().any(|known| known == *key));
        let paths = members.map(|(key, member)| (key, member.configuration_file.clone()));
        connections::close(&self.hosts, paths.collect()).await
    }

    /// Checks that every member's host authenticates as root.
    pub(super) async fn verify(&self, diagnostics: &mut Diagnostics) {
        let request = |key: &NodeKey| {
            let mut request = ObserveRequest::default();
            if let Some(member) = self.cluster.members.get(key) {
                request
                    .files
                    .push(FileQuery { path: member.configuration_file.clone(), content: true });
                request.certificates.push(CertificateQuery {
                    path: member.tls.certificate_file.clone(),
                    key_path: member.tls.key_file.clone(),
                    ..CertificateQuery::default()
                });
            }
            request
        };
        let (facts, _) = observe_hosts(&self.hosts, "", OBSERVE_TIMEOUT, request).await;
        for (key, member) in &self.cluster.members {
            check_member(key, member, facts.get(key), diagnostics);
        }
    }

    /// Performs steps in order on the host of `key`. `config` has the passwords.
    pub(super) async fn perform(
        &self,
        key: &NodeKey,
        steps: &[Step],
        config: &Config,
    ) -> Result<(), HostError> {
        let changes = steps.iter().map(|step| {
            Ok(RbacChange { password: password(step, config)?.to_owned(), ..change(step) })
        });
        let changes = changes.collect::<Result<_, HostError>>()?;
        let request = ChangeRbacRequest { etcd: self.query(key), changes };
        self.hosts.call(key, "ChangeRbac", rpc!(change_rbac, request)).await.map(drop)
    }
}

/// Empty if the step sets none.
fn password<'a>(step: &Step, config: &'a Config) -> Result<&'a str, HostError> {
    let (Step::CreateUser { user, has_password: true } | Step::SetPassword { user }) = step else {
        return Ok("");
    };
    config.password(user).ok_or_else(|| {
        HostError::refused(
            format!("the password of user {user:?} is null during the apply"),
            "if it comes from an ephemeral variable, set that variable for the apply too.",
        )
    })
}

fn observed(response: ReadRbacResponse) -> Observed {
    Observed { cluster_version: response.cluster_version.clone(), rules: rules(response) }
}

pub(crate) fn rules(response: ReadRbacResponse) -> Rules {
    let permission = |permission: EtcdPermission| Permission {
        access: match permission.access() {
            etcd_permission::Access::Read => Access::Read,
            etcd_permission::Access::Write => Access::Write,
            etcd_permission::Access::ReadWrite => Access::ReadWrite,
        },
        keys: Keys { key: permission.key, range_end: permission.range_end },
    };
    let rules = Rules {
        is_enabled: response.is_enabled,
        users: response
            .users
            .into_iter()
            .map(|user| (user.name, user.roles.into_iter().collect()))
            .collect(),
        roles: response
            .roles
            .into_iter()
            .map(|role| (role.name, role.permissions.into_iter().map(permission).collect()))
            .collect(),
    };
    rules.without_root()
}

/// The change for a step, without its password.
fn change(step: &Step) -> RbacChange {
    let of = |action: Action, user: &str, role: &str| RbacChange {
        action: action.into(),
        user: user.to_owned(),
        role: role.to_owned(),
        ..RbacChange::default()
    };
    let on_keys = |action: Action, role: &str, keys: &Keys, access: Access| {
        let access = match access {
            Access::Read => etcd_permission::Access::Read,
            Access::Write => etcd_permission::Access::Write,
            Access::ReadWrite => etcd_permission::Access::ReadWrite,
        };
        RbacChange {
            permission: Some(EtcdPermission {
                access: access.into(),
                key: keys.key.clone(),
                range_end: keys.range_end.clone(),
            }),
            ..of(action, "", role)
        }
    };
    match step {
        Step::Disable => of(Action::Disable, "", ""),
        Step::Enable => of(Action::Enable, "", ""),
        Step::CreateRole { role } => of(Action::CreateRole, "", role),
        Step::DeleteRole { role } => of(Action::DeleteRole, "", role),
        Step::Grant { role, permission } | Step::Restrict { role, permission } => {
            on_keys(Action::GrantPermission, role, &permission.keys, permission.access)
        }
        Step::Revoke { role, keys } => {
            on_keys(Action::RevokePermission, role, keys, Access::ReadWrite)
        }
        Step::CreateUser { user, .. } => of(Action::CreateUser, user, ""),
        Step::DeleteUser { user } => of(Action::DeleteUser, user, ""),
        Step::SetPassword { user } | Step::RemovePassword { user } => {
            of(Action::SetPassword, user, "")
        }
        Step::GrantRole { user, role } => of(Action::GrantRole, user, role),
        Step::RevokeRole { user, role } => of(Action::RevokeRole, user, role),
    }
}
