//! An unmanaged etcd member, as its process describes it.

use std::collections::BTreeMap;

use formats::endpoint::{Endpoint, has_scheme};

use super::tool::Tool;
use crate::{
    config::{address, shell},
    etcd_cluster::takeover::{Credentials, access_refusal, other_route, read_options},
    observation::facts::{EtcdFact, HostFacts, Process},
};

/// An etcd member that this provider does not manage.
#[derive(Clone, Debug, PartialEq)]
pub struct UnmanagedMember {
    /// The member name.
    pub name: String,
    /// The systemd unit. Empty if there is none.
    pub unit: String,
    /// The tool that deployed the member.
    pub tool: Tool,
    /// A client listen URL, preferably on loopback.
    pub endpoint: String,
    /// The paths of the trusted CA, the server certificate and its key. `None` without TLS.
    pub tls: Option<[String; 3]>,
    /// All configured options, by flag name.
    pub options: BTreeMap<String, String>,
    /// Why `options` is empty, if its configuration file cannot be read.
    pub unreadable: Option<String>,
    /// Whether the member has a unit but is not running.
    pub is_stopped: bool,
    /// The status and member list that it reported, if it was queried.
    pub status: Option<EtcdFact>,
    /// What its peer URL reported, if its client URL could not be queried.
    pub peer_status: Option<EtcdFact>,
    /// The file system of its data and the presence of Debian's package, if they were observed.
    pub host_facts: HostFacts,
}

impl UnmanagedMember {
    /// Reads the options as etcd does: a configuration file overrides all flags and environment
    /// variables.
    pub fn new(process: &Process) -> Self {
        let read = read_options(process);
        let unreadable = read.clone().err();
        let options = read.unwrap_or_default();
        let get = |name: &str| options.get(name).cloned();
        let urls = get("listen-client-urls").unwrap_or_else(|| "http://localhost:2379".to_owned());
        let is_local = |url: &&str| url.contains("127.0.0.1") || url.contains("localhost");
        let mut all = urls.split(',').map(str::trim);
        let endpoint = all.clone().find(is_local).or_else(|| all.next());
        let tls = get("trusted-ca-file")
            .zip(get("cert-file"))
            .zip(get("key-file"))
            .map(|((ca, certificate), key)| [ca, certificate, key]);
        Self {
            name: get("name").unwrap_or_else(|| "default".to_owned()),
            unit: process.unit.clone(),
            tool: Tool::of(process, &options),
            endpoint: endpoint.unwrap_or_default().to_owned(),
            tls,
            unreadable,
            is_stopped: false,
            status: None,
            peer_status: None,
            host_facts: HostFacts::default(),
            options,
        }
    }

    /// Its data directory, if that is an absolute path.
    pub fn data_directory(&self) -> Option<&str> {
        let path = self.options.get("data-dir")?.trim_end_matches('/');
        path.starts_with('/').then_some(path)
    }

    /// The URL to query, if the member is a candidate for a takeover in place.
    pub fn client_url(&self) -> Option<&str> {
        let is_service =
            !self.unit.is_empty() && !matches!(self.tool, Tool::Kubeadm | Tool::Container);
        if !is_service || self.is_stopped {
            return None;
        }
        self.url("advertise-client-urls")
    }

    /// The roots and client certificates with which to query the member.
    pub fn credentials(&self) -> Credentials {
        Credentials::of(&self.options)
    }

    /// Its peer URL, with the certificate and key that it uses there. Peers accept them even if its
    /// clients have another CA.
    pub fn peer_access(&self) -> Option<[&str; 3]> {
        Some([
            self.url("initial-advertise-peer-urls").or_else(|| self.url("listen-peer-urls"))?,
            self.options.get("peer-cert-file")?,
            self.options.get("peer-key-file")?,
        ])
    }

    /// Why the member could not be queried or cannot be adopted yet, and what to do next.
    pub fn access_advice(&self, status: &EtcdFact) -> Vec<String> {
        match access_refusal(&self.options, status) {
            Some((why, hint)) => vec![format!("It cannot be taken over yet: {why}."), hint],
            None if status.reachable => Vec::new(),
            None => vec![
                format!("Querying it failed: {}", status.error),
                "If it is healthy, it accepts none of the certificates that were found beside its \
                 own. Store a client certificate from the CA in its trusted-ca-file on every \
                 host, and name it in take_over_credentials of the etcd_cluster:"
                    .to_owned(),
                r#"  take_over_credentials = { certificate_file = "PATH", key_file = "PATH" }"#
                    .to_owned(),
            ],
        }
    }

    /// The first HTTPS URL in an option.
    pub(super) fn url(&self, option: &str) -> Option<&str> {
        let mut urls = self.options.get(option)?.split(',').map(str::trim);
        urls.find(|url| has_scheme(url, "https"))
    }

