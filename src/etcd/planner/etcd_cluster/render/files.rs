//! A member's files: the configuration for its minor version, the unit and the renewal timers.

use std::{collections::BTreeMap, fmt::Write as _};

use formats::pki::{revocation::OPTIONS, role::Role};

use crate::{
    config::{address, node::Node},
    etcd_cluster::{
        change::Desired,
        names,
        render::{
            certificate::admitted, compaction, defragmentation, gateway::GatewayFiles, revocation,
        },
        spec::{
            access::Admission,
            disks::Disks,
            trust::{self, Trust},
        },
        state::{
            cluster::ClusterState,
            inputs::membership::{Standing, is_of_node},
        },
    },
    host::{
        loaded::{recorder, with_recorder},
        rendered_file::{RenderedFile, sha256},
    },
    name::NodeKey,
    options::{found::GATEWAY, quote},
    pki::renewal::{Renewal, TIMER_HELPER},
};

pub(super) const NO_PROXY: &str = "UnsetEnvironment=HTTP_PROXY HTTPS_PROXY http_proxy https_proxy";

/// Before or after the cluster's first quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InitialState {
    /// etcd creates the data directory when it starts.
    New,
    /// The data directory must exist: an unmounted disk must never become an empty database.
    Existing,
}

/// All files of a node, in the order in which they are written.
pub fn files(
    desired: &Desired,
    key: &NodeKey,
    node: &Node,
    phase: InitialState,
) -> Vec<RenderedFile> {
    // Members that join a running cluster must never start one, for example if their hosts reboot
    // first.
    let phase = if desired.migration.joins() { InitialState::Existing } else { phase };
    files_with_initial_cluster(desired, &desired.initial_cluster(), key, node, phase)
}

/// Like [`files`], with `initial` as the value of `initial-cluster`.
fn files_with_initial_cluster(
    desired: &Desired,
    initial: &str,
    key: &NodeKey,
    node: &Node,
    phase: InitialState,
) -> Vec<RenderedFile> {
    let mut files = vec![
        RenderedFile {
            path: desired.configuration_path(key),
            user: "root",
            group: names::GROUP,
            mode: 0o640,
            content: configuration(desired, initial, key, node, phase),
            shared: false,
            follows: false,
            unit: false,
        },
        unit_file(desired, key, phase),
    ];
    for role in Role::ALL {
        files.extend(renewal(desired, key, role));
    }
    files.extend(compaction::files(desired));
    files.extend(defragmentation::files(desired, key));
    files.extend(revocation::files(desired));
    files
}

/// The files of a joining learner. etcd starts without data only if `initial-cluster` matches the
/// member list exactly.
pub fn files_to_join(state: &ClusterState<'_>, key: &NodeKey, node: &Node) -> Vec<RenderedFile> {
    let desired = state.desired;
    let entries = desired.nodes.iter().filter_map(|(key, node)| {
        let name = names::member(&desired.name, key);
        // During a rolling address change, some members still have their previous URLs.
        let urls = match state.standing(key) {
            Standing::Absent => return None,
            Standing::Unknown => vec![desired.peer_url(node)],
            Standing::Learner(member) | Standing::Voter(member) => member.peer_urls.clone(),
        };
        let urls = urls.iter().map(|url| format!("{name}={url}"));
        Some(urls.collect::<Vec<_>>().join(","))
    });
    // A former member may have the name of its successor, and etcd compares the URLs alone.
    let listed =
        state.members().into_iter().flatten().filter(|member| !is_of_node(desired, member));
    let former = listed.flat_map(|member| {
        let urls = member.peer_urls.iter();
        let urls =
            urls.filter(|url| desired.change.former.iter().any(|former| former.peer_url == **url));
        urls.map(|url| format!("former-{:x}={url}", member.id))
    });
    let old = state.old_members().into_iter().flat_map(|member| {
        let urls = member.peer_urls.iter();
        urls.map(|url| format!("old-{:x}={url}", member.id))
    });
    let initial = entries.chain(former).chain(old).collect::<Vec<_>>().join(",");
    files_with_initial_cluster(desired, &initial, key, node, InitialState::Existing)
}

