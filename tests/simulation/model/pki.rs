//! CAs, certificates and trust.
//!
//! Like etcd, a member reads its trusted roots when it starts, and its own certificates at each
//! handshake. Unlike etcd, it keeps no connection to a peer that it would now reject: a safe
//! rotation must not depend on connections that happen to stay open.

use std::collections::BTreeMap;

use formats::{name::NodeKey, pki::role::Role};
use node::proto::{CertificateFact, CertificateQuery, EtcdQuery};
use planner::host::rendered_file::sha256;
use tokio::sync::watch;

use super::{
    ca::CaCopy,
    config::Takeover,
    latency::Latency,
    names,
    world::{CallResult, Host, Process, World, quorum, violation},
};

#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize,
)]
pub(crate) enum Authority {
    Main,
    Second,
    Third,
    /// The CA of the tool that created an unmanaged cluster. It has no host.
    Previous,
}

impl Authority {
    /// The CAs that can be the `issuer`, in the order of rotation.
    pub(crate) const ISSUERS: [Self; 3] = [Self::Main, Self::Second, Self::Third];
    const ALL: [Self; 4] = [Self::Main, Self::Second, Self::Third, Self::Previous];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Main => "main",
            Self::Second => "second",
            Self::Third => "third",
            Self::Previous => "previous",
        }
    }

    pub(crate) fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|ca| ca.name() == name)
    }

    /// The addresses at which SSH reaches the CA.
    pub(crate) fn hosts(self) -> &'static [&'static str] {
        match self {
            Self::Main => &["10.0.1.10", "10.1.1.10"],
            Self::Second => &["10.0.1.9", "10.1.1.9"],
            Self::Third => &["10.0.1.8", "10.1.1.8"],
            Self::Previous => &[],
        }
    }

    /// The root certificate. In place of DER it contains the CA's name.
    pub(crate) fn root_pem(self) -> String {
        use base64::{Engine, engine::general_purpose::STANDARD};
        let body = STANDARD.encode(self.name());
        format!("-----BEGIN CERTIFICATE-----\n{body}\n-----END CERTIFICATE-----\n")
    }

    pub(crate) fn fingerprint(self) -> String {
        sha256(self.name().as_bytes())
    }

    pub(crate) fn root_path(self) -> String {
        format!("/etc/etcd/ssl/{}-root_ca.crt", self.name())
    }

    /// The roots in a PEM bundle, in the order of the file.
    fn in_bundle(text: &str) -> Vec<Self> {
        let found = Self::ALL.map(|ca| Some((text.find(&ca.root_pem())?, ca)));
        let found: BTreeMap<usize, Self> = found.into_iter().flatten().collect();
        found.into_values().collect()
    }
}

/// A CA on its own host, which the configuration does not manage.
#[derive(Clone, Debug)]
pub(crate) struct Ca {
    pub(crate) is_reachable: bool,
    /// The host never comes back.
    pub(crate) is_lost: bool,
    pub(crate) online: watch::Sender<bool>,
    pub(crate) latency: Latency,
    pub(crate) copy: CaCopy,
}

impl Ca {
    pub(crate) fn new(authority: Authority) -> Self {
        Self {
            is_reachable: true,
            is_lost: false,
            online: watch::Sender::new(true),
            latency: Latency::default(),
            copy: CaCopy::new(authority),
        }
    }

    pub(crate) fn disconnect(&mut self) {
        self.is_reachable = false;
        self.online.send_replace(false);
    }
}

/// A leaf certificate together with its key.
#[derive(Clone, Debug)]
pub(crate) struct Certificate {
    pub(crate) issuer: Authority,
    pub(crate) fact: CertificateFact,
}

impl Certificate {
    pub(crate) fn is_usable(&self) -> bool {
        self.fact.present && self.fact.key_matches && self.fact.error.is_empty()
    }
}

