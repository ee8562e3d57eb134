//! Observes clusters and CAs for the `status` and `doctor` commands and for the `etcd_status` data
//! source.

mod access;
mod batch;
mod data_source;
mod dependent;
mod login_hints;
mod migration;
mod recovery;
mod resource;
mod state_file;
mod survey;

pub(crate) use access::HostAccess;
pub(crate) use data_source::EtcdStatus;
pub(crate) use login_hints::LoginHints;
pub(crate) use resource::{Depth, Desired, ProviderLogin, Resource, Scope};
pub(crate) use state_file::{Error as StateError, resources_in_state};
pub(crate) use survey::Survey;