    /// Describes the member in one sentence, without a final period.
    pub fn describe(&self, host: &str) -> String {
        let unit = match self.unit.as_str() {
            "" => String::new(),
            unit => format!(" ({unit})"),
        };
        let state = if self.is_stopped { " and is stopped" } else { "" };
        format!(
            "unmanaged etcd member {} on {host}{unit} was deployed by {}{state}",
            self.name, self.tool
        )
    }

    /// Lines that explain how to migrate the member to this provider, or why that is not possible.
    pub fn migration_advice(&self) -> Vec<String> {
        if let Some(why) = &self.unreadable
            && self.tool != Tool::Container
        {
            return vec![format!("It cannot be queried, because {why}.")];
        }
        let obstacle = match self.tool {
            Tool::Kubeadm => {
                "It cannot be taken over in place: the kubelet would restart it from \
                 /etc/kubernetes/manifests/etcd.yaml."
            }
            Tool::Container => {
                "It cannot be taken over in place: its container runtime would restart it."
            }
            _ if self.is_stopped => {
                return vec![
                    "If it is still a cluster member, start it and run discovery again.".to_owned(),
                ];
            }
            _ if self.tls.is_none() || self.url("advertise-client-urls").is_none() => {
                "It cannot be taken over in place: it does not use TLS with client certificates."
            }
            _ if self.unit.is_empty() => {
                "It cannot be taken over in place: it has no systemd service of its own."
            }
            _ => return vec!["Its host did not answer the query. Run discovery again.".to_owned()],
        };
        let mut lines = vec![obstacle.to_owned(), other_route(&self.options)];
        // The paths of a container are not those of the host.
        if !matches!(self.tool, Tool::Kubeadm | Tool::Container) {
            lines.extend([
                "First take a snapshot, as root on that host:".to_owned(),
                self.snapshot_command(),
            ]);
        }
        lines
    }

    fn snapshot_command(&self) -> String {
        let tls = self.tls.as_ref().map(|[ca, certificate, key]| {
            let [ca, certificate, key] = [ca, certificate, key].map(|path| shell::quote(path));
            format!(" --cacert {ca} --cert {certificate} --key {key}")
        });
        // A wildcard is an address to listen on, and includes loopback.
        let local = Endpoint::split(&self.endpoint).and_then(|url| {
            let mut socket = url.socket().filter(|socket| socket.ip().is_unspecified())?;
            socket.set_ip(address::loopback(socket.ip()));
            Some(format!("{}://{socket}", url.scheme))
        });
        format!(
            "  ETCDCTL_API=3 etcdctl --endpoints {}{} snapshot save snapshot.db",
            shell::quote(local.as_ref().unwrap_or(&self.endpoint)),
            tls.unwrap_or_default()
        )
    }
}

#[cfg(test)]
mod tests {
    use expect_test::{Expect, expect};

    use super::*;

    fn words(line: &str) -> Vec<String> {
        line.split_whitespace().map(str::to_owned).collect()
    }

    fn check(process: &Process, expected: &Expect) {
        let member = UnmanagedMember::new(process);
        let mut lines = vec![member.describe("10.0.1.21")];
        lines.extend(member.migration_advice());
        expected.assert_eq(&lines.join("\n"));
    }