/// One of the two TLS sections of a member's configuration, as the member read it when it started.
#[derive(Clone, Debug)]
pub(crate) struct Tls {
    pub(crate) certificate_path: String,
    pub(crate) roots: Vec<Authority>,
    pub(crate) requires_certificate: bool,
}

impl Host {
    fn roots(&self, path: &str) -> Vec<Authority> {
        let file = self.files.get(path);
        file.map_or_else(Vec::new, |file| Authority::in_bundle(&file.content))
    }

    /// Reads the section `side` ("peer" or "client") as `user`. `None` if etcd would fail to start
    /// with it.
    pub(crate) fn load_tls(
        &self,
        options: &BTreeMap<String, String>,
        side: &str,
        user: &str,
    ) -> Option<Tls> {
        let option = |name: &str| {
            let value = options.get(&format!("{side}-transport-security.{name}"))?;
            Some(value.trim_matches('"'))
        };
        let path = option("cert-file")?;
        let certificate = self.certificates.get(path)?;
        let requires_certificate = option("trusted-ca-file").is_some();
        let mut roots = self.roots(option("trusted-ca-file").unwrap_or_default());
        let is_loaded = certificate.is_usable()
            && certificate.fact.key_user == user
            && !(requires_certificate && roots.is_empty());
        if option("allowed-hostname").is_some() {
            // The previous tool's certificates lack that name.
            roots.retain(|root| *root != Authority::Previous);
        }
        is_loaded.then(|| Tls { certificate_path: path.to_owned(), roots, requires_certificate })
    }

    /// Answers a query for a leaf certificate or a bundle of roots.
    pub(crate) fn certificate_fact(&self, query: &CertificateQuery) -> CertificateFact {
        let path = query.path.clone();
        let Some(certificate) = self.certificates.get(&path) else {
            let first = self.roots(&path).first().copied();
            return CertificateFact {
                path,
                present: first.is_some(),
                fingerprint: first.map_or_default(Authority::fingerprint),
                ..CertificateFact::default()
            };
        };
        let mut fact = CertificateFact { path, ..certificate.fact.clone() };
        if query.key_path.is_empty() {
            (fact.key_present, fact.key_matches) = (false, false);
            (fact.key_user, fact.key_mode) = (String::new(), 0);
        }
        if !fact.present || !fact.error.is_empty() {
            fact.fingerprint.clear();
        } else if let Some(root) = self.roots(&query.root_path).first()
            && root.fingerprint() == query.root_fingerprint
        {
            let error =
                if *root == certificate.issuer { "" } else { "it was signed by another CA" };
            fact.chain_error = Some(error.to_owned());
        }
        fact
    }

    /// Whether the helper on this host and a member on `server` accept each other's certificates.
    pub(crate) fn can_handshake(
        &self,
        query: &EtcdQuery,
        server: &Self,
        process: &Process,
    ) -> bool {
        let own = self.certificates.get(&query.certificate_path);
        let presented = server.certificates.get(&process.client_tls.certificate_path);
        own.zip(presented).is_some_and(|(own, presented)| {
            let has_name = query.server_name.is_empty()
                || presented.fact.dns_names.contains(&query.server_name);
            own.is_usable()
                && presented.is_usable()
                && has_name
                && (!process.client_tls.requires_certificate
                    || process.client_tls.roots.contains(&own.issuer))
                && self.roots(&query.ca_path).contains(&presented.issuer)
        })
    }
}

impl World {
    pub(crate) fn ca(&mut self, authority: Authority) -> &mut Ca {
        self.cas.get_mut(&authority).expect("a CA with a host")
    }

    /// A fingerprint that no other certificate has.
    pub(crate) fn next_fingerprint(&mut self) -> String {
        self.issued_certificates += 1;
        format!("{:064x}", self.issued_certificates)
    }

