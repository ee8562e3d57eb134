//! The `discover` command: prints the configuration that imports the clusters and CAs on some
//! hosts.

use model::Model as _;
use planner::{config::node::NodeConfig, etcd_status::Health};

use super::{
    CommandResult, Output,
    arguments::DiscoverArguments,
    login::{host_access, ssh_settings},
};
use crate::{
    etcd_discovery::{Inventory, node_for_host, provider_configuration},
    etcd_status::Scope,
};

pub(super) fn run(arguments: &DiscoverArguments) -> CommandResult {
    let hosts: Vec<NodeConfig> = arguments.hosts.iter().cloned().map(node_for_host).collect();
    let first = hosts.first().ok_or("at least one host is required")?;
    let access = host_access(&arguments.login, &Scope::default())?;
    let ssh = ssh_settings(&arguments.login)?.export(first).map_err(|bad| bad.cause)?;
    let inventory = tokio::runtime::Runtime::new()?.block_on(async {
        let inventory = Inventory::discover(&access, &hosts).await;
        access.pool.close().await;
        inventory
    });
    if inventory.is_empty() {
        let mut lines = vec!["no etcd member or CA was found on these hosts"];
        lines.extend(inventory.problems.iter().map(|problem| problem.sentence.as_str()));
        return Err(lines.join("\n").into());
    }
    let health = if inventory.problems.is_empty() { Health::Ready } else { Health::Unknown };
    Ok(Output {
        text: provider_configuration(&ssh.to_value()) + &inventory.configuration(),
        exit_code: health.exit_code(),
    })
}
