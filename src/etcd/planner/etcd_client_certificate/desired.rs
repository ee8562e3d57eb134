//! The desired state of a client certificate.

use std::collections::BTreeMap;

use model::{Attr, AttributeName, Diagnostics};

use super::config::{Config, DIRECTORY};
use crate::{
    config::{
        common::Common,
        node::{self, Node},
        suggestion::nearest,
    },
    etcd_cluster::is_reserved,
    host::paths,
    name::{Name, NodeKey},
    pki::{common_name, issuer::Issuer, renewal::read_lifetime, revocation, trusted_roots::Roots},
    system_user,
};

/// The cluster that accepts the certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cluster {
    pub name: Name,
    /// Its ID, under which it is registered with its CA.
    pub id: String,
    /// The DNS name that its members require in client certificates.
    pub client_name: String,
}

/// The validated configuration of a client certificate, with defaults applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Desired {
    pub name: Name,
    /// Unique ID; empty while the creation is being planned.
    pub id: String,
    pub nodes: BTreeMap<NodeKey, Node>,
    /// The cluster that accepts it.
    pub cluster: Cluster,
    /// The CA of that cluster.
    pub issuer: Issuer,
    /// Owner of certificate and key.
    pub user: String,
    /// Group of certificate and key.
    pub group: String,
    /// Permission bits of the key.
    pub key_mode: u32,
    /// The common name; empty for none.
    pub common_name: String,
    /// Additional subject alternative names.
    pub sans: Vec<String>,
    /// Lifetime in seconds.
    pub lifetime_s: u32,
    /// Whether timers on the hosts renew it.
    pub has_timers: bool,
    /// The argument, which [`Desired::revokes`] interprets.
    pub revoke_on_destroy: Attr<bool>,
    /// Whether `deletion_protection` permits a replacement.
    pub is_replaceable: bool,
    /// A change reissues the certificate.
    pub renew_trigger: Option<String>,
    /// The trusted roots, if they are not only the issuer's root.
    pub trusted_roots: Roots,
    /// Fingerprints of certificates that this change replaces.
    pub replaced: Vec<String>,
    /// Path of the root certificate.
    pub ca_file: String,
    /// Path of the certificate.
    pub certificate_file: String,
    /// Path of the key.
    pub key_file: String,
    /// The unit that is reloaded after a renewal.
    pub reload_unit: Option<String>,
    /// Whether it differs from the configuration of the last apply.
    pub is_changed: bool,
    /// The arguments that are stored on the hosts for an import. Opaque to the planner.
    pub record: String,
}

/// The modes that restrict a key to its owner and group.
const KEY_MODES: [(&str, u32); 4] =
    [("0400", 0o400), ("0440", 0o440), ("0600", 0o600), ("0640", 0o640)];

impl Desired {
    /// Validates a configuration and collects its diagnostics.
    pub fn read(
        config: &Config,
        cluster: Cluster,
        issuer: Issuer,
        trusted_roots: Roots,
        diagnostics: &mut Diagnostics,
    ) -> Option<Self> {
        let name = read_name(config, diagnostics);
        let nodes = node::resolve(&config.common.nodes, diagnostics);
        if config.common.nodes.is_empty() {
            diagnostics.error(
                Common::NODES,
                "No nodes",
                "Add the hosts that need the certificate to nodes.",
            );
        }
        let (user, group) = read_owner(config, diagnostics);
        if issuer.is_external() && config.common_name.as_deref() == Some("") {
            diagnostics.error(
                Config::COMMON_NAME,
                "An external step-ca requires a common name",
                "Set common_name to a name, or remove it.",
            );
        }
        // An explicit `true` gives up the timers rather than the revocation.
        let needs_applies = config.revoke_on_destroy.is_true() && !issuer.keeps_serials;
        check_revocable(config, &issuer, diagnostics);
        let key_mode = read_mode(config.key_mode.as_deref(), diagnostics);
        let common_name =
            common_name::read(config.common_name.as_deref(), &cluster.name, diagnostics);
        check_sans(config, diagnostics);
        let lifetime_s = read_lifetime(config.certificate_lifetime.as_deref(), diagnostics);
        let paths = config.paths_or_defaults(cluster.name.as_str());
        check_paths(&paths, diagnostics);
        if let Some(unit) = config.reload_unit.known() {
            check_unit(unit, diagnostics);
        }
        trusted_roots.check(&issuer, diagnostics);
        if diagnostics.has_errors() {
            return None;
        }
        let [ca_file, certificate_file, key_file] = paths.map(|(_, path)| path);
        Some(Self {
            name: name?,
            id: String::new(),
            nodes,
            cluster,
            issuer,
            user,
            group,
            key_mode: key_mode?,
            common_name,
            sans: config.sans.to_vec(),
            lifetime_s: lifetime_s?,
            has_timers: config.renewal_timers.cloned().unwrap_or(!needs_applies),
            revoke_on_destroy: config.revoke_on_destroy.clone(),
            is_replaceable: config.common.deletion_protection.known() == Some(&false),
            renew_trigger: config.renew_trigger.cloned(),
            trusted_roots,
            replaced: Vec::new(),
            ca_file,
            certificate_file,
            key_file,
            reload_unit: config.reload_unit.cloned(),
            is_changed: false,
            record: String::new(),
        })
    }

