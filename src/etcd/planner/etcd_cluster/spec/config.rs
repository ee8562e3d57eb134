//! The configuration as the user wrote it, and its validation.

use std::collections::BTreeMap;

use formats::{
    quorum::Quorum,
    role::{is_scope, may_have},
};
use model::Problems;
use semver::Version;

use crate::{
    config::node::{self, NodeConfig},
    etcd_cluster::{
        names,
        spec::{
            Spec,
            adoption::Adoption,
            directories::Directories,
            disks::Disks,
            metrics::MetricsAddress,
            migration::{Migration, check_endpoints},
            password_only,
            restore::Restore,
            trust::Trust,
        },
    },
    name::Name,
    options::{Options, found::GATEWAY},
    pki::{issuer::Issuer, name_constraints::check_domain, renewal, trusted_roots::Roots},
    release::{checksums::Archives, version},
    system_user,
};

/// The configuration as the user wrote it: type-checked, but not yet validated.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Config {
    /// Name of the cluster.
    pub name: String,
    /// The etcd version. Defaults to [`version::default_version`].
    pub version: Option<String>,
    /// The nodes by key.
    pub nodes: BTreeMap<String, NodeConfig>,
    /// Client port. Defaults to 2379.
    pub client_port: Option<i64>,
    /// Peer port. Defaults to 2380.
    pub peer_port: Option<i64>,
    /// Metrics port. Metrics are disabled if unset.
    pub metrics_port: Option<i64>,
    /// The addresses that the metrics port listens on. Defaults to `loopback`.
    pub metrics_address: Option<String>,
    /// Whether members serve the HTTP gateway. Defaults to false.
    pub http_gateway: Option<bool>,
    /// Whether members admit clients without a certificate. Defaults to false.
    pub password_only_clients: Option<bool>,
    /// Whether members reject revoked client certificates. Defaults to false.
    pub certificate_revocation: Option<bool>,
    /// Whether clients need the cluster's client name in their certificates. Defaults to true.
    pub verify_client_name: Option<bool>,
    /// Names what `password_only_clients` and `verify_client_name` select.
    pub client_admission: Option<String>,
    /// Hour of the day for scheduled defragmentation, which is disabled if unset.
    pub defragmentation_hour: Option<i64>,
    /// Parent of the members' data directories. Defaults to `/var/lib/etcd`.
    pub data_dir: Option<String>,
    /// Parent of the members' write-ahead log directories, if they are separate.
    pub wal_dir: Option<String>,
    /// The directories of everything else.
    pub directories: Directories,
    /// The attributes that map to etcd options, as strings.
    pub options: BTreeMap<&'static str, String>,
    /// etcd options that have no attribute of their own.
    pub extra_options: BTreeMap<String, String>,
    /// Additional subject alternative names for all server certificates.
    pub server_sans: Vec<String>,
    /// Lifetime of leaf certificates. Defaults to `17520h`.
    pub certificate_lifetime: Option<String>,
    /// Whether timers renew certificates. Defaults to true.
    pub renewal_timers: Option<bool>,
    /// Changing this value reissues all certificates.
    pub renew_trigger: Option<String>,
    /// Changing it restarts all members, one at a time.
    pub restart_trigger: Option<String>,
    /// The trusted roots, if they are not just the issuer's root.
    pub trusted_roots: Roots,
    /// The cluster's unique part of certificate names. `None` before creation, or if an older
    /// release created it.
    pub certificate_scope: Option<String>,
    /// Follows the generated names in certificates, which then have no loopback names.
    pub certificate_domain: Option<String>,
    /// The etcd user of the provider, backups and timers.
    pub admin_user: Option<String>,
    /// The members' system user. `None` if an older release created the cluster.
    pub user: Option<String>,
    /// The known checksums of release archives.
    pub archives: Archives,
    /// The backup or member to restore from, if any.
    pub restore: Option<Restore>,
    /// The members were created by another tool and keep their certificates.
    pub takes_over: bool,
    /// `now` moves adopted members to this provider's units.
    pub converge: Option<String>,
    /// Jobs of the previous tool to disable.
    pub retire: Vec<String>,
    /// Features that clients may lose when members converge.
    pub accept_losses: Vec<String>,
    /// The paths of a certificate and a key that the previous tool's members accept.
    pub take_over_credentials: Option<[String; 2]>,
    /// The client URLs of the members of a running cluster to join.
    pub join_endpoints: Option<Vec<String>>,
    /// Confirms that the old members may be removed.
    pub clients_moved: Option<bool>,
    /// A client port without TLS, for the clients of a cluster that had none.
    pub plaintext_client_port: Option<i64>,
}

