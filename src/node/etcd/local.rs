//! How a command that systemd runs finds the member on its host.

use formats::member::{Placed, placed};

use crate::{
    failure::Failed,
    files::{bounded, root::Root},
    proto::EtcdQuery,
};

pub(super) fn read(root: &Root, configuration: &str) -> Result<Placed, String> {
    let text = root
        .checked_path(configuration)
        .and_then(|path| bounded::read(&path).map_err(|error| Failed::io("reading", &path, &error)))
        .map_err(|failed| failed.0.message)?;
    placed(&String::from_utf8_lossy(&text.bytes))
        .ok_or_else(|| format!("{configuration} is not the configuration of a managed member"))
}

pub(super) fn query(placed: &Placed) -> EtcdQuery {
    EtcdQuery {
        endpoint: placed.endpoint.clone(),
        ca_path: placed.ca_path.clone(),
        certificate_path: format!("{}.crt", placed.client_stem),
        key_path: format!("{}.key", placed.client_stem),
        server_name: placed.server_name.clone(),
        ..EtcdQuery::default()
    }
}