    /// Of the running members `keys`, those that accept each other's peer certificates and have the
    /// most votes.
    pub(crate) fn largest_trusting_group(&self, keys: Vec<NodeKey>) -> Vec<NodeKey> {
        let peer = |key: &NodeKey| {
            let process = self.process(key).expect("a running member");
            let certificate = self.hosts[key].certificates.get(&process.peer_tls.certificate_path);
            (process, certificate.map(|certificate| certificate.issuer))
        };
        let mut issuers: Vec<Authority> = keys.iter().filter_map(|key| peer(key).1).collect();
        issuers.sort_unstable();
        issuers.dedup();
        let fits = |key: &NodeKey, issuers: &[Authority]| {
            let (process, issuer) = peer(key);
            issuer.is_some_and(|issuer| issuers.contains(&issuer))
                && issuers.iter().all(|ca| process.peer_tls.roots.contains(ca))
        };
        if keys.len() == 1 || keys.iter().all(|key| fits(key, &issuers)) {
            return keys;
        }
        let groups = (1..1_usize << issuers.len()).map(|subset| {
            let chosen = issuers.iter().enumerate().filter(|(bit, _)| subset >> bit & 1 == 1);
            let chosen: Vec<Authority> = chosen.map(|(_, ca)| *ca).collect();
            let group = keys.iter().filter(|key| fits(key, &chosen));
            group.cloned().collect::<Vec<_>>()
        });
        let size = |group: &Vec<NodeKey>| {
            let voters = group.iter().filter(|key| self.votes(peer(key).0.member_id));
            (voters.count(), group.len())
        };
        groups.max_by_key(size).unwrap_or_default()
    }

    fn lacks_certificate(&self, key: &NodeKey) -> bool {
        Role::ALL.into_iter().any(|role| {
            let certificate = self.hosts[key].certificates.get(&names::certificate(key, role));
            !certificate.is_some_and(Certificate::is_usable)
        })
    }

    /// The number of nodes that lack a usable certificate.
    pub(crate) fn nodes_without_certificates(&self) -> usize {
        let keys = self.desired.nodes.keys();
        keys.filter(|key| self.lacks_certificate(key)).count()
    }

    /// Reads the steps of a plan as its user would. A rotation may stop a serving cluster only if
    /// it says so, and only if too few members were left with usable certificates.
    pub(crate) fn review_plan(&mut self, steps: &str) {
        let is_equipped = |key: &&NodeKey| {
            let host = &self.hosts[*key];
            host.is_reachable && host.is_powered && !self.lacks_certificate(key)
        };
        let equipped = self.desired.nodes.keys().filter(is_equipped).count();
        let lacks = equipped < quorum(self.desired.nodes.len());
        self.lacked_certificates = self.is_rotating_ca() && (self.lacked_certificates || lacks);
        self.is_outage_announced =
            self.lacked_certificates && steps.contains("restart all members together");
    }

    /// Installs a certificate. That must not make the other members reject a voter.
    pub(crate) fn install_certificate(
        &mut self,
        key: &NodeKey,
        certificate: Certificate,
    ) -> CallResult {
        let before = self.voting().len();
        let had_quorum = self.has_quorum();
        let path = certificate.fact.path.clone();
        let replaced = self.host(key).certificates.insert(path.clone(), certificate);
        // A member whose peer certificate was unusable could not have reconnected before either.
        let was_unusable = path == names::certificate(key, Role::Peer)
            && replaced.is_some_and(|old| !old.is_usable());
        let after = self.voting().len() + usize::from(was_unusable);
        if had_quorum && after < before && !self.is_excused() && !self.is_outage_announced {
            return violation(format!("installing {path} on {key} disconnects a voter"));
        }
        self.check_ownership()
    }