    /// Whether the certificates that are withdrawn get revoked.
    pub fn revokes(&self) -> bool {
        revocation::is_enabled(&self.revoke_on_destroy)
    }

    /// Whether the provider chooses the serial numbers. If the CA would not keep them, it refuses
    /// to renew the certificates.
    pub fn has_stable_serials(&self) -> bool {
        self.issuer.keeps_serials || self.revoke_on_destroy.is_true()
    }

    /// Its paths, each with the attribute that sets it.
    pub(super) fn paths(&self) -> [(AttributeName, &str); 3] {
        [
            (Config::CA_FILE, &self.ca_file),
            (Config::CERTIFICATE_FILE, &self.certificate_file),
            (Config::KEY_FILE, &self.key_file),
        ]
    }
}

impl Config {
    /// The checks of [`Desired::read`] that need neither the cluster nor the nodes.
    pub fn check_without_cluster(&self) -> Diagnostics {
        let mut diagnostics = Diagnostics::new();
        read_name(self, &mut diagnostics);
        read_owner(self, &mut diagnostics);
        read_mode(self.key_mode.as_deref(), &mut diagnostics);
        check_sans(self, &mut diagnostics);
        let paths = self.paths().into_iter();
        let paths = paths.filter_map(|(attribute, path)| Some((attribute, path.cloned()?)));
        check_paths(&paths.collect::<Vec<_>>(), &mut diagnostics);
        if let Some(unit) = self.reload_unit.known() {
            check_unit(unit, &mut diagnostics);
        }
        diagnostics
    }
}

fn read_name(config: &Config, diagnostics: &mut Diagnostics) -> Option<Name> {
    let name = Name::parse(&config.common.name.or_default());
    if let Err(error) = &name {
        diagnostics.error(Common::NAME, "Invalid name", format!("{error}."));
    }
    name.ok()
}

/// The user and the group of the files.
fn read_owner(config: &Config, diagnostics: &mut Diagnostics) -> (String, String) {
    let user = config.user.cloned().unwrap_or_else(|| "root".to_owned());
    let group = config.group.cloned().unwrap_or_else(|| user.clone());
    for (attribute, name) in [(Config::USER, &user), (Config::GROUP, &group)] {
        if !system_user::is_name(name) {
            let detail = format!("\"{name}\" is not a valid system {attribute} name.");
            diagnostics.error(attribute, format!("Invalid {attribute}"), detail);
        }
    }
    (user, group)
}

fn check_sans(config: &Config, diagnostics: &mut Diagnostics) {
    node::check_sans(&Config::SANS.into(), &config.sans.to_vec(), diagnostics);
    for san in config.sans.elements().filter(|san| is_reserved(san)) {
        diagnostics.error(
            Config::SANS,
            "Reserved name in sans",
            format!(
                "{san} would let this host impersonate a member, a CA, or a client of another \
                 cluster."
            ),
        );
    }
}

/// Refuses `revoke_on_destroy = true` where only a CA that keeps serial numbers could honour it.
fn check_revocable(config: &Config, issuer: &Issuer, diagnostics: &mut Diagnostics) {
    if !config.revoke_on_destroy.is_true() || issuer.keeps_serials {
        return;
    }
    let why = "would renew a stolen copy under a serial number that cannot be revoked.";
    if issuer.is_external() {
        diagnostics
            .error(
                Config::REVOKE_ON_DESTROY,
                "revoke_on_destroy = true requires an etcd_step_ca",
                format!("The external step-ca {why}"),
            )
            .hint("Remove revoke_on_destroy. A destroy then revokes the observed certificates.");
    } else if config.renewal_timers.is_true() {
        diagnostics
            .error(
                Config::RENEWAL_TIMERS,
                "The CA cannot renew a revocable certificate yet",
                format!("CA {} {why}", issuer.name),
            )
            .hint("Apply this release of the provider to the CA and to the cluster first.");
    }
}

