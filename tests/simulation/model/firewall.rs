//! Host firewalls, and the probes that detect them.

use formats::name::NodeKey;
use node::proto::ObserveResponse;

use super::{names, world::World};

/// Admits other hosts only to some ports. SSH is always allowed.
#[derive(Clone, Debug)]
pub(crate) struct Firewall {
    pub(crate) open_ports: Vec<u16>,
    /// Whether it answers with a reset, which looks like a closed port, instead of dropping the
    /// packets.
    pub(crate) rejects: bool,
}

impl World {
    /// Whether the firewall on `key` blocks the port at the end of `url`.
    pub(crate) fn is_blocked(&self, key: &NodeKey, url: &str) -> bool {
        let is_open = |port: &u16| url.ends_with(&format!(":{port}"));
        self.hosts[key]
            .firewall
            .as_ref()
            .is_some_and(|firewall| !firewall.open_ports.iter().any(is_open))
    }

    /// Whether the member or the CA on `key` listens on a port.
    pub(crate) fn listener(&self, key: &NodeKey, port: &str) -> Option<String> {
        let host = &self.hosts[key];
        if port == names::CA_PORT && host.runs_ca() {
            return Some(names::CA_UNIT.to_owned());
        }
        let (process, end) = (self.process(key)?, format!(":{port}"));
        (process.peer_url().ends_with(&end) || process.options["listen-client-urls"].contains(&end))
            .then(|| self.unit_name(key))
    }

    /// Adds the results of the probes from `from` to other hosts.
    pub(crate) fn probe_firewalls(
        &self,
        from: &NodeKey,
        dials: &[String],
        response: &mut ObserveResponse,
    ) {
        for dial in dials {
            let resolved = self.resolve(dial);
            let (address, port) = resolved.rsplit_once(':').unwrap_or_default();
            let found = self
                .nodes
                .iter()
                .find(|(_, node)| node.addresses().iter().any(|own| own == address));
            let Some((key, _)) = found else {
                response.cut_off.insert(dial.clone(), "timed out".to_owned());
                continue;
            };
            let (host, is_blocked) = (&self.hosts[key], key != from && self.is_blocked(key, dial));
            let drops = host.firewall.as_ref().is_some_and(|firewall| !firewall.rejects);
            let is_held =
                host.held_ports.get(&resolved).is_some_and(|until_ms| self.now_ms < *until_ms);
            if !host.is_powered || !self.is_linked(from, key) || (is_blocked && drops) {
                response.cut_off.insert(dial.clone(), "timed out".to_owned());
            } else if is_blocked || (self.listener(key, port).is_none() && !is_held) {
                response.refused.push(dial.clone());
            } else {
                response.accepted.push(dial.clone());
            }
        }
    }
}
