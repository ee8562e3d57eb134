//! Finds the member that the previous tool runs for a node, and checks that it can be taken over.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use formats::member::parse;

use crate::{
    config::node::Node,
    etcd_cluster::{
        change::Desired,
        refusal::Refusal,
        state::origin::{Origin, Pair},
    },
    name::NodeKey,
    observation::facts::{HostFacts, Process},
};

/// The hint for clusters that cannot be taken over in place.
pub(super) const BY_SNAPSHOT: &str = "Migrate the data instead: create a new cluster without take_over, on other ports or hosts, \
     and restore a snapshot of this one into it. See the guide \"Take over an existing cluster\".";

/// The options of an etcd process, keyed by flag name (or by nested key for TLS options in a
/// configuration file). Like etcd, this ignores flags and environment variables if there is a
/// configuration file.
pub fn options_of(process: &Process) -> BTreeMap<String, String> {
    let bare = |value: &str| {
        let value = value.trim_matches(['"', '\'']);
        value.replace(char::is_control, " ")
    };
    if !process.configuration.is_empty() {
        let options = parse(&process.configuration).into_iter();
        return options.map(|(name, value)| (name, bare(&value))).collect();
    }
    let variables = process.environment.iter().filter_map(|(name, value)| {
        let name = name.strip_prefix("ETCD_")?;
        Some((name.to_lowercase().replace('_', "-"), bare(value)))
    });
    let mut options: BTreeMap<String, String> = variables.collect();
    let mut arguments = process.arguments.iter().skip(1).peekable();
    while let Some(argument) = arguments.next() {
        let Some(flag) = argument.strip_prefix('-') else {
            continue;
        };
        let flag = flag.trim_start_matches('-');
        let (name, value) = if let Some((name, value)) = flag.split_once('=') {
            (name, bare(value))
        } else {
            let value = arguments.next_if(|next| !next.starts_with('-'));
            (flag, value.map(|value| bare(value)).unwrap_or_default())
        };
        options.insert(name.to_owned(), value);
    }
    options
}

pub(super) fn urls<'a>(
    options: &'a BTreeMap<String, String>,
    name: &str,
) -> impl Iterator<Item = &'a str> {
    let urls = options
        .get(name)
        .into_iter()
        .flat_map(|urls| urls.split(','));
    urls.map(|url| url.trim().trim_end_matches('/'))
}

fn refuse<T>(why: impl Into<String>, hint: impl Into<String>) -> Result<T, Refusal> {
    Err(Refusal {
        why: why.into(),
        hint: hint.into(),
    })
}

impl Origin {
    /// Finds the member of a node on its host by its peer URL.
    ///
    /// # Errors
    /// The member is not running there, or runs in a way that cannot be taken over.
    pub fn find(desired: &Desired, key: &NodeKey, host: &HostFacts) -> Result<Self, Refusal> {
        let node = &desired.nodes[key];
        let url = desired.peer_url(node);
        let all = host.processes.iter();
        let all: Vec<_> = all.map(|process| (process, options_of(process))).collect();
        let has = |options: &BTreeMap<String, String>, url: &str| {
            urls(options, "initial-advertise-peer-urls").any(|other| other == url)
        };
        let mut found = all.iter().filter(|(_, options)| has(options, &url));
        match (found.next(), found.next()) {
            (Some((process, options)), None) => Self::read(desired, node, process, options),
            (Some(_), Some(_)) => refuse(
                format!("two etcd processes on the host have the peer URL {url}"),
                "Stop the process that is not a member of the cluster.",
            ),
            (None, _)
                if all
                    .iter()
                    .any(|(_, other)| has(other, &url.replace("https:", "http:"))) =>
            {
                refuse(
                    "the member uses peer connections without TLS, which this provider does not \
                     support",
                    BY_SNAPSHOT,
                )
            }
            (None, _) => {
                let others: Vec<&str> = all
                    .iter()
                    .flat_map(|(_, options)| urls(options, "initial-advertise-peer-urls"))
                    .collect();
                let others = match &others[..] {
                    [] => "etcd is not running there".to_owned(),
                    others => format!("found {}", others.join(", ")),
                };
                refuse(
                    format!("no etcd process on the host has the peer URL {url} ({others})"),
                    "A takeover keeps the member's URLs. Set peer_port and the node's address or \
                     advertise to match them. If the member is down, start it.",
                )
            }
        }
    }

