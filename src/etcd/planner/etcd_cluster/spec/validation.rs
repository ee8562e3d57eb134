//! Validates a configuration, and builds its [`Spec`].

use formats::{
    etcd::quorum::Quorum,
    pki::role::{is_scope, may_have},
};
use model::{AttributeName, Diagnostics, Model as _, Path};
use semver::Version;

use crate::{
    config::{common::Common, node},
    etcd_cluster::{
        names,
        spec::{
            Spec,
            adoption::Adoption,
            client_address::ClientAddress,
            config::Config,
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
    zones::Zones,
};

impl Spec {
    /// Validates a configuration. Collects diagnostics in `diagnostics`, and returns `None` if
    /// there is an error or an unknown value.
    pub(crate) fn read(
        config: &Config,
        issuer: Issuer,
        trusted_roots: Roots,
        archives: &Archives,
        diagnostics: &mut Diagnostics,
    ) -> Option<Self> {
        let name = read_name(&config.common.name.or_default(), diagnostics);
        let version = if config.version.is_unknown() {
            // It has every option.
            Some(version::latest_version())
        } else {
            read_version(config.version.as_deref(), diagnostics)
        };
        if config.common.nodes.is_empty() {
            diagnostics.error(
                Common::NODES,
                "No nodes",
                "A cluster needs at least one node. Add an entry to nodes.",
            );
        }
        let nodes = node::resolve(&config.common.nodes, diagnostics);
        let server_sans = config.server_sans.to_vec();
        node::check_sans(&Config::SERVER_SANS.into(), &server_sans, diagnostics);
        if let Some(name) = &name {
            check_roles(name, config, diagnostics);
        }
        check_member_count(config.common.nodes.len(), diagnostics);
        let client_port = port(Config::CLIENT_PORT, config.client_port.cloned(), 2379, diagnostics);
        let client_address = ClientAddress::read(config.client_address.as_deref(), diagnostics);
        let peer_port = port(Config::PEER_PORT, config.peer_port.cloned(), 2380, diagnostics);
        let metrics_port = config
            .metrics_port
            .cloned()
            .and_then(|number| port(Config::METRICS_PORT, Some(number), 0, diagnostics));
        let metrics_address = MetricsAddress::read(
            config.metrics_address.as_deref(),
            !config.metrics_port.is_null(),
            diagnostics,
        );
        let migration = read_migration(config, diagnostics);
        let plaintext_port = migration.plaintext_client_port;
        check_distinct_ports(
            config,
            [client_port, peer_port, metrics_port, plaintext_port],
            diagnostics,
        );
        let options =
            version.as_ref().map(|version| Options::read(&config.options, version, diagnostics));
        let defragmentation_hour = read_hour(config.defragmentation_hour.cloned(), diagnostics);
        let lifetime = renewal::read_lifetime(config.certificate_lifetime.as_deref(), diagnostics);
        let directories = Directories::read(config, diagnostics);
        let disks = read_disks(config, diagnostics);
        check_scope(config, diagnostics);
        check_domain(config.certificate_domain.as_deref(), diagnostics);
        check_admin_user(config.admin_user.as_deref(), diagnostics);
        let adoption = read_adoption(config, diagnostics);
        let (is_password_only, client_names) = read_admission(config, diagnostics);
        let user = config.user.cloned().unwrap_or_else(|| names::GROUP.to_owned());
        check_user(&user, diagnostics);
        trusted_roots.check(&issuer, diagnostics);
        if diagnostics.has_errors() || !config.unknown_inputs().is_empty() {
            return None;
        }
        Some(Self {
            name: name?,
            id: String::new(),
            version: version?,
            is_version_open: config.version.is_null(),
            step_version: version::STEP,
            zones: Zones::of(&config.common.nodes),
            nodes,
            client_port: client_port?,
            client_address,
            peer_port: peer_port?,
            metrics_port,
            metrics_address,
            has_gateway: config.http_gateway.is_true(),
            is_password_only,
            checks_revocation: config.certificate_revocation.cloned().unwrap_or(true),
            demands_revocation: config.certificate_revocation.is_true(),
            client_names,
            defragmentation_hour,
            disks,
            directories,
            options: options?,
            server_sans,
            certificate_lifetime_s: lifetime?,
            has_timers: config.renewal_timers.known() != Some(&false),
            renew_trigger: config.renew_trigger.cloned(),
            restart_trigger: config.restart_trigger.cloned(),
            trusted_roots,
            certificate_scope: config.certificate_scope.cloned(),
            incarnation: config
                .incarnation
                .cloned()
                .and_then(|number| number.try_into().ok())
                .unwrap_or(1),
            restored_from: config.restored_from.cloned(),
            certificate_domain: config.certificate_domain.cloned(),
            admin_user: config.admin_user.cloned(),
            user,
            archives: archives.clone().of_cluster(config.release_sha256.to_map()),
            restore: Restore::read(config),
            issuer,
            trust: if config.take_over.is_true() { Trust::PreviousTool } else { Trust::Issuer },
            adoption,
            migration,
            record: String::new(),
        })
        .filter(|spec| password_only::is_valid(spec, diagnostics))
    }
}

fn read_name(name: &str, diagnostics: &mut Diagnostics) -> Option<Name> {
    Name::parse(name)
        .map_err(|error| {
            diagnostics.error(
                Common::NAME,
                "Invalid name",
                format!(
                    "{error}. The name is a permanent part of unit names, paths and certificates."
                ),
            );
        })
        .ok()
}

fn check_admin_user(name: Option<&str>, diagnostics: &mut Diagnostics) {
    if let Some(name) = name.filter(|name| *name != formats::pki::role::ROOT_USER) {
        diagnostics
            .error(
                Config::ADMIN_USER,
                "Invalid admin_user",
                format!(
                    "The provider cannot authenticate as {name:?}, because a client certificate \
                     could have that name, and the user could be deleted or be missing from a \
                     restored backup."
                ),
            )
            .hint(
                "Set admin_user = \"root\". Every cluster with authentication has this user, and \
                 its password is not needed.",
            );
    }
}

/// Refuses SANs that would grant access to another cluster.
fn check_roles(cluster: &Name, config: &Config, diagnostics: &mut Diagnostics) {
    let of_nodes = config.common.nodes.iter().map(|(key, node)| {
        let place = Common::NODES.key(key).member(Config::SERVER_SANS);
        (place, &node.server_sans)
    });
    let shared = config.server_sans.to_vec();
    let all = std::iter::once((Path::from(Config::SERVER_SANS), &shared)).chain(of_nodes);
    for (place, sans) in all {
        for san in sans.iter().filter(|san| !may_have(cluster.as_str(), san)) {
            diagnostics.error(
                place.clone(),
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

fn read_version(text: Option<&str>, diagnostics: &mut Diagnostics) -> Option<Version> {
    let Some(text) = text else {
        return Some(version::latest_version());
    };
    // Require the canonical form: `v3.5.37`, for example, would differ from the value in the state.
    let parsed = Version::parse(text).ok();
    let Some(parsed) = parsed.filter(|parsed| version::plain(text).as_ref() == Some(parsed)) else {
        let proposal = version::plain(text).unwrap_or_else(version::latest_version);
        diagnostics.error(
            Config::VERSION,
            "Invalid version",
            format!("\"{text}\" is not a valid etcd version. Use \"{proposal}\"."),
        );
        return None;
    };
    let Some(line) = version::line(&parsed) else {
        diagnostics.error(
            Config::VERSION,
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
        diagnostics.warning(
            Config::VERSION,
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
        diagnostics.warning(
            Config::VERSION,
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

fn check_member_count(nodes: usize, diagnostics: &mut Diagnostics) {
    if nodes > 0 && nodes.is_multiple_of(2) {
        diagnostics.warning(
            Common::NODES,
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
        diagnostics.error(
            Common::NODES,
            "Too many members",
            format!(
                "The configuration has {nodes} nodes, but the limit is {MAX_MEMBERS}, because \
                 every write must be replicated to a majority of the members."
            ),
        );
    } else if nodes > 7 {
        diagnostics.warning(
            Common::NODES,
            "More than seven members",
            "Every write must be replicated to a majority of the members, so larger clusters are \
             slower. Three or five members suit most clusters.",
        );
    }
}

fn port(
    attribute: AttributeName,
    number: Option<i64>,
    default: u16,
    diagnostics: &mut Diagnostics,
) -> Option<u16> {
    let Some(number) = number else {
        return Some(default);
    };
    let port = u16::try_from(number).ok().filter(|port| *port > 0);
    if port.is_none() {
        diagnostics.error(
            attribute,
            "Invalid port",
            format!("{number} is not a valid port. Use a number from 1 to 65535."),
        );
    }
    port
}

/// Refuses duplicates among the effective client, peer, metrics and plaintext ports (in that
/// order). The error points to the last attribute that the user set.
fn check_distinct_ports(config: &Config, ports: [Option<u16>; 4], diagnostics: &mut Diagnostics) {
    let named = [
        (Config::CLIENT_PORT, &config.client_port),
        (Config::PEER_PORT, &config.peer_port),
        (Config::METRICS_PORT, &config.metrics_port),
        (Config::PLAINTEXT_CLIENT_PORT, &config.plaintext_client_port),
    ];
    for (index, ((name, written), port)) in named.iter().zip(ports).enumerate() {
        let mut earlier = named.iter().zip(ports).take(index);
        let duplicate = earlier.find(|((_, other_written), other)| {
            *other == port && !written.is_unknown() && !other_written.is_unknown()
        });
        if let Some(((other, _), _)) = duplicate
            && let Some(port) = port
        {
            let place = if written.known().is_some() { name } else { other };
            diagnostics.error(
                *place,
                "Ports must differ",
                format!("{other} and {name} are both {port}."),
            );
        }
    }
}

fn read_disks(config: &Config, diagnostics: &mut Diagnostics) -> Disks {
    if config.take_over.is_true() && !config.wal_dir.is_null() {
        diagnostics.error(
            Config::WAL_DIR,
            "wal_dir cannot be set together with take_over",
            "A member that is taken over keeps its write-ahead log in its data directory. Set \
             wal_dir after you have removed take_over.",
        );
    }
    Disks::read(config.data_dir.as_deref(), config.wal_dir.as_deref(), diagnostics)
}

/// Validates `defragmentation_hour`.
fn read_hour(hour: Option<i64>, diagnostics: &mut Diagnostics) -> Option<u8> {
    let read = hour.and_then(|hour| u8::try_from(hour).ok().filter(|hour| *hour < 24));
    if let Some(hour) = hour
        && read.is_none()
    {
        diagnostics.error(
            Config::DEFRAGMENTATION_HOUR,
            "Invalid hour",
            format!("{hour} is not a valid hour. Use a number from 0 to 23."),
        );
    }
    read
}

/// Validates the scope, because an import reads it from the hosts and it is rendered into files
/// there.
fn check_scope(config: &Config, diagnostics: &mut Diagnostics) {
    let scope = config.certificate_scope.as_deref();
    if let Some(scope) = scope.filter(|scope| !is_scope(scope)) {
        diagnostics.error(
            Config::CERTIFICATE_SCOPE,
            "Invalid certificate scope",
            format!(
                "{scope:?} is not 16 hexadecimal digits. The provider generates this value when \
                 it creates the cluster. Restore the original value in the state or in the ledger \
                 on the hosts."
            ),
        );
    }
}

fn read_migration(config: &Config, diagnostics: &mut Diagnostics) -> Migration {
    let endpoints = config.join_endpoints.to_vec();
    let joins = !config.join_endpoints.is_null();
    if joins {
        check_endpoints(&endpoints, diagnostics);
    } else if config.clients_moved.is_true() {
        let summary = "clients_moved has no effect without join_endpoints";
        diagnostics.warning(Config::CLIENTS_MOVED, summary, "Remove the attribute.");
    }
    let migration = Migration {
        endpoints,
        are_clients_moved: joins && config.clients_moved.is_true(),
        plaintext_client_port: config
            .plaintext_client_port
            .cloned()
            .and_then(|number| port(Config::PLAINTEXT_CLIENT_PORT, Some(number), 0, diagnostics)),
    };
    let is_unfinished =
        migration.joins() && !migration.are_clients_moved && !config.clients_moved.is_unknown();
    // The HTTP gateway and scheduled defragmentation depend on the names in certificates, which
    // such members do not check.
    let checks_no_names = migration.accepts_whole_ca();
    let conflicts = [
        (Config::TAKE_OVER, config.take_over.is_true() && migration.joins()),
        (Config::RESTORE, !config.restore.is_null() && is_unfinished),
        (Config::HTTP_GATEWAY, config.http_gateway.is_true() && checks_no_names),
        (Config::DEFRAGMENTATION_HOUR, !config.defragmentation_hour.is_null() && checks_no_names),
    ];
    for (attribute, _) in conflicts.into_iter().filter(|(_, is_set)| *is_set) {
        diagnostics.error(
            attribute,
            format!("{attribute} cannot be set together with join_endpoints"),
            format!("Remove {attribute} for the duration of the migration."),
        );
    }
    migration
}

/// Whether clients need only a password, and which certificates are admitted otherwise.
fn read_admission(config: &Config, diagnostics: &mut Diagnostics) -> (bool, super::ClientNames) {
    use super::ClientNames::{Any, Verified};

    let named = config.client_admission.as_deref().unwrap_or("cluster");
    if !["cluster", "ca", "password"].contains(&named) {
        diagnostics.error(
            Config::CLIENT_ADMISSION,
            "Invalid client_admission",
            format!("Use \"cluster\", \"ca\" or \"password\" instead of {named:?}."),
        );
    }
    (named == "password", if named == "ca" { Any } else { Verified })
}

fn read_adoption(config: &Config, diagnostics: &mut Diagnostics) -> Adoption {
    let sets_gateway =
        config.options.extra_options.entries().any(|(name, _)| name.ends_with(GATEWAY));
    if config.http_gateway.is_true() && config.take_over.is_true() {
        diagnostics.error(
            Config::HTTP_GATEWAY,
            "http_gateway cannot be set together with take_over",
            "Adopted members keep their gateway. To keep it afterwards, set http_gateway in the \
             apply that removes take_over.",
        );
    } else if config.http_gateway.is_true() && sets_gateway {
        diagnostics.error(
            Config::HTTP_GATEWAY,
            "Duplicate option",
            format!("http_gateway sets {GATEWAY}. Remove it from extra_options."),
        );
    }
    Adoption {
        accepted_losses: config.accept_losses.to_vec(),
        credentials: Adoption::read_credentials(
            config.take_over_credentials.known(),
            config.take_over.is_true(),
            diagnostics,
        ),
        keeps_gateway: config.take_over.is_true() && !sets_gateway,
        ..Adoption::read(
            config.converge.as_deref(),
            &config.retire.to_vec(),
            config.take_over.is_true(),
            diagnostics,
        )
    }
}

/// Rejects invalid user names and root.
pub(crate) fn check_user(user: &str, diagnostics: &mut Diagnostics) {
    if !system_user::is_name(user) {
        diagnostics.error(
            Config::USER,
            "Invalid user",
            format!(
                "\"{user}\" is not a valid system user name. Use 1 to {} lowercase letters, \
                 digits, hyphens and underscores, starting with a letter.",
                system_user::LONGEST
            ),
        );
    } else if user == "root" {
        diagnostics.error(Config::USER, "Members do not run as root", system_user::ROOT_RISK);
    }
}

#[cfg(test)]
mod tests;