fn configuration(
    desired: &Desired,
    initial: &str,
    key: &NodeKey,
    node: &Node,
    phase: InitialState,
) -> String {
    let mut text = String::from(
        "# Written by terraform-provider-etcd. A change made here is drift: the next plan shows \
         it.\n",
    );
    line(&mut text, "initial-cluster", &quote(initial));
    line(&mut text, "initial-cluster-token", &quote(&desired.token()));
    let state = if phase == InitialState::New { "new" } else { "existing" };
    line(&mut text, "initial-cluster-state", state);
    for (name, value) in top_level_options(desired, key, node) {
        line(&mut text, &name, &value);
    }
    for (block, values) in tls(desired, key) {
        let _ = writeln!(text, "{block}:");
        for (name, value) in values {
            let _ = writeln!(text, "  {name}: {value}");
        }
    }
    text
}

/// The options whose change requires a restart. Bootstrap options are excluded, because etcd
/// ignores them after the first start.
pub(crate) fn effective(desired: &Desired, key: &NodeKey, node: &Node) -> BTreeMap<String, String> {
    let nested = tls(desired, key).into_iter().flat_map(|(block, values)| {
        values.into_iter().map(move |(name, value)| (format!("{block}.{name}"), value))
    });
    top_level_options(desired, key, node).into_iter().chain(nested).collect()
}

/// SHA-256 of the effective options. Directories are excluded, because a restart does not change
/// them, and so is the CRL, whose restart can wait.
pub fn fingerprint(desired: &Desired, key: &NodeKey, node: &Node) -> String {
    fingerprint_without(&OPTIONS, desired, key, node)
}

/// Whether `recorded` is the [`fingerprint`] of these options. A stored one may include the CRL of
/// the client port.
pub(crate) fn has_fingerprint(recorded: &str, desired: &Desired, key: &NodeKey) -> bool {
    let mut variants = [&OPTIONS[..], &OPTIONS[1..]].into_iter();
    variants.any(|left_out| {
        recorded == fingerprint_without(left_out, desired, key, &desired.nodes[key])
    })
}

fn fingerprint_without(left_out: &[&str], desired: &Desired, key: &NodeKey, node: &Node) -> String {
    let mut options = effective(desired, key, node);
    options.retain(|name, _| !left_out.contains(&name.as_str()));
    options.remove("wal-dir");
    if desired.adoption.keeps_gateway {
        // The fingerprint of a member that was converged without the gateway.
        options.insert(GATEWAY.to_owned(), "false".to_owned());
    }
    options.insert("data-dir".to_owned(), quote(&Disks::default().paths(&desired.name, key).data));
    let mut text = String::new();
    for (name, value) in options {
        let _ = writeln!(text, "{name}={value}");
    }
    sha256(text.as_bytes())
}

/// The `auth-token` option. The method is asymmetric because facts contain the SHA-256 of the key
/// file, and HMAC would use that very hash as its key.
fn auth_token(desired: &Desired, key: &NodeKey) -> Option<(&'static str, String)> {
    let path = desired.token_key_path(key);
    let ttl = match desired.options.number("auth-token-ttl") {
        0 => String::new(),
        seconds => format!(",ttl={seconds}s"),
    };
    let value = quote(&format!("jwt,sign-method=ES256,priv-key={path}{ttl}"));
    desired.is_password_only.then_some(("auth-token", value))
}

fn line(text: &mut String, name: &str, value: &str) {
    let _ = writeln!(text, "{name}: {value}");
}

