//! Finds the member that the previous tool runs for a node, and checks that it can be taken over.

use std::path::{Path, PathBuf};

use formats::endpoint::{Endpoint, has_scheme};
use model::Diagnostic;

use crate::{
    config::{address, node::Node},
    etcd_cluster::{
        change::Desired,
        refusal::BY_SNAPSHOT,
        state::inputs::origin::{Origin, Pair},
        takeover::{
            options::{Values, is_enabled, options_of, read_options, urls},
            peer_url::{self, BOOTSTRAP_URLS},
        },
    },
    name::NodeKey,
    observation::facts::{HostFacts, Process},
};

/// The hint for clusters that cannot be taken over in place.
pub(crate) const BY_JOINING: &str = "Replace its members without downtime instead: declare an \
                                     etcd_cluster with join_endpoints and without take_over. See \
                                     the guide \"Migrate a cluster by joining it\".";

/// The hint for a node that differs from its member.
pub(super) const KEEP_URLS: &str = "A takeover keeps the member's URLs. Set peer_port and the \
                                    node's address or advertise to match its peer URL. Another \
                                    address for clients belongs in the node's client_address.";

/// The hint for a member whose TLS settings rule out a takeover in place. Some rule out a join too.
pub(crate) fn other_route(options: &Values) -> String {
    let has = |option, scheme| urls(options, option).any(|url| has_scheme(url, scheme));
    let clients = "advertise-client-urls";
    let can_join = if peer_url::uses_tls(options) {
        let is_generated = |side| {
            is_enabled(options, &format!("{side}auto-tls"))
                && !options.contains_key(&format!("{side}cert-file"))
        };
        has(clients, "https") && !is_generated("") && !is_generated("peer-")
    } else {
        has(clients, "http") || !has(clients, "https")
    };
    if can_join {
        return BY_JOINING.to_owned();
    }
    format!(
        "It cannot be joined either, which needs one CA for peers and clients, or no TLS at all. \
         Instead, {BY_SNAPSHOT}."
    )
}

/// etcd's default, which the Debian and RPM packages keep.
const DEFAULT_PEER_URL: &str = "http://localhost:2380";

fn refuse<T>(why: impl Into<String>, hint: impl Into<String>) -> Result<T, Diagnostic> {
    Err(Diagnostic::refusal(why.into(), hint.into()))
}

impl Origin {
    /// Finds the member of a node on its host by its peer URL, or else by its client URL: the
    /// option with the peer URL may be absent or outdated (see [`peer_url`]).
    ///
    /// # Errors
    /// The member is not running there, or runs in a way that cannot be taken over.
    pub fn find(desired: &Desired, key: &NodeKey, host: &HostFacts) -> Result<Self, Diagnostic> {
        let node = &desired.nodes[key];
        let url = desired.peer_url(node);
        let processes = host.processes.observed().map_or(&[][..], Vec::as_slice);
        let all: Vec<_> = processes.iter().map(|process| (process, options_of(process))).collect();
        let client_url = desired.client_url(node);
        let has_peer_url = |options: &Values| urls(options, BOOTSTRAP_URLS).any(|own| own == url);
        let has_client_url = |options: &Values| {
            peer_url::uses_tls(options)
                && urls(options, "advertise-client-urls").any(|own| own == client_url)
        };
        let mut found: Vec<_> = all.iter().filter(|(_, options)| has_peer_url(options)).collect();
        if found.is_empty() {
            found.extend(all.iter().filter(|(_, options)| has_client_url(options)));
        }
        match (found.first(), found.get(1)) {
            (Some((process, options)), None) => Self::read(desired, node, process, options),
            (Some(_), Some(_)) => refuse(
                format!("two etcd processes on the host have the peer URL {url}"),
                "Stop the process that is not a member of the cluster.",
            ),
            (None, _) => Err(not_found(&url, processes)),
        }
    }