    #[test]
    fn a_kubeadm_static_pod_cannot_be_taken_over() {
        let process = Process {
            executable: "/usr/local/bin/etcd".to_owned(),
            arguments: words(
                "etcd --advertise-client-urls=https://10.0.1.21:2379 \
                 --cert-file=/etc/kubernetes/pki/etcd/server.crt \
                 --initial-advertise-peer-urls=https://10.0.1.21:2380 --data-dir=/var/lib/etcd \
                 --listen-client-urls=https://127.0.0.1:2379,https://10.0.1.21:2379 --name=cp1",
            ),
            is_contained: true,
            ..Process::default()
        };
        check(
            &process,
            &expect![[r#"
            unmanaged etcd member cp1 on 10.0.1.21 was deployed by kubeadm
            It cannot be taken over in place: the kubelet would restart it from /etc/kubernetes/manifests/etcd.yaml.
            Replace its members without downtime instead: declare an etcd_cluster with join_endpoints and without take_over. See the guide "Migrate a cluster by joining it"."#]],
        );
    }

    #[test]
    fn the_snapshot_command_uses_the_tls_files_of_kubespray() {
        let variables = [
            ("ETCD_NAME", "etcd1"),
            ("ETCD_DATA_DIR", "/var/lib/etcd"),
            ("ETCD_LISTEN_CLIENT_URLS", "https://10.0.1.21:2379,https://127.0.0.1:2379"),
            ("ETCD_TRUSTED_CA_FILE", "/etc/ssl/etcd/ssl/ca.pem"),
            ("ETCD_CERT_FILE", "/etc/ssl/etcd/ssl/member-node1.pem"),
            ("ETCD_KEY_FILE", "/etc/ssl/etcd/ssl/member-node1-key.pem"),
        ];
        let process = Process {
            unit: "etcd.service".to_owned(),
            executable: "/usr/local/bin/etcd".to_owned(),
            arguments: words("/usr/local/bin/etcd"),
            environment: variables.map(|(name, value)| (name.to_owned(), value.to_owned())).into(),
            ..Process::default()
        };
        let member = UnmanagedMember::new(&process);
        assert_eq!(member.tool, Tool::Kubespray);
        assert_eq!(
            member.snapshot_command(),
            "  ETCDCTL_API=3 etcdctl --endpoints https://127.0.0.1:2379 --cacert \
             /etc/ssl/etcd/ssl/ca.pem --cert /etc/ssl/etcd/ssl/member-node1.pem --key \
             /etc/ssl/etcd/ssl/member-node1-key.pem snapshot save snapshot.db"
        );
    }

    #[test]
    fn the_snapshot_command_replaces_a_wildcard_address_with_loopback() {
        for (listen, expected) in [
            ("http://0.0.0.0:2379", "http://127.0.0.1:2379"),
            ("http://[::]:2379", "http://[::1]:2379"),
            ("http://10.0.0.0:2379", "http://10.0.0.0:2379"),
        ] {
            let process = Process {
                arguments: words(&format!("etcd --listen-client-urls {listen}")),
                ..Process::default()
            };
            let command = UnmanagedMember::new(&process).snapshot_command();
            assert!(command.contains(expected), "{command}");
        }
    }

    #[test]
    fn a_configuration_file_overrides_flags() {
        let process = Process {
            unit: "etcd-k8s-1.service".to_owned(),
            executable: "/opt/bin/etcd".to_owned(),
            arguments: words(
                "/opt/bin/etcd --config-file /etc/etcd/etcd-k8s-1-conf.yaml --name other",
            ),
            configuration: "name: 'etcd-k8s-1'\ndata-dir: /var/lib/etcd/etcd-k8s-1\n\
                            listen-client-urls: https://10.0.1.21:2379\n\
                            client-transport-security:\n  cert-file: \
                            /etc/etcd/ssl/etcd-k8s-server.crt\n  key-file: \
                            /etc/etcd/ssl/etcd-k8s-server.key\n  trusted-ca-file: \
                            /etc/etcd/ssl/client-ca.crt\n"
                .to_owned(),
            ..Process::default()
        };
        let member = UnmanagedMember::new(&process);
        assert_eq!((&*member.name, member.tool), ("etcd-k8s-1", Tool::EtcdAnsible));
        assert_eq!(member.credentials().roots, ["/etc/etcd/ssl/client-ca.crt"]);
        let unreadable = Process { configuration: String::new(), ..process };
        assert_eq!(
            UnmanagedMember::new(&unreadable).migration_advice(),
            ["It cannot be queried, because its configuration /etc/etcd/etcd-k8s-1-conf.yaml is \
              missing, empty or a symbolic link."]
        );
    }

    #[test]
    fn recognizes_a_manually_started_member() {
        let process = Process {
            arguments: words("./etcd --data-dir x --listen-client-urls http://127.0.0.1:12379"),
            ..Process::default()
        };
        check(
            &process,
            &expect![[r#"
                unmanaged etcd member default on 10.0.1.21 was deployed by an unknown tool
                It cannot be taken over in place: it does not use TLS with client certificates.
                Replace its members without downtime instead: declare an etcd_cluster with join_endpoints and without take_over. See the guide "Migrate a cluster by joining it".
                First take a snapshot, as root on that host:
                  ETCDCTL_API=3 etcdctl --endpoints http://127.0.0.1:12379 snapshot save snapshot.db"#]],
        );
        assert_eq!(shell::quote("a'; reboot"), r"'a'\''; reboot'");
        let debian = Process {
            unit: "etcd.service".to_owned(),
            executable: "/usr/bin/etcd".to_owned(),
            environment_files: vec!["/etc/default/etcd".to_owned()],
            ..Process::default()
        };
        assert_eq!(UnmanagedMember::new(&debian).tool, Tool::Debian);
    }

    #[test]
    fn joining_is_advised_only_where_it_works() {
        for (clients, peers, flags, can_join) in [
            ("http", "http", "", true),
            ("https", "https", "", true),
            ("https", "http", "", false),
            ("http", "https", "", false),
            ("https", "https", "--peer-auto-tls", false),
        ] {
            let line = format!(
                "etcd --advertise-client-urls={clients}://a:1 \
                 --initial-advertise-peer-urls={peers}://a:2 {flags}"
            );
            let process = Process { arguments: words(&line), ..Process::default() };
            let advice = UnmanagedMember::new(&process).migration_advice().concat();
            assert_eq!(advice.contains("join_endpoints"), can_join, "{line}");
            assert_eq!(advice.contains("Migrate with a snapshot"), !can_join, "{line}");
        }
    }
}