    fn read(
        desired: &Desired,
        node: &Node,
        process: &Process,
        options: &BTreeMap<String, String>,
    ) -> Result<Self, Refusal> {
        check_process(process, options)?;
        let url = desired.client_url(node);
        if !urls(options, "advertise-client-urls").any(|other| other == url) {
            let others: Vec<&str> = urls(options, "advertise-client-urls").collect();
            return refuse(
                format!(
                    "the member advertises the client URLs {}, but the configuration would change \
                     them to {url}",
                    others.join(", ")
                ),
                "Set client_port and the node's address or advertise to match the current URL.",
            );
        }
        let pair = |side: &str, prefix: &str| {
            let path = |name: &str| {
                let nested = format!("{side}-transport-security.{name}");
                let value = options
                    .get(&nested)
                    .or_else(|| options.get(&format!("{prefix}{name}")));
                value
                    .filter(|path| path.starts_with('/'))
                    .map(|path| plain(path))
            };
            let pair = Pair {
                certificate: path("cert-file")?,
                key: path("key-file")?,
            };
            Some((pair, path("trusted-ca-file")?))
        };
        let (Some((peer, peer_root)), Some((server, server_root))) =
            (pair("peer", "peer-"), pair("client", ""))
        else {
            return refuse(
                "the member does not set absolute paths for a certificate, a key and a CA for \
                 both peer and client connections",
                "Set cert-file, key-file, trusted-ca-file and their peer equivalents, restart the \
                 member, and plan again.",
            );
        };
        let verifies = options
            .get("client-transport-security.client-cert-auth")
            .or_else(|| options.get("client-cert-auth"));
        if !verifies.is_some_and(|value| value.is_empty() || value.eq_ignore_ascii_case("true")) {
            return refuse(
                "the member accepts clients without a certificate, which this provider does not \
                 support",
                "Give all clients certificates from the cluster's CA, set client-cert-auth to \
                 true, restart the member, and plan again.",
            );
        }
        let Some(data) = options.get("data-dir").filter(|path| path.starts_with('/')) else {
            return refuse(
                "the member's data directory is not an absolute path",
                "Set data-dir to the absolute path, restart the member, and plan again.",
            );
        };
        let mut roots = vec![peer_root, server_root];
        roots.dedup();
        Ok(Self {
            unit: process.unit.clone(),
            data: plain(data),
            peer,
            server,
            roots,
            is_untouched: true,
        })
    }
}

/// Refuses a member whose process the provider could not stop, or whose data it could not reuse.
fn check_process(process: &Process, options: &BTreeMap<String, String>) -> Result<(), Refusal> {
    if process.is_contained {
        let by = if options
            .values()
            .any(|value| value.starts_with("/etc/kubernetes/"))
        {
            "the member runs as a static pod, which the kubelet would restart"
        } else {
            "the member runs in a container, which its runtime would restart"
        };
        return refuse(by, BY_SNAPSHOT);
    }
    if !process.unit.ends_with(".service") {
        return refuse(
            "the member is not run by a systemd service, so the provider cannot stop it \
                 permanently",
            "Run it as a systemd service, and plan again.",
        );
    }
    if options.get("wal-dir").is_some_and(|path| !path.is_empty()) {
        return refuse(
            "the member keeps its write-ahead log outside its data directory (wal-dir)",
            BY_SNAPSHOT,
        );
    }
    Ok(())
}

/// Removes redundant separators and `.` components from a path.
fn plain(path: &str) -> String {
    let parts = Path::new(path).components();
    parts.collect::<PathBuf>().display().to_string()
}
