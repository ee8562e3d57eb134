//! Clusters of other tools, put together from what their members answer.

use std::{collections::BTreeMap, net::IpAddr};

use super::stranger::Stranger;
use crate::{
    address,
    etcd_cluster::Config,
    facts::{EtcdFact, MemberFact},
    name::{Name, NodeKey},
    node::NodeConfig,
    options::found::configured,
    version,
};

/// A cluster of another tool.
#[derive(Debug)]
pub struct Foreign<'a> {
    /// Its members that answered, each with its host.
    members: Vec<(&'a str, &'a Stranger, &'a EtcdFact)>,
}

/// Members by the id of their cluster: names and tokens are often the same in several.
pub fn clusters(strangers: &[(String, Stranger)]) -> Vec<Foreign<'_>> {
    let mut clusters: Vec<Foreign<'_>> = Vec::new();
    for (host, stranger) in strangers {
        let Some(answer) = stranger.answer.as_ref().filter(|answer| answer.reachable) else {
            continue;
        };
        let member = (host.as_str(), stranger, answer);
        match clusters
            .iter_mut()
            .find(|cluster| cluster.members[0].2.cluster_id == answer.cluster_id)
        {
            // Its host was named in two ways.
            Some(cluster) if cluster.has(answer.member_id) => {}
            Some(cluster) => cluster.members.push(member),
            None => clusters.push(Foreign {
                members: vec![member],
            }),
        }
    }
    clusters
}

/// Hosts of members that are listed, and were not found yet.
pub fn unseen_hosts(strangers: &[(String, Stranger)]) -> Vec<String> {
    let clusters = clusters(strangers);
    let urls = clusters
        .iter()
        .flat_map(Foreign::missing)
        .filter_map(|member| member.peer_urls.first());
    urls.filter_map(|url| Some(place(url)?.0.to_owned()))
        .collect()
}

/// Host and port of a URL.
fn place(url: &str) -> Option<(&str, i64)> {
    let (host, port) = url
        .split_once("://")?
        .1
        .trim_end_matches('/')
        .rsplit_once(':')?;
    let host = host.trim_matches(['[', ']']);
    (host.parse::<IpAddr>().is_ok() || address::is_name(host)).then_some((host, port.parse().ok()?))
}

/// Cluster and node key in the unit `etcd-CLUSTER-KEY.service`.
fn names_in_unit(stranger: &Stranger) -> Option<(&str, &str)> {
    let (name, key) = stranger
        .unit
        .strip_prefix("etcd-")?
        .strip_suffix(".service")?
        .rsplit_once('-')?;
    (Name::parse(name).is_ok() && NodeKey::parse(key).is_ok()).then_some((name, key))
}

