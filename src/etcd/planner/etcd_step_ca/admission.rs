//! Checks whether a CA can be created on its hosts. Runs at plan time and again before the first
//! step.

use model::Diagnostics;

use super::{
    config::Config, desired::Desired, former_host, names, observed::Observed, render, takeover,
};
use crate::{
    config::{common::Common, node::NodeConfig},
    host::{disk_space, unmanaged},
    lifecycle::admission::{check_host, reachable, refuse_existing},
    observation::facts::HostFacts,
    pki::issuer::root_path,
};

/// Collects the diagnostics that prevent creating the CA on its hosts.
pub(super) fn admit(
    desired: &Desired,
    observed: &Observed,
    id: Option<&str>,
    diagnostics: &mut Diagnostics,
) {
    for (key, node) in &desired.nodes {
        let place = NodeConfig::path(key.as_str(), NodeConfig::HOST);
        let fact = observed.hosts.get(key);
        let Some(host) = reachable(fact, &node.host, "yet", &place, diagnostics) else {
            continue;
        };
        check_host(&node.host, host, &place, diagnostics);
        disk_space::check(&node.host, host, &[disk_space::BINARIES], &place, diagnostics);
        check_consumers(desired, &node.host, host, diagnostics);
        let root = host.ca.as_ref().map(|ca| &ca.root_fingerprint);
        if let Some(owner) = &host.owner {
            if Some(owner.id.as_str()) != id {
                let refusal = refuse_existing(desired, &node.host, diagnostics);
                if let Some(root) = root.filter(|root| !root.is_empty())
                    && desired.restore.is_some()
                    && desired.expected_root().is_none_or(|own| own == root)
                {
                    refusal.add_line(&format!(
                        "Its root fingerprint is {root}. If that is the backup's root, and this \
                         CA has since run on other hosts, the copy is outdated. Only in that \
                         case, remove it instead of importing it. {}",
                        former_host::removal(desired, &owner.id, &node.host, host)
                    ));
                }
            }
            continue;
        }
        let directory = names::directory(desired.instance.as_ref());
        let is_restored =
            desired.root_fingerprint.is_some() && desired.root_fingerprint.as_ref() == root;
        if !is_restored && host.files.get(&directory).is_some_and(|file| file.populated) {
            diagnostics
                .error(
                    Config::INSTANCE,
                    format!("{directory} on {} is not empty", node.host),
                    "The directory belongs to another CA, or to a CA that is missing from the \
                     host's ledger. Nothing was changed.",
                )
                .hint(
                    "To run a second CA on this host, set an instance name, such as instance = \
                     \"b\", and a different port. To keep that CA's root, set instance and \
                     take_over_unit. If the ledger was lost, restore \
                     /var/lib/etcd-node/ledger.json from a backup and import the CA.",
                );
        }
        if let Some(fact) = host.ports.get(&desired.port)
            && ((fact.listening && !takeover::is_port_held(desired, host))
                || !fact.claimed_by.is_empty())
        {
            let who = [&fact.claimed_by, &fact.process]
                .into_iter()
                .find(|who| !who.is_empty())
                .map_or("Another process", String::as_str);
            diagnostics.error(
                Config::PORT,
                format!("Port {} on {} is in use", desired.port, node.host),
                format!("{who} uses it. Choose a different port for this CA. Nothing was changed."),
            );
        }
        let link = names::link(desired.instance.as_ref(), host);
        if names::is_occupied(link, host) {
            unmanaged::refuse(&node.host, link, &place, diagnostics);
        }
        let unit = render::file(desired).path;
        unmanaged::check_units(
            &node.host,
            host,
            |path| path == unit,
            &Config::INSTANCE.into(),
            diagnostics,
        );
    }
}

/// Rejects a name under which clusters on this host already trust a different CA.
fn check_consumers(desired: &Desired, name: &str, host: &HostFacts, diagnostics: &mut Diagnostics) {
    let path = root_path(&desired.name);
    let owner = host.files.get(&path).map_or("", |file| file.owner.as_str());
    let trusted = host.certificates.get(&path).map_or("", |root| root.fingerprint.as_str());
    let own = host.ca.as_ref().map_or("", |ca| ca.root_fingerprint.as_str());
    // A new standby has no keys yet.
    let own = desired.expected_root().map_or(own, String::as_str);
    // Without a pin, a surviving host is assumed to trust the root that the restore brings back.
    if owner.is_empty() || trusted == own || (own.is_empty() && desired.restore.is_some()) {
        return;
    }
    diagnostics.error(
        Common::NAME,
        format!("{owner} on {name} trusts another CA named {}", desired.name),
        format!(
            "{path} on that host is the root certificate of a CA on other hosts. Clusters that \
             share a host cannot use two CAs with the same name. Choose a different name. Nothing \
             was changed."
        ),
    );
}

#[cfg(test)]
mod tests;