    /// The fingerprint of the certificate that the member presents at `address` ("host:port").
    pub(crate) fn presented_fingerprint(&self, key: &NodeKey, address: &str) -> Option<String> {
        let process = self.process(key).filter(|process| process.delay == 0)?;
        let tls = if process.peer_url().ends_with(address) {
            &process.peer_tls
        } else if process.options["listen-client-urls"].contains(address) && process.since_ms != 0 {
            &process.client_tls
        } else {
            return None;
        };
        let certificate = self.hosts[key].certificates.get(&tls.certificate_path)?;
        certificate.is_usable().then(|| certificate.fact.fingerprint.clone())
    }

    /// Whether the configuration names another CA than the last successful apply did.
    pub(crate) fn is_rotating_ca(&self) -> bool {
        let applied = self.applied.as_ref();
        applied.is_some_and(|applied| applied.ca != self.desired.ca)
    }

    /// Changes `issuer` to the next CA. The old one keeps running, or is permanently lost.
    pub(crate) fn rotate_ca(&mut self) -> &'static str {
        let old = self.desired.ca;
        let next = Authority::ISSUERS.into_iter().find(|ca| *ca > old);
        let is_allowed = self.is_applied() && self.desired.takeover == Takeover::Off;
        let Some(next) = next.filter(|_| is_allowed) else {
            return "the CA cannot be rotated now";
        };
        self.desired.ca = next;
        self.desired.ca_host = next.hosts()[0];
        if self.choose(&["old-ca-alive", "old-ca-lost"]) == "old-ca-alive" {
            return "the issuer is another CA";
        }
        self.ca(old).is_lost = true;
        self.ca(old).disconnect();
        "the CA is lost, and the issuer is another one"
    }

    /// Moves the CA to its other address.
    pub(crate) fn move_ca(&mut self) -> &'static str {
        if self.is_rotating_ca() {
            return "the CA is being rotated";
        }
        let hosts = self.desired.ca.hosts();
        self.desired.ca_host = hosts[usize::from(self.desired.ca_host == hosts[0])];
        "the CA has another address"
    }

    /// Whether `key` has the last copy of the old root. A rotation reads it from a member, and the
    /// user must supply it otherwise.
    pub(crate) fn has_last_old_root(&self, key: &NodeKey) -> Option<String> {
        let applied = self.applied.as_ref().filter(|_| self.is_rotating_ca())?;
        let path = applied.ca.root_path();
        let mut others = self.hosts.iter().filter(|(other, _)| *other != key);
        (!others.any(|(_, host)| host.files.contains_key(&path))).then_some(path)
    }

    /// Checks whose certificates a member presents and accepts after a successful apply.
    pub(crate) fn check_trust(&self, key: &NodeKey, process: &Process) -> Result<(), String> {
        let (ca, previous) = (self.desired.ca, Authority::Previous);
        let (issuer, roots) = match self.desired.takeover {
            Takeover::Off => (ca, vec![ca]),
            Takeover::Adopt => (previous, vec![previous]),
            Takeover::Converge => (previous, vec![previous, ca]),
        };
        let issuer_of = |path: &str| Some(self.hosts[key].certificates.get(path)?.issuer);
        for tls in [&process.peer_tls, &process.client_tls] {
            let presented = issuer_of(&tls.certificate_path);
            if presented != Some(issuer) || (tls.requires_certificate && tls.roots != roots) {
                return Err(format!(
                    "{key} presents a certificate of {presented:?} and trusts {:?}, expected \
                     {issuer:?} and {roots:?}",
                    tls.roots
                ));
            }
        }
        if self.desired.takeover == Takeover::Adopt {
            return Ok(());
        }
        if issuer_of(&names::certificate(key, Role::Client)) != Some(ca) {
            return Err(format!("the client certificate of {key} is not from {ca:?}"));
        }
        let mut copies = self.copies(ca).chain([&self.cas[&ca].copy]);
        if !copies.any(|copy| copy.consumers.contains_key(names::CLUSTER)) {
            return Err(format!("the cluster is not in the register of {ca:?}"));
        }
        Ok(())
    }
}
