//! Reads and changes etcd's users and roles. Every change is safe to repeat.

use etcd_client::{
    Client, Error, Permission, PermissionType, RoleRevokePermissionOptions, UserAddOptions,
};
use formats::{etcd::etcd_request::USER_ADD, pki::role::ROOT_USER};
use futures::{StreamExt as _, TryStreamExt as _, stream};

use crate::{
    client::{Connection, authenticates_as_root, etcd_failed, has_token_key},
    failure::Failed,
    files::root::Root,
    proto::{
        EtcdPermission, EtcdQuery, EtcdRole, EtcdUser, RbacChange, ReadRbacRequest,
        ReadRbacResponse, etcd_permission::Access, rbac_change::Action,
    },
};

/// Parts of messages in etcd's `api/v3rpc/rpctypes/error.go` and `server/auth/store.go`.
const EXISTS: &str = "name already exists";
const NOT_FOUND: &str = "name not found";
const NOT_GRANTED: &str = "is not granted";
const NO_PASSWORD_USER: &str = "no password user";

/// etcd commits each read of a user or a role to its log. Concurrent ones share a sync.
const CONCURRENT_READS: usize = 32;

pub(crate) async fn read(
    root: &Root,
    request: &ReadRbacRequest,
) -> Result<ReadRbacResponse, Failed> {
    let query = request.etcd.clone().unwrap_or_default();
    let connection = Connection::open(root, &query).await?;
    let mut client = connection.client().await?;
    let failed = |error| etcd_failed(&query, &error);
    let (users, roles) = (client.user_list().await, client.role_list().await);
    let users = stream::iter(users.map_err(failed)?.users().to_vec()).map(|name| {
        let mut client = client.clone();
        async move { Ok(EtcdUser { roles: client.user_get(&name).await?.roles().to_vec(), name }) }
    });
    let roles = stream::iter(roles.map_err(failed)?.roles().to_vec()).map(|name| {
        let mut client = client.clone();
        async move { Ok(EtcdRole { permissions: permissions(&mut client, &name).await?, name }) }
    });
    Ok(ReadRbacResponse {
        is_enabled: connection.has_authentication().await?,
        cluster_version: connection.version.etcdcluster.clone(),
        users: users.buffered(CONCURRENT_READS).try_collect().await.map_err(failed)?,
        roles: roles.buffered(CONCURRENT_READS).try_collect().await.map_err(failed)?,
    })
}

/// `connection` is that of `query`.
pub(crate) async fn change(
    root: &Root,
    connection: &Connection,
    query: &EtcdQuery,
    request: &RbacChange,
) -> Result<(), Failed> {
    let user = request.user.as_str();
    let role = request.role.as_str();
    if user == ROOT_USER || (role == ROOT_USER && user.is_empty()) {
        return Err(Failed::invalid(
            ROOT_USER,
            "the user root and the role root cannot be changed",
        ));
    }
    let permission = request.permission.clone().unwrap_or_default();
    let mut client = connection.client().await?;
    let failed = |error| etcd_failed(query, &error);
    let client = &mut client;
    // These actions may delete a user before they add it again, and must not be refused in between.
    if matches!(request.action(), Action::Enable | Action::SetPassword) {
        connection.check(USER_ADD)?;
    }
    let result = match request.action() {
        // etcd refuses to delete the user root while authentication is enabled.
        Action::Enable if connection.has_authentication().await? => {
            client.user_change_password(ROOT_USER, random_password()?).await.map(drop)
        }
        Action::Enable => {
            check_root(root, query)?;
            enable(client).await
        }
        Action::Disable if has_token_key(root, query) => {
            let message = "members may admit clients without a certificate, so anyone could then \
                           read and write all keys";
            return Err(Failed::invalid("enabled", message).hint(
                "First apply the etcd_cluster with another client_admission, while all of its \
                 hosts are reachable.",
            ));
        }
        Action::Disable => client.auth_disable().await.map(drop),
        Action::CreateRole => ignore_error(EXISTS, client.role_add(role).await),
        Action::DeleteRole => ignore_error(NOT_FOUND, client.role_delete(role).await),
        Action::GrantPermission => grant(client, role, &permission).await,
        Action::RevokePermission => revoke(client, role, &permission).await,
        Action::CreateUser => ignore_error(EXISTS, add_user(client, user, &request.password).await),
        Action::DeleteUser => ignore_error(NOT_FOUND, client.user_delete(user).await),
        Action::GrantRole => client.user_grant_role(user, role).await.map(drop),
        Action::RevokeRole => ignore_error(NOT_GRANTED, client.user_revoke_role(user, role).await),
        // etcd cannot remove a password, and recreating the user would interrupt its certificate
        // clients.
        Action::SetPassword if request.password.is_empty() => {
            client.user_change_password(user, random_password()?).await.map(drop)
        }
        Action::SetPassword => {
            let can_log_in = connection.has_authentication().await?;
            set_password(client, user, &request.password, can_log_in).await
        }
    };
    result.map_err(failed)
}

