//! Groups unmanaged members into clusters, and derives the configuration that takes each one over.

use std::collections::{BTreeMap, BTreeSet};

use formats::endpoint::{Endpoint, has_scheme};

use super::member::UnmanagedMember;
use crate::{
    config::{address, common::Common, node::NodeConfig},
    etcd_cluster::{
        Config,
        takeover::{other_route, peer_url},
    },
    host::conventional_home,
    name::{Name, NodeKey},
    observation::facts::{EtcdFact, MemberFact},
    options::found::{configured, left_out},
    release::version,
};

/// A cluster that this provider does not manage.
#[derive(Debug)]
pub struct UnmanagedCluster<'a> {
    /// The members that responded, each with its host and its status.
    members: Vec<(&'a str, &'a UnmanagedMember, &'a EtcdFact)>,
}

/// Groups members by cluster ID. Names and tokens are often identical across clusters.
pub fn clusters(members: &[(String, UnmanagedMember)]) -> Vec<UnmanagedCluster<'_>> {
    let mut clusters: Vec<UnmanagedCluster<'_>> = Vec::new();
    for (host, unmanaged) in members {
        let mut answers = unmanaged.status.iter().chain(&unmanaged.peer_status);
        let Some(status) = answers.find(|status| status.reachable) else {
            continue;
        };
        let member = (host.as_str(), unmanaged, status);
        match clusters
            .iter_mut()
            .find(|cluster| cluster.members[0].2.cluster_id == status.cluster_id)
        {
            // The same host was given under two names.
            Some(cluster) if cluster.has(status.member_id) => {}
            Some(cluster) => cluster.members.push(member),
            None => clusters.push(UnmanagedCluster { members: vec![member] }),
        }
    }
    clusters
}

/// The hosts of members that are in a member list but have not been discovered yet.
pub fn undiscovered_hosts(members: &[(String, UnmanagedMember)]) -> Vec<String> {
    let clusters = clusters(members);
    let urls = clusters
        .iter()
        .flat_map(UnmanagedCluster::missing)
        .filter_map(|member| member.peer_urls.first());
    urls.filter_map(|url| Some(host_and_port(url)?.0.to_owned())).collect()
}

fn host_and_port(url: &str) -> Option<(&str, i64)> {
    let Endpoint { host, port, .. } = Endpoint::split(url)?;
    address::is_name(host).then_some((host, port?.into()))
}

/// The `client_address` and `client_advertise` of a member, if its clients do not use `address` and
/// `advertise`.
fn for_clients(
    member: &UnmanagedMember,
    address: &str,
    advertise: &str,
) -> (Option<String>, Option<String>) {
    let remote_hosts = |option| {
        let urls = member.options.get(option).into_iter().flat_map(|urls| urls.split(','));
        let urls = urls.map(str::trim).filter(|url| has_scheme(url, "https"));
        let hosts = urls.filter_map(host_and_port).map(|(host, _)| host);
        let is_local = |host: &&str| {
            *host == "localhost" || host.parse().is_ok_and(|ip| address::unusable(ip).is_some())
        };
        hosts.filter(|host| !is_local(host)).collect::<Vec<_>>()
    };
    let (names, listeners) =
        (remote_hosts("advertise-client-urls"), remote_hosts("listen-client-urls"));
    let Some(name) =
        names.iter().find(|name| **name == advertise).or_else(|| names.first()).copied()
    else {
        return (None, None);
    };
    let is_own =
        listeners.contains(&name) || member.host_facts.addresses.iter().any(|own| own == name);
    let listener = if is_own {
        Some(name)
    } else {
        listeners.first().copied().filter(|_| !listeners.contains(&address))
    };
    let listener = listener.filter(|listener| *listener != address);
    let client_advertise = (name != listener.unwrap_or(advertise)).then(|| name.to_owned());
    (listener.map(str::to_owned), client_advertise)
}