impl Spec {
    /// Validates a configuration. Collects diagnostics in `problems`, and returns `None` if there
    /// is an error.
    pub(crate) fn read(config: &Config, issuer: Issuer, problems: &mut Problems) -> Option<Self> {
        let name = read_name(&config.name, problems);
        let version = read_version(config.version.as_deref(), problems);
        if config.nodes.is_empty() {
            problems.error(
                &["nodes"],
                "No nodes",
                "A cluster needs at least one node. Add an entry to nodes.",
            );
        }
        let nodes = node::resolve(&config.nodes, problems);
        node::check_sans(&["server_sans"], &config.server_sans, problems);
        if let Some(name) = &name {
            check_roles(name, config, problems);
        }
        check_member_count(config.nodes.len(), problems);
        let client_port = port("client_port", config.client_port, 2379, problems);
        let peer_port = port("peer_port", config.peer_port, 2380, problems);
        let metrics_port = config
            .metrics_port
            .and_then(|number| port("metrics_port", Some(number), 0, problems));
        let metrics_address = MetricsAddress::read(
            config.metrics_address.as_deref(),
            config.metrics_port.is_some(),
            problems,
        );
        let migration = read_migration(config, problems);
        let plaintext_port = migration.plaintext_client_port;
        check_distinct_ports(
            config,
            [client_port, peer_port, metrics_port, plaintext_port],
            problems,
        );
        let options = version.as_ref().map(|version| {
            Options::read(&config.options, &config.extra_options, version, problems)
        });
        let defragmentation_hour = read_hour(config.defragmentation_hour, problems);
        let lifetime = renewal::read_lifetime(config.certificate_lifetime.as_deref(), problems);
        let disks = read_disks(config, problems);
        check_scope(config, problems);
        check_domain(config.certificate_domain.as_deref(), problems);
        check_admin_user(config.admin_user.as_deref(), problems);
        let adoption = read_adoption(config, problems);
        let (is_password_only, client_names) = read_admission(config, problems);
        let user = config
            .user
            .clone()
            .unwrap_or_else(|| names::GROUP.to_owned());
        system_user::check(&user, problems);
        config.trusted_roots.check(&issuer, problems);
        if problems.has_errors() {
            return None;
        }
        Some(Self {
            name: name?,
            id: String::new(),
            version: version?,
            nodes,
            client_port: client_port?,
            peer_port: peer_port?,
            metrics_port,
            metrics_address,
            has_gateway: config.http_gateway == Some(true),
            is_password_only,
            checks_revocation: config.certificate_revocation == Some(true),
            client_names,
            defragmentation_hour,
            disks,
            directories: config.directories.clone(),
            options: options?,
            server_sans: config.server_sans.clone(),
            certificate_lifetime_s: lifetime?,
            has_timers: config.renewal_timers != Some(false),
            renew_trigger: config.renew_trigger.clone(),
            restart_trigger: config.restart_trigger.clone(),
            trusted_roots: config.trusted_roots.clone(),
            certificate_scope: config.certificate_scope.clone(),
            certificate_domain: config.certificate_domain.clone(),
            admin_user: config.admin_user.clone(),
            user,
            archives: config.archives.clone(),
            restore: config.restore.clone(),
            issuer,
            trust: if config.takes_over {
                Trust::Kept
            } else {
                Trust::Issuer
            },
            adoption,
            migration,
            record: String::new(),
        })
        .filter(|spec| is_access_valid(config, spec, problems))
    }
}