impl Foreign<'_> {
    fn has(&self, id: u64) -> bool {
        self.members
            .iter()
            .any(|(_, _, answer)| answer.member_id == id)
    }

    fn missing(&self) -> impl Iterator<Item = &MemberFact> {
        self.members[0]
            .2
            .members
            .iter()
            .filter(|member| !self.has(member.id))
    }

    /// What its units call it, else its token.
    fn name(&self) -> String {
        let first = self.members[0].1;
        let of_unit = names_in_unit(first).map(|(name, _)| name.to_owned());
        let token = first
            .options
            .get("initial-cluster-token")
            .map(|token| token.to_lowercase().replace('_', "-"));
        // A long one is random.
        let token = token.filter(|token| token.len() <= 20 && Name::parse(token).is_ok());
        of_unit.or(token).unwrap_or_else(|| "etcd".to_owned())
    }

    /// The configuration that adopts it as it runs, with the options of its first member.
    ///
    /// # Errors
    /// A sentence that says why there is none.
    pub fn config(&self) -> Result<Config, String> {
        let (name, (host, first, answer)) = (self.name(), self.members[0]);
        let refusal = |why: &str| format!("cluster {name} on {host} gets no configuration: {why}");
        let missing: Vec<String> = self
            .missing()
            .map(|member| member.peer_urls.join(","))
            .collect();
        if answer.members.is_empty() {
            return Err(refusal(
                "it does not list its members. Bring a majority of them back",
            ));
        }
        if !missing.is_empty() {
            let missing = missing.join(", ");
            return Err(refusal(&format!(
                "no member answered for {missing}. Start those, or name their hosts too"
            )));
        }
        let versions = self
            .members
            .iter()
            .filter_map(|(_, _, answer)| version::plain(&answer.version));
        let Some(version) = versions
            .max()
            .filter(|version| version::line(version).is_some())
        else {
            let (runs, known) = (&answer.version, version::lines_in_words());
            return Err(refusal(&format!(
                "it runs etcd {runs}, and this provider knows {known}. Upgrade it with its own tool"
            )));
        };
        let nodes = self.nodes().ok_or_else(|| {
            refusal("its members speak to each other without TLS. Move its data by a snapshot")
        })?;
        let port =
            |option, default| Some(place(first.url(option)?)?.1).filter(|port| *port != default);
        let metrics = first
            .options
            .get("listen-metrics-urls")
            .into_iter()
            .flat_map(|urls| urls.split(','));
        let metrics: Vec<_> = metrics.filter_map(place).collect();
        let is_public = metrics
            .iter()
            .any(|(host, _)| !["127.0.0.1", "::1", "localhost"].contains(host));
        let (options, extra_options) = configured(first.options.clone(), &version);
        Ok(Config {
            name,
            version: Some(version.to_string()),
            nodes,
            client_port: port("advertise-client-urls", 2379),
            peer_port: port("initial-advertise-peer-urls", 2380),
            metrics_port: metrics.first().map(|(_, port)| *port),
            metrics_address: is_public.then(|| "node".to_owned()),
            options,
            extra_options,
            takes_over: true,
            ..Config::default()
        })
    }

    /// With the keys that its units have, so that these keep their names; else numbered.
    fn nodes(&self) -> Option<BTreeMap<String, NodeConfig>> {
        let (mut named, mut numbered) = (BTreeMap::new(), BTreeMap::new());
        for (index, (host, stranger, _)) in self.members.iter().enumerate() {
            let (advertise, _) = place(stranger.url("initial-advertise-peer-urls")?)?;
            let listens = stranger
                .url("listen-peer-urls")
                .and_then(place)
                .map(|(address, _)| address);
            let is_address = |text: &&str| {
                text.parse()
                    .is_ok_and(|parsed| address::unusable(parsed).is_none())
            };
            let address = listens
                .into_iter()
                .chain([advertise])
                .find(is_address)
                .unwrap_or(host);
            let node = NodeConfig {
                host: (*host).to_owned(),
                address: (address != *host).then(|| address.to_owned()),
                advertise: (advertise != address || !is_address(&address))
                    .then(|| advertise.to_owned()),
                ..NodeConfig::default()
            };
            named.extend(names_in_unit(stranger).map(|(_, key)| (key.to_owned(), node.clone())));
            numbered.insert((index + 1).to_string(), node);
        }
        Some(if named.len() == numbered.len() {
            named
        } else {
            numbered
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::facts::Process;

    /// Member `id` of three, as etcd-ansible sets it up.
    fn member(cluster_id: u64, id: u64, version: &str) -> (String, Stranger) {
        let url = |id| format!("https://e{id}.example:2480");
        let process = Process {
            unit: format!("etcd-k8s-{}.service", id - 1),
            configuration: format!(
                "initial-advertise-peer-urls: {}\nlisten-peer-urls: https://10.0.1.{id}:2480\nheartbeat-interval: 250\n\
                 election-timeout: 5000\nquota-backend-bytes: 0\nmax-wals: 7\nproxy: 'off'\nlog-outputs: [stdout]\n",
                url(id)
            ),
            ..Process::default()
        };
        let listed = |id| MemberFact {
            id,
            peer_urls: vec![url(id)],
            ..MemberFact::default()
        };
        let answer = Some(EtcdFact {
            reachable: true,
            cluster_id,
            member_id: id,
            version: version.to_owned(),
            members: (1..=3).map(listed).collect(),
            ..EtcdFact::default()
        });
        (
            format!("host{id}"),
            Stranger {
                answer,
                ..Stranger::new(&process)
            },
        )
    }

    #[test]
    fn a_configuration_keeps_names_urls_and_options() {
        let found = [1, 2, 3, 3].map(|id| member(7, id, "3.5.21"));
        let config = clusters(&found)[0].config().expect("whole");
        assert_eq!((&*config.name, config.peer_port), ("k8s", Some(2480)));
        assert_eq!(config.nodes.keys().collect::<Vec<_>>(), ["0", "1", "2"]);
        let node = &config.nodes["0"];
        assert_eq!(
            (node.address.as_deref(), node.advertise.as_deref()),
            (Some("10.0.1.1"), Some("e1.example"))
        );
        assert_eq!(
            format!("{:?}", config.options),
            r#"{"auto_compaction_retention": "0", "snapshot_count": "100000"}"#
        );
        assert_eq!(
            format!("{:?}", config.extra_options),
            r#"{"log-outputs": "stdout", "max-wals": "7"}"#
        );
    }

    #[test]
    fn half_a_cluster_and_an_old_one_get_none() {
        let found = [
            member(7, 1, "3.5.21"),
            member(7, 2, "3.5.21"),
            member(8, 3, "3.5.21"),
        ];
        assert_eq!(unseen_hosts(&found[..2]), ["e3.example"]);
        let why = clusters(&found)[0].config().expect_err("half");
        assert!(
            why.contains("no member answered for https://e3.example:2480"),
            "{why}"
        );
        let old = [1, 2, 3].map(|id| member(7, id, "3.4.23"));
        let why = clusters(&old)[0].config().expect_err("old");
        assert!(why.contains("it runs etcd 3.4.23"), "{why}");
    }
}
