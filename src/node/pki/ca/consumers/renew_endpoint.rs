//! Disables step-ca's `/renew` once no timer needs it.
//!
//! A certificate without a [credential](crate::pki::credential) is renewed there, under a new
//! serial number, and so escapes its revocation. But the consumers of a CA may be upgraded at
//! different times. So a registered cluster counts as a user until it reports otherwise, and a
//! client certificate while it reports that it is one.

use std::{collections::BTreeSet, path::Path, time::Duration};

use serde::{Deserialize, Serialize};

use super::{FORMAT, Register};
use crate::{
    failure::Failed,
    files::{bounded, record, root::Root},
    pki::ca::{
        CONFIGURATION, RENEW_ENDPOINT_USE,
        configuration::{self, Configuration},
    },
    proto::RenewEndpointUse,
    state::{ledger::Ledger, loaded},
    system::unit,
};

const RELOAD_TIMEOUT: Duration = Duration::from_secs(20);

/// It is not part of the register, because an earlier helper would drop it from there.
#[derive(Default, Serialize, Deserialize)]
struct Use {
    format: u32,
    /// The IDs of the clusters whose members do without it.
    upgraded: BTreeSet<String>,
    /// The client certificates that need it, each after the ID of its cluster.
    clients: BTreeSet<(String, String)>,
}

impl Use {
    fn load(place: &Path) -> Result<Self, Failed> {
        Ok(record::read(&place.join(RENEW_ENDPOINT_USE), FORMAT)?.unwrap_or_default())
    }
}

/// Describes each consumer that may need `/renew`.
pub(crate) fn users(place: &Path) -> Result<Vec<String>, Failed> {
    let Use { upgraded, clients, .. } = Use::load(place)?;
    let mut users = Vec::new();
    for (name, id) in Register::load(place)?.consumers {
        if !upgraded.contains(&id) {
            users.push(format!("cluster {name}"));
        }
        for (_, client) in clients.iter().filter(|(cluster, _)| *cluster == id) {
            users.push(format!("client certificate {client} of cluster {name}"));
        }
    }
    Ok(users)
}

/// Records what the cluster with this ID reports. The caller holds the register's lock.
pub(super) fn record(place: &Path, id: &str, report: &RenewEndpointUse) -> Result<(), Failed> {
    let mut recorded = Use { format: FORMAT, ..Use::load(place)? };
    let client = (id.to_owned(), report.client.clone());
    let is_changed = match (report.client.is_empty(), report.is_needed) {
        (true, true) => recorded.upgraded.remove(id),
        (true, false) => recorded.upgraded.insert(id.to_owned()),
        (false, true) => recorded.clients.insert(client),
        (false, false) => recorded.clients.remove(&client),
    };
    if is_changed { record::write(&place.join(RENEW_ENDPOINT_USE), &recorded) } else { Ok(()) }
}

/// Brings ca.json and a running step-ca in line with [`users`]. A file that the CA's own apply has
/// to repair or upgrade is left to it.
pub(super) fn follow(root: &Root, directory: &str, operator: &str) -> Result<(), Failed> {
    let place = root.checked_path(directory)?;
    let Ok(current) = Configuration::load(&place) else { return Ok(()) };
    let is_needed = !users(&place)?.is_empty();
    if !current.has_renewal_provisioners() || current.serves_renew_endpoint() == is_needed {
        return Ok(());
    }
    let ledger = Ledger::load(root)?;
    let path = format!("{directory}/{CONFIGURATION}");
    let owner = ledger.owners.iter().find(|(_, owner)| owner.items.contains_key(&path));
    let parsed = bounded::text(&root.at(&path)).and_then(|text| serde_json::from_str(&text).ok());
    let Some(((name, owner), parsed)) = owner.zip(parsed) else { return Ok(()) };
    if !loaded::edited(root, &ledger, &[&path]).is_empty() {
        return Ok(());
    }
    let text = configuration::with_renew_endpoint(parsed, is_needed);
    configuration::write(root, [name, &owner.id, directory], &text, operator)?;
    let units: Vec<String> = ledger.units(name).map(str::to_owned).collect();
    unit::for_all(&["try-reload-or-restart"], &units, RELOAD_TIMEOUT)
}