/// Refuses to enable authentication with a certificate that would then be denied.
fn check_root(root: &Root, query: &EtcdQuery) -> Result<(), Failed> {
    if authenticates_as_root(root, query) {
        return Ok(());
    }
    let path = &query.certificate_path;
    Err(Failed::invalid(path, format!("{path} does not have the common name root")))
}

/// Treats the error that contains `part` as success.
fn ignore_error<T>(part: &str, result: Result<T, Error>) -> Result<(), Error> {
    match result {
        Err(error) if !message_contains(&error, part) => Err(error),
        _ => Ok(()),
    }
}

fn message_contains(error: &Error, part: &str) -> bool {
    matches!(error, Error::GRpcStatus(status) if status.message().contains(part))
}

/// Recreates the user root first. While authentication was disabled, any client could give it a
/// password.
async fn enable(client: &mut Client) -> Result<(), Error> {
    ignore_error(NOT_FOUND, client.user_delete(ROOT_USER).await)?;
    add_user(client, ROOT_USER, "").await?;
    ignore_error(EXISTS, client.role_add(ROOT_USER).await)?;
    client.user_grant_role(ROOT_USER, ROOT_USER).await?;
    client.auth_enable().await.map(drop)
}

async fn add_user(client: &mut Client, user: &str, password: &str) -> Result<(), Error> {
    let options = password.is_empty().then(|| UserAddOptions::new().with_no_pwd());
    client.user_add(user, password, options).await.map(drop)
}

/// etcd silently ignores a new password for a user that was created without one, and reveals this
/// only at a login. Such a user is recreated. So is any user while authentication is disabled,
/// which no client notices.
async fn set_password(
    client: &mut Client,
    user: &str,
    password: &str,
    can_log_in: bool,
) -> Result<(), Error> {
    if can_log_in {
        client.user_change_password(user, password).await?;
        let mut auth = client.auth_client();
        match auth.authenticate(user.to_owned(), password.to_owned()).await {
            Err(error) if message_contains(&error, NO_PASSWORD_USER) => {}
            result => return result.map(drop),
        }
    }
    let roles = client.user_get(user).await?.roles().to_vec();
    client.user_delete(user).await?;
    add_user(client, user, password).await?;
    for role in roles {
        client.user_grant_role(user, role).await?;
    }
    Ok(())
}

fn random_password() -> Result<String, Failed> {
    let mut bytes = [0; 32];
    aws_lc_rs::rand::fill(&mut bytes)
        .map_err(|_| Failed::internal("password", "the system returned no random bytes"))?;
    Ok(hex::encode(bytes))
}

async fn permissions(client: &mut Client, role: &str) -> Result<Vec<EtcdPermission>, Error> {
    let permissions = client.role_get(role).await?.permissions();
    let convert = |permission: &Permission| EtcdPermission {
        access: permission.get_type(),
        key: permission.key().to_vec(),
        range_end: permission.range_end().to_vec(),
    };
    Ok(permissions.iter().map(convert).collect())
}

/// Makes `permission` the role's only one for its range. etcd updates a permission in place only if
/// it is the first with its key (`RoleGrantPermission`), and otherwise adds a second one.
async fn grant(client: &mut Client, role: &str, permission: &EtcdPermission) -> Result<(), Error> {
    let access = match permission.access() {
        Access::Read => PermissionType::Read,
        Access::Write => PermissionType::Write,
        Access::ReadWrite => PermissionType::Readwrite,
    };
    let granted = Permission::new(access, permission.key.clone())
        .with_range_end(permission.range_end.clone());
    client.role_grant_permission(role, granted.clone()).await?;
    let is_stale = |other: &EtcdPermission| {
        (&other.key, &other.range_end) == (&permission.key, &permission.range_end)
            && other.access != permission.access
    };
    if permissions(client, role).await?.iter().any(is_stale) {
        revoke(client, role, permission).await?;
        client.role_grant_permission(role, granted).await?;
    }
    Ok(())
}

async fn revoke(client: &mut Client, role: &str, permission: &EtcdPermission) -> Result<(), Error> {
    let range = RoleRevokePermissionOptions::new().with_range_end(permission.range_end.clone());
    let revoked = client.role_revoke_permission(role, permission.key.clone(), Some(range));
    ignore_error(NOT_GRANTED, revoked.await)
}
