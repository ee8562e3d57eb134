//! An etcd that another tool made, by its process.

use std::collections::BTreeMap;

use super::tool::Tool;
use crate::{
    etcd_cluster::options_of,
    facts::{EtcdFact, Process},
};

/// An etcd that this provider did not make.
#[derive(Clone, Debug, PartialEq)]
pub struct Stranger {
    /// Its name as a member.
    pub member: String,
    /// Its unit; empty if it has none.
    pub unit: String,
    /// Its tool.
    pub tool: Tool,
    /// Its data directory.
    pub data_directory: String,
    /// Where it listens for clients.
    pub endpoint: String,
    /// What clients trust, and a certificate with its key that it lets in: nothing for a member without TLS.
    pub tls: Option<[String; 3]>,
    /// All its options.
    pub options: BTreeMap<String, String>,
    /// It has a service, and does not run.
    pub is_stopped: bool,
    /// What it says of itself and its cluster, if it was asked.
    pub answer: Option<EtcdFact>,
}

impl Stranger {
    /// Reads its options as etcd does: a configuration file is all that counts, if there is one.
    pub fn new(process: &Process) -> Self {
        let options = options_of(process);
        let get = |name: &str| options.get(name).cloned();
        let urls = get("listen-client-urls").unwrap_or_else(|| "http://localhost:2379".to_owned());
        let is_local = |url: &&str| url.contains("127.0.0.1") || url.contains("localhost");
        let mut all = urls.split(',').map(str::trim);
        let endpoint = all.clone().find(is_local).or_else(|| all.next());
        let of_server = |name: &str| {
            let nested = format!("client-transport-security.{name}");
            get(&nested).or_else(|| get(name))
        };
        let tls = of_server("trusted-ca-file")
            .zip(of_server("cert-file"))
            .zip(of_server("key-file"))
            .map(|((ca, certificate), key)| [ca, certificate, key]);
        Self {
            member: get("name").unwrap_or_else(|| "default".to_owned()),
            unit: process.unit.clone(),
            tool: tool(process, &options),
            data_directory: get("data-dir").unwrap_or_default(),
            endpoint: endpoint.unwrap_or_default().to_owned(),
            tls,
            is_stopped: false,
            answer: None,
            options,
        }
    }

    /// The URL at which it can be asked, if it may be one that is adopted in place.
    pub fn client_url(&self) -> Option<&str> {
        let is_service =
            !self.unit.is_empty() && !matches!(self.tool, Tool::Kubeadm | Tool::Container);
        self.url("advertise-client-urls")
            .filter(|_| is_service && !self.is_stopped)
    }

    /// The first URL with TLS in an option.
    pub(super) fn url(&self, option: &str) -> Option<&str> {
        let mut urls = self.options.get(option)?.split(',').map(str::trim);
        urls.find(|url| url.starts_with("https://"))
    }

    /// What it is, in a sentence without a full stop.
    pub fn sentence(&self, host: &str) -> String {
        let unit = match self.unit.as_str() {
            "" => String::new(),
            unit => format!(" ({unit})"),
        };
        let state = if self.is_stopped {
            ", and is stopped"
        } else {
            ""
        };
        format!(
            "etcd {} on {host}{unit} was made by {}, not by this provider{state}",
            self.member, self.tool
        )
    }

    /// How it gets under this provider, or why it stays, in lines.
    pub fn way(&self) -> Vec<String> {
        match self.tool {
            Tool::Kubeadm => vec![
                "The kubelet runs it from /etc/kubernetes/manifests/etcd.yaml, and would start it again beside any other: \
                 it stays with kubeadm."
                    .to_owned(),
                "To leave it, make a cluster here and let the API servers use it: guide \"API servers\".".to_owned(),
            ],
            _ if self.is_stopped => vec!["Start it if it is still a member, and discover again.".to_owned()],
Tool::Container => vec!["What runs its container manages it.".to_owned()],
            _ => {
                let in_place = "Take it over in place, with its data: an etcd_cluster with all its hosts as nodes and \
                                take_over = true. If that is refused, take its data over into a new cluster.";
                let without = "Take its data over into a new cluster, because it speaks without TLS.";
                let way = if self.tls.is_some() { in_place } else { without };
                vec![
                    way.to_owned(),
                    "For that, stop its writers, save its data as root there:".to_owned(),
                    self.snapshot(),
                    "and give the new cluster restore { from = \"./snapshot.db\" }.".to_owned(),
                ]
            }
        }
    }