/// The cluster name and node key in a unit name of the form `etcd-CLUSTER-KEY.service`.
fn names_in_unit(unmanaged: &UnmanagedMember) -> Option<(&str, &str)> {
    let (name, key) = unmanaged.unit.strip_circumfix("etcd-", ".service")?.rsplit_once('-')?;
    (Name::parse(name).is_ok() && NodeKey::parse(key).is_ok()).then_some((name, key))
}

impl UnmanagedCluster<'_> {
    fn has(&self, id: u64) -> bool {
        self.members.iter().any(|(_, _, status)| status.member_id == id)
    }

    fn missing(&self) -> impl Iterator<Item = &MemberFact> {
        self.members[0].2.members.iter().filter(|member| !self.has(member.id))
    }

    /// The name in the unit names, or else the cluster token.
    fn name(&self) -> String {
        let first = self.members[0].1;
        let from_unit = names_in_unit(first).map(|(name, _)| name.to_owned());
        let token = first
            .options
            .get("initial-cluster-token")
            .map(|token| token.to_lowercase().replace('_', "-"));
        // A long token is probably random.
        let token = token.filter(|token| token.len() <= 20 && Name::parse(token).is_ok());
        from_unit.or(token).unwrap_or_else(|| "etcd".to_owned())
    }

    /// The configuration that takes the cluster over unchanged, with the options of its first
    /// member.
    ///
    /// # Errors
    /// A sentence that explains why no configuration can be generated.
    pub fn config(&self) -> Result<Config, String> {
        let name = self.name();
        let (host, first, status) = self.members[0];
        let refusal = |reason: &str| {
            format!("cannot generate a configuration for cluster {name} on {host}: {reason}")
        };
        let missing: Vec<String> =
            self.missing().map(|member| member.peer_urls.join(",")).collect();
        if status.members.is_empty() {
            return Err(refusal("the member list is unavailable. Restore quorum first"));
        }
        if !missing.is_empty() {
            let missing = missing.join(", ");
            return Err(refusal(&format!(
                "no member responded for {missing}. Start those members, or add their hosts to \
                 the list"
            )));
        }
        let route = other_route(&first.options);
        let versions =
            self.members.iter().filter_map(|(_, _, status)| version::plain(&status.version));
        let Some(version) = versions.max().filter(|version| version::line(version).is_some())
        else {
            let running = &status.version;
            let known = version::supported_lines();
            return Err(refusal(&format!(
                "it runs etcd {running}, but this provider supports {known}. {route}"
            )));
        };
        let peer_urls = self.peer_urls().map_err(|reason| refusal(&reason))?;
        let nodes = self.nodes(&peer_urls);
        let client_url = first.url("advertise-client-urls").and_then(host_and_port);
        let metrics =
            first.options.get("listen-metrics-urls").into_iter().flat_map(|urls| urls.split(','));
        let metrics: Vec<_> = metrics.filter_map(host_and_port).collect();
        let is_public =
            metrics.iter().any(|(host, _)| !["127.0.0.1", "::1", "localhost"].contains(host));

        Ok(Config {
            common: Common { name: name.into(), nodes: nodes.into(), ..Common::default() },
            version: version.to_string().into(),
            client_port: client_url.map(|(_, port)| port).filter(|port| *port != 2379).into(),
            peer_port: Some(peer_urls[0].1).filter(|port| *port != 2380).into(),
            metrics_port: metrics.first().map(|(_, port)| *port).into(),
            metrics_address: is_public.then_some("node").into(),
            options: configured(first.options.clone(), &version),
            data_dir: self.data_dir().into(),
            take_over: true.into(),
            ..Config::default()
        })
    }

    /// A sentence about the options of any member that [`Self::config`] cannot preserve.
    pub fn omissions(&self) -> Option<String> {
        let of_member = |(_, member, status): &(&str, &UnmanagedMember, &EtcdFact)| {
            Some(left_out(member.options.clone(), &version::plain(&status.version)?))
        };
        let names: BTreeSet<String> = self.members.iter().filter_map(of_member).flatten().collect();
        (!names.is_empty()).then(|| {
            format!(
                "the configuration of cluster {} leaves out {}. They stay in effect until the \
                 members converge, which the plan refuses until accept_losses names them",
                self.name(),
                Vec::from_iter(names).join(", ")
            )
        })
    }

    /// The `data_dir` to configure. `None` selects the default.
    fn data_dir(&self) -> Option<String> {
        let chosen = self.members.iter().map(|(_, member, _)| {
            conventional_home::data_dir_beside(&member.host_facts, member.data_directory()?)
        });
        chosen.reduce(|one, other| one.filter(|one| Some(one) == other.as_ref()))?
    }

    /// The host and port of each member's URL in the member list, or why one cannot be used.
    fn peer_urls(&self) -> Result<Vec<(&str, i64)>, String> {
        let urls = self.members.iter().map(|(host, member, status)| {
            let options = &member.options;
            if let Some(url) = peer_url::working(options, status).and_then(host_and_port) {
                return Ok(url);
            }
            let Some(right) = peer_url::suggestion(options) else {
                return Err(format!(
                    "its peer connections do not use TLS. {}",
                    other_route(options)
                ));
            };
            let (why, hint) = peer_url::correction(options, status, &right);
            Err(format!("on {host}, {why}. {hint}"))
        });
        urls.collect()
    }

    /// Uses the node keys in the unit names, so that the units keep their names. Otherwise the
    /// nodes are numbered.
    fn nodes(&self, peer_urls: &[(&str, i64)]) -> BTreeMap<String, NodeConfig> {
        let mut named = BTreeMap::new();
        let mut numbered = BTreeMap::new();
        for (index, (host, unmanaged, _)) in self.members.iter().enumerate() {
            let (advertise, _) = peer_urls[index];
            let listens = unmanaged
                .url("listen-peer-urls")
                .and_then(host_and_port)
                .map(|(address, _)| address);
            let is_address =
                |text: &&str| text.parse().is_ok_and(|parsed| address::unusable(parsed).is_none());
            let address = listens.into_iter().chain([advertise]).find(is_address).unwrap_or(host);
            let (client_address, client_advertise) = for_clients(unmanaged, address, advertise);
            let node = NodeConfig {
                client_address,
                client_advertise,
                host: (*host).to_owned(),
                address: (address != *host).then(|| address.to_owned()),
                advertise: (advertise != address || !is_address(&address))
                    .then(|| advertise.to_owned()),
                ..NodeConfig::default()
            };
            named.extend(names_in_unit(unmanaged).map(|(_, key)| (key.to_owned(), node.clone())));
            numbered.insert((index + 1).to_string(), node);
        }
        if named.len() == numbered.len() { named } else { numbered }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observation::facts::Process;

    /// Member `id` of three, as etcd-ansible sets it up.
    fn member(cluster_id: u64, id: u64, version: &str) -> (String, UnmanagedMember) {
        let url = |id| format!("https://e{id}.example:2480");
        let process = Process {
            unit: format!("etcd-k8s-{}.service", id - 1),
            configuration: format!(
                "initial-advertise-peer-urls: {}\nlisten-peer-urls: https://10.0.1.{id}:2480\n\
                 heartbeat-interval: 250\nelection-timeout: 5000\nquota-backend-bytes: 0\n\
                 max-wals: 7\nproxy: 'off'\nlog-outputs: [stdout]\n",
                url(id)
            ),
            ..Process::default()
        };
        let listed = |id| MemberFact { id, peer_urls: vec![url(id)], ..MemberFact::default() };
        let status = Some(EtcdFact {
            reachable: true,
            cluster_id,
            member_id: id,
            version: version.to_owned(),
            members: (1..=3).map(listed).collect(),
            ..EtcdFact::default()
        });
        (format!("host{id}"), UnmanagedMember { status, ..UnmanagedMember::new(&process) })
    }

    #[test]
    fn the_configuration_preserves_names_urls_and_options() {
        let found = [1, 2, 3, 3].map(|id| member(7, id, "3.5.21"));
        let config = clusters(&found)[0].config().expect("a complete cluster");
        assert_eq!(
            (config.common.name.as_deref(), config.peer_port.cloned()),
            (Some("k8s"), Some(2480))
        );
        assert_eq!(config.common.nodes.keys().collect::<Vec<_>>(), ["0", "1", "2"]);
        let node = &config.common.nodes["0"];
        assert_eq!(
            (node.address.as_deref(), node.advertise.as_deref()),
            (Some("10.0.1.1"), Some("e1.example"))
        );
        assert_eq!(
            config.options.attributes,
            [("auto_compaction_retention", "0"), ("snapshot_count", "100000")]
                .into_iter()
                .collect()
        );
        assert_eq!(
            format!("{:?}", config.options.extra_options.to_map()),
            r#"{"log-outputs": "stdout", "max-wals": "7"}"#
        );
    }

    #[test]
    fn a_network_for_clients_is_kept() {
        for (listen, advertise, expected) in [
            ("10.0.2.1", "10.0.2.1", (Some("10.0.2.1"), None)),
            ("10.0.2.1", "c1.example", (Some("10.0.2.1"), Some("c1.example"))),
            ("10.0.2.1", "e1.example", (Some("10.0.2.1"), Some("e1.example"))),
            ("0.0.0.0", "203.0.113.1", (None, Some("203.0.113.1"))),
            ("10.0.1.1", "10.0.1.1", (None, Some("10.0.1.1"))),
            ("10.0.1.1", "e1.example", (None, None)),
        ] {
            let mut found = [1, 2, 3].map(|id| member(7, id, "3.5.21"));
            let listen = format!("https://127.0.0.1:2379,https://{listen}:2379");
            found[0].1.options.extend([
                ("listen-client-urls".to_owned(), listen),
                ("advertise-client-urls".to_owned(), format!("https://{advertise}:2379")),
            ]);
            let config = clusters(&found)[0].config().expect("a complete cluster");
            let node = &config.common.nodes["0"];
            assert_eq!(
                (node.client_address.as_deref(), node.client_advertise.as_deref()),
                expected
            );
        }
    }

    #[test]
    fn rejects_incomplete_clusters_and_unsupported_versions() {
        let found = [member(7, 1, "3.5.21"), member(7, 2, "3.5.21"), member(8, 3, "3.5.21")];
        assert_eq!(undiscovered_hosts(&found[..2]), ["e3.example"]);
        let reason = clusters(&found)[0].config().expect_err("an incomplete cluster");
        assert!(reason.contains("no member responded for https://e3.example:2480"), "{reason}");
        let old = [1, 2, 3].map(|id| member(7, id, "3.4.23"));
        let reason = clusters(&old)[0].config().expect_err("an unsupported version");
        assert!(reason.contains("it runs etcd 3.4.23"), "{reason}");
    }

    #[test]
    fn the_member_list_is_used_instead_of_the_bootstrap_options() {
        let mut found = [1, 2, 3].map(|id| member(7, id, "3.5.21"));
        let expected = clusters(&found)[0].config();
        found[0].1.options.remove("initial-advertise-peer-urls");
        let mut set = |name: &str, url: &str| found[1].1.options.insert(name.into(), url.into());
        set("initial-advertise-peer-urls", "http://10.9.9.9:2380");
        set("advertise-client-urls", "https://e2.example:2379");
        assert_eq!(clusters(&found)[0].config(), expected);

        let status = found[1].1.status.as_mut().expect("a response");
        status.members[1].peer_urls = vec!["http://e2.example:2480".to_owned()];
        let reason = clusters(&found)[0].config().expect_err("a URL that cannot work");
        let command = "`etcdctl member update 2 --peer-urls=https://10.0.1.2:2480`";
        assert!(reason.contains(command) && !reason.contains("not use TLS"), "{reason}");
    }
}
