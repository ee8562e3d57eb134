//! How a command that systemd or an operator runs finds the member on its host.

use formats::etcd::{
    configuration::Configuration,
    member::{CONFIGURATION_SUFFIX, LocalConnection, placed},
};

use crate::{
    failure::Failed,
    files::{bounded, root::Root},
    proto::{EtcdQuery, failure::Kind},
    state::ledger::{Ledger, Owner},
};

pub(super) fn read(root: &Root, configuration: &str) -> Result<LocalConnection, String> {
    let text = root
        .checked_path(configuration)
        .and_then(|path| bounded::read(&path).map_err(|error| Failed::io("reading", &path, &error)))
        .map_err(|failed| failed.0.message)?;
    placed(&String::from_utf8_lossy(&text.bytes))
        .ok_or_else(|| format!("{configuration} is not the configuration of a managed member"))
}

pub(super) fn query(placed: &LocalConnection) -> EtcdQuery {
    EtcdQuery {
        endpoint: placed.endpoint.clone(),
        ca_path: placed.ca_path.clone(),
        certificate_path: format!("{}.crt", placed.client_stem),
        key_path: format!("{}.key", placed.client_stem),
        server_name: placed.server_name.clone(),
        ..EtcdQuery::default()
    }
}

/// The ledger, for a command that an operator runs.
pub(super) fn ledger(root: &Root) -> Result<Ledger, Failed> {
    if !rustix::process::geteuid().is_root() {
        return Err(
            Failed::new(Kind::PermissionDenied, "", "this command needs root").hint("Use sudo.")
        );
    }
    Ledger::load(root)
}

/// A connection to a managed member, also during a takeover or a join.
pub(super) fn reach(root: &Root, owner: &Owner, configuration: &str) -> Option<EtcdQuery> {
    let placed = read(root, configuration).ok();
    placed.as_ref().map(query).or_else(|| advertised(root, owner, configuration))
}

/// A connection to the advertised URL. The member's certificate is valid for that even if it lacks
/// the cluster's name, as after a takeover or a join.
pub(super) fn advertised(root: &Root, owner: &Owner, configuration: &str) -> Option<EtcdQuery> {
    let name = configuration.rsplit('/').next()?.strip_suffix(CONFIGURATION_SUFFIX)?;
    let text = bounded::text(&root.at(configuration))?;
    let options = Configuration::parse(&text);
    let certificate = format!("/{name}-client.crt");
    let stem =
        owner.items.keys().find(|path| path.ends_with(&certificate))?.strip_suffix(".crt")?;
    Some(EtcdQuery {
        endpoint: options.get("advertise-client-urls")?.split(',').next()?.to_owned(),
        ca_path: options.roots()?.to_owned(),
        certificate_path: format!("{stem}.crt"),
        key_path: format!("{stem}.key"),
        ..EtcdQuery::default()
    })
}
