//! Unmanaged step-ca servers, and the nodes with which one of them is taken over.

use crate::observation::facts::PreviousCa;

/// A step-ca service that this provider does not manage.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UnmanagedCa {
    pub host: String,
    pub unit: String,
    pub is_running: bool,
    /// Whether it starts at boot.
    pub is_enabled: bool,
    pub facts: PreviousCa,
}

impl UnmanagedCa {
    /// The nodes of the CA with this root: the active node, followed by its standbys. Empty if no
    /// host has the root.
    pub fn nodes<'a>(all: &'a [Self], root: &str) -> Vec<&'a Self> {
        let copies = all.iter().filter(|ca| !root.is_empty() && ca.facts.root_fingerprint == root);
        let active = copies.min_by_key(|ca| {
            let is_addressed = ca.facts.dns_names.contains(&ca.host);
            (!ca.is_running, !ca.is_enabled, !is_addressed)
        });
        let Some(active) = active else {
            return Vec::new();
        };
        let standbys = all.iter().filter(|ca| ca.is_standby_of(active));
        std::iter::once(active).chain(standbys).collect()
    }

    /// Until etcd-ansible has replicated the keys, a standby has a disabled CA of its own with the
    /// active node's settings. A handler starts it at the end of the first run.
    fn is_standby_of(&self, active: &Self) -> bool {
        let own = &self.facts;
        let other = &active.facts;
        let awaits_keys = !self.is_enabled
            && (&own.dns_names, own.port, &own.provisioners)
                == (&other.dns_names, other.port, &other.provisioners);
        self.host != active.host
            && self.unit == active.unit
            && (own.root_fingerprint == other.root_fingerprint || awaits_keys)
    }

    /// A provisioner name that the CA does not have yet.
    pub fn unused_provisioner(&self) -> String {
        let mut name = "terraform".to_owned();
        while self.facts.provisioners.contains(&name) {
            name.push_str("-etcd");
        }
        name
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ca(host: &str, root: &str, is_enabled: bool) -> UnmanagedCa {
        UnmanagedCa {
            host: host.to_owned(),
            unit: "step-ca.service".to_owned(),
            is_running: false,
            is_enabled,
            facts: PreviousCa {
                root_fingerprint: root.to_owned(),
                dns_names: vec!["b".to_owned()],
                ..PreviousCa::default()
            },
        }
    }

    #[test]
    fn finds_the_active_node_and_its_standbys() {
        let mut all = vec![
            ca("a", "root", false),
            ca("b", "root", true),
            ca("c", "never replicated", false),
            ca("d", "in service", true),
            ca("e", "other names", false),
            ca("f", "", false),
        ];
        all[4].facts.dns_names.clear();
        all[5].facts.dns_names.clear();
        let hosts = |all: &[UnmanagedCa], root| {
            let nodes = UnmanagedCa::nodes(all, root).into_iter();
            nodes.map(|ca| ca.host.as_str()).collect::<String>()
        };
        assert_eq!(hosts(&all, "root"), "bac");
        assert_eq!(hosts(&all, "unknown") + &hosts(&all, ""), "");
        all[2].is_running = true;
        assert_eq!(hosts(&all, "root"), "bac");
        // After a failover.
        all[0].is_running = true;
        assert_eq!(hosts(&all, "root"), "abc");
    }
}