fn read_name(name: &str, problems: &mut Problems) -> Option<Name> {
    Name::parse(name)
        .map_err(|error| {
            problems.error(
                &["name"],
                "Invalid name",
                format!(
                    "{error}. The name is a permanent part of unit names, paths and \
                         certificates."
                ),
            );
        })
        .ok()
}

fn check_admin_user(name: Option<&str>, problems: &mut Problems) {
    if let Some(name) = name.filter(|name| *name != formats::role::ROOT_USER) {
        problems.error(&["admin_user"], "Invalid admin_user", format!("The provider cannot authenticate as {name:?}, because a client certificate could have that name, and the \
                 user could be deleted or be missing from a restored backup.")).hint("Set admin_user = \"root\". Every cluster \
                 with authentication has this user, and its password is not needed.");
    }
}

/// Refuses SANs that would grant access to another cluster.
fn check_roles(cluster: &Name, config: &Config, problems: &mut Problems) {
    let of_nodes = config.nodes.iter().map(|(key, node)| {
        let place = vec!["nodes", key, "server_sans"];
        (place, &node.server_sans)
    });
    let all = std::iter::once((vec!["server_sans"], &config.server_sans)).chain(of_nodes);
    for (place, sans) in all {
        for san in sans.iter().filter(|san| !may_have(cluster.as_str(), san)) {
            problems.error(
                place.as_slice(),
                "Reserved name in server_sans",
                format!(
                    "A certificate for \"{san}\" could authenticate to another cluster or \
                     impersonate a CA. Names under etcd.internal are assigned by the CA. Remove \
                     this name."
                ),
            );
        }
    }
}

fn read_version(text: Option<&str>, problems: &mut Problems) -> Option<Version> {
    let Some(text) = text else {
        return Some(version::default_version());
    };
    // Require the canonical form: `v3.5.35`, for example, would differ from the value in the state.
    let parsed = Version::parse(text).ok();
    let Some(parsed) = parsed.filter(|parsed| version::plain(text).as_ref() == Some(parsed)) else {
        let proposal = version::plain(text).unwrap_or_else(version::default_version);
        problems.error(
            &["version"],
            "Invalid version",
            format!("\"{text}\" is not a valid etcd version. Use \"{proposal}\"."),
        );
        return None;
    };
    let Some(line) = version::line(&parsed) else {
        problems.error(
            &["version"],
            "Unsupported version",
            format!(
                "This provider does not support etcd {parsed}. Use a release of one of the \
                 supported minor versions: {}.",
                version::supported_lines()
            ),
        );
        return None;
    };
    if parsed.patch > line.newest {
        problems.warning(
            &["version"],
            "Version is newer than this provider",
            format!(
                "The latest 3.{} release known on {} is 3.{}.{}. Check that {parsed} exists.",
                line.minor,
                version::TABLE_DATE,
                line.minor,
                line.newest
            ),
        );
    }
    if parsed.patch < line.floor {
        problems.warning(
            &["version"],
            "Version has known vulnerabilities",
            format!(
                "etcd {parsed} is older than 3.{}.{}: {}. Upgrade to 3.{}.{}.",
                line.minor, line.floor, line.advisories, line.minor, line.newest
            ),
        );
    }
    Some(parsed)
}

const MAX_MEMBERS: usize = 9;