fn read_mode(text: Option<&str>, diagnostics: &mut Diagnostics) -> Option<u32> {
    let text = text.unwrap_or("0400");
    let mode = KEY_MODES.iter().find(|(known, _)| *known == text);
    if mode.is_none() {
        let modes = KEY_MODES.map(|(known, _)| known);
        let near = nearest(text, modes);
        let near = near.map_or_else(String::new, |near| format!(" Did you mean {near}?"));
        diagnostics.error(
            Config::KEY_MODE,
            "Invalid key mode",
            format!(
                "\"{text}\" is not one of {}. Only the owner, and optionally the group, may read \
                 the key.{near}",
                modes.join(", ")
            ),
        );
    }
    mode.map(|(_, mode)| *mode)
}

fn check_paths(paths: &[(AttributeName, String)], diagnostics: &mut Diagnostics) {
    for (index, (attribute, path)) in paths.iter().enumerate() {
        let near = format!("{DIRECTORY}/{attribute}");
        if !paths::check(*attribute, path, "Renewal", &near, diagnostics) {
            continue;
        }
        if paths[..index].iter().any(|(_, other)| other == path) {
            diagnostics.error(
                *attribute,
                "Duplicate path",
                format!("{path} is set for more than one file."),
            );
        }
    }
}

fn check_unit(unit: &str, diagnostics: &mut Diagnostics) {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b":-_.@".contains(&byte);
    let stem = unit.strip_suffix(".service").unwrap_or_default();
    if stem.is_empty() || stem.starts_with('-') || !stem.bytes().all(plain) {
        let detail = format!(
            "\"{unit}\" is not the name of a systemd service, such as \"haproxy.service\"."
        );
        diagnostics.error(Config::RELOAD_UNIT, "Invalid unit", detail);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_client_certificate::fixture::{config, desired, validate};

    fn summaries(change: impl Fn(&mut Config)) -> Vec<String> {
        let mut config = config();
        change(&mut config);
        let diagnostics = validate(&config).into_iter();
        diagnostics.map(|diagnostic| diagnostic.summary).collect()
    }

    #[test]
    fn rejects_unsafe_key_modes_and_unusable_paths() {
        assert_eq!(summaries(|_| {}), Vec::<String>::new());
        for mode in ["0644", "400", "rw"] {
            let found = summaries(|config| config.key_mode = mode.into());
            assert_eq!(found, ["Invalid key mode"]);
        }
        for (path, expected) in [
            ("etcd.crt", "Invalid path"),
            ("/etc/../etcd.crt", "Invalid path"),
            ("/etc/a b", "Invalid path"),
            ("/root/etcd.crt", "Unusable directory"),
            ("/etc/etcd-client/ssl/etcd-k8s-ca.crt", "Duplicate path"),
        ] {
            let found = summaries(|config| config.certificate_file = path.into());
            assert_eq!(found, [expected], "{path}");
        }
    }

    #[test]
    fn timers_renew_a_revocable_certificate_only_if_the_ca_keeps_its_number() {
        let read = |keeps_serials, revokes: Option<bool>, timers: Option<bool>| {
            let mut config = config();
            (config.revoke_on_destroy, config.renewal_timers) = (revokes.into(), timers.into());
            let issuer = Issuer { keeps_serials, ..crate::fixture::issuer() };
            let cluster = desired().cluster;
            let read =
                Desired::read(&config, cluster, issuer, Roots::default(), &mut Diagnostics::new());
            read.map(|read| [read.revokes(), read.has_stable_serials(), read.has_timers])
        };
        assert_eq!(read(true, None, None), Some([true; 3]));
        assert_eq!(read(true, Some(true), Some(true)), Some([true; 3]));
        assert_eq!(read(true, Some(false), None), Some([false, true, true]));
        assert_eq!(read(false, None, None), Some([true, false, true]));
        assert_eq!(read(false, Some(true), None), Some([true, true, false]));
        assert_eq!(read(false, Some(true), Some(true)), None);
    }

    #[test]
    fn rejects_reserved_names_in_sans() {
        let with = |san: &str| summaries(|config| config.sans = [san].into_iter().collect());
        assert_eq!(with("api1.example"), Vec::<String>::new());
        for san in ["events.client.etcd.internal", "main.ca.etcd.internal"] {
            assert_eq!(with(san), ["Reserved name in sans"], "{san}");
        }
    }

    #[test]
    fn reload_unit_must_be_a_plain_service_name() {
        let with = |unit: &str| summaries(|config| config.reload_unit = unit.into());
        assert_eq!(with("haproxy@a.service"), Vec::<String>::new());
        for unit in ["haproxy", ".service", "a b.service", "--now.service"] {
            assert_eq!(with(unit), ["Invalid unit"], "{unit}");
        }
    }
}