fn top_level_options(desired: &Desired, key: &NodeKey, node: &Node) -> Vec<(String, String)> {
    let own = node.address.to_string();
    // The helper uses the last URL that a member listens on.
    let plaintext = desired.plaintext_url_at(&node.address_for_clients().to_string());
    let mut listened: Vec<String> = plaintext.into_iter().collect();
    let addresses = desired.client_address.of(node).into_iter();
    listened.extend(addresses.map(|host| address::https(&host.to_string(), desired.client_port)));
    let mut advertised = vec![desired.client_url(node)];
    advertised.extend(desired.plaintext_url_at(node.name_for_clients()));
    let mut options = vec![
        ("name", names::member(&desired.name, key)),
        ("data-dir", desired.paths(key).data),
        ("listen-client-urls", listened.join(",")),
        ("advertise-client-urls", advertised.join(",")),
        ("listen-peer-urls", desired.peer_url_at(&own)),
        ("initial-advertise-peer-urls", desired.peer_url(node)),
    ];
    options.extend(desired.paths(key).separate_wal().map(|wal| ("wal-dir", wal)));
    if let Some(port) = desired.metrics_port {
        let urls = desired.metrics_address.urls(node, port);
        options.push(("listen-metrics-urls", urls));
    }
    let options: Vec<(&'static str, String)> =
        options.into_iter().map(|(name, text)| (name, quote(&text))).collect();
    let gateway = desired.access().serves_http.then(|| (GATEWAY, "true".to_owned()));
    let unchecked =
        desired.change.skips_initial_check.then(|| ("InitialCorruptCheck", "false".to_owned()));
    let options = options.into_iter().chain(gateway).chain(unchecked);
    let options: Vec<_> = options.chain(auth_token(desired, key)).collect();
    desired.options.configuration_entries(&desired.version, &options)
}

type Block = (&'static str, Vec<(&'static str, String)>);

fn tls(desired: &Desired, key: &NodeKey) -> Vec<Block> {
    let policy = desired.access();
    let block = |role: Role, allowed: Role| {
        let stem = match desired.trust {
            Trust::PreviousTool => trust::stem(&desired.name, key, role),
            Trust::Issuer | Trust::Both => desired.certificate_stem(key, role.as_str()),
        };
        let is_anonymous = policy.admission == Admission::Password && role == Role::Server;
        let mut options = vec![
            ("cert-file", quote(&format!("{stem}.crt"))),
            ("key-file", quote(&format!("{stem}.key"))),
            ("client-cert-auth", (!is_anonymous).to_string()),
        ];
        if is_anonymous {
            return options;
        }
        if role == Role::Server
            && let Some(gateway) = GatewayFiles::in_use(desired, key)
        {
            options.extend([
                ("trusted-ca-file", quote(&gateway.anchors)),
                ("client-cert-file", quote(&gateway.identity)),
                ("client-key-file", quote(&gateway.identity)),
            ]);
            return options;
        }
        options.push(("trusted-ca-file", quote(&desired.trusted_path())));
        let checks_name = match role {
            Role::Peer => !policy.admits_any_peer,
            Role::Server | Role::Client => policy.admission == Admission::ClientName,
        };
        if checks_name {
            let allowed = format!("[{}]", admitted(desired, allowed));
            options.push(("allowed-hostname", allowed));
        }
        options
    };
    let mut blocks = vec![
        ("client-transport-security", block(Role::Server, Role::Client)),
        ("peer-transport-security", block(Role::Peer, Role::Peer)),
    ];
    blocks.extend(revocation::blocks(desired));
    blocks
}

pub(crate) fn unit_file(desired: &Desired, key: &NodeKey, phase: InitialState) -> RenderedFile {
    RenderedFile::unit(&names::unit(&desired.name, key), with_recorder(&unit(desired, key, phase)))
}