    /// The command that saves its data.
    fn snapshot(&self) -> String {
        let tls = self.tls.as_ref().map(|[ca, certificate, key]| {
            let [ca, certificate, key] = [ca, certificate, key].map(|path| word(path));
            format!(" --cacert {ca} --cert {certificate} --key {key}")
        });
        format!(
            "  ETCDCTL_API=3 etcdctl --endpoints {}{} snapshot save snapshot.db",
            word(&self.endpoint),
            tls.unwrap_or_default()
        )
    }
}

/// A text as one word of a shell: any user of the host can choose what its process is called with.
fn word(text: &str) -> String {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "/._:@,=+-[]".contains(letter);
    if !text.is_empty() && text.chars().all(is_plain) {
        return text.to_owned();
    }
    format!("'{}'", text.replace('\'', "'\\''"))
}

fn tool(process: &Process, options: &BTreeMap<String, String>) -> Tool {
    let speaks_of = |path: &str| options.values().any(|value| value.starts_with(path));
    let unit = process
        .unit
        .strip_suffix(".service")
        .unwrap_or(&process.unit);
    if process.is_contained {
        let is_kubeadm = speaks_of("/etc/kubernetes/pki/etcd");
        return if is_kubeadm {
            Tool::Kubeadm
        } else {
            Tool::Container
        };
    }
    let is_of_member = |file: &String| file.ends_with(&format!("/etc/etcd/{unit}-conf.yaml"));
    if unit.starts_with("etcd-") && process.arguments.iter().any(is_of_member) {
        return Tool::EtcdAnsible;
    }
    if unit == "etcd" && speaks_of("/etc/ssl/etcd/ssl/") {
        return Tool::Kubespray;
    }
    if unit == "etcd" && process.executable == "/usr/bin/etcd" {
        return Tool::Debian;
    }
    Tool::Hand
}

#[cfg(test)]
mod tests {
    use expect_test::{Expect, expect};

    use super::*;

    fn words(line: &str) -> Vec<String> {
        line.split_whitespace().map(str::to_owned).collect()
    }

    fn check(process: &Process, expected: &Expect) {
        let stranger = Stranger::new(process);
        let mut lines = vec![stranger.sentence("10.0.1.21")];
        lines.extend(stranger.way());
        expected.assert_eq(&lines.join("\n"));
    }

