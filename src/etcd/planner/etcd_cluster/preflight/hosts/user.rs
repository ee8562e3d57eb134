//! Checks of the system user that members run as.

use model::Diagnostics;

use crate::{
    etcd_cluster::{names, spec::config::Config, state::cluster::ClusterState},
    system_user,
};

/// Refuses root, and a user that another managed service on the host runs as. `etcd` is exempt,
/// because clusters created by older releases share it.
pub(crate) fn check_user(state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = state.desired;
    let user = &desired.user;
    let own = names::owner(&desired.name);
    for (key, node) in &desired.nodes {
        let host = state.host(key);
        let Some(account) = host.and_then(|host| host.accounts.observed()?.get(user)) else {
            continue;
        };
        if account.uid == 0 {
            diagnostics.error(
                Config::USER,
                format!("{user} is root on {}", node.host),
                format!("The user has UID 0. {} Nothing was changed.", system_user::ROOT_RISK),
            );
            return;
        }
        let other = account.owners.iter().find(|owner| **owner != own);
        if user != names::GROUP
            && let Some(other) = other
        {
            diagnostics
                .error(
                    Config::USER,
                    format!("{other} on {} runs as {user}", node.host),
                    "The two services could read each other's keys and data. Nothing was changed.",
                )
                .hint(format!(
                    "Omit `user`, or set it to a dedicated user such as {}.",
                    names::user(&desired.name)
                ));
            return;
        }
    }
}