fn unit(desired: &Desired, key: &NodeKey, phase: InitialState) -> String {
    let paths = desired.paths(key);
    let mounts = if desired.disks.is_conventional() {
        String::new()
    } else {
        format!("RequiresMountsFor={}\n", paths.directories().join(" "))
    };
    // A member that awaits a restore must not start empty, for example if its host reboots first.
    let phase = if desired.restore.is_some() { InitialState::Existing } else { phase };
    let assertion = match phase {
        InitialState::New => String::new(),
        // Either is enough: the data, or the marker that allows a joining member to start without
        // it.
        InitialState::Existing => format!(
            "AssertPathExists=|{}\nAssertPathExists=|{}\n",
            paths.wal(),
            names::joining(&desired.name, key)
        ),
    };
    // Assertions cannot express "both directories, or the marker". With only its WAL, etcd would
    // create an empty database.
    let needs_database = match (phase, paths.contents().get(1)) {
        (InitialState::Existing, Some(database)) => format!(
            "ExecStartPre=test -e {database} -o -e {}\n",
            names::joining(&desired.name, key)
        ),
        _ => String::new(),
    };
    // After=nss-user-lookup: the user may come from a directory service. UnsetEnvironment: etcd
    // would send peer traffic through a proxy, which could reject or read it. TimeoutStartSec:
    // readiness needs quorum and a restore can be slow; the apply has its own deadline.
    // TimeoutStopSec: covers leader transfer and in-flight requests. RestartSec is short because
    // members that start together can briefly miss each other. RestrictSUIDSGID: a user created
    // later may reuse this UID, and a leftover setuid binary would run with that user's privileges.
    format!(
        "# Written by terraform-provider-etcd.\n[Unit]\nDescription=etcd member {member}\n\
         Documentation=https://etcd.io/docs\nAfter=network-online.target time-sync.target \
         nss-user-lookup.target\nWants=network-online.target\n{mounts}{assertion}\n[Service]\n\
         Type=notify\nUser={user}\nGroup={group}\n{needs_database}{restores_crl}\
         ExecStart={binary} --config-file={configuration}\n\
         ExecStop=-+{TIMER_HELPER} stop {configuration}\n\
         {NO_PROXY}\nRestart=always\nRestartSec=2s\nTimeoutStartSec=infinity\nTimeoutStopSec=90s\n\
         LimitNOFILE=65536\nNice=-5\nIOSchedulingClass=best-effort\nIOSchedulingPriority=0\n\
         OOMScoreAdjust=-900\nNoNewPrivileges=yes\nRestrictSUIDSGID=yes\nProtectSystem=full\n\
         ProtectHome=yes\nPrivateTmp=yes\nPrivateDevices=yes\nCapabilityBoundingSet=\n\n[Install]\n\
         WantedBy=multi-user.target\n",
        member = names::member(&desired.name, key),
        restores_crl = revocation::before_start(desired),
        user = desired.user,
        group = names::GROUP,
        binary = desired.binary_link().0,
        configuration = desired.configuration_path(key),
    )
}

/// The units that renew a node's certificate for `role`.
fn renewal(desired: &Desired, key: &NodeKey, role: Role) -> [RenderedFile; 2] {
    let stem = desired.certificate_stem(key, role.as_str());
    let renewal = Renewal {
        what: format!("{role} certificate of etcd cluster {}", desired.name),
        certificate: &format!("{stem}.crt"),
        key: &format!("{stem}.key"),
        issuer: &desired.issuer.file_path(),
        lifetime_s: desired.certificate_lifetime_s,
    };
    renewal.files(&names::renewal(&desired.name, role.as_str()))
}

/// The lines of a unit that are compared to decide whether it must be rewritten.
pub(crate) fn significant_lines(unit: &str) -> Vec<&str> {
    [
        "ExecStart=",
        "AssertPathExists=",
        "RequiresMountsFor=",
        "User=",
        "Environment=HTTPS_PROXY=",
        "OnCalendar=",
        // An installed renewal unit may lack the sandbox.
        "ProtectSystem=",
    ]
    .iter()
    .filter_map(|start| unit.lines().find(|line| line.starts_with(start)))
    .chain(unit.lines().filter(|line| line.contains(&recorder())))
    .collect()
}

#[cfg(test)]
mod tests;