fn check_member_count(nodes: usize, problems: &mut Problems) {
    if nodes > 0 && nodes.is_multiple_of(2) {
        problems.warning(
            &["nodes"],
            "Even number of members",
            format!(
                "A cluster of {nodes} members has a fault tolerance of {}, the same as a cluster \
                 of {}. Use an odd number of members.",
                Quorum::of(nodes).fault_tolerance(),
                nodes - 1
            ),
        );
    }
    if nodes > MAX_MEMBERS {
        problems.error(
            &["nodes"],
            "Too many members",
            format!(
                "The configuration has {nodes} nodes, but the limit is {MAX_MEMBERS}, because every write \
                 must be replicated to a majority of the members."
            ),
        );
    } else if nodes > 7 {
        problems.warning(
            &["nodes"],
            "More than seven members",
            "Every write must be replicated to a majority of the members, so larger clusters are \
             slower. Three or five members suit most clusters.",
        );
    }
}

fn port(
    attribute: &str,
    number: Option<i64>,
    default: u16,
    problems: &mut Problems,
) -> Option<u16> {
    let Some(number) = number else {
        return Some(default);
    };
    let port = u16::try_from(number).ok().filter(|port| *port > 0);
    if port.is_none() {
        problems.error(
            &[attribute],
            "Invalid port",
            format!("{number} is not a valid port. Use a number from 1 to 65535."),
        );
    }
    port
}

/// Refuses duplicates among the effective client, peer, metrics and plaintext ports (in that order).
/// The error points to the last attribute that the user set.
fn check_distinct_ports(config: &Config, ports: [Option<u16>; 4], problems: &mut Problems) {
    let named = [
        ("client_port", config.client_port),
        ("peer_port", config.peer_port),
        ("metrics_port", config.metrics_port),
        ("plaintext_client_port", config.plaintext_client_port),
    ];
    for (index, ((name, written), port)) in named.iter().zip(ports).enumerate() {
        let mut earlier = named.iter().zip(ports).take(index);
        let duplicate = earlier.find(|(_, other)| port.is_some() && *other == port);
        if let (Some(((other, _), _)), Some(port)) = (duplicate, port) {
            let place = if written.is_some() { name } else { other };
            problems.error(
                *place,
                "Ports must differ",
                format!("{other} and {name} are both {port}."),
            );
        }
    }
}

fn read_disks(config: &Config, problems: &mut Problems) -> Disks {
    config.directories.check(config.takes_over, problems);
    if config.takes_over && config.wal_dir.is_some() {
        problems.error(
            &["wal_dir"],
            "wal_dir cannot be set together with take_over",
            "A member that is taken over keeps its write-ahead log in its data directory. Set \
             wal_dir after you have removed take_over.",
        );
    }
    Disks::read(
        config.data_dir.as_deref(),
        config.wal_dir.as_deref(),
        problems,
    )
}

/// Validates `defragmentation_hour`.
fn read_hour(hour: Option<i64>, problems: &mut Problems) -> Option<u8> {
    let read = hour.and_then(|hour| u8::try_from(hour).ok().filter(|hour| *hour < 24));
    if let Some(hour) = hour.filter(|_| read.is_none()) {
        problems.error(
            &["defragmentation_hour"],
            "Invalid hour",
            format!("{hour} is not a valid hour. Use a number from 0 to 23."),
        );
    }
    read
}

/// Validates the scope, because an import reads it from the hosts and it is rendered into files
/// there.
fn check_scope(config: &Config, problems: &mut Problems) {
    let scope = config.certificate_scope.as_deref();
    if let Some(scope) = scope.filter(|scope| !is_scope(scope)) {
        problems.error(
            &["certificate_scope"],
            "Invalid certificate scope",
            format!(
                "{scope:?} is not 16 hexadecimal digits. The provider generates this value when \
                 it creates the cluster. Restore the original value in the state or in the ledger \
                 on the hosts."
            ),
        );
    }
}