    #[test]
    fn a_static_pod_stays_with_kubeadm() {
        let process = Process {
            executable: "/usr/local/bin/etcd".to_owned(),
            arguments: words(
                "etcd --advertise-client-urls=https://10.0.1.21:2379 --cert-file=/etc/kubernetes/pki/etcd/server.crt \
                 --data-dir=/var/lib/etcd --listen-client-urls=https://127.0.0.1:2379,https://10.0.1.21:2379 --name=cp1",
            ),
            is_contained: true,
            ..Process::default()
        };
        check(
            &process,
            &expect![[r#"
            etcd cp1 on 10.0.1.21 was made by kubeadm, not by this provider
            The kubelet runs it from /etc/kubernetes/manifests/etcd.yaml, and would start it again beside any other: it stays with kubeadm.
            To leave it, make a cluster here and let the API servers use it: guide "API servers"."#]],
        );
    }

    #[test]
    fn the_command_that_saves_the_data_of_kubespray_fits() {
        let variables = [
            ("ETCD_NAME", "etcd1"),
            ("ETCD_DATA_DIR", "/var/lib/etcd"),
            (
                "ETCD_LISTEN_CLIENT_URLS",
                "https://10.0.1.21:2379,https://127.0.0.1:2379",
            ),
            ("ETCD_TRUSTED_CA_FILE", "/etc/ssl/etcd/ssl/ca.pem"),
            ("ETCD_CERT_FILE", "/etc/ssl/etcd/ssl/member-node1.pem"),
            ("ETCD_KEY_FILE", "/etc/ssl/etcd/ssl/member-node1-key.pem"),
        ];
        let process = Process {
            unit: "etcd.service".to_owned(),
            executable: "/usr/local/bin/etcd".to_owned(),
            arguments: words("/usr/local/bin/etcd"),
            environment: variables
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .into(),
            ..Process::default()
        };
        check(
            &process,
            &expect![[r#"
                etcd etcd1 on 10.0.1.21 (etcd.service) was made by Kubespray, not by this provider
                Take it over in place, with its data: an etcd_cluster with all its hosts as nodes and take_over = true. If that is refused, take its data over into a new cluster.
                For that, stop its writers, save its data as root there:
                  ETCDCTL_API=3 etcdctl --endpoints https://127.0.0.1:2379 --cacert /etc/ssl/etcd/ssl/ca.pem --cert /etc/ssl/etcd/ssl/member-node1.pem --key /etc/ssl/etcd/ssl/member-node1-key.pem snapshot save snapshot.db
                and give the new cluster restore { from = "./snapshot.db" }."#]],
        );
    }

    #[test]
    fn a_configuration_file_counts_more_than_flags() {
        let process = Process {
            unit: "etcd-k8s-1.service".to_owned(),
            executable: "/opt/bin/etcd".to_owned(),
            arguments: words("/opt/bin/etcd --config-file /etc/etcd/etcd-k8s-1-conf.yaml --name other"),
            configuration: "name: 'etcd-k8s-1'\ndata-dir: /var/lib/etcd/etcd-k8s-1\n\
                            listen-client-urls: https://10.0.1.21:2379\nclient-transport-security:\n  \
                            cert-file: /etc/etcd/ssl/etcd-k8s-server.crt\n  key-file: /etc/etcd/ssl/etcd-k8s-server.key\n  \
                            trusted-ca-file: /etc/etcd/ssl/client-ca.crt\n"
                .to_owned(),
            ..Process::default()
        };
        check(
            &process,
            &expect![[r#"
                etcd etcd-k8s-1 on 10.0.1.21 (etcd-k8s-1.service) was made by etcd-ansible, not by this provider
                Take it over in place, with its data: an etcd_cluster with all its hosts as nodes and take_over = true. If that is refused, take its data over into a new cluster.
                For that, stop its writers, save its data as root there:
                  ETCDCTL_API=3 etcdctl --endpoints https://10.0.1.21:2379 --cacert /etc/etcd/ssl/client-ca.crt --cert /etc/etcd/ssl/etcd-k8s-server.crt --key /etc/etcd/ssl/etcd-k8s-server.key snapshot save snapshot.db
                and give the new cluster restore { from = "./snapshot.db" }."#]],
        );
    }

    #[test]
    fn one_that_was_started_by_hand_is_found_too() {
        let process = Process {
            arguments: words("./etcd --data-dir x --listen-client-urls http://127.0.0.1:12379"),
            ..Process::default()
        };
        check(
            &process,
            &expect![[r#"
                etcd default on 10.0.1.21 was made by hand or an unknown tool, not by this provider
                Take its data over into a new cluster, because it speaks without TLS.
                For that, stop its writers, save its data as root there:
                  ETCDCTL_API=3 etcdctl --endpoints http://127.0.0.1:12379 snapshot save snapshot.db
                and give the new cluster restore { from = "./snapshot.db" }."#]],
        );
        assert_eq!(word("a'; reboot"), r"'a'\''; reboot'");
        let debian = Process {
            unit: "etcd.service".to_owned(),
            executable: "/usr/bin/etcd".to_owned(),
            ..Process::default()
        };
        assert_eq!(Stranger::new(&debian).tool, Tool::Debian);
    }
}
