//! Finds clusters and CAs on hosts and generates the configuration that imports or takes over each
//! one, for the `discover` command, the `etcd_discovery` data source and `terraform query`.

mod authorities;
mod configuration;
mod data_source;
mod hcl;
mod inventory;
mod list_resource;
mod takeover;

pub(crate) use configuration::provider_configuration;
pub(crate) use data_source::EtcdDiscovery;
pub(crate) use inventory::{Inventory, node_for_host};
pub(crate) use list_resource::ListOnHosts;