fn read_migration(config: &Config, problems: &mut Problems) -> Migration {
    if let Some(endpoints) = &config.join_endpoints {
        check_endpoints(endpoints, problems);
    } else if config.clients_moved.is_some() {
        let summary = "clients_moved has no effect without join_endpoints";
        problems.warning(&["clients_moved"], summary, "Remove the attribute.");
    }
    let migration = Migration {
        endpoints: config.join_endpoints.clone().unwrap_or_default(),
        are_clients_moved: config.join_endpoints.is_some() && config.clients_moved == Some(true),
        plaintext_client_port: config
            .plaintext_client_port
            .and_then(|number| port("plaintext_client_port", Some(number), 0, problems)),
    };
    let is_unfinished = migration.joins() && !migration.are_clients_moved;
    // Both depend on the names that such members do not check.
    let checks_no_names = migration.accepts_whole_ca();
    let conflicts = [
        ("take_over", config.takes_over && migration.joins()),
        ("restore", config.restore.is_some() && is_unfinished),
        (
            "http_gateway",
            config.http_gateway == Some(true) && checks_no_names,
        ),
        (
            "defragmentation_hour",
            config.defragmentation_hour.is_some() && checks_no_names,
        ),
    ];
    for (attribute, _) in conflicts.into_iter().filter(|(_, is_set)| *is_set) {
        problems.error(
            &[attribute],
            format!("{attribute} cannot be set together with join_endpoints"),
            format!("Remove {attribute} for the duration of the migration."),
        );
    }
    migration
}

/// Whether clients need only a password, and which certificates are admitted otherwise.
fn read_admission(config: &Config, problems: &mut Problems) -> (bool, super::ClientNames) {
    use super::ClientNames::{Any, Verified};

    let Some(named) = config.client_admission.as_deref() else {
        let names = if config.verify_client_name == Some(false) {
            Any
        } else {
            Verified
        };
        return (config.password_only_clients == Some(true), names);
    };
    for (alias, value) in [
        ("password_only_clients", config.password_only_clients),
        ("verify_client_name", config.verify_client_name),
    ] {
        if value.is_some() {
            problems.error(
                &[alias],
                format!("{alias} cannot be set together with client_admission"),
                format!("Remove {alias}."),
            );
        }
    }
    if !["cluster", "ca", "password"].contains(&named) {
        problems.error(
            &["client_admission"],
            "Invalid client_admission",
            format!("Use \"cluster\", \"ca\" or \"password\" instead of {named:?}."),
        );
    }
    (
        named == "password",
        if named == "ca" { Any } else { Verified },
    )
}

/// Only a configuration with `client_admission` is refused for a flaw. Earlier releases accepted the others, so their plans warn.
fn is_access_valid(config: &Config, spec: &Spec, problems: &mut Problems) -> bool {
    if let Some(flaw) = spec
        .access()
        .flaw()
        .filter(|_| config.client_admission.is_some())
    {
        let alias = if spec.is_password_only {
            "password_only_clients = true"
        } else {
            "verify_client_name = false"
        };
        let detail = format!(
            "{} To accept this combination, replace client_admission with {alias}.",
            flaw.detail
        );
        problems.error(&["client_admission"], flaw.summary, detail);
        return false;
    }
    password_only::is_valid(spec, problems)
}

fn read_adoption(config: &Config, problems: &mut Problems) -> Adoption {
    let sets_gateway = config
        .extra_options
        .keys()
        .any(|name| name.ends_with(GATEWAY));
    if config.http_gateway == Some(true) && config.takes_over {
        problems.error(
            &["http_gateway"],
            "http_gateway cannot be set together with take_over",
            "Adopted members keep their gateway. To keep it afterwards, set http_gateway in the \
             apply that removes take_over.",
        );
    } else if config.http_gateway == Some(true) && sets_gateway {
        problems.error(
            &["http_gateway"],
            "Duplicate option",
            format!("http_gateway sets {GATEWAY}. Remove it from extra_options."),
        );
    }
    Adoption {
        accepted_losses: config.accept_losses.clone(),
        credentials: Adoption::read_credentials(
            config.take_over_credentials.as_ref(),
            config.takes_over,
            problems,
        ),
        keeps_gateway: config.takes_over && !sets_gateway,
        ..Adoption::read(
            config.converge.as_deref(),
            &config.retire,
            config.takes_over,
            problems,
        )
    }
}

#[cfg(test)]
mod tests;