    fn read(
        desired: &Desired,
        node: &Node,
        process: &Process,
        options: &Values,
    ) -> Result<Self, Diagnostic> {
        check_process(process, options)?;
        let url = desired.client_url(node);
        let advertises =
            |url: &str| urls(options, "advertise-client-urls").any(|other| other == url);
        if !advertises(&url) {
            if advertises(&address::http(node.name_for_clients(), desired.client_port)) {
                return refuse("the member serves its clients without TLS", other_route(options));
            }
            let others: Vec<&str> = urls(options, "advertise-client-urls").collect();
            return refuse(
                format!(
                    "the member advertises the client URLs {}, but the configuration would change \
                     them to {url}",
                    others.join(", ")
                ),
                "Set client_port to match the current URL. If its host differs from that of the \
                 peer URL, set the node's client_address, or client_advertise for a name.",
            );
        }
        let pair = |prefix: &str| {
            let path = |name: &str| {
                let path = options.get(&format!("{prefix}{name}"))?;
                path.starts_with('/').then(|| plain(path))
            };
            let pair = Pair { certificate: path("cert-file")?, key: path("key-file")? };
            Some((pair, path("trusted-ca-file")?))
        };
        let (Some((peer, peer_root)), Some((server, server_root))) = (pair("peer-"), pair(""))
        else {
            return refuse(
                "the member does not set absolute paths for a certificate, a key and a CA for \
                 both peer and client connections",
                format!(
                    "Set cert-file, key-file, trusted-ca-file and their peer equivalents, restart \
                     the member, and plan again. Otherwise, {BY_SNAPSHOT}."
                ),
            );
        };
        if options.get("peer-client-cert-file").is_some_and(|path| plain(path) != peer.certificate)
        {
            return refuse(
                "the member connects to its peers with a separate certificate \
                 (peer-client-cert-file), but a converged member has one peer certificate",
                BY_JOINING,
            );
        }
        let Some(data) = options.get("data-dir").filter(|path| path.starts_with('/')) else {
            return refuse(
                "the member's data directory is not an absolute path",
                "Set data-dir to the absolute path, restart the member, and plan again.",
            );
        };
        // etcd requires a certificate from every client once it has a trusted CA, even without
        // client-cert-auth.
        let mut roots = vec![peer_root, server_root];
        roots.dedup();
        Ok(Self {
            unit: process.unit.clone(),
            data: plain(data),
            peer,
            server,
            client: desired.adoption.credentials.clone().map(Pair::from),
            roots,
            is_untouched: true,
        })
    }
}

/// The peer URLs that the options of a process suggest.
fn shown_urls(options: &Values) -> Vec<String> {
    let mut shown: Vec<&str> = urls(options, BOOTSTRAP_URLS).collect();
    if shown.is_empty() {
        shown = peer_url::listeners(options);
    }
    if shown.is_empty() {
        shown.push(DEFAULT_PEER_URL);
    }
    shown.into_iter().map(str::to_owned).collect()
}

/// Explains why no process on a host has a peer URL.
fn not_found(url: &str, processes: &[Process]) -> Diagnostic {
    let refusal = |why: String, hint: &str| Diagnostic::refusal(why, hint.to_owned());
    let mut others = Vec::new();
    let mut unreadable = None;
    for process in processes {
        match read_options(process) {
            Ok(options) => others.extend(shown_urls(&options)),
            Err(why) => unreadable = Some((process, why)),
        }
    }
    let plain_url = format!("http://{}", Endpoint::split(url).map_or("", |url| url.authority));
    let is_only_one = processes.len() == 1 && unreadable.is_none();
    let mut plaintext = processes.iter().map(options_of).filter(|own| !peer_url::uses_tls(own));
    if let Some(options) = plaintext.find(|own| is_only_one || shown_urls(own).contains(&plain_url))
    {
        let why =
            "the member uses peer connections without TLS, which this provider does not support";
        return refusal(why.to_owned(), &other_route(&options));
    }
    if let Some((process, why)) = unreadable {
        let hint = if process.is_contained {
            BY_JOINING
        } else {
            "Make it a regular file with the options that the member runs with, and plan again."
        };
        return refusal(format!("an etcd runs on the host, but {why}"), hint);
    }
    let others = match &others[..] {
        [] => "etcd is not running there".to_owned(),
        others => format!("found {}", others.join(", ")),
    };
    refusal(
        format!("no etcd process on the host has the peer URL {url} ({others})"),
        &format!("{KEEP_URLS} If the member is down, start it."),
    )
}

/// Refuses a member whose process the provider could not stop, or whose data it could not reuse.
fn check_process(process: &Process, options: &Values) -> Result<(), Diagnostic> {
    if process.is_contained {
        let by = if options.values().any(|value| value.starts_with("/etc/kubernetes/")) {
            "the member runs as a static pod, which the kubelet would restart"
        } else {
            "the member runs in a container, which its runtime would restart"
        };
        return refuse(by, BY_JOINING);
    }
    if !process.unit.ends_with(".service") {
        return refuse(
            "the member is not run by a systemd service, so the provider cannot stop it \
             permanently",
            "Run it as a systemd service, and plan again.",
        );
    }
    if options.contains_key("wal-dir") {
        return refuse(
            "the member keeps its write-ahead log outside its data directory (wal-dir)",
            BY_JOINING,
        );
    }
    Ok(())
}

/// Removes redundant separators and `.` components from a path.
fn plain(path: &str) -> String {
    let parts = Path::new(path).components();
    parts.collect::<PathBuf>().display().to_string()
}
